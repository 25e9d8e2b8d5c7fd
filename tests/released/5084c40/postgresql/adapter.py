"""Passes transactions on to PostgreSQL. A list is a row, and its elements are an array."""

import os
import threading

import psycopg2
from maelstrom import Node
from psycopg2 import errors

node = Node()
own = threading.local()


def connect():
    """Returns the connection of this thread. A lost one is replaced."""
    if getattr(own, "connection", None) is None or own.connection.closed:
        own.connection = psycopg2.connect(
            host=os.environ["IP"], port=os.environ["PORT"], user="postgres", connect_timeout=2)
        own.connection.set_session(isolation_level=os.environ["ISOLATION"])
    return own.connection


def create_table():
    with connect() as connection, connection.cursor() as cursor:
        cursor.execute("CREATE TABLE lists (key int PRIMARY KEY, elements int[] NOT NULL)")


def do(cursor, kind, key, value):
    """Executes a step, and returns it with its result."""
    if kind == "append":
        cursor.execute(
            "INSERT INTO lists VALUES (%s, %s)"
            " ON CONFLICT (key) DO UPDATE SET elements = lists.elements || excluded.elements", (key, [value]))
        return [kind, key, value]
    cursor.execute("SELECT elements FROM lists WHERE key = %s", (key,))
    row = cursor.fetchone()
    return [kind, key, row[0] if row else None]


@node.on("txn")
def transact(request):
    try:
        connection = connect()
    except psycopg2.OperationalError as error:
        return node.error(request, 11, f"no connection, so nothing happened: {error}")
    try:
        # Commits at the end, or rolls back after an error.
        with connection, connection.cursor() as cursor:
            steps = [do(cursor, *step) for step in request["body"]["txn"]]
    except (errors.SerializationFailure, errors.DeadlockDetected) as error:
        return node.error(request, 30, f"rolled back: {error}")
    node.reply(request, {"type": "txn_ok", "txn": steps})


node.run(create_table, threads=20)
