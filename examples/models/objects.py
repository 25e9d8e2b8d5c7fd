"""A listing shows every finished write, and nothing deleted comes back.

A key is a bucket. Each object must be linearizable, but a listing need not be a snapshot. An object has one writer at a time,
so the order of its versions is known.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import count

from assay_model import Anomaly, Model, Op, Request, Unknown

NAMES = "abcdefgh"
REQUESTS_PER_BUCKET = 100


def shown(read: Op) -> dict[str, int | None]:
    """The value of each object that the read covers; None if it is absent."""
    is_listing = read.f == "list_objects"
    absent = dict.fromkeys(NAMES if is_listing else [read.input["name"]])
    if read.outcome != "ok":
        return absent if read.error == "key_does_not_exist" else {}
    found = read.output.get("objects", "") if is_listing else {read.input["name"]: read.output.get("value")}
    if found is None:
        return absent
    if type(found) is not dict or any(type(value) is not int for value in found.values()):
        raise ValueError(f"the answer needs {'`objects`: integers by name' if is_listing else 'an integer `value`'}: {read}")
    return {**absent, **found}


class Object:
    def __init__(self) -> None:
        self.writes: list[Op] = []
        # Index of a write, and an operation by whose end it had taken effect.
        self.proofs: list[tuple[int, Op]] = []

    def check(self, read: Op, name: str, value: int | None) -> Anomaly | None:
        """Takes the reads in the order of their invocations, and gives each the oldest possible version."""
        oldest, proof = max((one for one in self.proofs if one[1].precedes(read)), key=lambda one: one[0], default=(-1, None))
        if proof is None and value is None:
            return None
        matches = [at for at, write in enumerate(self.writes) if write.input.get("value") == value and not read.precedes(write)]
        for at in matches:
            if at >= oldest:
                if at > oldest:
                    self.proofs.append((at, read))
                return None
        subject = f"Object {name} of bucket {read.key}"
        if proof is None or (value is not None and not matches):
            return Anomaly(f"{subject} has the value {value}, which no put can have written.", read)
        missed = self.writes[oldest]
        operations = dict.fromkeys([missed, proof, read])
        if value is None:
            return Anomaly(f"{subject} is missing, although the put of {missed.input['value']} had taken effect.", *operations)
        change = "deletion" if missed.f == "delete_object" else f"replacement by {missed.input['value']}"
        return Anomaly(f"{subject} has its old value {value} after its {change}.", self.writes[matches[0]], *operations)


def check_nodes(history: list[Op]) -> Unknown | None:
    """A write of unknown outcome makes different listings linearizable, but the nodes may never agree on it."""
    firsts: dict[str | None, Op] = {}
    for op in history:
        if op.final and op.f == "list_objects" and (listing := shown(op)):
            first = firsts.setdefault(op.key, op)
            if names := [name for name, value in shown(first).items() if listing.get(name) != value]:
                return Unknown(f"{first.node} and {op.node} do not agree on object {names[0]} of bucket {op.key} at the end")
    return None


class Objects(Model):
    reads = ("get_object", "list_objects")
    learns_late = True

    def start(self) -> None:
        self.numbers, self.newest = count(), self.first_key
        self.busy: set[tuple[int, str]] = set()

    def generate(self) -> Request:
        number, name = next(self.numbers), self.random.choice(NAMES)
        self.newest = max(self.newest, self.first_key + number // REQUESTS_PER_BUCKET)
        key = self.newest if self.random.random() < 0.8 else self.random.randint(self.first_key, self.newest)
        kind = self.random.choice(["put_object", "put_object", "delete_object", "get_object", "list_objects"])
        if kind == "list_objects":
            return {"type": kind, "key": key}
        if kind == "get_object" or (key, name) in self.busy:
            return {"type": "get_object", "key": key, "name": name}
        self.busy.add((key, name))
        return {"type": kind, "key": key, "name": name, **({"value": number} if kind == "put_object" else {})}

    def learn(self, op: Op) -> None:
        # A write of unknown outcome may take effect at any time, so it stays the last one of its object until it is answered.
        if not self.is_read(op) and op.outcome != "info":
            self.busy.discard((op.input["key"], op.input["name"]))

    def last_write(self) -> Request:
        if all((self.newest, name) in self.busy for name in NAMES):
            self.newest += 1
        name = next(name for name in NAMES if (self.newest, name) not in self.busy)
        self.busy.add((self.newest, name))
        return {"type": "put_object", "key": self.newest, "name": name, "value": next(self.numbers)}

    def final_reads(self) -> list[Request]:
        return [{"type": "list_objects", "key": key} for key in range(self.first_key, self.newest + 1)]

    def judge(self, history: list[Op]) -> Iterator[Anomaly | Unknown]:
        objects: dict[tuple[str | None, str], Object] = defaultdict(Object)
        deleted = False
        for op in history:
            if not self.is_read(op) and op.outcome != "fail":
                one = objects[op.key, op.input["name"]]
                if one.writes and not one.writes[-1].precedes(op):
                    raise ValueError(f"an object must have one writer at a time: {op}")
                if one.writes and one.writes[-1].f == "put_object" and op.f == "delete_object" and op.outcome == "ok":
                    deleted = True
                one.proofs.append((len(one.writes), op))
                one.writes.append(op)

        unread = {op.key for op in history if not op.final}
        broken: dict[str | None, dict[str, Anomaly]] = defaultdict(dict)
        for op in history:
            # A deletion that finds no object has read it.
            if not self.is_read(op) and (op.f, op.error) != ("delete_object", "key_does_not_exist"):
                continue
            for name, value in shown(op).items():
                if op.final and op.f == "list_objects":
                    unread.discard(op.key)
                if anomaly := objects[op.key, name].check(op, name, value):
                    broken[op.key].setdefault(name, anomaly)
        for first, *others in (by_name.values() for by_name in broken.values()):
            first.affected = 1 + len(others)
            yield first
        if not broken and (difference := check_nodes(history)):
            yield difference
        if unread:
            yield Unknown(f"{len(unread)} of the buckets could not be listed after the load")
        if not deleted:
            yield Unknown("no existing object was deleted; run for longer")


if __name__ == "__main__":
    Objects().run()
