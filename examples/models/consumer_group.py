"""A group gets each message until it is acknowledged, while members join and leave.

The key is a topic. Each delivery has an epoch, such as the group's generation or the message's count of deliveries. In one epoch,
a message belongs to one member. The second group begins after the load, and must still get every message.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from itertools import count

from assay_model import Anomaly, Model, Op, Request, Unknown

GROUPS, MEMBERS = (0, 1), 4


def deliveries(op: Op) -> list[list[int]]:
    found = op.output.get("messages") if op.f == "consume" and op.outcome == "ok" else []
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
                acknowledged.setdefault(message, op)
        for message, epoch in deliveries(op):
            subject = f"Member {op.input['member']} got message {message}"
            if message not in published or op.precedes(published[message]):
                return Anomaly(f"{subject}, which no client had published.", op)
            if published[message].outcome == "fail":
                return Anomaly(f"{subject}, whose publication failed.", published[message], op)
            if message in acknowledged and acknowledged[message].precedes(op):
                return Anomaly(f"{subject} after its group had acknowledged it.", acknowledged[message], op)
            owner = owners.setdefault((message, epoch), op)
            if owner.input["member"] != op.input["member"]:
                return Anomaly(f"{subject} in epoch {epoch}, in which it belongs to member {owner.input['member']}.", owner, op)
    return None


def check_loss(history: list[Op], group: list[Op], number: int) -> Anomaly | Unknown | None:
    done = {message for op in group for message in settled(op)}
    lost = {message: op for op in history if not op.final for message in stored(op) if message not in done}
    if not lost:
        return None
    for end in group:
        if end.input.get("tries_left") == 0 and not deliveries(end) and (end.outcome == "ok" or end.error == "key_does_not_exist"):
            text = f"Message {min(lost)} is lost: group {number} never acknowledged it, and its last member does not get it."
            return Anomaly(text, lost[min(lost)], end)
    return Unknown(f"group {number} could not consume its messages after the load")


class ConsumerGroup(Model):
    def start(self) -> None:
        self.numbers, self.rounds = count(), self.consume_all()
        # The group of each member that may be in one.
        self.members: dict[int, int] = {}
        # Members with a request that may still take effect.
        self.doubtful: dict[int, int] = {}
        # The next request of each idle member.
        self.ready: list[Request] = []
        self.stored: set[int] = set()
        self.settled: dict[int, set[int]] = {group: set() for group in GROUPS}

    def request(self, kind: str, member: int, **fields: object) -> Request:
        return {"type": kind, "key": self.first_key, "group": self.members[member], "member": member, **fields}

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
            return self.join(GROUPS[0])
        if draw < 0.7 and self.ready:
            return self.ready.pop(self.random.randrange(len(self.ready)))
        return self.last_write()

    def learn(self, op: Op) -> None:
        self.last = op
        self.stored.update(stored(op))
        if op.f == "publish":
            return
        member, group = op.input["member"], op.input["group"]
        self.settled[group].update(settled(op))
        if op.outcome == "info":
            self.doubtful[member] = group
        if op.f == "leave_group" and (op.outcome == "ok" or op.error in ("key_does_not_exist", "precondition_failed")):
            del self.members[member]
        # A member leaves after an error, since a later acknowledgement might cover messages that it never saw.
        elif op.outcome != "ok" or self.random.random() < (0.2 if deliveries(op) else 0.03):
            self.ready.append(self.request("leave_group", member))
        elif deliveries(op):
            self.ready.append(self.acknowledge(op))
        else:
            self.ready.append(self.request("consume", member, limit=5))

    def drain(self) -> list[Request]:
        return next(self.rounds, [])

    def consume_all(self) -> Iterator[list[Request]]:
        """Gives each group a single member, which asks again each second while messages are missing."""
        self.members.update(self.doubtful)
        sole: dict[int, int] = {}
        for left in range(self.settings.get("patience", 10), -1, -1):
            for member in sorted(self.members.keys() - sole.values()):
                yield [self.request("leave_group", member)]
            for group in GROUPS:
                if group not in self.members.values():
                    yield [self.join(group)]
                    if self.last.outcome == "ok":
                        sole[group] = self.last.input["member"]
            # Time for the rebalance.
            time.sleep(1)
            for group, member in list(sole.items()):
                yield from self.consume_until_empty(member, left)
                if self.last.outcome != "ok":
                    del sole[group]
            if all(self.stored <= messages for messages in self.settled.values()):
                return

    def consume_until_empty(self, member: int, left: int) -> Iterator[list[Request]]:
        seen: set[int] = set()
        while True:
            yield [self.request("consume", member, limit=100, tries_left=left)]
            if seen.issuperset(stored(self.last)):
                return
            seen.update(stored(self.last))
            yield [self.acknowledge(self.last)]
            if self.last.outcome != "ok":
                return

    def judge(self, history: list[Op]) -> Iterator[Anomaly | Unknown]:
        for number in GROUPS:
            group = [op for op in history if op.input.get("group") == number]
            if finding := check_deliveries(history, group) or check_loss(history, group, number):
                yield finding
        owners = {(message, op.input["member"]) for op in history if not op.final for message, _ in deliveries(op)}
        if len(owners) == len(dict(owners)):
            yield Unknown("no rebalance moved a message to another member during the load; run for longer")


if __name__ == "__main__":
    ConsumerGroup().run()
