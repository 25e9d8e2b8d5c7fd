#!/usr/bin/env python3
"""A single node for the ready models, with the change that the argument names. Without an argument, lists the changes.

Each line of the list has a name, a workload, and Assay's verdict.
"""

import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable
from typing import Any

from maelstrom import Json, Node
from single_node import Refusal

# The bugs for each workload, each with words from its anomaly.
BUGS = {
    "objects": {
        "listing-lags": "is missing",
        "deleted-returns": "after its deletion",
        "overwrite-lost": "after its replacement",
        "buckets-collide": "no put can have written",
    },
    "predicates": {
        "write-skew": "no serial order",
        "phantom": "gained the phantom",
        "own-insert-hidden": "second select of a transaction lacks",
        "range-too-wide": "outside of its range",
        "old-tables-lost": "missing at the end",
    },
    "change-stream": {
        "resume-skips": "directly after",
        "resume-repeats": "directly after",
        "changes-reversed": "misplaced",
        "stream-stalls": "ends without",
    },
    "fencing": {
        "token-reused": "to two holders",
        "tokens-shrink": "went back",
        "lease-ends-early": "second holder",
        "drop-for-anyone": "second holder",
        "no-fence": "accepted a write",
        "fenced-write-lost": "its old value",
    },
    "consumer-group": {
        "rebalance-skips": "is lost: group 0",
        "rebalance-rewinds": "had acknowledged",
        "two-owners": "belongs to member",
        "groups-share-offsets": "is lost: group 1",
    },
}
PARTITIONS = 4


class Group:
    def __init__(self) -> None:
        self.members: list[int] = []
        self.generation = 0
        # Offsets by partition.
        self.delivered: Counter[int] = Counter()
        self.committed: Counter[int] = Counter()


class Store:
    """Has a method for each type of request, which returns the fields of the answer."""

    def __init__(self, bug: str, clock: Callable[[], float] = time.monotonic) -> None:
        self.bug, self.clock = bug, clock
        # Buckets or leases.
        self.maps: dict[int, Json] = defaultdict(dict)
        self.deleted: dict[int, Json] = defaultdict(dict)
        # Tables, streams or partitions.
        self.lists: dict[Any, list[int]] = defaultdict(list)
        self.groups: dict[int, Group] = defaultdict(Group)

    def answer(self, request: Json) -> Json:
        fields = {name: value for name, value in request.items() if name not in ("type", "msg_id", "tries_left")}
        return getattr(self, request["type"])(**fields) or {}

    def put_object(self, key: int, name: str, value: int) -> None:
        if self.bug != "overwrite-lost" or name not in self.maps[key]:
            self.maps[key][name] = value
        if self.bug == "buckets-collide":
            self.maps[key ^ 1][name] = value

    def delete_object(self, key: int, name: str) -> None:
        if name in self.maps[key]:
            self.deleted[key][name] = self.maps[key].pop(name)

    def get_object(self, key: int, name: str) -> Json:
        if name not in self.maps[key]:
            raise Refusal(20, "the object does not exist")
        return {"value": self.maps[key][name]}

    def list_objects(self, key: int) -> Json:
        objects = list(self.maps[key].items())
        if self.bug == "deleted-returns":
            objects = [*self.deleted[key].items(), *objects]
        return {"objects": dict(objects[:-1] if self.bug == "listing-lags" else objects)}

    def select(self, key: int, low: int, high: int) -> Json:
        return {"rows": [row for row in self.lists[key] if low <= row <= high + (self.bug == "range-too-wide")]}

    def select_insert(self, key: int, low: int, high: int, row: int) -> Json:
        table = self.lists[key]
        # As if every second transaction had begun before the previous commit.
        hidden = table[-1:] if self.bug in ("write-skew", "phantom") and len(table) % 2 else []
        rows = set(self.select(key, low, high)["rows"]).difference(hidden)
        table.append(row)
        again = set(self.select(key, low, high)["rows"]).difference([] if self.bug == "phantom" else hidden)
        if self.bug == "old-tables-lost":
            self.lists.pop(key - 2, None)
        return {"rows": list(rows), "again": list(rows if self.bug == "own-insert-hidden" else again)}

    def update(self, key: int, value: int) -> Json:
        stream = self.lists[key]
        stream.append(value)
        return {"previous": stream[-2] if len(stream) > 1 else None}

    def read_changes(self, key: int, cursor: Any, after: Any) -> Json:
        start = 0 if cursor is None else cursor + {"resume-skips": 2, "resume-repeats": 0}.get(self.bug, 1)
        stream = self.lists[key][:20] if self.bug == "stream-stalls" else self.lists[key]
        changes = [[at, value] for at, value in enumerate(stream[start : start + 10], start)]
        return {"changes": changes[::-1] if self.bug == "changes-reversed" else changes}

    def take_lease(self, key: int, holder: int, ttl_ms: int) -> Json:
        lease = self.maps[key]
        if self.clock() < lease.get("end", 0):
            raise Refusal(22, "the lease is held")
        lease["holder"], lease["end"] = holder, self.clock() + ttl_ms / (4000 if self.bug == "lease-ends-early" else 1000)
        token = lease["token"] = lease.get("token", 0) + 1
        return {"token": {"token-reused": token // 2, "tokens-shrink": token ^ 1}.get(self.bug, token)}

    def drop_lease(self, key: int, holder: int, token: int) -> None:
        if self.maps[key].get("holder") != holder and self.bug != "drop-for-anyone":
            raise Refusal(22, "the lease has another holder")
        self.maps[key]["end"] = 0

    def fenced_write(self, key: int, holder: int, token: int, value: int) -> None:
        lease = self.maps[key]
        if token < lease.get("fence", 0) and self.bug != "no-fence":
            raise Refusal(22, "a greater token has written")
        if self.bug != "fenced-write-lost" or token != lease.get("fence"):
            lease["fence"], lease["value"] = token, value

    def fenced_read(self, key: int) -> Json:
        return self.get_object(key, "value")

    def publish(self, key: int, message: int) -> None:
        self.lists[message % PARTITIONS].append(message)

    def rebalance(self, group: Group, members: list[int]) -> None:
        group.members, group.generation = members, group.generation + 1
        if self.bug != "rebalance-skips":
            group.delivered = Counter() if self.bug == "rebalance-rewinds" else group.committed.copy()

    def join_group(self, key: int, group: int, member: int) -> None:
        if self.bug == "groups-share-offsets":
            self.groups[group].committed = self.groups[0].committed
        self.rebalance(self.groups[group], [*self.groups[group].members, member])

    def leave_group(self, key: int, group: int, member: int) -> None:
        self.rebalance(self.groups[group], [other for other in self.groups[group].members if other != member])

    def consume(self, key: int, group: int, member: int, limit: int) -> Json:
        state = self.groups[group]
        if member not in state.members:
            raise Refusal(22, "the member is not in the group")
        partitions, messages = range(state.members.index(member), PARTITIONS, len(state.members)), list[int]()
        if self.bug == "two-owners":
            partitions, state.delivered = range(PARTITIONS), state.committed.copy()
        for partition in partitions:
            start = state.delivered[partition]
            batch = self.lists[partition][start : start + limit - len(messages)]
            state.delivered[partition] += len(batch)
            messages += batch
        return {"messages": [[message, state.generation] for message in messages]}

    def acknowledge(self, key: int, group: int, member: int, messages: list[list[int]], receipt: None) -> None:
        state = self.groups[group]
        if messages[0][1] != state.generation:
            raise Refusal(22, "the group has rebalanced")
        for message, _ in messages:
            state.committed[message % PARTITIONS] = state.delivered[message % PARTITIONS]


def serve(store: Store) -> None:
    node = Node()

    def handle(request: Json) -> None:
        try:
            node.reply(request, {"type": request["body"]["type"] + "_ok", **store.answer(request["body"])})
        except Refusal as refusal:
            node.error(request, *refusal.args)

    for kind in vars(Store):
        node.on(kind)(handle)
    node.run()


if __name__ == "__main__":
    if len(sys.argv) == 1:
        for workload, bugs in BUGS.items():
            for name in "sound", *bugs:
                print(f"{name:24} {workload:16} {'anomaly' if name in bugs else 'valid'}")
    elif any(sys.argv[1] in ("sound", *bugs) for bugs in BUGS.values()):
        serve(Store(sys.argv[1]))
    else:
        sys.exit(f"there is no change {sys.argv[1]}; run this program without arguments for a list")
