"""A lease has one holder, tokens grow, and a write with an overtaken token is refused.

A key is a lease with the value that it guards. Holders go on writing after their lease has ended, like paused processes. The store
may accept that until a greater token has written.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator
from itertools import accumulate, chain, count
from time import monotonic_ns, sleep

from assay_model import Anomaly, Model, Op, Request, Unknown

LEASES = 4
# The share of its time that a lease must last. The rest allows for the store's clock.
MIN_SHARE = 0.9
# In seconds. It outlasts a timer of a minute.
EXPIRY_PATIENCE = 70


def integer(op: Op, field: str) -> int:
    if type(op.output.get(field)) is not int:
        raise ValueError(f"the answer needs an integer `{field}`: {op}")
    return op.output[field]


def answered(op: Op) -> bool:
    return op.outcome == "ok" or (op.f == "fenced_read" and op.error == "key_does_not_exist")


def check_grants(lease: list[Op], seen: set[str]) -> Anomaly | None:
    grants = sorted((op for op in lease if op.f == "take_lease" and op.outcome == "ok"), key=lambda op: integer(op, "token"))
    drops = {op.input["holder"]: op for op in reversed(lease) if op.f == "drop_lease" and op.outcome != "fail"}
    handovers = [(grants[at], grants[at + 1]) for at in range(len(grants) - 1)]
    newest = None
    for old, new in handovers:
        token, newest = new.output["token"], newest if newest and newest.invoked > old.invoked else old
        if token == old.output["token"]:
            return Anomaly(f"Lease {new.key} gave the token {token} to two holders.", old, new, affected=1)
        if new.precedes(newest):
            return Anomaly(f"The token of lease {new.key} went back from {token} to {newest.output['token']}.", new, newest, affected=1)

    def end_ns(grant: Op) -> float:
        expiry_ns, drop = grant.invoked_ns + int(grant.input["ttl_ms"] * MIN_SHARE * 1e6), drops.get(grant.input["holder"])
        return min(expiry_ns, drop.invoked_ns) if drop else expiry_ns

    # A grant whose request was slow may end before the previous one.
    longest: Iterator[Op] = accumulate(grants, lambda old, new: max(new, old, key=end_ns))
    for old, new in [*handovers, *zip(longest, grants[1:])]:
        drop, ttl_ms = drops.get(old.input["holder"]), old.input["ttl_ms"]
        if drop is None or new.precedes(drop):
            seen.add("expiry")
            assert new.completed_ns is not None
            lasted_ms = (new.completed_ns - old.invoked_ns) / 1e6
            if lasted_ms < ttl_ms * MIN_SHARE:
                return Anomaly(f"Lease {new.key} got a second holder within {lasted_ms:.1f} ms of a grant for {ttl_ms} ms.", old, new, affected=1)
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
                return Anomaly(f"Lease {op.key} refused its holder's drop within {lasted_ms:.1f} ms of a grant for {ttl_ms} ms.", grant, op, affected=1)
    return None


def check_writes(lease: list[Op], seen: set[str]) -> Anomaly | None:
    writes = {op.input["value"]: op for op in lease if op.f == "fenced_write"}
    events = [(at, op) for op in lease if op.f.startswith("fenced_") for at in (op.invoked, op.completed) if at is not None]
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
                return Anomaly(f"Key {op.key} has lost its value {fence[0].input['value']}.", *dict.fromkeys(fence), op, affected=1)
            continue
        if op.f == "fenced_read":
            value = integer(op, "value")
            if value not in writes or op.precedes(writes[value]):
                return Anomaly(f"Key {op.key} has the value {value}, which no holder had written.", op, affected=1)
            write = writes[value]
            if write.outcome == "fail":
                return Anomaly(f"Key {op.key} has the value {value}, whose write was refused.", write, op, affected=1)
            # A write that began during the read had to pass a later fence.
            if write.invoked > op.invoked:
                fence = fences[write]
        token = write.input["token"]
        if fence and write.precedes(fence[0]):
            text = f"Key {op.key} has its old value {write.input['value']} after the write of {fence[0].input['value']}."
            return Anomaly(text, write, *dict.fromkeys(fence), op, affected=1)
        if fence and token < fence[0].input["token"]:
            text = f"Key {op.key} accepted a write with the token {token} after one with {fence[0].input['token']}."
            return Anomaly(text, *dict.fromkeys([*fence, write, op]), affected=1)
        if not newest or (token, write.invoked) > (newest[0].input["token"], newest[0].invoked):
            newest = (write, op)
    return None


class Version:
    """A write with the reads of its value. It took effect before `first` ended, and was still current after `last` began."""

    def __init__(self, write: Op, reads: list[Op]) -> None:
        proofs = [op for op in (write, *reads) if op.completed is not None]
        self.value, self.first = write.input["value"], min(proofs, key=lambda op: op.completed or 0)
        self.last = max(write, *proofs, key=lambda op: op.invoked)
        self.since, self.until = self.first.completed or 0, self.last.invoked

    def later(self, other: Version) -> Version:
        return other if other.until > self.until else self


def check_versions(lease: list[Op]) -> Anomaly | None:
    """Tokens do not order the concurrent writes of one holder, but all reads must show the same order."""
    reads = defaultdict(list)
    for op in lease:
        if op.f == "fenced_read" and op.outcome == "ok":
            reads[op.output["value"]].append(op)
    writes = [op for op in lease if op.f == "fenced_write" and (op.outcome == "ok" or op.input["value"] in reads)]
    versions = sorted((Version(op, reads[op.input["value"]]) for op in writes), key=lambda version: version.since)
    starts = [version.since for version in versions]
    longest = list(accumulate(versions, Version.later))
    for new in versions:
        earlier = bisect_left(starts, min(new.since, new.until))
        if earlier and (old := longest[earlier - 1]).until > new.since:
            text = f"Key {lease[0].key} had each of the values {old.value} and {new.value} after the other one, but each was written once."
            return Anomaly(text, *dict.fromkeys([old.first, new.first, new.last, old.last]), affected=1)
    return None


def check_nodes(lease: list[Op]) -> Unknown | None:
    """A write of unknown outcome makes different values linearizable, but the nodes may never agree on it."""
    finals = [op for op in lease if op.final and op.f == "fenced_read" and answered(op)]
    if not finals and any(op.f == "fenced_write" for op in lease):
        return Unknown(f"key {lease[0].key} could not be read after the load")
    values = [op.output["value"] if op.outcome == "ok" else None for op in finals]
    for op, value in zip(finals, values):
        if value != values[0]:
            return Unknown(f"{finals[0].node} and {op.node} do not agree on the value of key {op.key} at the end")
    return None


class Fencing(Model):
    reads = ("fenced_read",)
    learns_late = True

    def start(self) -> None:
        self.numbers, self.keys = count(), range(self.first_key, self.first_key + self.settings.get("leases", LEASES))
        self.unused_keys, self.rounds = count(self.keys.stop), chain(self.take_again(), self.write_once())
        # The keys that the drain has tried to write, and whether that succeeded.
        self.closing: dict[int, bool] = {}
        self.grants: dict[int, list[Request]] = defaultdict(list)
        # The earliest time of its drop, for each holder that is late.
        self.late_ns: dict[int, float] = {}
        # The keys whose latest lease a step of a scenario has taken for longer than the drain waits.
        self.kept: set[int] = set()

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
            self.kept.discard(key)
            if op.input["ttl_ms"] > self.settings.get("ttl_ms", 300) + EXPIRY_PATIENCE * 1000:
                self.kept.add(key)
            self.grants[key].append({"key": key, "holder": op.input["holder"], "token": integer(op, "token")})
        if op.f == "fenced_write" and op.input["key"] in self.closing:
            self.closing[op.input["key"]] = op.outcome == "ok"

    def last_write(self) -> Request:
        return self.take(next(self.unused_keys))

    def drain(self) -> list[Request]:
        return next(self.rounds, [])

    def take_again(self) -> Iterator[list[Request]]:
        """Each lease of the load must become free, also one whose timer a fault has lost."""
        grants = {key: len(self.grants[key]) for key in self.keys if key not in self.kept}
        if not grants:
            return
        ttl_s = self.settings.get("ttl_ms", 300) / 1000
        for pause_s in [ttl_s, *[1] * self.settings.get("patience", EXPIRY_PATIENCE), 0]:
            yield [self.take(key) for key in grants]
            grants = {key: before for key, before in grants.items() if len(self.grants[key]) == before}
            if not grants:
                return
            sleep(pause_s)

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
        found = (
            check_grants(lease, seen) or check_writes(lease, seen) or check_versions(lease) or check_drops(lease)
            for lease in leases.values()
        )
        anomalies = [anomaly for anomaly in found if anomaly]
        if anomalies:
            yield from anomalies
            return
        yield from filter(None, map(check_nodes, leases.values()))
        # Each key of the load has an attempt in the drain.
        for key, lease in leases.items():
            attempts = [op for op in lease if op.final and op.f == "take_lease"]
            if attempts and not lease[0].final and all(op.outcome != "ok" for op in attempts):
                yield Unknown(f"lease {key} did not become free in {len(attempts)} tries after the load; the setting `patience` gives it more")
        if not any(op.final and op.f == "fenced_write" and op.outcome == "ok" for op in history):
            yield Unknown("no fenced write succeeded after the load")
        if "expiry" not in seen:
            yield Unknown("no lease expired and went to another holder; run for longer, or lower the setting `ttl_ms`")
        if "refusal" not in seen:
            yield Unknown("no write with an overtaken token was refused with error 22; run for longer")


if __name__ == "__main__":
    Fencing().run()
