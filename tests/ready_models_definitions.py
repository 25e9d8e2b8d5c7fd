"""Defines the guarantees of docs/models.md by brute force, and shares no check with the models.

Each definition searches for an order in which a single node gives the answers, and then compares the final states.
"""

from collections.abc import Callable
from functools import cache, lru_cache
from typing import Any

from ready_models_run import NODES

# isort: split
from assay_model import Op

ABSENT, REFUSED = "key_does_not_exist", "precondition_failed"
# Gets a state, an operation and the subject of the search. Returns the next state, or None if the answer is impossible.
Step = Callable[[Any, Op, Any], Any]


@lru_cache(1000)
def has_order(ops: tuple[Op, ...], step: Step, start: Any, subject: Any = None, in_real_time: bool = True) -> bool:
    """An operation of unknown outcome may be left out."""

    @cache
    def search(state: Any, left: tuple[Op, ...]) -> bool:
        ends = [op.completed for op in left if op.completed is not None]
        if not ends:
            return True
        steps = [(step(state, op, subject), op) for op in left if not in_real_time or op.invoked < min(ends)]
        possible = [(after, op) for after, op in steps if after is not None]
        # A read that is possible now never gains by waiting.
        possible = [one for one in possible if one[1].f in ("select", "read_changes")][:1] or possible
        return any(search(after, tuple(other for other in left if other is not op)) for after, op in possible)

    return search(start, ops)


def field(op: Op, name: str, empty: Any = None) -> Any:
    value = (op.output or {}).get(name)
    return empty if value is None else value


def answers(ops: list[Op], f: str) -> list[Op]:
    return [op for op in ops if op.f == f and (op.outcome == "ok" or op.error == ABSENT)]


def writes(ops: list[Op], *fs: str) -> list[Op]:
    return [op for op in ops if op.f in fs and op.outcome != "fail"]


def final_reads(ops: list[Op], f: str) -> list[Op]:
    return [op for op in answers(ops, f) if op.final and "tries_left" not in op.input]


def step_object(state: tuple[Any], op: Op, name: str) -> Any:
    if op.outcome != "fail" and op.f in ("put_object", "delete_object"):
        return (op.input.get("value"),)
    found = field(op, "objects", {}).get(name) if op.f == "list_objects" else field(op, "value")
    return state if state == (found,) else None


def allows_bucket(ops: list[Op]) -> bool:
    listings = answers(ops, "list_objects")
    named = {*writes(ops, "put_object", "delete_object"), *answers(ops, "get_object"), *answers(ops, "delete_object")}
    names = {op.input["name"] for op in named}.union(*(field(op, "objects", {}) for op in listings))
    parts = {name: tuple(op for op in ops if op in listings or op in named and op.input["name"] == name) for name in names}
    ends = {frozenset(field(op, "objects", {}).items()) for op in final_reads(ops, "list_objects")}
    return len(ends) == 1 and all(has_order(part, step_object, (None,), name) for name, part in parts.items())


def step_table(rows: frozenset[int], op: Op, _: None) -> Any:
    def selects(table: frozenset[int], name: str) -> bool:
        return sorted(field(op, name, [])) == sorted(row for row in table if op.input["low"] <= row <= op.input["high"])

    if op.f == "select":
        return rows if selects(rows, "rows") else None
    after = rows | {op.input["row"]}
    return after if op.outcome == "info" or selects(rows, "rows") and selects(after, "again") else None


def allows_table(ops: list[Op]) -> bool:
    inserts = writes(ops, "select_insert")
    seen = {row for op in ops for row in field(op, "rows", [])}
    rows = seen | {op.input["row"] for op in inserts if op.outcome == "ok"}
    ends = {frozenset(field(op, "rows", [])) for op in final_reads(ops, "select")}
    # A select may be old, but it cannot see the future.
    if any(op.precedes(insert) and insert.input["row"] in field(op, "rows", []) for op in ops for insert in inserts):
        return False
    serial = (*(op for op in inserts if op.input["row"] in rows), *answers(ops, "select"))
    return (ends == {frozenset(rows)} or not rows) and has_order(serial, step_table, frozenset(), in_real_time=False)


def streamed(op: Op) -> list[int]:
    return [value for _, value in field(op, "changes", [])]


def step_stream(stream: tuple[Any, ...], op: Op, _: None) -> Any:
    """A stream begins with None. A read may end early, which also allows for lag."""
    if op.f == "update":
        return (*stream, op.input["value"]) if op.outcome == "info" or op.output["previous"] == stream[-1] else None
    part = (op.input["after"], *streamed(op))
    return stream if any(stream[at : at + len(part)] == part for at in range(len(stream))) else None


def allows_document(ops: list[Op]) -> bool:
    updates, reads = writes(ops, "update"), [op for op in ops if op.f == "read_changes" and op.outcome == "ok"]
    pairs = {(op.output["previous"], op.input["value"]) for op in updates if op.outcome == "ok"}
    pairs.update(*(zip([op.input["after"], *streamed(op)], streamed(op)) for op in reads))
    values = {value for pair in pairs for value in pair} - {None}
    last = values - {old for old, _ in pairs}
    drained = {value for op in reads if "tries_left" in op.input for value in streamed(op)}
    for node in NODES:
        shown = {value for op in final_reads(ops, "read_changes") if op.node == node for value in streamed(op)}
        if not (last <= shown and values <= drained | shown):
            return False
    return has_order((*updates, *reads), step_stream, (None,))


def step_lease(state: tuple[float, Any, float, float], op: Op, _: None) -> Any:
    """The state has the last token, the holder, the earliest end of its lease, and the earliest present time."""
    token, holder, end_ns, now_ns = state
    now_ns = max(now_ns, op.invoked_ns)
    if op.f == "take_lease":
        if op.output["token"] <= token:
            return None
        now_ns = now_ns if holder is None else max(now_ns, end_ns)
        token, holder, end_ns = op.output["token"], op.input["holder"], op.invoked_ns + op.input["ttl_ms"] * 900_000
    elif holder == op.input["holder"]:
        holder, now_ns = None, max(now_ns, end_ns) if op.outcome == "fail" else now_ns
    return (token, holder, end_ns, now_ns) if op.completed_ns is None or now_ns <= op.completed_ns else None


def step_guarded(state: tuple[float, Any], op: Op, _: None) -> Any:
    if op.f == "fenced_write":
        return (op.input["token"], op.input["value"]) if op.input["token"] >= state[0] else None
    return state if field(op, "value") == state[1] else None


def allows_lease(ops: list[Op]) -> bool:
    """A store may refuse any grant and any write, and may acknowledge the drop of a lease that has ended."""
    drops = [op for op in ops if op.f == "drop_lease" and (op.outcome != "fail" or op.error in (ABSENT, REFUSED))]
    grants = [op for op in ops if op.f == "take_lease" and op.outcome == "ok"]
    written, lowest = writes(ops, "fenced_write"), float("-inf")
    seen = {field(op, "value") for op in answers(ops, "fenced_read")}
    guarded = (*(op for op in written if op.outcome == "ok" or op.input["value"] in seen), *answers(ops, "fenced_read"))
    return (
        (len({field(op, "value") for op in final_reads(ops, "fenced_read")}) == 1 or not written)
        and has_order((*grants, *drops), step_lease, (lowest, None, lowest, lowest))
        and has_order(guarded, step_guarded, (lowest, None))
    )


def messages(op: Op) -> list[int]:
    pairs = op.input["messages"] if op.f == "acknowledge" else field(op, "messages", [])
    return [op.input["message"]] if op.f == "publish" else [message for message, _ in pairs]


def step_message(state: tuple[frozenset[int], frozenset[Any]], op: Op, message: int) -> Any:
    """The state has the groups that may get the message, and its owner in each group and epoch."""
    waiting, owners = state
    if op.f == "publish":
        return frozenset([0, 1]), owners
    group = op.input["group"]
    if op.f == "acknowledge":
        return waiting - {group}, owners
    owners |= {((group, epoch), op.input["member"]) for one, epoch in op.output["messages"] if one == message}
    return (waiting, owners) if group in waiting and len(dict(owners)) == len(owners) else None


def allows_topic(ops: list[Op]) -> bool:
    """Each group acknowledges a message or gets it after the load. The messages for the final polls need only reach each node."""
    fresh = {op.input["message"] for op in ops if op.f == "publish" and op.final}
    polls = final_reads(ops, "consume")
    parts: dict[int, list[Op]] = {}
    for op in writes(ops, "publish", "consume", "acknowledge"):
        for message in set(messages(op)):
            parts.setdefault(message, []).append(op)
    for message, part in parts.items():
        is_due = message not in fresh and any(op.outcome == "ok" and op.f != "acknowledge" and op not in polls for op in part)
        groups = {op.input["group"] for op in part if op.f == "acknowledge" or op.f == "consume" and op.final}
        if is_due and groups != {0, 1} or not has_order(tuple(part), step_message, (frozenset(), frozenset()), message):
            return False
    return {op.node for op in polls if fresh.intersection(messages(op))} == set(NODES)


# Each gets the operations on one key.
DEFINITIONS = {
    "objects": allows_bucket,
    "predicates": allows_table,
    "change-stream": allows_document,
    "fencing": allows_lease,
    "consumer-group": allows_topic,
}


def allows(workload: str, history: list[Op]) -> bool:
    return all(DEFINITIONS[workload]([op for op in history if op.key == key]) for key in {op.key for op in history})
