#!/usr/bin/env python3
"""Challenge 5b. Each log and each committed offset is a key of the service `lin-kv`."""

from functools import partial

from maelstrom import Json, Node
from rpc import get, update

node = Node()


@node.on("send")
def send(request: Json) -> None:
    body = request["body"]
    before = update(node, "lin-kv", f"log {body['key']}", [], lambda log: log + [body["msg"]])
    node.reply(request, {"type": "send_ok", "offset": len(before)})


@node.on("poll")
def poll(request: Json) -> None:
    starts = request["body"]["offsets"].items()
    found = {key: list(enumerate(get(node, "lin-kv", f"log {key}", [])))[start:] for key, start in starts}
    node.reply(request, {"type": "poll_ok", "msgs": found})


@node.on("commit_offsets")
def commit_offsets(request: Json) -> None:
    for key, offset in request["body"]["offsets"].items():
        update(node, "lin-kv", f"committed {key}", offset, partial(max, offset))
    node.reply(request, {"type": "commit_offsets_ok"})


@node.on("list_committed_offsets")
def list_committed_offsets(request: Json) -> None:
    found = {key: get(node, "lin-kv", f"committed {key}", None) for key in request["body"]["keys"]}
    offsets = {key: offset for key, offset in found.items() if offset is not None}
    node.reply(request, {"type": "list_committed_offsets_ok", "offsets": offsets})


node.run(threads=16)
