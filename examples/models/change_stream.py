"""A stream has every change once and in order, and resumes without a gap.

A key is a document with a stream of its values. An update returns the value that it replaced, so updates and streams both tell
which value follows which, and must agree. A stream may lag.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Generator, Iterator
from itertools import count
from typing import Any

from assay_model import Anomaly, Model, Op, Request, Unknown

# Tries without new data, a second apart. They outlast a timer of a minute.
PATIENCE = 70
REQUESTS_PER_DOCUMENT = 100
# A cursor, and the value of its change.
START = (None, None)
# A poll may be empty although changes wait. So many polls in a row make one try of the drain, and one final read.
DRAIN_POLLS, FINAL_POLLS = 3, 8


def changes(op: Op) -> list[Any]:
    found = op.output.get("changes", "") if op.f == "read_changes" and op.outcome == "ok" else None
    if found is None:
        return []
    if type(found) is not list or not all(type(one) is list and len(one) == 2 and one[0] is not None and type(one[1]) is int for one in found):
        raise ValueError(f"the answer needs `changes`: a list of [cursor, integer value]: {op}")
    return found


def answered(op: Op) -> bool:
    return op.outcome == "ok" or op.error == "key_does_not_exist"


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
                return Anomaly(f"{subject} changed to {value}, which no update had written.", op, affected=1)
            if value is not None and updates[value].outcome == "fail":
                return Anomaly(f"{subject} changed to {value}, although that update failed.", updates[value], op, affected=1)
        for at, new in enumerate(values[1:]):
            link = (op, values[at], new)
            for other in by_old.setdefault(values[at], link), by_new.setdefault(new, link):
                if other[1:] != link[1:]:
                    text = f"{subject} has a lost, repeated or misplaced change: {claim(*other)}, but {claim(*link)}."
                    return Anomaly(text, *dict.fromkeys([other[0], op]), affected=1)
    value, newest = None, None
    while value in by_old:
        op, _, value = by_old[value]
        if newest and updates[value].precedes(newest):
            text = f"{subject} changed to {value} after {newest.input['value']}, but the updates ran in the opposite order."
            return Anomaly(text, *dict.fromkeys([updates[value], newest, op]), affected=1)
        if not newest or newest.invoked < updates[value].invoked:
            newest = updates[value]
    return None


def check_loss(document: list[Op], end: Op | None) -> Anomaly | Unknown | None:
    """`end` is the last answer of the drain, which cannot look for a change whose answer comes later."""
    drain = [op for op in document if "tries_left" in op.input and answered(op)]
    kept = {None, *(value for op in drain for _, value in changes(op))}
    for op in document:
        if not op.final and (lost := set(sequence(op)) - kept) and (end is None or op.precedes(end)):
            if len(drain) < DRAIN_POLLS or any(poll.input["tries_left"] or changes(poll) for poll in drain[-DRAIN_POLLS:]):
                return Unknown(f"the stream of document {op.key} could not be read to its end after the load")
            text = f"Document {op.key} changed to {min(lost)}, but its stream ends without that change."
            text += f" The model waited {drain[0].input['tries_left']} s; the setting `patience` changes that."
            changed = {value for other in document if not other.final for value in sequence(other)}
            return Anomaly(text, op, drain[-1], affected=len(changed - kept))
    return None


def check_nodes(document: list[Op]) -> Unknown | None:
    """Each node must show the last change that the drain has read, and those that only a late answer or another node has shown."""
    passed = {None, *(value for op in document if "tries_left" in op.input for value in sequence(op)[:-1])}
    last = {value for op in document for value in sequence(op)} - passed
    finals = [op for op in document if op.final and "tries_left" not in op.input]
    key = document[0].key
    if last and not finals:
        return Unknown(f"the stream of document {key} could not be read at the end")
    for node in sorted({str(op.node) for op in finals}):
        if last - {value for op in finals if str(op.node) == node for _, value in changes(op)}:
            return Unknown(f"{node} lacks the last change of document {key} at the end; if it only lags, raise the setting `lag_ms`")
    return None


class ChangeStream(Model):
    reads = ("read_changes",)
    learns_late = True

    def start(self) -> None:
        self.numbers, self.rounds, self.newest = count(), self.read_all(), self.first_key
        # The known part of each stream, for the load and for the drain.
        self.positions: dict[int, list[Any]] = defaultdict(lambda: [START])
        self.drained: dict[int, list[Any]] = defaultdict(lambda: [START])
        # The positions at which the drain has got changes.
        self.pages: dict[int, list[Any]] = defaultdict(list)
        self.written: dict[int, set[int]] = defaultdict(set)
        self.is_served = True

    def read(self, key: int, position: Any) -> Request:
        return {"type": "read_changes", "key": key, "cursor": position[0], "after": position[1]}

    def generate(self) -> Request:
        number = next(self.numbers)
        key = self.newest = self.first_key + number // REQUESTS_PER_DOCUMENT
        if self.random.random() < 0.2:
            key = self.random.randint(self.first_key, key)
        if self.random.random() < 0.5:
            return {"type": "update", "key": key, "value": number}
        positions = self.positions[key]
        return self.read(key, positions[-1] if self.random.random() < 0.8 else self.random.choice(positions))

    def learn(self, op: Op) -> None:
        key = op.input["key"]
        if "tries_left" in op.input:
            positions, self.is_served = self.drained[key], answered(op)
        else:
            positions = self.positions[key]
            self.written[key] |= set(sequence(op))
        known = {value for _, value in positions}
        positions += [change for change in changes(op) if change[1] not in known]

    def last_write(self) -> Request:
        return {"type": "update", "key": self.newest, "value": next(self.numbers)}

    def is_incomplete(self, key: int) -> bool:
        return not self.written[key] <= {value for _, value in self.drained[key]}

    def drain(self) -> list[Request]:
        return next(self.rounds, [])

    def read_all(self) -> Iterator[list[Request]]:
        """Reads each stream from its start. While changes are missing and none arrives, asks again each second."""
        left = patience = self.settings.get("patience", PATIENCE)
        while left >= 0:
            has_advanced = False
            for key in list(self.written):
                has_advanced |= yield from self.read_to_end(key, left)
                if left and not self.is_served:
                    break
            if not any(map(self.is_incomplete, self.written)):
                # Time for the other nodes to catch up.
                time.sleep(self.settings.get("lag_ms", 1000) / 1000)
                return
            left = patience if has_advanced else left - 1
            time.sleep(0 if has_advanced else 1)

    def read_to_end(self, key: int, left: int) -> Generator[list[Request], None, bool]:
        """Returns whether a change has arrived."""
        positions, empty_polls, self.is_served = self.drained[key], 0, True
        first = positions[-1]
        while self.is_incomplete(key) and self.is_served and empty_polls < DRAIN_POLLS:
            position = positions[-1]
            yield [{**self.read(key, position), "tries_left": left}]
            empty_polls += 1
            if positions[-1] is not position:
                self.pages[key].append(position)
                empty_polls = 0
        return positions[-1] is not first

    def final_reads(self) -> list[Request]:
        """Repeats the reads of the drain, since a node may have a gap, and then asks for the last change."""
        keys = dict.fromkeys([*range(self.first_key, self.newest + 1), *self.written])
        # Not in turn, or a store that answers every n-th poll emptily would always hit the same document.
        return [self.read(key, position) for key in keys for position in self.pages[key] + self.drained[key][-2:][:1] * FINAL_POLLS]

    def judge(self, history: list[Op]) -> Iterator[Anomaly | Unknown]:
        documents = defaultdict(list)
        for op in history:
            documents[op.key].append(op)
        end = next((op for op in reversed(history) if "tries_left" in op.input and answered(op)), None)
        for document in documents.values():
            if finding := check_order(document) or check_loss(document, end) or check_nodes(document):
                yield finding
        if not any(changes(op) and op.input["cursor"] is not None and not op.final for op in history):
            yield Unknown("no stream delivered a change after resuming from a cursor; run for longer")


if __name__ == "__main__":
    ChangeStream().run()
