#!/usr/bin/env python3
"""The store of single_node.py with one change, which the argument names. Without an argument, lists the changes.

Each line of the list has a name, a workload, and the anomaly that Assay reports, or `valid` if the workload allows the change.
"""

import copy
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NamedTuple

from maelstrom import Json
from single_node import Refusal, Store, serve

Handler = Callable[[Store, Json], Json]

SETS, COUNTERS = "broadcast g-set", "g-counter pn-counter"
TXNS, QUEUES = "txn-list-append txn-rw-register", "queue total-queue"
# Types of requests.
WRITES = "broadcast add write txn send enqueue transfer"
# No client sends this number.
INVENTED = 10**9


def ignore(store: Store, request: Json) -> Json:
    """Answers from a copy of the store, so the request has no effect."""
    return copy.deepcopy(store).answer(request)


def apply_twice(store: Store, request: Json) -> Json:
    answer = store.answer(request)
    with suppress(Refusal):
        store.answer(request)
    return answer


def refuse(code: int, applied: bool = False) -> Handler:
    def handle(store: Store, request: Json) -> Json:
        if applied:
            store.answer(request)
        raise Refusal(code, "refused")
    return handle


def change_request(change: Callable[[Json], Json]) -> Handler:
    """`change` returns the fields to replace."""
    return lambda store, request: store.answer({**request, **change(request)})


def change_answer(change: Callable[[Any], Any]) -> Handler:
    """`change` gets the only field of the answer."""
    return lambda store, request: {name: change(value) for name, value in store.answer(request).items()}


def change_polls(change: Callable[[list[Any]], Any]) -> Handler:
    """`change` gets the pairs of offset and message of each log."""
    return change_answer(lambda logs: {key: change(pairs) for key, pairs in logs.items()})


def stale(applies: Callable[[Json], bool] = lambda request: True) -> Handler:
    """Answers from the state at the previous such request. Writes go to the current state."""
    snapshots = [Store()]

    def handle(store: Store, request: Json) -> Json:
        if not applies(request):
            return store.answer(request)
        snapshots.append(copy.deepcopy(store))
        with suppress(Refusal):
            store.answer(request)
        return snapshots.pop(0).answer(request)
    return handle


def is_read_only(request: Json) -> bool:
    return all(step == "r" for step, _, _ in request["txn"])


def forget_elements(store: Store, request: Json) -> Json:
    store.value = store.value and store.value[1:]
    return store.answer(request)


def cas_creates_key(store: Store, request: Json) -> Json:
    store.registers.setdefault(request["key"], request["from"])
    return store.answer(request)


def cas_ignores_value(store: Store, request: Json) -> Json:
    return store.answer({**request, "from": store.read(request)["value"]})


def read_with_default(store: Store, request: Json) -> Json:
    return {"value": store.registers.get(request["key"], INVENTED)}


def hide_own_writes(store: Store, request: Json) -> Json:
    before = dict(store.registers)
    steps = store.answer(request)["txn"]
    return {"txn": [[step, key, before.get(key) if step == "r" else value] for step, key, value in steps]}


def keep_first_writes(store: Store, request: Json) -> Json:
    """Of several writes to a key, only the first one stays."""
    answer = ignore(store, request)
    store.txn({"txn": {step[1]: step for step in reversed(request["txn"]) if step[0] != "r"}.values()})
    return answer


def reverse_lists(store: Store, request: Json) -> Json:
    store.registers = {key: elements[::-1] for key, elements in store.registers.items()}
    return store.answer(request)


def send_at(offset: Callable[[int], int], stored: bool = True) -> Handler:
    """`offset` gets the number of messages that the log has been sent before."""
    counts: dict[str, int] = {}

    def handle(store: Store, request: Json) -> Json:
        count = counts[request["key"]] = counts.get(request["key"], -1) + 1
        if stored or count != 3:
            store.logs[request["key"]] = sorted(store.logs[request["key"]] + [[offset(count), request["msg"]]])
        return {"offset": offset(count)}
    return handle


def rotate(by_key: Json) -> Json:
    """Gives each key the value of the next one. Shows only in requests for several logs."""
    values = list(by_key.values())
    return dict(zip(by_key, values[1:] + values[:1]))


def dequeue_newest(store: Store, request: Json) -> Json:
    store.queues[request["key"]].reverse()
    return store.answer(request)


def overdraw(store: Store, request: Json) -> Json:
    for account, amount in (request["from"], -request["amount"]), (request["to"], request["amount"]):
        store.registers[account] = store.registers.get(account, request["initial"]) + amount
    return {}


def take_over(store: Store, request: Json) -> Json:
    store.registers.pop(request["key"], None)
    return store.answer(request)


def release_for_anyone(store: Store, request: Json) -> Json:
    return store.answer({**request, "holder": store.registers.get(request["key"], request["holder"])})


class Change(NamedTuple):
    workloads: str
    finding: str
    # Types of the requests that `handler` gets, and which of them, counted from 1.
    types: str
    when: Callable[[int], bool]
    handler: Handler


def always(count: int) -> bool:
    return True


def often(count: int) -> bool:
    return count % 3 == 0


def early(count: int) -> bool:
    """After the reads that look for data of an earlier run, and not in the final reads."""
    return 5 < count <= 25


def once(count: int) -> bool:
    return count == 8


CHANGES = {
    "sound": Change(f"echo unique-ids {SETS} {COUNTERS} lin-kv {TXNS} kafka {QUEUES} bank lock", "valid", "", always, ignore),
    "crash-after-write": Change(f"g-set pn-counter lin-kv {TXNS} kafka queue bank", "valid", WRITES, often, refuse(13, True)),

    "echo-cut": Change("echo", "?", "echo", once, change_answer(lambda echo: str(echo)[:-1])),

    "id-repeated": Change("unique-ids", "?", "generate", once, ignore),
    "id-wraps": Change("unique-ids", "?", "generate", always, change_answer(lambda id: [2**64, id % 16])),
    "id-beyond-64-bits": Change("unique-ids", "valid", "generate", always, change_answer(lambda id: 2**64 + id)),

    "element-lost": Change(SETS, "?", "broadcast add", once, ignore),
    "element-forgotten": Change(SETS, "?", "read", once, forget_elements),
    "element-invented": Change(SETS, "?", "read", once, change_answer(lambda found: found + [INVENTED])),
    "element-early": Change(SETS, "?", "read", once, change_answer(lambda found: found + [len(found) + 5])),
    "element-twice": Change(SETS, "?", "read", once, change_answer(lambda found: found + found[:1])),
    "read-lags": Change(f"{SETS} {COUNTERS}", "valid", "read", once, change_answer(lambda found: type(found)())),

    "addition-lost": Change(COUNTERS, "?", "add", often, change_request(lambda add: {"delta": min(add["delta"], 0)})),
    "addition-doubled": Change("g-counter", "?", "add", often, apply_twice),
    "addition-refused": Change("g-counter", "?", "add", often, refuse(11, True)),
    "subtraction-lost": Change("pn-counter", "?", "add", always, change_request(lambda add: {"delta": max(add["delta"], 0)})),
    "sum-too-high": Change(COUNTERS, "?", "read", once, change_answer(lambda total: total + 1000)),
    "sum-too-low": Change(COUNTERS, "?", "read", once, change_answer(lambda total: total - 1000)),

    "read-stale": Change("lin-kv", "?", "read", often, stale()),
    "read-untrue-20": Change("lin-kv", "?", "read", often, refuse(20)),
    "read-of-absent-key": Change("lin-kv", "?", "read", lambda count: count > 5, read_with_default),
    "write-lost": Change("lin-kv", "?", "write", often, ignore),
    "write-refused": Change("lin-kv", "?", "write", often, refuse(11, True)),
    "keys-collide": Change("lin-kv", "?", "read write cas", always, change_request(lambda op: {"key": op["key"] // 2})),
    "cas-lost": Change("lin-kv", "?", "cas", always, ignore),
    "cas-creates-key": Change("lin-kv", "?", "cas", always, cas_creates_key),
    "cas-ignores-value": Change("lin-kv", "?", "cas", always, cas_ignores_value),
    "cas-untrue-20": Change("lin-kv", "?", "cas", always, refuse(20)),
    "cas-untrue-22": Change("lin-kv", "?", "cas", always, refuse(22)),

    "txn-lost": Change(TXNS, "?", "txn", often, ignore),
    "txn-aborted-but-applied": Change(TXNS, "?", "txn", often, refuse(30, True)),
    "txn-hides-own-writes": Change(TXNS, "?", "txn", always, hide_own_writes),
    "txn-keeps-first-writes": Change(TXNS, "?", "txn", always, keep_first_writes),
    "txn-reads-old-snapshot": Change(TXNS, "?", "txn", always, stale()),
    "txn-read-only-stale": Change(TXNS, "?", "txn", always, stale(is_read_only)),
    "txn-appends-twice": Change("txn-list-append", "?", "txn", often, apply_twice),
    "txn-reorders-lists": Change("txn-list-append", "?", "txn", often, reverse_lists),
    "txn-conflicts": Change(TXNS, "valid", "txn", often, refuse(30)),

    "offset-reused": Change("kafka", "?", "send", always, send_at(lambda count: count // 2)),
    "offsets-shrink": Change("kafka", "?", "send", always, send_at(lambda count: count ^ 1)),
    "offsets-sparse": Change("kafka", "valid", "send", always, send_at(lambda count: 10 + count * 3)),
    "message-lost": Change("kafka", "?", "send", always, send_at(lambda count: count, stored=False)),
    "message-doubled": Change("kafka", "?", "send", once, apply_twice),
    "message-refused": Change("kafka", "?", "send", once, refuse(11, True)),
    "poll-changes-message": Change("kafka", "?", "poll", early, change_polls(lambda pairs: [[at, INVENTED] for at, _ in pairs])),
    "poll-skips-first": Change("kafka", "?", "poll", early, change_polls(lambda pairs: pairs[1:])),
    "poll-skips-second": Change("kafka", "?", "poll", always, change_polls(lambda pairs: pairs[:1] + pairs[2:])),
    "poll-reversed": Change("kafka", "?", "poll", always, change_polls(lambda pairs: pairs[::-1])),
    "poll-from-start": Change("kafka", "?", "poll", early, change_request(lambda poll: {"offsets": dict.fromkeys(poll["offsets"], 0)})),
    "poll-mixes-logs": Change("kafka", "?", "poll", always, change_answer(rotate)),
    "poll-mixes-offsets": Change("kafka", "?", "poll", always, change_request(lambda poll: {"offsets": rotate(poll["offsets"])})),
    "poll-null-for-empty": Change("kafka", "valid", "poll", always, change_polls(lambda pairs: pairs or None)),
    "commit-invented": Change("kafka", "?", "list_committed_offsets", always, change_answer(lambda found: {key: at + 1000 for key, at in found.items()})),
    "commit-goes-back": Change("kafka", "?", "list_committed_offsets", often, stale()),
    "commit-lost": Change("kafka", "?", "commit_offsets", always, ignore),

    "enqueue-lost": Change(QUEUES, "?", "enqueue", once, ignore),
    "enqueue-refused": Change(QUEUES, "?", "enqueue", once, refuse(11, True)),
    "enqueue-elsewhere": Change(QUEUES, "?", "enqueue", once, change_request(lambda op: {"key": int(not op["key"])})),
    "dequeue-invents": Change(QUEUES, "?", "dequeue", once, lambda store, request: {"element": INVENTED}),
    "dequeue-twice": Change("queue", "?", "dequeue", often, ignore),
    "dequeue-again": Change("total-queue", "valid", "dequeue", often, ignore),
    "dequeue-any-order": Change(QUEUES, "valid", "dequeue", always, dequeue_newest),

    "transfer-lost": Change("bank", "?", "transfer", once, ignore),
    "transfer-doubled": Change("bank", "?", "transfer", often, apply_twice),
    "transfer-refused": Change("bank", "?", "transfer", once, refuse(11, True)),
    "transfer-reversed": Change("bank", "?", "transfer", once, change_request(lambda op: {"from": op["to"], "to": op["from"]})),
    "transfer-only-debits": Change("bank", "?", "transfer", once, change_request(lambda op: {"to": INVENTED})),
    "transfer-overdraws": Change("bank", "?", "transfer", always, overdraw),
    "transfer-untrue-22": Change("bank", "?", "transfer", often, refuse(22)),
    "balances-torn": Change("bank", "?", "balances", once, change_answer(lambda found: [found[0] + 1] + found[1:])),

    "lock-taken-over": Change("lock", "?", "acquire", often, take_over),
    "lock-forgotten": Change("lock", "?", "acquire", often, ignore),
    "lock-stays": Change("lock", "?", "release", often, ignore),
    "release-for-anyone": Change("lock", "?", "release", always, release_for_anyone),
    "acquire-untrue-22": Change("lock", "?", "acquire", often, refuse(22)),
    "release-untrue-22": Change("lock", "?", "release", often, refuse(22)),
    "lock-conflicts": Change("lock", "valid", "acquire release", often, refuse(30)),
}


def run(change: Change) -> None:
    store, count = Store(), 0

    def answer(request: Json) -> Json:
        nonlocal count
        if request["type"] in change.types.split():
            count += 1
            if change.when(count):
                return change.handler(store, request)
        return store.answer(request)

    serve(answer)


if len(sys.argv) == 1:
    for name, change in CHANGES.items():
        for workload in change.workloads.split():
            print(f"{name:24} {workload:16} {change.finding}")
elif sys.argv[1] in CHANGES:
    run(CHANGES[sys.argv[1]])
else:
    sys.exit(f"there is no change {sys.argv[1]}; run this program without arguments for a list")
