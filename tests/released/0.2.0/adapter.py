"""Passes requests of the workload lin-kv on to `server.py`. Replace `ask` by the client library of your store."""

import json
import os
import socket

from maelstrom import Node

node = Node()


class NotConnected(Exception):
    pass


def ask(**request):
    """Sends a request to the server on the same node, and returns the value before."""
    try:
        connection = socket.create_connection((os.environ["IP"], int(os.environ["PORT"])), timeout=1)
    except OSError as error:
        raise NotConnected(error)
    with connection, connection.makefile("rw") as stream:
        stream.write(json.dumps(request) + "\n")
        stream.flush()
        return json.loads(stream.readline())


def answer(request):
    body = request["body"]
    kind, key = body["type"], body["key"]
    # Other exceptions are answered with code 13: the request may have an effect or not.
    try:
        if kind == "read":
            value = ask(key=key)
            return node.reply(request, {"type": "read_ok", "value": value})
        if kind == "write":
            ask(key=key, value=body["value"])
        elif ask(key=key, value=body["to"], expected=body["from"]) != body["from"]:
            return node.error(request, 22, "the value is another one")
    except NotConnected as error:
        return node.error(request, 11, f"nothing was sent: {error}")
    node.reply(request, {"type": f"{kind}_ok"})


for kind in ("read", "write", "cas"):
    node.on(kind)(answer)
node.run(threads=20)
