"""Keeps a set and registers in Redis. The client sends no command twice unless it is given a `retry`."""

import json
import os
from typing import Any

from maelstrom import Json, Node
from redis import Redis

# Returns the old value. A script runs atomically.
CAS = "local old = redis.call('GET', KEYS[1]) if old == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) end return old"

node = Node()
redis: Any = Redis(os.environ["IP"], int(os.environ["PORT"]), socket_timeout=3)


def change(*command: object) -> Any:
    """Executes a command, and waits for the sync of the log if WAITAOF asks for that."""
    if os.environ["WAITAOF"] != "yes":
        return redis.execute_command(*command)
    # WAITAOF covers the earlier writes of its connection, which a pipeline keeps. Without a timeout it returns only after the sync.
    return redis.pipeline(transaction=False).execute_command(*command).execute_command("WAITAOF", 1, 0, 0).execute()[0]


@node.on("add")
def add(request: Json) -> None:
    change("SADD", "set", request["body"]["element"])
    node.reply(request, {"type": "add_ok"})


@node.on("read")
def read(request: Json) -> None:
    if "key" not in request["body"]:
        return node.reply(request, {"type": "read_ok", "value": [int(element) for element in redis.smembers("set")]})
    value = redis.get(request["body"]["key"])
    if value is None:
        return node.error(request, 20, "the key does not exist")
    node.reply(request, {"type": "read_ok", "value": json.loads(value)})


@node.on("write")
def write(request: Json) -> None:
    change("SET", request["body"]["key"], json.dumps(request["body"]["value"]))
    node.reply(request, {"type": "write_ok"})


@node.on("cas")
def cas(request: Json) -> None:
    body = request["body"]
    old = change("EVAL", CAS, 1, body["key"], json.dumps(body["from"]), json.dumps(body["to"]))
    if old is None:
        return node.error(request, 20, "the key does not exist")
    if json.loads(old) != body["from"]:
        return node.error(request, 22, "the value is another one")
    node.reply(request, {"type": "cas_ok"})


node.run(threads=20)
