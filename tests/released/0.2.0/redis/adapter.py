"""Keeps a set, registers, streams and leases in Redis. Since version 6, the client repeats commands unless `retry` forbids that."""

import json
import os
import sys
from typing import Any

from maelstrom import Json, Node, stored
from redis import Redis
from redis.backoff import NoBackoff
from redis.retry import Retry

# Returns the old value. A script runs atomically.
CAS = "local old = redis.call('GET', KEYS[1]) if old == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) end return old"
UPDATE = "redis.call('XADD', KEYS[2], '*', 'value', ARGV[1]) return redis.call('GETSET', KEYS[1], ARGV[1])"
TAKE_LEASE = "return redis.call('SET', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) and redis.call('HINCRBY', KEYS[2], 'token', 1)"
DROP_LEASE = "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1])"
FENCED_WRITE = "return redis.call('HGET', KEYS[1], 'token') == ARGV[1] and redis.call('HSET', KEYS[1], 'value', ARGV[2])"
# The first member creates the group.
JOIN = """
redis.pcall('XGROUP', 'CREATE', KEYS[1], ARGV[1], 0, 'MKSTREAM')
redis.call('XGROUP', 'CREATECONSUMER', KEYS[1], ARGV[1], ARGV[2])
"""
# Deleting a consumer would discard its pending messages.
LEAVE = """
if #redis.pcall('XPENDING', KEYS[1], ARGV[1], '-', '+', 1, ARGV[2]) == 0 then
    redis.pcall('XGROUP', 'DELCONSUMER', KEYS[1], ARGV[1], ARGV[2])
end
"""
# Takes over messages that have been pending for 200 ms, or else new ones. The epoch is Redis's count of deliveries.
CONSUME = """
local entries = redis.call('XAUTOCLAIM', KEYS[1], ARGV[1], ARGV[2], 200, 0, 'COUNT', ARGV[3])[2]
if #entries == 0 then
    local streams = redis.call('XREADGROUP', 'GROUP', ARGV[1], ARGV[2], 'COUNT', ARGV[3], 'STREAMS', KEYS[1], '>')
    entries = streams and streams[1][2] or {}
end
for at, entry in ipairs(entries) do
    entries[at] = {tonumber(entry[2][2]), redis.call('XPENDING', KEYS[1], ARGV[1], entry[1], entry[1], 1)[1][4], entry[1]}
end
return entries
"""
NAMESPACE = os.environ["NAMESPACE"]
LOGIN: Json = {"username": os.environ["LOGIN"] or None, "password": os.environ["PASSWORD"] or None}

node = Node()
redis: Any = Redis(os.environ["IP"], int(os.environ["PORT"]), socket_timeout=3, retry=Retry(NoBackoff(), 0), **LOGIN)


def key(kind: str, request: Json) -> str:
    return f"{NAMESPACE}:{kind}:{request['body']['key']}"


def change(*command: object) -> Any:
    """Executes a command, and waits for the sync of the log if WAITAOF asks for that."""
    if os.environ["WAITAOF"] != "yes":
        return redis.execute_command(*command)
    # WAITAOF covers the earlier writes of its connection, which a pipeline keeps. Without a timeout it returns only after the sync.
    return redis.pipeline(transaction=False).execute_command(*command).execute_command("WAITAOF", 1, 0, 0).execute()[0]


@node.on("add")
def add(request: Json) -> None:
    change("SADD", f"{NAMESPACE}:set", request["body"]["element"])
    node.reply(request, {"type": "add_ok"})


@node.on("read")
def read(request: Json) -> None:
    if "key" not in request["body"]:
        return node.reply(request, {"type": "read_ok", "value": [stored(element) for element in redis.smembers(f"{NAMESPACE}:set")]})
    value = redis.get(key("register", request))
    if value is None:
        return node.error(request, 20, "the key does not exist")
    node.reply(request, {"type": "read_ok", "value": stored(value)})


@node.on("write")
def write(request: Json) -> None:
    change("SET", key("register", request), json.dumps(request["body"]["value"]))
    node.reply(request, {"type": "write_ok"})


@node.on("cas")
def cas(request: Json) -> None:
    body = request["body"]
    old = change("EVAL", CAS, 1, key("register", request), json.dumps(body["from"]), json.dumps(body["to"]))
    if old is None:
        return node.error(request, 20, "the key does not exist")
    if stored(old) != body["from"]:
        return node.error(request, 22, "the value is another one")
    node.reply(request, {"type": "cas_ok"})


@node.on("update")
def update(request: Json) -> None:
    body = request["body"]
    old = change("EVAL", UPDATE, 2, key("document", request), key("changes", request), body["value"])
    node.reply(request, {"type": "update_ok", "previous": None if old is None else stored(old)})


@node.on("read_changes")
def read_changes(request: Json) -> None:
    body = request["body"]
    entries = redis.xrange(key("changes", request), f"({body['cursor']}" if body["cursor"] else "-", count=20)
    node.reply(request, {"type": "read_changes_ok", "changes": [[id.decode(), stored(fields[b"value"])] for id, fields in entries]})


@node.on("take_lease")
def take_lease(request: Json) -> None:
    body = request["body"]
    token = change("EVAL", TAKE_LEASE, 2, key("lease", request), key("fenced", request), body["holder"], body["ttl_ms"])
    if token is None:
        return node.error(request, 22, "the lease is held")
    node.reply(request, {"type": "take_lease_ok", "token": token})


@node.on("drop_lease")
def drop_lease(request: Json) -> None:
    if change("EVAL", DROP_LEASE, 1, key("lease", request), request["body"]["holder"]) is None:
        return node.error(request, 22, "the lease has ended")
    node.reply(request, {"type": "drop_lease_ok"})


@node.on("fenced_write")
def fenced_write(request: Json) -> None:
    body = request["body"]
    if change("EVAL", FENCED_WRITE, 1, key("fenced", request), body["token"], body["value"]) is None:
        return node.error(request, 22, "the token is not the newest")
    node.reply(request, {"type": "fenced_write_ok"})


@node.on("fenced_read")
def fenced_read(request: Json) -> None:
    value = redis.hget(key("fenced", request), "value")
    if value is None:
        return node.error(request, 20, "the key does not exist")
    node.reply(request, {"type": "fenced_read_ok", "value": stored(value)})


@node.on("publish")
def publish(request: Json) -> None:
    change("XADD", key("topic", request), "*", "message", request["body"]["message"])
    node.reply(request, {"type": "publish_ok"})


@node.on("join_group")
@node.on("leave_group")
def join_or_leave(request: Json) -> None:
    body = request["body"]
    change("EVAL", JOIN if body["type"] == "join_group" else LEAVE, 1, key("topic", request), body["group"], body["member"])
    node.reply(request, {"type": body["type"] + "_ok"})


@node.on("consume")
def consume(request: Json) -> None:
    body = request["body"]
    entries = change("EVAL", CONSUME, 1, key("topic", request), body["group"], body["member"], body["limit"])
    node.reply(request, {"type": "consume_ok", "messages": [one[:2] for one in entries], "receipt": [one[2].decode() for one in entries]})


@node.on("acknowledge")
def acknowledge(request: Json) -> None:
    body = request["body"]
    change("XACK", key("topic", request), body["group"], *body["receipt"])
    node.reply(request, {"type": "acknowledge_ok"})


if sys.argv[1:] == ["create"]:
    # Fails on a replica, and without the right to write.
    redis.set(f"{NAMESPACE}:created", "")
    print("Redis", redis.info("server")["redis_version"])
elif sys.argv[1:] == ["remove"]:
    for name in redis.scan_iter(f"{NAMESPACE}:*", count=1000):
        redis.unlink(name)
else:
    node.run(threads=20)
