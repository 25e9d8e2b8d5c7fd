#!/usr/bin/env python3
"""Challenges 3a to 3e. The first node is the hub of a star, so a message reaches every node in two hops."""

from maelstrom import Json, Node
from outbox import Outbox

node = Node()
messages: set[int] = set()


def learn(sender: str, message: int) -> None:
    if message not in messages:
        messages.add(message)
        hub = node.nodes[0]
        for neighbour in node.others() if node.id == hub else [hub]:
            if neighbour != sender:
                outbox.put(neighbour, message)


@node.on("topology")
def topology(request: Json) -> None:
    """The proposed grid of 25 nodes has paths of 8 hops, which take too long for challenge 3d."""
    node.reply(request, {"type": "topology_ok"})


@node.on("broadcast")
def broadcast(request: Json) -> None:
    learn(request["src"], request["body"]["message"])
    node.reply(request, {"type": "broadcast_ok"})


@node.on("read")
def read(request: Json) -> None:
    node.reply(request, {"type": "read_ok", "messages": list(messages)})


outbox = Outbox(node, learn)
node.run()
