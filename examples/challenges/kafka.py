#!/usr/bin/env python3
"""Challenges 5a and 5c. The first node keeps all logs in its memory, and the others pass their requests on to it.

A request costs at most two messages between nodes, and no compare-and-set can fail. Logs are unavailable without that node.
"""

from collections import defaultdict
from typing import Any

from maelstrom import Json, Node

node = Node()
logs: dict[str, list[Any]] = defaultdict(list)
committed: dict[str, int] = {}


def send(body: Json) -> Json:
    logs[body["key"]].append(body["msg"])
    return {"offset": len(logs[body["key"]]) - 1}


def poll(body: Json) -> Json:
    return {"msgs": {key: list(enumerate(logs[key][start:], start)) for key, start in body["offsets"].items()}}


def commit_offsets(body: Json) -> Json:
    for key, offset in body["offsets"].items():
        committed[key] = max(offset, committed.get(key, offset))
    return {}


def list_committed_offsets(body: Json) -> Json:
    return {"offsets": {key: committed[key] for key in body["keys"] if key in committed}}


HANDLERS = {handler.__name__: handler for handler in (send, poll, commit_offsets, list_committed_offsets)}


def handle(request: Json) -> None:
    body, leader = request["body"], node.nodes[0]
    if node.id == leader:
        node.reply(request, {"type": body["type"] + "_ok", **HANDLERS[body["type"]](body)})
    else:
        node.ask(leader, body, lambda answer: node.reply(request, answer))


for kind in HANDLERS:
    node.on(kind)(handle)
node.run()
