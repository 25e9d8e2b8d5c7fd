"""Keeps each key in Consul's key-value store. All requests go to the server on the same node."""

import json
import os
import sys
import threading
from contextlib import suppress

from consul import ACLPermissionDenied, Consul
from maelstrom import Json, Node, stored

NAMESPACE = os.environ["NAMESPACE"]


class Connection(threading.local):
    def __init__(self) -> None:
        # The library sends each request once. The timeout is longer than the 7 s for which a server waits for a leader.
        consul = Consul(
            os.environ["IP"], int(os.environ["PORT"]), scheme="http", consistency=os.environ["CONSISTENCY"], connections_timeout=10,
            token=os.environ["PASSWORD"] or None)
        # Ignores the machine's proxy settings.
        consul.http.session.trust_env = False
        self.kv, self.agent = consul.kv, consul.agent


node, own = Node(), Connection()


def key(request: Json) -> str:
    return f"{NAMESPACE}/{request['body']['key']}"


@node.on("read")
def read(request: Json) -> None:
    _, entry = own.kv.get(key(request))
    if entry is None:
        return node.error(request, 20, "the key does not exist")
    node.reply(request, {"type": "read_ok", "value": stored(entry["Value"])})


@node.on("write")
def write(request: Json) -> None:
    if not own.kv.put(key(request), json.dumps(request["body"]["value"])):
        return node.error(request, 13, "the server did not confirm the write")
    node.reply(request, {"type": "write_ok"})


@node.on("cas")
def cas(request: Json) -> None:
    body = request["body"]
    # An old value would make the errors 20 and 22 untrue.
    _, entry = own.kv.get(key(request), consistency="consistent")
    if entry is None:
        return node.error(request, 20, "the key does not exist")
    if stored(entry["Value"]) != body["from"]:
        return node.error(request, 22, f"the value is {entry['Value'].decode()}")
    if not own.kv.put(key(request), json.dumps(body["to"]), cas=entry["ModifyIndex"]):
        return node.error(request, 30, "the key has been written since")
    node.reply(request, {"type": "cas_ok"})


@node.on("put_object")
@node.on("delete_object")
def change_object(request: Json) -> None:
    body = request["body"]
    path = f"{key(request)}/{body['name']}"
    if not (own.kv.put(path, str(body["value"])) if "value" in body else own.kv.delete(path)):
        return node.error(request, 13, "the server did not confirm the write")
    node.reply(request, {"type": body["type"] + "_ok"})


@node.on("get_object")
def get_object(request: Json) -> None:
    _, entry = own.kv.get(f"{key(request)}/{request['body']['name']}")
    if entry is None:
        return node.error(request, 20, "the object does not exist")
    node.reply(request, {"type": "get_object_ok", "value": stored(entry["Value"])})


@node.on("list_objects")
def list_objects(request: Json) -> None:
    prefix = f"{key(request)}/"
    _, entries = own.kv.get(prefix, recurse=True)
    objects = {entry["Key"].removeprefix(prefix): stored(entry["Value"]) for entry in entries or []}
    node.reply(request, {"type": "list_objects_ok", "objects": objects})


if sys.argv[1:] == ["create"]:
    own.kv.put(f"{NAMESPACE}/", "")
    with suppress(ACLPermissionDenied):
        print("Consul", own.agent.self()["Config"]["Version"])
elif sys.argv[1:] == ["remove"]:
    own.kv.delete(f"{NAMESPACE}/", recurse=True)
else:
    node.run(threads=40)
