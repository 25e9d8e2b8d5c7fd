#!/usr/bin/env python3
"""A key-value store with a bug: a node copies writes to the others, and answers reads without asking them."""

from maelstrom import Node

node = Node()
values = {}


def store(key, value):
    values[key] = value
    for other in node.others():
        node.send(other, {"type": "copy", "key": key, "value": value})


@node.on("copy")
def copy(message):
    values[message["body"]["key"]] = message["body"]["value"]


@node.on("read")
def read(request):
    key = request["body"]["key"]
    if key in values:
        node.reply(request, {"type": "read_ok", "value": values[key]})
    else:
        node.error(request, 20, "the key does not exist")


@node.on("write")
def write(request):
    store(request["body"]["key"], request["body"]["value"])
    node.reply(request, {"type": "write_ok"})


@node.on("cas")
def cas(request):
    body = request["body"]
    if body["key"] not in values:
        node.error(request, 20, "the key does not exist")
    elif values[body["key"]] != body["from"]:
        node.error(request, 22, f"the value is {values[body['key']]}")
    else:
        store(body["key"], body["to"])
        node.reply(request, {"type": "cas_ok"})


node.run()
