"""The end of what a call has printed so far, which is looked at again and again while it runs."""

from hypothesis import given
from hypothesis import strategies as st

from cloudburst_runtime.executor.printed import Printed


@given(
    st.lists(st.tuples(st.text("ab\n", max_size=8), st.integers(1, 200)), max_size=8),
    st.integers(2, 3_000),
    st.integers(1, 500),
)
def test_the_last_characters_are_those_of_all(written, bytes_max, count):
    stream = Printed(1, bytes_max)
    for text, times in written:
        stream.writelines([text] * times)
    assert stream.last(count) == stream.take()[-count:]
