#!/usr/bin/env python3
"""Answers the requests of every workload from its own memory. Correct as long as it is the only node."""

from collections import defaultdict
from collections.abc import Callable
from typing import Any

from maelstrom import Json, Node


class Refusal(Exception):
    """Has the code and the text of an error as its arguments."""


class Store:
    """Has a method for each type of request, which returns the fields of the answer."""

    def __init__(self) -> None:
        self.last_id = 0
        # The set or the counter. Their reads look the same, so only the first addition tells which one it is.
        self.value: Any = None
        self.read_field = "value"
        # Values, lists, balances or holders.
        self.registers: dict[int, Any] = {}
        # Pairs of offset and message.
        self.logs: dict[str, list[list[Any]]] = defaultdict(list)
        self.committed: dict[str, int] = {}
        self.queues: dict[int, list[Any]] = defaultdict(list)

    def answer(self, request: Json) -> Json:
        return getattr(self, request["type"])(request) or {}

    def echo(self, request: Json) -> Json:
        return {"echo": request["echo"]}

    def generate(self, request: Json) -> Json:
        self.last_id += 1
        return {"id": self.last_id}

    def topology(self, request: Json) -> None:
        self.value, self.read_field = self.value or [], "messages"

    def broadcast(self, request: Json) -> None:
        self.value = self.value + [request["message"]]

    def add(self, request: Json) -> None:
        if "element" not in request:
            self.value = (self.value or 0) + request["delta"]
        elif request["element"] not in (self.value or []):
            self.value = (self.value or []) + [request["element"]]

    def read(self, request: Json) -> Json:
        if "key" not in request:
            if self.value is None:
                raise Refusal(11, "nothing has been added yet")
            return {self.read_field: self.value}
        if request["key"] not in self.registers:
            raise Refusal(20, "the key does not exist")
        return {"value": self.registers[request["key"]]}

    def write(self, request: Json) -> None:
        self.registers[request["key"]] = request["value"]

    def cas(self, request: Json) -> None:
        if self.read(request)["value"] != request["from"]:
            raise Refusal(22, "the value is another one")
        self.registers[request["key"]] = request["to"]

    def txn(self, request: Json) -> Json:
        steps = []
        for step, key, value in request["txn"]:
            if step == "r":
                value = self.registers.get(key)
            elif step == "append":
                self.registers[key] = self.registers.get(key, []) + [value]
            else:
                self.registers[key] = value
            steps.append([step, key, value])
        return {"txn": steps}

    def send(self, request: Json) -> Json:
        log = self.logs[request["key"]]
        log.append([log[-1][0] + 1 if log else 0, request["msg"]])
        return {"offset": log[-1][0]}

    def poll(self, request: Json) -> Json:
        """Returns at most ten messages of each log."""
        starts = request["offsets"].items()
        return {"msgs": {key: [pair for pair in self.logs[key] if pair[0] >= start][:10] for key, start in starts}}

    def commit_offsets(self, request: Json) -> None:
        for key, offset in request["offsets"].items():
            self.committed[key] = max(offset, self.committed.get(key, offset))

    def list_committed_offsets(self, request: Json) -> Json:
        return {"offsets": {key: self.committed[key] for key in request["keys"] if key in self.committed}}

    def enqueue(self, request: Json) -> None:
        self.queues[request["key"]].append(request["element"])

    def dequeue(self, request: Json) -> Json:
        queue = self.queues[request["key"]]
        return {"element": queue.pop(0) if queue else None}

    def transfer(self, request: Json) -> None:
        source, target = (self.registers.get(request[side], request["initial"]) for side in ("from", "to"))
        if source < request["amount"]:
            raise Refusal(22, "the balance is too low")
        self.registers[request["from"]] = source - request["amount"]
        self.registers[request["to"]] = target + request["amount"]

    def balances(self, request: Json) -> Json:
        return {"balances": [self.registers.get(account, request["initial"]) for account in request["accounts"]]}

    def acquire(self, request: Json) -> None:
        if request["key"] in self.registers:
            raise Refusal(22, "the lock is held")
        self.registers[request["key"]] = request["holder"]

    def release(self, request: Json) -> None:
        if self.registers.get(request["key"]) != request["holder"]:
            raise Refusal(22, "the lock has another holder")
        del self.registers[request["key"]]


def serve(answer: Callable[[Json], Json]) -> None:
    """Runs a node that passes the body of each request to `answer`."""
    node = Node()

    def handle(request: Json) -> None:
        try:
            node.reply(request, {"type": request["body"]["type"] + "_ok", **answer(request["body"])})
        except Refusal as refusal:
            node.error(request, *refusal.args)

    for kind in vars(Store):
        node.on(kind)(handle)
    node.run()


if __name__ == "__main__":
    serve(Store().answer)
