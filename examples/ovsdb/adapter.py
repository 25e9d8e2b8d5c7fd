"""Passes each request to ovsdb-server as one transaction, on a connection of its own."""

import json
import os
import socket
import sys
import uuid

import rpc
from maelstrom import Json, Node, stored

NAMESPACE, READ = os.environ["NAMESPACE"], os.environ["READ"]
DEDUPLICATE = os.environ["DEDUPLICATE"] == "true"
OWN_SERVER = os.environ["IP"], int(os.environ["PORT"])
OTHER_SERVERS = [server for server in zip(os.environ["IPS"].split(), map(int, os.environ["PORTS"].split())) if server != OWN_SERVER]
# A server keeps a transaction until the cluster has a leader again. The client must outlast the outage to see the result.
TIMEOUT_S = 20

node = Node()


class NotSent(Exception):
    """No server has received the transaction."""


def insert(table: str, **row: object) -> Json:
    return {"op": "insert", "table": table, "row": {"namespace": NAMESPACE, **row}}


def matching(table: str, **columns: object) -> Json:
    return {"table": table, "where": [[name, "==", value] for name, value in {"namespace": NAMESPACE, **columns}.items()]}


def transact(operations: list[Json], writes: bool) -> list[Json]:
    if writes or READ == "log":
        # A transaction that changes nothing, such as a failed comparison, would be answered from the server's own copy.
        operations = [*operations, insert("Request") | ({"uuid": str(uuid.uuid4())} if DEDUPLICATE else {})]
    needs_leader = READ == "leader" and not writes
    for server in [OWN_SERVER, *(OTHER_SERVERS if needs_leader else [])]:
        try:
            connection = socket.create_connection(server, timeout=0.5)
        except OSError:
            continue
        with connection:
            connection.settimeout(TIMEOUT_S)
            if not needs_leader or rpc.is_leader(connection):
                # An error leaves the outcome unknown, because it may come from a second execution.
                return rpc.transact(connection, operations)
    raise NotSent("no leader is reachable" if needs_leader else "the server is unreachable")


def serve_register(body: Json) -> Json:
    key = str(body["key"])
    select = {"op": "select", **matching("Register", key=key), "columns": ["value"]}
    if body["type"] == "write":
        delete = {"op": "delete", **matching("Register", key=key)}
        transact([delete, insert("Register", key=key, value=json.dumps(body["value"]))], writes=True)
        return {"type": "write_ok"}
    if body["type"] == "read":
        rows = transact([select], writes=False)[0]["rows"]
        return {"type": "read_ok", "value": stored(rows[0]["value"])} if rows else {"type": "error", "code": 20}
    update = {"op": "update", **matching("Register", key=key, value=json.dumps(body["from"])), "row": {"value": json.dumps(body["to"])}}
    selected, updated, _ = transact([select, update], writes=True)
    return {"type": "cas_ok"} if updated["count"] else {"type": "error", "code": 22 if selected["rows"] else 20}


def serve_lists(body: Json) -> Json:
    """A list is the rows of one key. An append increments their `age`, which therefore gives the order."""
    steps = body["txn"]
    operations: list[Json] = []
    select_of_step = {}
    for step, (kind, key, value) in enumerate(steps):
        elements = matching("Element", key=str(key))
        if kind == "r":
            select_of_step[step] = len(operations)
            operations.append({"op": "select", **elements, "columns": ["value", "age"]})
        else:
            operations.append({"op": "mutate", **elements, "mutations": [["age", "+=", 1]]})
            operations.append(insert("Element", key=str(key), value=json.dumps(value), age=0))
    results = transact(operations, writes=len(select_of_step) < len(steps))
    for step, index in select_of_step.items():
        steps[step][2] = [stored(row["value"]) for row in sorted(results[index]["rows"], key=lambda row: -row["age"])]
    return {"type": "txn_ok", "txn": steps}


@node.on("read")
@node.on("write")
@node.on("cas")
@node.on("txn")
def serve(request: Json) -> None:
    body = request["body"]
    try:
        node.reply(request, serve_lists(body) if body["type"] == "txn" else serve_register(body))
    except NotSent as error:
        node.error(request, 11, str(error))


def administer(command: str) -> None:
    with socket.create_connection(OWN_SERVER, TIMEOUT_S) as connection:
        if rpc.status(connection):
            if command == "remove":
                rpc.transact(connection, [{"op": "delete", **matching(table)} for table in ("Register", "Element", "Request")])
        elif command == "check":
            sys.exit("The server has no database `assay`. Create it from assay.ovsschema, which `assay init --store ovsdb` writes.")


if READ not in ("log", "leader", "local"):
    sys.exit(f"READ is `{READ}`; choose log, leader or local")
if sys.argv[1:]:
    administer(sys.argv[1])
else:
    node.run(threads=40)
