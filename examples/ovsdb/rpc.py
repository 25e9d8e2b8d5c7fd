"""A minimal client of OVSDB's JSON-RPC protocol (RFC 7047). It never reconnects or repeats a request."""

import json
import socket
from collections.abc import Iterator
from typing import Any

Json = dict[str, Any]
DATABASE = "assay"


def messages(connection: socket.socket) -> Iterator[Json]:
    """The protocol has no delimiter between messages."""
    buffer = b""
    while chunk := connection.recv(1 << 16):
        buffer += chunk
        while buffer:
            try:
                text = buffer.decode().lstrip()
                message, end = json.JSONDecoder().raw_decode(text)
            except ValueError:
                break
            buffer = text[end:].encode()
            yield message


def send(connection: socket.socket, operations: list[Json], database: str = DATABASE) -> None:
    connection.sendall(json.dumps({"id": 1, "method": "transact", "params": [database, *operations]}).encode())


def receive(connection: socket.socket) -> list[Json]:
    """Returns the result of each operation, and answers keep-alives meanwhile."""
    for message in messages(connection):
        if message.get("method") == "echo":
            connection.sendall(json.dumps({"id": message["id"], "result": message["params"], "error": None}).encode())
        elif message.get("error") or any(result and "error" in result for result in message["result"]):
            raise RuntimeError(message)
        else:
            return message["result"]
    raise ConnectionError("the server closed the connection")


def transact(connection: socket.socket, operations: list[Json], database: str = DATABASE) -> list[Json]:
    send(connection, operations, database)
    return receive(connection)


def status(connection: socket.socket) -> Json:
    """The server's view of its place in the cluster. Empty if it lacks the database."""
    select = {"op": "select", "table": "Database", "where": [["name", "==", DATABASE]], "columns": ["leader", "connected"]}
    rows = transact(connection, [select], "_Server")[0]["rows"]
    return rows[0] if rows else {}


def is_leader(connection: socket.socket) -> bool:
    return status(connection) == {"leader": True, "connected": True}
