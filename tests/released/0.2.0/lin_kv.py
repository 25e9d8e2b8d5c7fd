#!/usr/bin/env python3
"""A linearizable key-value store. Every node asks the service `lin-kv`, which keeps the data."""

from maelstrom import Node

node = Node()


def forward(request):
    def answer(body):
        node.reply(request, {name: value for name, value in body.items() if name not in ("msg_id", "in_reply_to")})

    body = {name: value for name, value in request["body"].items() if name != "msg_id"}
    node.ask("lin-kv", body, answer)


for kind in ("read", "write", "cas"):
    node.on(kind)(forward)
node.run()
