"""A stream has every change once and in order, and resumes without a gap.

A key is a document with a stream of its values. An update returns the value that it replaced, so updates and streams both tell
which value follows which, and must agree. A stream may lag.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterator
from itertools import count
from typing import Any

from assay_model import Anomaly, Model, Op, Request, Unknown

REQUESTS_PER_DOCUMENT = 100
# A cursor, and the value of its change.
START = (None, None)


def changes(op: Op) -> list[Any]:
    found = op.output.get("changes") if op.f == "read_changes" and op.outcome == "ok" else []
    if type(found) is not list or not all(type(one) is list and len(one) == 2 and one[0] is not None and type(one[1]) is int for one in found):
        raise ValueError(f"the answer needs `changes`: a list of [cursor, integer value]: {op}")
    return found


def sequence(op: Op) -> list[Any]:
    """Values that directly follow each other according to the operation. None stands for the start."""
    if op.outcome != "ok":
        return []
    if op.f == "read_changes":
        return [op.input["after"], *(value for _, value in changes(op))]
    if type(op.output.get("previous", "")) not in (int, type(None)):
        raise ValueError(f"the answer needs `previous`: an integer or null: {op}")
    return [op.output["previous"], op.input["value"]]


def claim(op: Op, old: int | None, new: int) -> str:
    if op.f == "update":
        return f"the update to {new} " + ("found no value" if old is None else f"replaced {old}")
    return "the stream " + (f"begins with {new}" if old is None else f"has {new} directly after {old}")


def check_order(document: list[Op]) -> Anomaly | None:
    subject = f"Document {document[0].key}"
    updates = {op.input["value"]: op for op in document if op.f == "update"}
    by_old: dict[int | None, tuple[Op, int | None, int]] = {}
    by_new: dict[int, tuple[Op, int | None, int]] = {}
    for op in document:
        values = sequence(op)
        for value in values:
            if value is not None and (value not in updates or op.precedes(updates[value])):
                return Anomaly(f"{subject} changed to {value}, which no update had written.", op)
            if value is not None and updates[value].outcome == "fail":
                return Anomaly(f"{subject} changed to {value}, although that update failed.", updates[value], op)
        for at, new in enumerate(values[1:]):
            link = (op, values[at], new)
            for other in by_old.setdefault(values[at], link), by_new.setdefault(new, link):
                if other[1:] != link[1:]:
                    text = f"{subject} has a lost, repeated or misplaced change: {claim(*other)}, but {claim(*link)}."
                    return Anomaly(text, *dict.fromkeys([other[0], op]))
    value, newest = None, None
    while value in by_old:
        op, _, value = by_old[value]
        if newest and updates[value].precedes(newest):
            text = f"{subject} changed to {value} after {newest.input['value']}, but the updates ran in the opposite order."
            return Anomaly(text, *dict.fromkeys([updates[value], newest, op]))
        if not newest or newest.invoked < updates[value].invoked:
            newest = updates[value]
    return None


def check_loss(document: list[Op]) -> Anomaly | Unknown | None:
    finals = [op for op in document if op.final and op.f == "read_changes"]
    kept = {None, *(value for op in finals for _, value in changes(op))}
    for op in document:
        if not op.final and (lost := set(sequence(op)) - kept):
            for end in finals:
                if not end.input["tries_left"] and not changes(end) and (end.outcome == "ok" or end.error == "key_does_not_exist"):
                    return Anomaly(f"Document {op.key} changed to {min(lost)}, but its stream ends without that change.", op, end)
            return Unknown(f"the stream of document {op.key} could not be read to its end after the load")
    return None


class ChangeStream(Model):
    reads = ("read_changes",)

    def start(self) -> None:
        self.numbers, self.rounds = count(), self.read_all()
        self.positions: dict[int, list[Any]] = defaultdict(lambda: [START])
        self.missing: dict[int, set[int]] = defaultdict(set)

    def read(self, key: int, position: Any) -> Request:
        return {"type": "read_changes", "key": key, "cursor": position[0], "after": position[1]}

    def generate(self) -> Request:
        number = next(self.numbers)
        key = self.first_key + number // REQUESTS_PER_DOCUMENT
        if self.random.random() < 0.2:
            key = self.random.randint(self.first_key, key)
        if self.random.random() < 0.5:
            return {"type": "update", "key": key, "value": number}
        positions = self.positions[key]
        return self.read(key, positions[-1] if self.random.random() < 0.8 else self.random.choice(positions))

    def learn(self, op: Op) -> None:
        key = op.input["key"]
        known = {value for _, value in self.positions[key]}
        self.positions[key] += [change for change in changes(op) if change[1] not in known]
        if "tries_left" in op.input:
            self.missing[key] -= set(sequence(op))
        else:
            self.missing[key] |= set(sequence(op)) - {None}

    def drain(self) -> list[Request]:
        return next(self.rounds, [])

    def read_all(self) -> Iterator[list[Request]]:
        """Reads each stream from its start, and asks again each second while changes are missing."""
        self.positions.clear()
        for left in range(self.settings.get("patience", 10), -1, -1):
            for key in list(self.missing):
                position = None
                while self.missing[key] and position != self.positions[key][-1]:
                    position = self.positions[key][-1]
                    yield [{**self.read(key, position), "tries_left": left}]
                if left and self.missing[key]:
                    break
            if not left or not any(self.missing.values()):
                return
            time.sleep(1)

    def judge(self, history: list[Op]) -> Iterator[Anomaly | Unknown]:
        documents = defaultdict(list)
        for op in history:
            documents[op.key].append(op)
        for document in documents.values():
            if finding := check_order(document) or check_loss(document):
                yield finding
        if not any(changes(op) and op.input["cursor"] is not None for op in history):
            yield Unknown("no stream delivered a change after resuming from a cursor; run for longer")


if __name__ == "__main__":
    ChangeStream().run()
