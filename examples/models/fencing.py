"""A lease has one holder, tokens grow, and a write with an overtaken token is refused.

A key is a lease with the value that it guards. Holders go on writing after their lease has ended, like paused processes. The store
may accept that until a greater token has written.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from itertools import count
from time import monotonic_ns, sleep

from assay_model import Anomaly, Model, Op, Request, Unknown

LEASES = 4
# The share of its time that a lease must last. The rest allows for the store's clock.
MIN_SHARE = 0.9


def integer(op: Op, field: str) -> int:
    if type(op.output.get(field)) is not int:
        raise ValueError(f"the answer needs an integer `{field}`: {op}")
    return op.output[field]


def answered(op: Op) -> bool:
    return op.outcome == "ok" or (op.f == "fenced_read" and op.error == "key_does_not_exist")


def check_grants(lease: list[Op], seen: set[str]) -> Anomaly | None:
    grants = sorted((op for op in lease if op.f == "take_lease" and op.outcome == "ok"), key=lambda op: integer(op, "token"))
    drops = {op.input["holder"]: op for op in reversed(lease) if op.f == "drop_lease" and op.outcome != "fail"}
    handovers = [grants[at : at + 2] for at in range(len(grants) - 1)]
    newest = None
    for old, new in handovers:
        token, newest = new.output["token"], newest if newest and newest.invoked > old.invoked else old
        if token == old.output["token"]:
            return Anomaly(f"Lease {new.key} gave the token {token} to two holders.", old, new)
        if new.precedes(newest):
            return Anomaly(f"The token of lease {new.key} went back from {token} to {newest.output['token']}.", new, newest)
    for old, new in handovers:
        drop, ttl_ms = drops.get(old.input["holder"]), old.input["ttl_ms"]
        if drop is None or new.precedes(drop):
            seen.add("expiry")
            assert new.completed_ns is not None
            lasted_ms = (new.completed_ns - old.invoked_ns) / 1e6
            if lasted_ms < ttl_ms * MIN_SHARE:
                return Anomaly(f"Lease {new.key} got a second holder within {lasted_ms:.1f} ms of a grant for {ttl_ms} ms.", old, new)
    return None


def check_drops(lease: list[Op]) -> Anomaly | None:
    """Errors 20 and 22 say that the holder has no lease."""
    grants = {op.input["holder"]: op for op in lease if op.f == "take_lease" and op.outcome == "ok"}
    drops = [op for op in lease if op.f == "drop_lease"]
    first_drops = {op.input["holder"]: op for op in reversed(drops) if op.outcome != "fail"}
    for op in drops:
        grant, first = grants.get(op.input["holder"]), first_drops.get(op.input["holder"])
        if grant and op.error in ("key_does_not_exist", "precondition_failed") and (first is None or op.precedes(first)):
            assert op.completed_ns is not None
            lasted_ms, ttl_ms = (op.completed_ns - grant.invoked_ns) / 1e6, grant.input["ttl_ms"]
            if lasted_ms < ttl_ms * MIN_SHARE:
                return Anomaly(f"Lease {op.key} refused its holder's drop within {lasted_ms:.1f} ms of a grant for {ttl_ms} ms.", grant, op)
    return None


def check_writes(lease: list[Op], seen: set[str]) -> Anomaly | None:
    writes = {op.input["value"]: op for op in lease if op.f == "fenced_write"}
    events = [(at, op) for op in lease if op.f.startswith("fenced_") and op.completed for at in (op.invoked, op.completed)]
    # The newest write that has taken effect, and the operation that proves it: now, and at each invocation.
    newest: tuple[Op, Op] | None = None
    fences: dict[Op, tuple[Op, Op] | None] = {}
    for _, op in sorted(events, key=lambda event: event[0]):
        if op not in fences:
            fences[op] = newest
            if newest and op.f == "fenced_write" and op.error == "precondition_failed" and op.input["token"] < newest[0].input["token"]:
                seen.add("refusal")
            continue
        fence, write = fences[op], op
        if op.outcome != "ok":
            if fence and answered(op):
                return Anomaly(f"Key {op.key} has lost its value {fence[0].input['value']}.", *dict.fromkeys(fence), op)
            continue
        if op.f == "fenced_read":
            value = integer(op, "value")
            if value not in writes or op.precedes(writes[value]):
                return Anomaly(f"Key {op.key} has the value {value}, which no holder had written.", op)
            write = writes[value]
            if write.outcome == "fail":
                return Anomaly(f"Key {op.key} has the value {value}, whose write was refused.", write, op)
        token = write.input["token"]
        if fence and write.precedes(fence[0]):
            text = f"Key {op.key} has its old value {write.input['value']} after the write of {fence[0].input['value']}."
            return Anomaly(text, write, *dict.fromkeys(fence), op)
        if fence and token < fence[0].input["token"]:
            text = f"Key {op.key} accepted a write with the token {token} after one with {fence[0].input['token']}."
            return Anomaly(text, *dict.fromkeys([*fence, write, op]))
        if not newest or (token, write.invoked) > (newest[0].input["token"], newest[0].invoked):
            newest = (write, op)
    return None


class Fencing(Model):
    reads = ("fenced_read",)
    learns_late = True

    def start(self) -> None:
        self.numbers, self.keys = count(), range(self.first_key, self.first_key + self.settings.get("leases", LEASES))
        self.unused_keys, self.rounds = count(self.keys.stop), self.write_once()
        # The keys that the drain has tried to write, and whether that succeeded.
        self.closing: dict[int, bool] = {}
        self.grants: dict[int, list[Request]] = defaultdict(list)
        # The earliest time of its drop, for each holder that is late.
        self.late_ns: dict[int, float] = {}

    def take(self, key: int) -> Request:
        return {"type": "take_lease", "key": key, "holder": next(self.numbers), "ttl_ms": self.settings.get("ttl_ms", 300)}

    def generate(self) -> Request:
        key, draw = self.random.choice(self.keys), self.random.random()
        grants = self.grants[key]
        if draw < 0.25 or not grants:
            return self.take(key)
        if draw < 0.5:
            return {"type": "fenced_read", "key": key}
        grant = grants[-1] if self.random.random() < 0.5 else self.random.choice(grants[-3:])
        # Even holders let their lease expire, at any rate of requests.
        if draw < 0.65 and grant["holder"] % 2 and monotonic_ns() >= self.late_ns.get(grant["holder"], 0):
            return {"type": "drop_lease", **grant}
        return {"type": "fenced_write", **grant, "value": next(self.numbers)}

    def learn(self, op: Op) -> None:
        if op.f == "take_lease" and op.outcome == "ok":
            # These drops race with the expiry, which a store may delay.
            if op.input["holder"] % 4 == 3:
                self.late_ns[op.input["holder"]] = monotonic_ns() + op.input["ttl_ms"] * 1e6 * self.random.uniform(0.9, 3)
            key = op.input["key"]
            self.grants[key].append({"key": key, "holder": op.input["holder"], "token": integer(op, "token")})
        if op.f == "fenced_write" and op.input["key"] in self.closing:
            self.closing[op.input["key"]] = op.outcome == "ok"

    def last_write(self) -> Request:
        return self.take(next(self.unused_keys))

    def drain(self) -> list[Request]:
        return next(self.rounds, [])

    def write_once(self) -> Iterator[list[Request]]:
        """No read shows a lease, so this writes a value that each node must have."""
        for _ in range(self.settings.get("patience", 10) + 1):
            # A node that takes no writes passes the turn to the next one.
            for _ in self.nodes:
                key = next(self.unused_keys)
                yield [self.take(key)]
                if self.grants[key]:
                    self.closing[key] = False
                    yield [{"type": "fenced_write", **self.grants[key][-1], "value": next(self.numbers)}]
                    if self.closing[key]:
                        return
            sleep(1)

    def final_reads(self) -> list[Request]:
        return [{"type": "fenced_read", "key": key} for key in [*self.keys, *self.closing]]

    def judge(self, history: list[Op]) -> Iterator[Anomaly | Unknown]:
        leases = defaultdict(list)
        for op in history:
            leases[op.key].append(op)
        seen: set[str] = set()
        found = (check_grants(lease, seen) or check_writes(lease, seen) or check_drops(lease) for lease in leases.values())
        anomalies = [anomaly for anomaly in found if anomaly]
        if anomalies:
            yield from anomalies
            return
        for key, lease in leases.items():
            is_read = any(op.final and self.is_read(op) and answered(op) for op in lease)
            if not is_read and any(op.f == "fenced_write" for op in lease):
                yield Unknown(f"key {key} could not be read after the load")
        if not any(op.final and op.f == "fenced_write" and op.outcome == "ok" for op in history):
            yield Unknown("no fenced write succeeded after the load")
        if "expiry" not in seen:
            yield Unknown("no lease expired and went to another holder; run for longer, or lower the setting `ttl_ms`")
        if "refusal" not in seen:
            yield Unknown("no write with an overtaken token was refused with error 22; run for longer")


if __name__ == "__main__":
    Fencing().run()
