#!/usr/bin/env python3
"""Challenge 4. The sum is one key of the service `seq-kv`; the nodes keep nothing."""

from maelstrom import Json, Node
from rpc import call, get, update

node = Node()


@node.on("add")
def add(request: Json) -> None:
    update(node, "seq-kv", "sum", 0, lambda total: total + request["body"]["delta"])
    node.reply(request, {"type": "add_ok"})


@node.on("read")
def read(request: Json) -> None:
    # The service may answer from an old state, but not from one before this node's last change. A write of the value that
    # the key already has is no change, so the value is new each time.
    call(node, "seq-kv", {"type": "write", "key": node.id, "value": [request["src"], request["body"]["msg_id"]]})
    node.reply(request, {"type": "read_ok", "value": get(node, "seq-kv", "sum", 0)})


node.run(threads=16)
