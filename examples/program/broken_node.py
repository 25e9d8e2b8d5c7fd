#!/usr/bin/env python3
"""The store of single_node.py with one change, which the argument names. Without an argument, lists the changes.

Each line of the list has a name, a workload, and Assay's finding: a kind of anomaly, or a verdict. It is `valid` if the
workload allows the change.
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


def shift_offsets(by: int) -> Handler:
    return change_request(lambda request: {"offsets": {key: max(0, at + by) for key, at in request["offsets"].items()}})


def rotate(by_key: Json) -> Json:
    """Gives each key the value of the next one. Shows only in requests for several logs."""
    values = list(by_key.values())
    return dict(zip(by_key, values[1:] + values[:1]))


def dequeue_newest(store: Store, request: Json) -> Json:
    store.queues[request["key"]].reverse()
    return store.answer(request)


def swap_accounts(request: Json) -> Json:
    return {"from": request["to"], "to": request["from"]}


def overdraw(store: Store, request: Json) -> Json:
    for account, amount in (request["from"], -request["amount"]), (request["to"], request["amount"]):
        store.registers[account] = store.registers.get(account, request["initial"]) + amount
    return {}


def take_over(store: Store, request: Json) -> Json:
    store.registers.pop(request["key"], None)
    return store.answer(request)


def release_for_anyone(store: Store, request: Json) -> Json:
    return store.answer({**request, "holder": store.registers.get(request["key"], request["holder"])})


def add_without_key(store: Store, request: Json) -> Json:
    store.value = (store.value or []) + [request["element"]]
    return {}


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


def once_later(count: int) -> bool:
    """After the element that the load adds twice: its second addition would undo the loss of the first."""
    return count == 20


CHANGES = {
    "sound": Change(f"echo unique-ids {SETS} {COUNTERS} lin-kv {TXNS} kafka {QUEUES} bank lock idempotency", "valid", "", always, ignore),
    "crash-after-write": Change("g-set lin-kv txn-list-append kafka queue bank", "valid", WRITES, often, refuse(13, True)),

    "echo-cut": Change("echo", "wrong-answer", "echo", once, change_answer(lambda echo: str(echo)[:-1])),

    "id-repeated": Change("unique-ids", "duplicate-id", "generate", once, ignore),
    "id-wraps": Change("unique-ids", "duplicate-id", "generate", always, change_answer(lambda id: [2**64, id % 16])),
    "id-beyond-64-bits": Change("unique-ids", "valid", "generate", always, change_answer(lambda id: 2**64 + id)),

    "element-lost": Change(SETS, "lost-element", "broadcast add", once_later, ignore),
    "element-forgotten": Change("broadcast", "lost-element", "read", once, forget_elements),
    "element-invented": Change(SETS, "phantom-element", "read", once, change_answer(lambda found: found + [INVENTED])),
    "element-early": Change("g-set", "phantom-element", "read", once, change_answer(lambda found: found + [len(found) + 5])),
    "element-twice": Change(SETS, "duplicate-element", "read", once, change_answer(lambda found: found + found[:1])),
    "key-ignored": Change("idempotency", "duplicate-element", "add", always, add_without_key),
    "read-lags": Change("g-set g-counter", "valid", "read", once, change_answer(lambda found: type(found)())),

    "addition-lost": Change(COUNTERS, "wrong-total", "add", often, change_request(lambda add: {"delta": min(add["delta"], 0)})),
    "addition-doubled": Change("g-counter", "wrong-total", "add", often, apply_twice),
    "addition-refused": Change("g-counter", "wrong-total", "add", often, refuse(11, True)),
    "subtraction-lost": Change(
        "pn-counter", "wrong-total", "add", always, change_request(lambda add: {"delta": max(add["delta"], 0)})),
    "sum-too-high": Change("g-counter", "wrong-total", "read", once, change_answer(lambda total: total + 10**9)),
    "sum-too-low": Change("pn-counter", "wrong-total", "read", once, change_answer(lambda total: total - 10**9)),

    "read-stale": Change("lin-kv", "not-linearizable", "read", often, stale()),
    "read-untrue-20": Change("lin-kv", "not-linearizable", "read", often, refuse(20)),
    "read-of-absent-key": Change("lin-kv", "not-linearizable", "read", lambda count: count > 5, read_with_default),
    "write-lost": Change("lin-kv", "not-linearizable", "write", often, ignore),
    "write-refused": Change("lin-kv", "failed-op-observed", "write", often, refuse(11, True)),
    "keys-collide": Change(
        "lin-kv", "not-linearizable", "read write cas", always, change_request(lambda op: {"key": op["key"] // 2})),
    "cas-lost": Change("lin-kv", "not-linearizable", "cas", always, ignore),
    "cas-creates-key": Change("lin-kv", "not-linearizable", "cas", always, cas_creates_key),
    "cas-ignores-value": Change("lin-kv", "not-linearizable", "cas", always, cas_ignores_value),
    "cas-untrue-20": Change("lin-kv", "not-linearizable", "cas", often, refuse(20)),
    "cas-untrue-22": Change("lin-kv", "not-linearizable", "cas", often, refuse(22)),

    "txn-lost": Change(TXNS, "anomaly", "txn", often, ignore),
    "txn-aborted-but-applied": Change(TXNS, "G1a", "txn", often, refuse(30, True)),
    "txn-hides-own-writes": Change(TXNS, "internal", "txn", always, hide_own_writes),
    "txn-keeps-first-writes": Change(TXNS, "G1b", "txn", always, keep_first_writes),
    "txn-reads-old-snapshot": Change(TXNS, "anomaly", "txn", always, stale()),
    "txn-read-only-stale": Change(TXNS, "anomaly", "txn", always, stale(is_read_only)),
    "txn-appends-twice": Change("txn-list-append", "duplicate-element", "txn", often, apply_twice),
    "txn-reorders-lists": Change("txn-list-append", "incompatible-order", "txn", often, reverse_lists),
    "txn-conflicts": Change("txn-rw-register", "valid", "txn", often, refuse(30)),

    "offset-reused": Change("kafka", "duplicate-offset", "send", always, send_at(lambda count: count // 2)),
    "offsets-shrink": Change("kafka", "offset-went-back", "send", always, send_at(lambda count: count ^ 1)),
    "offsets-sparse": Change("kafka", "valid", "send", always, send_at(lambda count: 10 + count * 3)),
    "message-lost": Change("kafka", "lost-element", "send", always, send_at(lambda count: count, stored=False)),
    "message-doubled": Change("kafka", "duplicate-element", "send", once, apply_twice),
    "message-refused": Change("kafka", "failed-op-observed", "send", once, refuse(11, True)),
    "poll-changes-message": Change(
        "kafka", "phantom-element", "poll", early, change_polls(lambda pairs: [[at, INVENTED] for at, _ in pairs])),
    "poll-skips-first": Change("kafka", "skipped-offset", "poll", early, change_polls(lambda pairs: pairs[1:])),
    "poll-skips-second": Change("kafka", "skipped-offset", "poll", always, change_polls(lambda pairs: pairs[:1] + pairs[2:])),
    "poll-reversed": Change("kafka", "offset-went-back", "poll", always, change_polls(lambda pairs: pairs[::-1])),
    "poll-from-start": Change("kafka", "offset-went-back", "poll", early, shift_offsets(-1000)),
    "poll-mixes-logs": Change("kafka", "phantom-element", "poll", always, change_answer(rotate)),
    "poll-mixes-offsets": Change(
        "kafka", "offset-went-back", "poll", always, change_request(lambda poll: {"offsets": rotate(poll["offsets"])})),
    "poll-first-log-only": Change("kafka", "lost-element", "poll", always, change_answer(lambda logs: dict([*logs.items()][:1]))),
    "poll-null-for-empty": Change("kafka", "valid", "poll", always, change_polls(lambda pairs: pairs or None)),
    "commit-too-high": Change("kafka", "committed-ahead", "commit_offsets", always, shift_offsets(1000)),
    "commit-too-low": Change("kafka", "anomaly", "commit_offsets", always, shift_offsets(-1)),
    "commit-lags": Change("kafka", "valid", "list_committed_offsets", often, stale()),
    "commit-lost": Change("kafka", "unknown", "commit_offsets", always, ignore),

    "enqueue-lost": Change(QUEUES, "lost-element", "enqueue", once, ignore),
    "enqueue-refused": Change("queue", "failed-op-observed", "enqueue", once, refuse(11, True)),
    "enqueue-elsewhere": Change(
        "queue", "phantom-element", "enqueue", once, change_request(lambda op: {"key": int(not op["key"])})),
    "dequeue-invents": Change(QUEUES, "phantom-element", "dequeue", once, lambda store, request: {"element": INVENTED}),
    "dequeue-twice": Change("queue", "duplicate-element", "dequeue", often, ignore),
    "dequeue-again": Change("total-queue", "valid", "dequeue", often, ignore),
    "dequeue-any-order": Change("queue", "valid", "dequeue", always, dequeue_newest),

    "transfer-lost": Change("bank", "wrong-answer", "transfer", once, ignore),
    "transfer-doubled": Change("bank", "wrong-answer", "transfer", often, apply_twice),
    "transfer-refused": Change("bank", "wrong-answer", "transfer", once, refuse(11, True)),
    "transfer-reversed": Change("bank", "wrong-answer", "transfer", once, change_request(swap_accounts)),
    "transfer-only-debits": Change("bank", "wrong-total", "transfer", once, change_request(lambda op: {"to": INVENTED})),
    "transfer-overdraws": Change("bank", "negative-balance", "transfer", always, overdraw),
    "transfer-untrue-22": Change("bank", "wrong-answer", "transfer", often, refuse(22)),
    "balances-torn": Change("bank", "wrong-total", "balances", once, change_answer(lambda found: [found[0] + 1] + found[1:])),

    "lock-taken-over": Change("lock", "two-holders", "acquire", often, take_over),
    "lock-forgotten": Change("lock", "two-holders", "acquire", often, ignore),
    "lock-stays": Change("lock", "not-linearizable", "release", often, ignore),
    "release-for-anyone": Change("lock", "not-linearizable", "release", always, release_for_anyone),
    "acquire-untrue-22": Change("lock", "not-linearizable", "acquire", often, refuse(22)),
    "release-untrue-22": Change("lock", "not-linearizable", "release", often, refuse(22)),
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
