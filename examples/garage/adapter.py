"""Keeps each register, and each element of the set, as an object. All requests go to the server on the same node."""

import json
import sys

import s3
from maelstrom import Json, Node, stored

node = Node()


def execute(body: Json) -> Json:
    match body["type"]:
        case "write":
            s3.send("PUT", f"key-{body['key']}", json.dumps(body["value"]).encode())
        case "add":
            s3.send("PUT", f"element-{body['element']}", b"x")
        case "read" if "key" in body:
            return {"value": stored(s3.send("GET", f"key-{body['key']}"))}
        case "read":
            return {"value": [stored(name.removeprefix("element-")) for name in s3.list_names("element-")]}
    return {}


def serve(request: Json) -> None:
    body = request["body"]
    try:
        node.reply(request, {"type": body["type"] + "_ok", **execute(body)})
    except s3.Failure as failure:
        node.error(request, *failure.args)


if sys.argv[1:] == ["create"]:
    s3.send("PUT")
elif sys.argv[1:] == ["remove"]:
    for name in s3.list_names(""):
        s3.send("DELETE", name)
    s3.send("DELETE")
else:
    for kind in ("add", "read", "write"):
        node.on(kind)(serve)
    node.run(threads=40)
