"""What a replay does for each step does not grow with the record."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from unittest.mock import Mock

import pytest

from cloudburst_nb.records import folder
from cloudburst_nb.records.format import Called, Kept, KeptArgs
from cloudburst_nb.records.replaying import args_of


class Edges(list[tuple[int, int]]):
    passes = 0

    def __iter__(self) -> Iterator[tuple[int, int]]:
        self.passes += 1
        return super().__iter__()


def test_the_arguments_of_a_node_are_found_in_one_pass_over_the_edges() -> None:
    given, edges = KeptArgs(Kept("d")), Edges((node + 1, node) for node in range(49))
    call = Called(0, 0, 1, "dag", "chain", 0.0, 1.0, [(None, given)], edges=edges)
    call.nodes = [(f"f{node}", 1, None, False) for node in range(50)]
    assert (args_of(call, 49), args_of(call, 0)) == (given, None)
    assert edges.passes <= 2


def test_a_long_value_is_read_once_for_all_steps_and_few_are_held(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "values").mkdir()
    log, files, read = folder.Log(tmp_path), folder.Files(tmp_path), Mock(wraps=folder.loosened)
    model, *requests = (log.keep(bytes([number]) * 10_000) for number in range(6))
    monkeypatch.setattr(folder, "loosened", read)
    monkeypatch.setattr(folder, "HELD_BYTES_MAX", 30_000)
    for number, request in enumerate(requests, 1):
        assert (files.data(model), files.data(request)) == (bytes(10_000), bytes([number]) * 10_000)
    assert read.call_count == 6
    files.data(requests[0])
    assert read.call_count == 7
