#!/usr/bin/env python3
"""Runs one node of the store. Messages of clients and other nodes are lines of JSON on standard input and output."""

import json
import os
import random
import select
import sys
import time

from common import Body
from disk import Disk
from raft import Raft

# With PYTHONUNBUFFERED set, `sys.stdout` drops the rest of a long line if a pause interrupts the write.
OUTPUT = open(sys.stdout.fileno(), "w", closefd=False)  # noqa: SIM115


def send(src: str, dest: str, body: Body) -> None:
    OUTPUT.write(json.dumps({"src": src, "dest": dest, "body": body}) + "\n")
    OUTPUT.flush()


def start(init: Body) -> Raft:
    """Assay begins each start of a node with an `init` message, which names the node and its cluster."""
    body = init["body"]
    disk = Disk(os.environ["ASSAY_DATA_DIR"])
    raft = Raft(body["node_id"], body["node_ids"], disk, send, random.Random(), time.monotonic())
    send(raft.name, init["src"], {"type": "init_ok", "in_reply_to": body["msg_id"]})
    return raft


def main() -> None:
    raft: Raft | None = None
    partial_line = b""
    while True:
        timeout = max(0.0, raft.next_timer() - time.monotonic()) if raft else None
        if select.select([sys.stdin], [], [], timeout)[0]:
            data = os.read(sys.stdin.fileno(), 1 << 16)
            if not data:
                return
            *lines, partial_line = (partial_line + data).split(b"\n")
            for message in map(json.loads, lines):
                if message["body"]["type"] == "init":
                    raft = start(message)
                elif raft:
                    raft.handle(message["src"], message["body"], time.monotonic())
        if raft:
            raft.tick(time.monotonic())
            raft.flush()


if __name__ == "__main__":
    main()
