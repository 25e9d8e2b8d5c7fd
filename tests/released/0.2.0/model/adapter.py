"""Passes the requests of the model on to `server.py`. Replace the socket by the client library of your store."""

import json
import os
import socket

from maelstrom import Json, Node

node = Node()


@node.on("get")
@node.on("put")
def forward(request: Json) -> None:
    try:
        connection = socket.create_connection((os.environ["IP"], int(os.environ["PORT"])), timeout=1)
    except OSError as error:
        node.error(request, 11, f"nothing was sent: {error}")
        return
    # Exceptions are answered with code 13: the request may have an effect or not.
    with connection, connection.makefile() as answers:
        connection.sendall(json.dumps(request["body"]).encode() + b"\n")
        answer = json.loads(answers.readline())
    if request["body"]["type"] == "get":
        node.reply(request, {"type": "get_ok", **answer})
    elif answer:
        node.reply(request, {"type": "put_ok"})
    else:
        node.error(request, 22, "the register has another version")


node.run(threads=20)
