"""Keeps a set in Redis. The sentinel on the same node tells which server is the primary."""

import os
from typing import Any

from maelstrom import Node
from redis.backoff import NoBackoff
from redis.retry import Retry
from redis.sentinel import MasterNotFoundError, Sentinel

node = Node()
sentinel = Sentinel([(os.environ["IP"], 26379)], socket_timeout=1, retry=Retry(NoBackoff(), 0))
primary = sentinel.master_for("store")


def confirmed(*command: object) -> Any:
    """Executes a command, and returns its result once enough replicas have all that it wrote or saw."""
    replicas = int(os.environ["WAIT"])
    if not replicas:
        return primary.execute_command(*command)
    # WAIT covers only earlier writes of its connection, so a read needs one. The timeout is in milliseconds.
    pipeline = primary.pipeline(transaction=False).execute_command(*command).incr("barrier").wait(replicas, 500)
    result, _, copies = pipeline.execute()
    if copies < replicas:
        raise TimeoutError(f"only {copies} of {replicas} replicas have confirmed the command")
    return result


@node.on("add")
def add(request):
    try:
        confirmed("SADD", "set", request["body"]["element"])
    except MasterNotFoundError as error:
        return node.error(request, 11, f"no primary, so nothing happened: {error!r}")
    node.reply(request, {"type": "add_ok"})


@node.on("read")
def read(request):
    node.reply(request, {"type": "read_ok", "value": [int(element) for element in confirmed("SMEMBERS", "set")]})


node.run(threads=20)
