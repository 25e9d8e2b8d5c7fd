"""Replication: all nodes append their writes to one file, and apply them in its order."""

import copy
import json
import os
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import models_node
import single_node
from maelstrom import Json
from single_node import Refusal

EMPTY = {"broadcast": [], "g-set": [], "idempotency": [], "g-counter": 0, "pn-counter": 0}


def error(code: int) -> Json:
    return {"type": "error", "code": code, "text": "refused"}


class Replica:
    """An entry of the journal has a `time`, and is a `request`, the `restart` of a node, or the loss of all writes `since` a time."""

    def __init__(self, journal: Path, workload: str) -> None:
        self.workload = workload
        self.file = os.open(journal, os.O_RDWR | os.O_APPEND | os.O_CREAT, 0o644)
        self.offset = 0
        self.entries: list[Json] = []
        self.applied = 0
        self.restarts: list[Json] = []
        # Leases run on the time of the entries, so that all nodes agree on their end.
        self.now = 0.0
        self.state = self.empty_state()

    def empty_state(self) -> Any:
        if self.workload in models_node.BUGS:
            return models_node.Store("sound", lambda: self.now)
        state = single_node.Store()
        state.value = EMPTY.get(self.workload)
        state.read_field = "messages" if self.workload == "broadcast" else "value"
        return state

    def append(self, **fields: Any) -> Json:
        entry = {**fields, "time": time.monotonic(), "process": os.getpid()}
        # The first newline ends a line that a kill has torn.
        os.write(self.file, f"\n{json.dumps(entry)}\n".encode())
        return entry

    def fetch(self) -> None:
        text = os.pread(self.file, os.fstat(self.file).st_size - self.offset, self.offset)
        text = text[: text.rfind(b"\n") + 1]
        self.offset += len(text)
        for line in filter(None, text.splitlines()):
            with suppress(ValueError):
                self.entries.append(json.loads(line))

    def catch_up(self, stops_at: Callable[[Json], bool] = lambda entry: False) -> None:
        self.fetch()
        while self.applied < len(self.entries) and not stops_at(self.entries[self.applied]):
            self.apply_next()

    def apply_next(self) -> Json:
        entry = self.entries[self.applied]
        self.applied += 1
        self.now = max(self.now, entry["time"])
        if "restart" in entry:
            self.restarts.append(entry)
        elif "since" in entry:
            self.state = self.empty_state()
            for kept in self.entries[: self.applied]:
                if "request" in kept and kept["time"] < entry["since"]:
                    self.answer(kept["request"])
        else:
            self.state.bug = entry["bug"]
            return self.answer(entry["request"])
        return {}

    def write(self, request: Json, bug: str = "sound") -> Json:
        """`bug` is one of models_node.py, and holds for this request."""
        own = self.append(request=request, bug=bug)
        self.catch_up(lambda entry: entry == own)
        return self.apply_next()

    def answer(self, request: Json, state: Any = None) -> Json:
        try:
            return {"type": request["type"] + "_ok", **(state or self.state).answer(request)}
        except Refusal as refusal:
            return error(refusal.args[0])

    def pretend(self, request: Json) -> Json:
        """Answers from a copy of the state, so the request has no effect."""
        return self.answer(request, copy.deepcopy(self.state))
