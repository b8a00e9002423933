"""What functions print is the call's own, whichever way it is written, and bounded."""

from __future__ import annotations

import codecs
import ctypes
import io
import logging
import multiprocessing
import os
import signal
import subprocess
import sys
import threading
import time

import psutil
import pytest

import cloudburst_nb as cb
from cloudburst_nb.future import CloudburstFuture
from cloudburst_runtime.executor import progress
from tests.processes.watching import eventually

pytestmark = pytest.mark.usefixtures("client")

LIMIT = 20.0


def test_print_of_each_call_is_its_own():
    @cb.function
    def say(word):
        print(word)
        print(word.upper(), file=sys.stderr)
        return word

    words = [f"word{n}" for n in range(20)]
    futures = say.map(words)
    cb.gather(futures, timeout=LIMIT)
    assert [future.stdout for future in futures] == [f"{word}\n" for word in words]
    assert [future.stderr for future in futures] == [f"{word.upper()}\n" for word in words]


def test_what_is_written_below_python_is_the_calls_too():
    @cb.function
    def write():
        os.write(1, b"by descriptor\n")
        os.write(2, b"to stderr\n")
        subprocess.run(["echo", "by a process"], check=True)
        libc = ctypes.CDLL(None)
        libc.printf(b"by C\n")
        libc.fflush(None)
        sys.stdout.buffer.write(b"by buffer\n")

    future = write()
    future.get(LIMIT)
    for line in ("by descriptor\n", "by a process\n", "by C\n", "by buffer\n"):
        assert line in future.stdout
    assert future.stderr == "to stderr\n"
    second = write()
    second.get(LIMIT)
    assert second.stdout == future.stdout


@pytest.mark.parametrize("stream", ["stdout", "stderr"])
def test_what_a_shell_writes_to_a_stream_by_its_name_is_the_calls_too(stream):
    run = cb.function(lambda script: subprocess.run(script, shell=True).returncode, name="run")
    for script, expected in [(f"echo alone > /dev/{stream}", "alone\n"), ("true", "")]:
        future = run(script)
        assert (future.get(LIMIT), getattr(future, stream)) == (0, expected)


def test_a_stream_that_was_opened_by_name_may_be_kept_for_later_calls():
    @cb.function
    class Log:
        def __init__(self):
            self.fd = os.open("/dev/stderr", os.O_WRONLY)

        def run(self, text):
            os.write(self.fd, text.encode())

    for text in ["first\n", "second\n", *["long\n" * 100_001] * 3, "last\n"]:
        future = Log(text)
        future.get(LIMIT)
        assert (len(future.stderr), future.stderr[:9]) == (len(text), text[:9])


def test_a_file_can_be_sent_to_stdout(tmp_path):
    @cb.function
    def send(path):
        with open(path) as file:
            return os.sendfile(1, file.fileno(), 0, 4)

    (tmp_path / "text").write_text("sent")
    future = send(tmp_path / "text")
    assert (future.get(LIMIT), future.stdout) == (4, "sent")


def test_what_short_steps_write_below_python_is_the_calls_too():
    @cb.function
    def low(n):
        os.write(1, f"low {n}\n".encode())
        return n

    @cb.function
    def high(n):
        print(f"high {n}")

    low(0).get(LIMIT), high(0).get(LIMIT)
    dag = cb.dag("low_and_high", low >> high)
    futures = []
    for n in range(12):  # from the fourth on it is one task
        futures.append(dag(n))
        futures[-1].get(LIMIT)
    for n, future in enumerate(futures):
        assert sorted(future.stdout.splitlines()) == [f"high {n}", f"low {n}"]
    assert futures[-1].stdout == "low 11\nhigh 11\n"


def test_output_of_c_code_that_is_not_flushed_belongs_to_its_call():
    @cb.function
    def unflushed(text):
        ctypes.CDLL(None).printf(text)

    futures = [unflushed(b"one\n"), unflushed(b"two\n")]
    cb.gather(futures, timeout=LIMIT)
    assert [future.stdout for future in futures] == ["one\n", "two\n"]


def test_a_failed_call_keeps_its_output():
    @cb.function
    def complain():
        print("before")
        raise ValueError("after")

    future = complain()
    assert isinstance(future.exception(LIMIT), ValueError)
    assert future.stdout == "before\n"


def test_megabytes_are_bounded_and_what_was_left_out_is_said():
    @cb.function
    def flood():
        for n in range(60_000):
            print(f"{n:06d} {'x' * 90}")
        return "done"

    future = flood()
    assert future.get(LIMIT) == "done"
    assert len(future.stdout) < 1_100_000
    assert future.stdout.startswith("000000")
    assert future.stdout.endswith(f"059999 {'x' * 90}\n")
    assert "characters left out" in future.stdout


def test_megabytes_below_python_are_bounded_and_said_too():
    @cb.function
    def flood():
        for n in range(60):
            os.write(1, f"{n:06d}".encode() + b"y" * 99_994)
        return "done"

    future = flood()
    assert future.get(LIMIT) == "done"
    assert len(future.stdout) < 1_100_000
    assert future.stdout.startswith("000000")
    assert "left out" in future.stdout
    quiet = cb.function(lambda: print("small"), name="quiet")()
    quiet.get(LIMIT)
    assert quiet.stdout == "small\n"


def test_output_of_a_long_call_is_seen_while_it_runs():
    @cb.function
    def talk(cloudburst):
        print("first line")
        cloudburst.progress(0.5, "half way")
        while cloudburst.get("output/go") is None:
            time.sleep(0.01)
        print("last line")

    future = talk()
    future.add_done_callback(lambda done: None)
    eventually(lambda: future.stdout == "first line\n")
    eventually(lambda: future.progress == (0.5, "half way"))
    assert future.running()
    assert future.node_states == {"talk": "running"}
    cb.put("output/go", 1)
    future.get(LIMIT)
    assert future.stdout == "first line\nlast line\n"


def test_what_a_call_was_seen_to_print_stays_when_it_is_cancelled():
    @cb.function
    def stuck():
        print("so far")
        time.sleep(10 * LIMIT)

    future = stuck()
    eventually(lambda: future.stdout == "so far\n")
    assert future.cancel()
    assert future.stdout == "so far\n"


def test_an_executor_keeps_no_value_of_a_long_call_that_it_has_told_of():
    @cb.function
    def long():
        time.sleep(0.3)  # until there was news of it
        return os.getpid(), psutil.Process().memory_info().rss, bytearray(100_000_000)

    executor, before, value = long().get(LIMIT)
    eventually(lambda: psutil.Process(executor).memory_info().rss < before + len(value) // 2)


def test_every_function_of_a_dag_may_print():
    @cb.function
    def first(x):
        print("first")
        return x

    @cb.function
    def second(x):
        print("second")
        return x

    future = cb.dag("printing", first >> second)(1)
    future.get(LIMIT)
    assert future.stdout == "first\nsecond\n"


def test_threads_and_odd_characters_of_a_function_do_no_harm():
    @cb.function
    def odd():
        threads = [threading.Thread(target=print, args=(f"thread {n}",)) for n in range(5)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        os.write(1, b"\xff\xfe\n")
        print("\ud800 ü \x00")
        sys.stdout.flush()
        return sys.stdout.isatty()

    future = odd()
    assert future.get(LIMIT) is False
    assert sum(line.startswith("thread ") for line in future.stdout.splitlines()) == 5


@pytest.mark.parametrize(
    "stream",
    [
        lambda: sys.stdout.reconfigure(encoding="utf-8", line_buffering=True) or sys.stdout,
        lambda: io.TextIOWrapper(sys.stdout.buffer, "utf-8"),
        lambda: codecs.getwriter("utf-8")(sys.stdout.detach()),
    ],
    ids=["reconfigured", "wrapped", "detached"],
)
def test_the_ways_to_ask_for_utf_8_work_in_each_call(stream):
    kept = []

    @cb.function
    def greet(number):
        sys.stdout = stream()
        kept.append(sys.stdout if number % 2 else sys.stdout.name)  # as by a logger
        print("grüß", number)

    cb.gather(futures := greet.map(range(5)), timeout=LIMIT)
    assert [future.stdout for future in futures] == [f"grüß {number}\n" for number in range(5)]


def test_of_many_reports_of_progress_few_are_sent_and_the_last_one(monkeypatch, tmp_path):
    @cb.function
    def count(cloudburst):
        while not (tmp_path / "go").exists():
            time.sleep(0.01)
        for number in range(1, 20_001):
            cloudburst.progress(number / 40_000, number)
        time.sleep(10 * LIMIT)

    heard, observe, began = [], CloudburstFuture.observe, time.monotonic()
    monkeypatch.setattr(CloudburstFuture, "observe", lambda *args: heard.append(observe(*args)))
    eventually((future := count()).running)
    (tmp_path / "go").touch()
    eventually(lambda: future.progress == (0.5, "20000"))
    future.cancel()
    periods = (time.monotonic() - began) * 1000 / progress.PERIOD_MS
    assert progress.SENT_MAX <= len(heard) <= 2 * progress.SENT_MAX * (periods + 1)


def test_what_a_forked_child_logs_and_raises_is_the_calls():
    @cb.function
    def parent():
        logger = logging.Logger("inherited")
        logger.addHandler(logging.StreamHandler())
        child = multiprocessing.get_context("fork").Process(target=lambda: logger.warning("logged") or 1 / 0)
        child.start()
        child.join()

    (future := parent()).get(LIMIT)
    assert "logged\n" in future.stderr
    assert "ZeroDivisionError" in future.stderr


def test_a_subprocess_can_be_interrupted_and_its_executor_cannot():
    @cb.function(retries=0)
    def interrupt():
        signal.raise_signal(signal.SIGINT)
        return subprocess.run(["sh", "-c", "kill -INT $$"], check=False).returncode

    assert interrupt().get(LIMIT) == -signal.SIGINT


def test_what_c_code_prints_and_does_not_flush_is_not_a_later_calls():
    program = """
import ctypes, cloudburst_nb as cb
(future := cb.function(lambda: ctypes.CDLL(None).puts(b"first"), name="puts")()).get()
print(repr(future.stdout))
"""
    environment = {**os.environ, "PYTHONUNBUFFERED": ""}
    said = subprocess.check_output([sys.executable, "-c", program], env=environment, text=True, timeout=60)
    assert said == "'first\\n'\n"


def test_a_forked_child_that_exits_amid_a_line_has_printed_it():
    @cb.function
    def parent():
        if not (child := os.fork()):
            sys.stdout.write("out")
            sys.stderr.write("err")
            sys.exit()
        os.waitpid(child, 0)

    (future := parent()).get(LIMIT)
    assert (future.stdout, future.stderr) == ("out", "err")
