"""A group gets each message until it is acknowledged, while members join and leave.

The key is a topic. Each delivery has an epoch, such as the group's generation or the message's count of deliveries. In one epoch,
a message belongs to one member. The second group begins after the load, and must still get every message.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator
from itertools import count

from assay_model import Anomaly, Model, Op, Request, Unknown

# Tries without new data, a second apart. They outlast a timer of a minute.
PATIENCE = 70
GROUPS, MEMBERS = (0, 1), 4
# A poll may be empty although messages wait. So many polls in a row make one try of the drain, and one final read.
DRAIN_POLLS, FINAL_POLLS = 3, 8
# The errors that tell a member that it is not in the group.
EVICTED = ("key_does_not_exist", "precondition_failed")


def deliveries(op: Op) -> list[list[int]]:
    found = op.output.get("messages", "") if op.f == "consume" and op.outcome == "ok" else None
    if found is None:
        return []
    if type(found) is not list or not all(type(one) is list and [*map(type, one)] == [int, int] for one in found):
        raise ValueError(f"the answer needs `messages`: a list of integers [message, epoch]: {op}")
    return found


def settled(op: Op) -> list[int]:
    """The messages that the store may have stopped delivering, or has delivered after the load."""
    if op.f == "acknowledge" and op.outcome != "fail":
        return [message for message, _ in op.input["messages"]]
    return [message for message, _ in deliveries(op) if "tries_left" in op.input]


def stored(op: Op) -> list[int]:
    """The messages whose publication the operation proves."""
    return [op.input["message"]] if op.f == "publish" and op.outcome == "ok" else [message for message, _ in deliveries(op)]


def check_deliveries(history: list[Op], group: list[Op]) -> Anomaly | None:
    published = {op.input["message"]: op for op in history if op.f == "publish"}
    acknowledged: dict[int, Op] = {}
    owners: dict[tuple[int, int], Op] = {}
    for op in group:
        if op.f == "acknowledge" and op.outcome == "ok":
            for message in settled(op):
                acknowledged[message] = min(acknowledged.get(message, op), op, key=lambda one: one.completed or 0)
        for message, epoch in deliveries(op):
            subject = f"Member {op.input['member']} got message {message}"
            if message not in published or op.precedes(published[message]):
                return Anomaly(f"{subject}, which no client had published.", op, affected=1)
            if published[message].outcome == "fail":
                return Anomaly(f"{subject}, whose publication failed.", published[message], op, affected=1)
            if message in acknowledged and acknowledged[message].precedes(op):
                return Anomaly(f"{subject} after its group had acknowledged it.", acknowledged[message], op, affected=1)
            owner = owners.setdefault((message, epoch), op)
            if owner.input["member"] != op.input["member"]:
                return Anomaly(f"{subject} in epoch {epoch}, in which it belongs to member {owner.input['member']}.", owner, op, affected=1)
    return None


def check_start(history: list[Op]) -> Unknown | None:
    """A group begins at the first message, so its first delivery shows those of an earlier run."""
    for first in filter(deliveries, history):
        published = {op.input["message"] for op in history if op.f == "publish" and not first.precedes(op)}
        if foreign := set(stored(first)) - published:
            return Unknown(f"the first delivery has message {min(foreign)}, which this run had not published; begin with an empty store")
        break
    return None


def has_run_dry(drain: list[Op]) -> bool:
    """Whether the last try of the drain has ended, and the store had no message left."""
    polls = [op for op in drain[-DRAIN_POLLS:] if not op.input["tries_left"]]
    if polls and polls[-1].error == "key_does_not_exist":
        return True
    return len(polls) == DRAIN_POLLS and all(op.outcome == "ok" for op in polls) and not deliveries(polls[-1])


def check_loss(history: list[Op], group: list[Op], number: int) -> Anomaly | Unknown | None:
    done = {message for op in group for message in settled(op)}
    # The messages for the final polls need not reach each group.
    done.update(op.input["message"] for op in history if op.final and op.f == "publish")
    missing = [(message, op) for op in history if not op.final or "tries_left" in op.input for message in stored(op) if message not in done]
    if not missing:
        return None
    drain = [op for op in group if "tries_left" in op.input and (op.outcome != "fail" or op.error in EVICTED)]
    # The drain cannot look for a message whose answer came after it.
    if has_run_dry(drain) and (lost := {message: op for message, op in missing if op.precedes(drain[-1])}):
        text = f"Message {min(lost)} is lost: group {number} never acknowledged it, and its last member does not get it."
        text += f" The model waited {drain[0].input['tries_left']} s; the setting `patience` changes that."
        return Anomaly(text, lost[min(lost)], drain[-1], affected=len(lost))
    return Unknown(f"group {number} could not consume its messages after the load")


def check_nodes(history: list[Op]) -> Unknown | None:
    """The drain ends by publishing a message for each final poll."""
    fresh = {op.input["message"] for op in history if op.final and op.f == "publish"}
    polls = [op for op in history if op.final and op.f == "consume" and "tries_left" not in op.input]
    if not polls:
        return Unknown("no member could poll the nodes after the load")
    for node in sorted({str(op.node) for op in polls} - {str(op.node) for op in polls if fresh.intersection(stored(op))}):
        return Unknown(f"{node} delivers no new message at the end; if it only lags, raise the setting `lag_ms`")
    return None


class ConsumerGroup(Model):
    learns_late = True

    def start(self) -> None:
        self.numbers, self.rounds = count(), self.consume_all()
        # The group of each member that may be in one.
        self.members: dict[int, int] = {}
        # Members with a request that may still take effect.
        self.doubtful: dict[int, int] = {}
        # The type of the request for whose end each member waits. Any other answer is a late one.
        self.awaited: dict[int, str] = {}
        # The next request of each idle member.
        self.ready: list[Request] = []
        # The only member of each group during the drain.
        self.sole: dict[int, int] = {}
        self.stored: set[int] = set()
        # How many operations have settled each message.
        self.settled: dict[int, Counter[int]] = {group: Counter() for group in GROUPS}

    def request(self, kind: str, member: int, **fields: object) -> Request:
        return {"type": kind, "key": self.first_key, "group": self.members[member], "member": member, **fields}

    def send(self, request: Request) -> Request:
        self.awaited[request["member"]] = request["type"]
        return request

    def join(self, group: int) -> Request:
        member = next(self.numbers)
        self.members[member] = group
        return self.request("join_group", member)

    def acknowledge(self, op: Op) -> Request:
        return self.request("acknowledge", op.input["member"], messages=deliveries(op), receipt=op.output.get("receipt"))

    def last_write(self) -> Request:
        return {"type": "publish", "key": self.first_key, "message": next(self.numbers)}

    def generate(self) -> Request:
        draw = self.random.random()
        if draw < 0.1 and len(self.members) < MEMBERS:
            return self.send(self.join(GROUPS[0]))
        if draw < 0.7 and self.ready:
            return self.send(self.ready.pop(self.random.randrange(len(self.ready))))
        return self.last_write()

    def learn(self, op: Op) -> None:
        self.stored.update(stored(op))
        if op.f == "publish":
            return
        member, group = op.input["member"], op.input["group"]
        if op.outcome == "info":
            self.doubtful[member] = group
        if self.awaited.get(member) != op.f:
            self.learn_late(op)
            return
        del self.awaited[member]
        self.last = op
        self.settled[group].update(settled(op))
        if op.f == "leave_group" and (op.outcome == "ok" or op.error in EVICTED):
            del self.members[member]
        # A member leaves after an error, since a later acknowledgement might cover messages that it never saw.
        elif op.outcome != "ok" or self.random.random() < (0.2 if deliveries(op) else 0.03):
            self.ready.append(self.request("leave_group", member))
        elif deliveries(op):
            self.ready.append(self.acknowledge(op))
        else:
            self.ready.append(self.request("consume", member, limit=5))

    def learn_late(self, op: Op) -> None:
        """The member has gone on without this answer."""
        if op.f != "acknowledge":
            self.settled[op.input["group"]].update(settled(op))
        elif op.outcome == "fail":
            self.settled[op.input["group"]] -= Counter(message for message, _ in op.input["messages"])

    def missing(self) -> int:
        return sum(len(self.stored.difference(messages)) for messages in self.settled.values())

    def drain(self) -> list[Request]:
        return next(self.rounds, [])

    def consume_all(self) -> Iterator[list[Request]]:
        """Gives each group a single member. While messages are missing and none arrives, that asks again each second."""
        self.members.update(self.doubtful)
        left = patience = self.settings.get("patience", PATIENCE)
        while left >= 0:
            before = self.missing()
            if left < patience or len(self.sole) < len(GROUPS) or len(self.members) > len(GROUPS):
                yield from self.regroup()
                # Time for the rebalance.
                time.sleep(1)
            for group, member in list(self.sole.items()):
                yield from self.consume_until_empty(member, left)
                if self.last.outcome != "ok":
                    del self.sole[group]
            if not self.missing() and self.sole:
                yield from ([self.last_write()] for _ in range(FINAL_POLLS * (len(self.nodes) + 1)))
                # Time for the other nodes to catch up.
                time.sleep(self.settings.get("lag_ms", 1000) / 1000)
                return
            left = patience if self.missing() < before else left - 1

    def insist(self, request: Request) -> Iterator[list[Request]]:
        """Repeats a request that had no effect, since a new member would have to wait for a rebalance."""
        for _ in range(DRAIN_POLLS):
            yield [self.send(request)]
            if self.last.outcome != "fail" or self.last.error in EVICTED:
                return

    def regroup(self) -> Iterator[list[Request]]:
        for member in sorted(self.members.keys() - self.sole.values()):
            yield from self.insist(self.request("leave_group", member))
        for group in GROUPS:
            if group not in self.members.values():
                yield from self.insist(self.join(group))
                if self.last.outcome == "ok":
                    self.sole[group] = self.last.input["member"]

    def consume_until_empty(self, member: int, left: int) -> Iterator[list[Request]]:
        seen: set[int] = set()
        empty_polls = 0
        while empty_polls < DRAIN_POLLS:
            yield from self.insist(self.request("consume", member, limit=100, tries_left=left))
            empty_polls += 1
            if not seen.issuperset(stored(self.last)):
                seen.update(stored(self.last))
                empty_polls = 0
                yield from self.insist(self.acknowledge(self.last))
            if self.last.outcome != "ok":
                return

    def final_reads(self) -> list[Request]:
        return [self.request("consume", member, limit=1) for member in list(self.sole.values())[-1:]] * FINAL_POLLS

    def judge(self, history: list[Op]) -> Iterator[Anomaly | Unknown]:
        if old_data := check_start(history):
            yield old_data
            return
        groups = {number: [op for op in history if op.input.get("group") == number] for number in GROUPS}
        found = (check_deliveries(history, group) or check_loss(history, group, number) for number, group in groups.items())
        yield from [finding for finding in found if finding] or filter(None, [check_nodes(history)])
        owners = {(message, op.input["member"]) for op in history if not op.final for message, _ in deliveries(op)}
        if len(owners) == len(dict(owners)):
            yield Unknown("no rebalance moved a message to another member during the load; run for longer")


if __name__ == "__main__":
    ConsumerGroup().run()
