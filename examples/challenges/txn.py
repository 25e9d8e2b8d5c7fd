#!/usr/bin/env python3
"""Challenges 6a to 6c. A node commits alone, and sends the final writes of the transaction to the others later.

All writes of a transaction have one Lamport timestamp, which is above that of every value that it read, and the highest
timestamp wins. So dependencies between writes and reads follow the timestamps and have no cycle: read committed.
"""

from typing import Any

from maelstrom import Json, Node
from outbox import Outbox

node = Node()
values: dict[int, Any] = {}
timestamps: dict[int, tuple[int, str]] = {}
clock = 0


def apply(origin: str, commit: Json) -> None:
    global clock
    clock = max(clock, commit["time"])
    timestamp = (commit["time"], origin)
    for key, value in commit["writes"]:
        if timestamp > timestamps.get(key, (0, "")):
            values[key], timestamps[key] = value, timestamp


@node.on("txn")
def txn(request: Json) -> None:
    writes, steps = {}, []
    for step, key, value in request["body"]["txn"]:
        if step == "w":
            writes[key] = value
        steps.append([step, key, writes.get(key, values.get(key))])
    if writes:
        commit = {"time": clock + 1, "writes": list(writes.items())}
        apply(node.id, commit)
        for other in node.others():
            outbox.put(other, commit)
    node.reply(request, {"type": "txn_ok", "txn": steps})


outbox = Outbox(node, apply)
node.run()
