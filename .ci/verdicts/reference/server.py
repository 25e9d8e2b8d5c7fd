"""The node's event loop. A switch gets each request of a client, and returns the reply."""

import heapq
import json
import os
import re
import select
import sys
import time
from collections import Counter
from collections.abc import Callable
from decimal import Decimal
from itertools import count
from pathlib import Path
from typing import NamedTuple

from maelstrom import Json
from replica import Replica

READS = {"echo", "read", "poll", "list_committed_offsets", "balances", "get_object", "list_objects", "select", "read_changes", "fenced_read"}
# The writes that add data. The others take it away, or only coordinate.
ADDITIONS = {"generate", "broadcast", "add", "write", "txn", "send", "enqueue", "transfer", "acquire"}
ADDITIONS |= {"put_object", "select_insert", "update", "fenced_write", "publish"}
# Seconds. The table's --deadline is shorter.
LATE = 0.8


class Reply(NamedTuple):
    body: Json
    delay: float = 0
    copies: int = 1
    src: str = ""
    # Whether this reply shows the switch, once it has been sent.
    shows: bool = True


# A plain body is a reply that does not show the switch.
Switch = Callable[["Server", Json], Reply | Json]


def is_read(request: Json) -> bool:
    return request["type"] in READS or (request["type"] == "txn" and all(step[0] == "r" for step in request["txn"]))


def is_addition(request: Json) -> bool:
    """Lost or repeated additions to a counter must not cancel each other, so only positive ones count."""
    return request["type"] in ADDITIONS and not is_read(request) and request.get("delta", 1) > 0


def is_ok(answer: Json) -> bool:
    return answer["type"] != "error"


def encode(message: Json) -> str:
    """Writes each Decimal as a number with all its digits."""
    return re.sub(r'"decimal ([^"]*)"', r"\1", json.dumps(message, default=lambda number: f"decimal {number}"))


class Server:
    def __init__(self, workload: str, trace: Path) -> None:
        self.workload, self.trace_file = workload, trace
        self.folder = Path(os.environ["ASSAY_DATA_DIR"])
        self.journal = self.folder.parent / "journal"
        self.replica = Replica(self.journal, workload)
        self.id, self.nodes = "", list[str]()
        self.counts: Counter[str] = Counter()
        self.timers: list[tuple[float, int, Callable[[], object]]] = []
        self.timer_ids = count()
        self.has_shown = False

    def trace(self, line: str) -> None:
        """A search deletes its rounds with their logs, but not this file."""
        with self.trace_file.open("a") as file:
            file.write(line + "\n")

    def every(self, period: int, counter: str = "") -> bool:
        self.counts[counter] += 1
        return self.counts[counter] % period == 0

    def is_victim(self) -> bool:
        """Whether this node was the first to restart."""
        return bool(self.replica.restarts) and self.replica.restarts[0]["restart"] == self.id

    def serve(self, request: Json) -> Json:
        return self.replica.answer(request) if is_read(request) else self.replica.write(request)

    def after(self, delay: float, action: Callable[[], object]) -> None:
        heapq.heappush(self.timers, (time.monotonic() + delay, next(self.timer_ids), action))

    def send(self, message: Json, reply: Reply) -> None:
        body = {**reply.body, "in_reply_to": message["body"]["msg_id"]}
        line = encode({"src": reply.src or self.id, "dest": message["src"], "body": body}) + "\n"
        sys.stdout.write(line * reply.copies)
        sys.stdout.flush()
        if reply.shows and not self.has_shown:
            self.has_shown = True
            self.trace("shown")

    def start(self, request: Json) -> None:
        self.id, self.nodes = request["node_id"], request["node_ids"]
        marker = self.folder / "started"
        if marker.exists():
            self.replica.append(restart=self.id)
        marker.touch()

    def handle(self, message: Json, switch: Switch) -> None:
        request = message["body"]
        if request["type"] == "init":
            self.start(request)
        self.replica.catch_up()
        result = {"type": request["type"] + "_ok"} if request["type"] in ("init", "topology") else switch(self, request)
        reply = result if isinstance(result, Reply) else Reply(result, shows=False)
        self.after(reply.delay, lambda: self.send(message, reply))

    def run(self, switch: Switch) -> None:
        rest = b""
        while True:
            while self.timers and self.timers[0][0] <= time.monotonic():
                heapq.heappop(self.timers)[2]()
            if select.select([0], [], [], max(0, self.timers[0][0] - time.monotonic()) if self.timers else None)[0]:
                if not (received := os.read(0, 65536)):
                    return
                *lines, rest = (rest + received).split(b"\n")
                for line in lines:
                    self.handle(json.loads(line, parse_float=Decimal), switch)
