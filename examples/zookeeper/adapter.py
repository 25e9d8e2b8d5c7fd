"""Keeps each key in a node of ZooKeeper. All requests go to the server on the same node."""

import os

from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError
from maelstrom import Node

node = Node()
# A session answers in order, so reads would otherwise wait for writes that a partition holds up.
reader, writer = (KazooClient(hosts=f"{os.environ['IP']}:{os.environ['PORT']}") for _ in range(2))


def start():
    reader.start(timeout=15)
    writer.start(timeout=15)


def path(request):
    return f"/{request['body']['key']}"


@node.on("read")
def read(request):
    try:
        if os.environ["SYNC"] == "yes":
            reader.sync(path(request))
        value, _ = reader.get(path(request))
    except NoNodeError:
        return node.error(request, 20, "the key does not exist")
    node.reply(request, {"type": "read_ok", "value": int(value)})


@node.on("write")
def write(request):
    value = str(request["body"]["value"]).encode()
    try:
        writer.set(path(request), value)
    except NoNodeError:
        try:
            writer.create(path(request), value)
        except NodeExistsError:
            writer.set(path(request), value)
    node.reply(request, {"type": "write_ok"})


@node.on("cas")
def cas(request):
    try:
        # An old value would make the errors below untrue.
        writer.sync(path(request))
        value, stat = writer.get(path(request))
        if int(value) != request["body"]["from"]:
            return node.error(request, 22, f"the value is {int(value)}")
        writer.set(path(request), str(request["body"]["to"]).encode(), version=stat.version)
    except NoNodeError:
        return node.error(request, 20, "the key does not exist")
    except BadVersionError:
        return node.error(request, 22, "the value has changed")
    node.reply(request, {"type": "cas_ok"})


node.run(start, threads=20)
