"""The switches that make the store unusual, but keep its guarantees."""

import struct
import time
from typing import Any

import values
from maelstrom import Json
from misbehaviours import second_replica
from replica import error
from values import EPOCHS, NUMBERS, Change, change_all, change_values

from server import LATE, Reply, Server, is_addition, is_ok, is_read

EMPTY_POLLS: dict[str, Json] = {"poll": {"msgs": {}}, "dequeue": {"element": None}, "consume": {"messages": []}, "read_changes": {"changes": []}}
OLD = 987654
# The writes of an earlier run.
OLD_WRITES: dict[str, list[Json]] = {
    "unique-ids": [{"type": "generate"}],
    "broadcast": [{"type": "broadcast", "message": OLD}],
    "g-set": [{"type": "add", "element": OLD}],
    "g-counter": [{"type": "add", "delta": OLD}],
    "pn-counter": [{"type": "add", "delta": -OLD}],
    "lin-kv": [{"type": "write", "key": key, "value": OLD} for key in range(10)],
    "txn-list-append": [{"type": "txn", "txn": [["append", key, OLD] for key in range(10)]}],
    "txn-rw-register": [{"type": "txn", "txn": [["w", key, OLD] for key in range(10)]}],
    "kafka": [{"type": "send", "key": "0", "msg": OLD}],
    "queue": [{"type": "enqueue", "key": 0, "element": OLD}],
    "total-queue": [{"type": "enqueue", "key": 0, "element": OLD}],
    "bank": [{"type": "transfer", "from": 0, "to": 1, "amount": 7, "initial": 20}],
    "lock": [{"type": "acquire", "key": 0, "holder": OLD}],
    "objects": [{"type": "put_object", "key": 0, "name": "a", "value": OLD}],
    "predicates": [{"type": "select_insert", "key": 0, "low": 0, "high": 0, "row": 15}],
    "change-stream": [{"type": "update", "key": 0, "value": OLD}],
    "fencing": [{"type": "fenced_write", "key": 0, "holder": OLD, "token": 0, "value": OLD}],
    "consumer-group": [{"type": "publish", "key": 0, "message": OLD + at} for at in range(4)],
}


def changed(answer: Json, new: Json) -> Reply:
    return Reply(new, shows=repr(new) != repr(answer))


def sound(server: Server, request: Json) -> Reply:
    return Reply(server.serve(request))


def slow(server: Server, request: Json) -> Reply:
    return Reply(server.serve(request), 0.1)


def late_answers(server: Server, request: Json) -> Reply | Json:
    answer = server.serve(request)
    return Reply(answer, LATE) if server.every(12) else answer


def late_refusals(server: Server, request: Json) -> Reply | Json:
    return Reply(error(11), LATE) if server.every(12) else server.serve(request)


def lost_answers(server: Server, request: Json) -> Reply | Json:
    answer = server.serve(request)
    return Reply(answer, copies=0) if is_addition(request) and server.every(12) else answer


def repeated_answers(server: Server, request: Json) -> Reply:
    return Reply(server.serve(request), copies=2)


def other_name(server: Server, request: Json) -> Reply:
    return Reply(server.serve(request), src=server.nodes[server.nodes.index(server.id) - 1])


def extra_fields(server: Server, request: Json) -> Reply:
    return Reply({**server.serve(request), "msg_id": server.replica.applied, "served_by": {"node": server.id, "load": [0.5, None]}})


def null_for_empty(server: Server, request: Json) -> Reply:
    """As Go writes an empty slice."""

    def nulled(node: Any) -> Any:
        return {key: nulled(item) for key, item in node.items()} if isinstance(node, dict) else None if node == [] else node

    answer = server.serve(request)
    return changed(answer, nulled(answer))


def indefinite_errors(server: Server, request: Json) -> Reply | Json:
    """Half of these writes take effect."""
    if is_read(request) or not server.every(10):
        return server.serve(request)
    if server.every(2, "effect"):
        server.serve(request)
    return Reply(error(13))


def conflicts(server: Server, request: Json) -> Reply | Json:
    return Reply(error(30)) if not is_read(request) and server.every(5) else server.serve(request)


def only_leader_writes(server: Server, request: Json) -> Reply | Json:
    """Each restart makes the next node the leader."""
    leader = server.nodes[len(server.replica.restarts) % len(server.nodes)]
    return server.serve(request) if is_read(request) or server.id == leader else Reply(error(11))


def short_polls(server: Server, request: Json) -> Reply | Json:
    if request["type"] == "consume":
        return Reply(server.serve({**request, "limit": min(2, request["limit"])}))
    answer = server.serve(request)
    if request["type"] == "poll":
        return changed(answer, {**answer, "msgs": {key: pairs[:1] for key, pairs in answer["msgs"].items()}})
    return changed(answer, {**answer, "changes": answer["changes"][:1]}) if "changes" in answer else answer


def empty_polls(server: Server, request: Json) -> Reply | Json:
    """As with SQS, a short poll may be empty although messages wait."""
    if request["type"] in EMPTY_POLLS and server.every(4):
        return Reply({"type": request["type"] + "_ok", **EMPTY_POLLS[request["type"]]})
    return short_polls(server, request)


def old_data(server: Server, request: Json) -> Reply:
    if not server.replica.entries:
        for write in OLD_WRITES[server.workload]:
            server.serve(write)
    return Reply(server.serve(request))


def initial_zero(server: Server, request: Json) -> Reply:
    """A register that was never written is 0."""
    answer = server.serve(request)
    if request["type"] == "txn":
        return changed(answer, {**answer, "txn": [[step, key, value or 0] for step, key, value in answer["txn"]]})
    if answer.get("code") == 20:
        return Reply({"type": "read_ok", "value": 0} if is_read(request) else error(22))
    return Reply(answer, shows=False)


def values_as_fractions(server: Server, request: Json) -> Reply:
    """A store with only one type of numbers answers 7.0 for 7."""
    answer = server.serve(request)
    return changed(answer, change_values(answer, lambda value: float(value) if isinstance(value, int) else value))


def values_as_strings(server: Server, request: Json) -> Reply:
    answer = server.serve(request)
    return changed(answer, change_values(answer, str))


def renumber(server: Server, request: Json, form: Change, paths: tuple[list[str], list[str]] | None = None) -> Reply:
    """Gives the store's own numbers another form."""
    in_answers, in_requests = paths or NUMBERS[server.workload]

    def restore(value: Any) -> int:
        number = values.number_of(form, value)
        # Only a poll may name an offset that the store has not given out.
        if request["type"] != "poll" and form(number) != value:
            server.trace(f"broken: the store got {value}, which it had not given out")
        return number

    plain = change_all(request, in_requests, restore)
    answer = server.serve(plain)
    if request["type"] == "consume" and is_ok(answer):
        answer = {**answer, "receipt": server.replica.applied}
    return changed(answer, change_all(answer, in_answers, form))


def fractions(server: Server, request: Json) -> Reply:
    return renumber(server, request, values.fraction)


def long_fractions(server: Server, request: Json) -> Reply:
    return renumber(server, request, values.long_fraction)


def strings(server: Server, request: Json) -> Reply:
    return renumber(server, request, values.string)


def wide_integers(server: Server, request: Json) -> Reply:
    return renumber(server, request, values.wide)


def sparse_integers(server: Server, request: Json) -> Reply:
    return renumber(server, request, values.sparse)


def wide_epochs(server: Server, request: Json) -> Reply:
    return renumber(server, request, values.wide, EPOCHS)


def string_epochs(server: Server, request: Json) -> Reply:
    return renumber(server, request, values.string, EPOCHS)


def late_listings(server: Server, request: Json) -> Reply | Json:
    """A commit is listed only after three seconds."""
    if request["type"] != "list_committed_offsets":
        return server.serve(request)
    replica = second_replica(server.journal, server.workload)
    replica.catch_up(lambda entry: entry["time"] > time.monotonic() - 3)
    return changed(server.serve(request), replica.answer(request))


def floating_point_counter(server: Server, request: Json) -> Reply:
    answer = server.serve(request)
    return Reply({**answer, "value": struct.unpack("f", struct.pack("f", answer["value"]))[0]} if "value" in answer else answer)


def delayed_deliveries(server: Server, request: Json) -> Reply | Json:
    """Nothing comes out until after the load, and meanwhile some requests to one node have an unknown outcome."""
    entries = server.replica.entries
    if request["type"] != "dequeue" or not entries or time.monotonic() > entries[0]["time"] + 6:
        return server.serve(request)
    is_broken = server.id == server.nodes[-1] and server.every(10)
    return Reply(error(13) if is_broken else {"type": "dequeue_ok", "element": None})
