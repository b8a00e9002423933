"""A cell's reply is noticed, though widgets have spoken to the kernel while it came."""

from __future__ import annotations

import asyncio
from types import SimpleNamespace

import nbformat
import zmq
import zmq.asyncio

from cloudburst_nb.headless.kernel import Client

PATIENCE_MS = 20_000


def test_a_reply_is_noticed_whose_signal_somebody_else_has_taken() -> None:
    async def wait() -> int:
        with (
            zmq.asyncio.Context() as context,
            context.socket(zmq.PAIR) as shell,
            context.socket(zmq.PAIR) as kernel,
        ):
            shell.bind("inproc://shell")
            kernel.connect("inproc://shell")
            cell = nbformat.v4.new_code_cell()
            client = Client(nbformat.v4.new_notebook(cells=[cell]))
            client.kc = SimpleNamespace(shell_channel=SimpleNamespace(socket=shell))
            reply = shell.poll()
            await asyncio.sleep(0)
            zmq.Socket.shadow(kernel.underlying).send(b"reply")
            assert zmq.Socket.shadow(shell.underlying).poll(PATIENCE_MS)  # as a widget's message does
            status = {"msg_type": "status", "content": {"execution_state": "busy"}, "header": {}}
            client.record_timing = False
            client.process_message(status, cell, 0)
            return await asyncio.wait_for(reply, PATIENCE_MS / 1000)

    assert asyncio.run(wait()) == zmq.POLLIN
