"""Passes transactions on to PostgreSQL. A list is a row, and its elements are an array. The set is a table."""

import os
import select
import sys
import threading
import time
from pathlib import Path

import psycopg2
from maelstrom import Json, Node
from psycopg2 import errors, extensions

HOSTS = list(zip(os.environ["IPS"].split(), os.environ["PORTS"].split()))
# Statements name the schema, because a pooler may drop a session's search path, and `public` has the user's tables.
SCHEMA = os.environ["NAMESPACE"]
SILENCE_MAX_S = 2

node = Node()
own = threading.local()
latest: dict[str, tuple[str, str]] = {}


def wait(connection: extensions.connection) -> None:
    """Waits for a server, but not forever: the kernel of a paused one keeps its connections alive."""
    while (state := connection.poll()) != extensions.POLL_OK:
        readers, writers = ([connection], []) if state == extensions.POLL_READ else ([], [connection])
        if not any(select.select(readers, writers, [], SILENCE_MAX_S)):
            raise psycopg2.OperationalError(f"the server was silent for {SILENCE_MAX_S} s")


def find(role: str) -> extensions.connection:
    """Connects to a server with this role. Tries the one that had it last, then the own node, then the others."""
    reasons = []
    for host in sorted(HOSTS, key=lambda host: (host != latest.get(role), host != (os.environ["IP"], os.environ["PORT"]))):
        try:
            connection = psycopg2.connect(
                host=host[0], port=host[1], dbname=os.environ["DATABASE"], target_session_attrs=role,
                user=os.environ["LOGIN"] or "postgres", password=os.environ["PASSWORD"] or None,
                connect_timeout=SILENCE_MAX_S)
        except psycopg2.OperationalError as error:
            reasons.append(str(error))
        else:
            latest[role] = host
            return connection
    raise psycopg2.OperationalError(" ".join(reasons))


def connect(role="primary"):
    """Returns the connection of this thread to a server with this role. A lost one is replaced."""
    connection = getattr(own, role, None)
    if connection is None or connection.closed:
        connection = find(role)
        connection.set_session(isolation_level=os.environ["ISOLATION"])
        setattr(own, role, connection)
    return connection


def do(cursor, kind, key, value):
    """Executes a step, and returns it with its result."""
    if kind == "append":
        cursor.execute(
            f"INSERT INTO {SCHEMA}.lists VALUES (%s, %s)"
            " ON CONFLICT (key) DO UPDATE SET elements = lists.elements || excluded.elements", (key, [value]))
        return [kind, key, value]
    cursor.execute(f"SELECT elements FROM {SCHEMA}.lists WHERE key = %s", (key,))
    row = cursor.fetchone()
    return [kind, key, row[0] if row else None]


@node.on("txn")
def transact(request):
    only_reads = all(step[0] == "r" for step in request["body"]["txn"])
    try:
        connection = connect(os.environ.get("READ_FROM", "primary")) if only_reads else connect()
    except psycopg2.OperationalError as error:
        return node.error(request, 11, f"no connection, so nothing happened: {error}")
    try:
        # Commits at the end, or rolls back after an error.
        with connection, connection.cursor() as cursor:
            steps = [do(cursor, *step) for step in request["body"]["txn"]]
    except (errors.SerializationFailure, errors.DeadlockDetected) as error:
        return node.error(request, 30, f"rolled back: {error}")
    node.reply(request, {"type": "txn_ok", "txn": steps})


@node.on("add")
def add(request: Json) -> None:
    try:
        connection = connect()
    except psycopg2.OperationalError as error:
        return node.error(request, 11, f"no connection, so nothing happened: {error}")
    with connection, connection.cursor() as cursor:
        cursor.execute(f"INSERT INTO {SCHEMA}.elements VALUES (%s) ON CONFLICT DO NOTHING", (request["body"]["element"],))
    node.reply(request, {"type": "add_ok"})


@node.on("read")
def read(request: Json) -> None:
    with connect() as connection, connection.cursor() as cursor:
        cursor.execute(f"SELECT array(SELECT element FROM {SCHEMA}.elements)")
        elements = cursor.fetchone()[0]
    node.reply(request, {"type": "read_ok", "value": elements})


def select_rows(cursor: extensions.cursor, body: Json) -> list[int]:
    cursor.execute(f"SELECT number FROM {SCHEMA}.numbers WHERE key = %(key)s AND number BETWEEN %(low)s AND %(high)s", body)
    return [number for (number,) in cursor]


@node.on("select")
@node.on("select_insert")
def select_insert(request: Json) -> None:
    body = request["body"]
    try:
        connection = connect()
    except psycopg2.OperationalError as error:
        return node.error(request, 11, f"no connection, so nothing happened: {error}")
    try:
        with connection, connection.cursor() as cursor:
            answer = {"type": body["type"] + "_ok", "rows": select_rows(cursor, body)}
            if "row" in body:
                # Lets transactions overlap on a fast machine.
                time.sleep(0.02)
                cursor.execute(f"INSERT INTO {SCHEMA}.numbers VALUES (%(key)s, %(row)s)", body)
                answer["again"] = select_rows(cursor, body)
    except errors.SerializationFailure as error:
        return node.error(request, 30, f"rolled back: {error}")
    node.reply(request, answer)


if sys.argv[1:] == ["create"]:
    with connect() as connection, connection.cursor() as cursor:
        cursor.execute(Path("schema.sql").read_text().replace("assay", SCHEMA))
    print("PostgreSQL", connection.get_parameter_status("server_version"))
elif sys.argv[1:] == ["remove"]:
    with connect() as connection, connection.cursor() as cursor:
        cursor.execute(f"DROP SCHEMA IF EXISTS {SCHEMA} CASCADE")
else:
    if len(HOSTS) > 1:
        extensions.set_wait_callback(wait)
    node.run(threads=20)
