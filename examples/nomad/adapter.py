"""Keeps each key, lock and lease in a Nomad variable. All requests go to the HTTP API on the same node, each one once."""

import json
import os
import sys
from contextlib import closing
from http.client import HTTPConnection
from typing import Any
from uuid import UUID

from maelstrom import Json, Node, stored

NAMESPACE = os.environ["NAMESPACE"]
IMPOSSIBLE_INDEX = 2**62
node = Node()


class Refused(Exception):
    """The protocol's error code and text, for a request without effect."""


def call(method: str, path: str, body: Json | None = None) -> tuple[int, Any]:
    """Returns the status and the answer. The timeout is longer than the 5 s for which a server waits for a leader."""
    with closing(HTTPConnection(os.environ["IP"], int(os.environ["PORT"]), timeout=10)) as connection:
        connection.request(method, f"/v1/{path}", json.dumps(body) if body else None, {"X-Nomad-Token": os.environ["PASSWORD"]})
        response = connection.getresponse()
        text = response.read().decode()
    if response.status in (200, 409):
        return response.status, json.loads(text)
    if response.status == 204 or text == "variable not found":
        return response.status, {}
    if text.endswith(("variable doesn't hold a lock", "variable doesn't exist")):
        raise Refused(22, text)
    raise RuntimeError(f"{response.status}: {text}")


def put(name: str, variable: Json, conflict_code: int = 22) -> Json:
    status, answer = call("PUT", f"var/{NAMESPACE}/{name}", variable)
    if status != 200:
        raise Refused(conflict_code, "the server reports a conflict")
    return answer


def items(**values: object) -> Json:
    return {"Items": {name: json.dumps(value) for name, value in values.items()}}


def get(name: str, mode: str = "log") -> Json:
    """The variable has no items if it does not exist."""
    if mode == "log":
        # A failed check-and-set passes through the Raft log, and returns the variable.
        return call("PUT", f"var/{NAMESPACE}/{name}?cas={IMPOSSIBLE_INDEX}", items(value=None))[1]
    return call("GET", f"var/{NAMESPACE}/{name}{'?stale' if mode == 'stale' else ''}")[1]


def value_of(variable: Json) -> object:
    if not variable.get("Items"):
        raise Refused(20, "the variable does not exist")
    return stored(variable["Items"]["value"])


def lock(body: Json, **times: str) -> Json:
    """The holder determines the lock's ID, so any node can release the lock."""
    return {"Lock": {"ID": str(UUID(int=body["key"] << 64 | body["holder"])), **times}}


def acquire(body: Json, ttl: str) -> int:
    """Returns the Raft index of the grant."""
    name = f"locks/{body['key']}"
    # Nomad would grant a lock again to its holder, which the protocol forbids.
    if get(name, "default").get("Lock", {}).get("ID") == lock(body)["Lock"]["ID"]:
        raise Refused(22, "the holder already has the lock")
    grant = put(f"{name}?lock-acquire", lock(body, TTL=ttl, LockDelay=os.environ["LOCK_DELAY"]))
    if os.environ["HOLDER_WRITES"] == "true":
        try:
            put(f"{name}?cas={grant['ModifyIndex']}", lock(body) | items(holder=body["holder"]))
        except (Refused, ConnectionRefusedError) as error:
            raise RuntimeError("the lock was granted, but the write failed") from error
    return grant["ModifyIndex"]


def execute(body: Json) -> Json:
    name = str(body["key"])
    match body["type"]:
        case "read" | "fenced_read":
            return {"value": value_of(get(name, os.environ["READ"]))}
        case "write":
            put(name, items(value=body["value"]), 13)
        case "cas":
            old = get(name)
            if value_of(old) != body["from"]:
                raise Refused(22, "the value is another one")
            put(f"{name}?cas={old['ModifyIndex']}", items(value=body["to"]), 30)
        case "acquire":
            acquire(body, "24h")
        case "take_lease":
            return {"token": acquire(body, f"{body['ttl_ms']}ms")}
        case "release" | "drop_lease":
            put(f"locks/{name}?lock-release", lock(body))
        case "fenced_write":
            old = get(name)
            if old.get("Items") and int(old["Items"]["token"]) > body["token"]:
                raise Refused(22, "a greater token has written")
            put(f"{name}?cas={old['ModifyIndex']}", items(value=body["value"], token=body["token"]), 30)
    return {}


def serve(request: Json) -> None:
    body = request["body"]
    try:
        node.reply(request, {"type": body["type"] + "_ok", **execute(body)})
    except Refused as error:
        node.error(request, *error.args)
    except ConnectionRefusedError as error:
        node.error(request, 11, str(error))


def remove_variables() -> None:
    """A locked variable cannot be deleted. With ACLs, only a management token sees the lock's ID."""
    for variable in call("GET", f"vars?prefix={NAMESPACE}/")[1]:
        if variable.get("Lock"):
            call("PUT", f"var/{variable['Path']}?lock-release", {"Lock": variable["Lock"]})
        if call("DELETE", f"var/{variable['Path']}")[0] != 204:
            sys.exit(f"{variable['Path']} is locked; remove it with a management token")


if sys.argv[1:] == ["create"]:
    put("created", items(value=True))
    print("Nomad", call("GET", "agent/self")[1]["member"]["Tags"]["build"])
elif sys.argv[1:] == ["remove"]:
    remove_variables()
else:
    for kind in ("read", "write", "cas", "acquire", "release", "take_lease", "drop_lease", "fenced_write", "fenced_read"):
        node.on(kind)(serve)
    node.run(threads=40)
