"""The switches that break a guarantee. Each must fire so often that no run can miss it."""

import time
from functools import cache
from pathlib import Path

from maelstrom import Json
from replica import Replica, error
from values import change_values

from server import LATE, Reply, Server, is_addition, is_ok, is_read

# No client writes this number.
INVENTED = 10**9 + 7
# Seconds. A failover outlasts the load.
FAILOVER, LAG, UNSYNCED = 4, 0.3, 1.5

# A further replica for each journal, which a switch keeps behind.
second_replica = cache(Replica)
previous_answers: dict[str, Json] = {}


def frozen(server: Server) -> Replica:
    replica = second_replica(server.journal, server.workload)
    replica.catch_up(lambda entry: "restart" in entry)
    return replica


def is_poll(request: Json) -> bool:
    return request["type"] in ("consume", "dequeue")


def is_chosen(server: Server, request: Json) -> bool:
    """Chooses some additions. A register would be overwritten before a read, so all writes to some of them are chosen."""
    if not is_addition(request):
        return False
    if server.workload == "txn-rw-register":
        return any(step == "w" and key % 5 == 1 for step, key, _ in request["txn"])
    return request["key"] % 3 == 1 if server.workload in ("lin-kv", "fencing") else server.every(3)


def stale_node(server: Server, request: Json) -> Reply | Json:
    """Passes writes on, but answers reads from a cache that it never updates."""
    if server.is_victim() and (is_read(request) or is_poll(request)):
        return Reply({"type": "consume_ok", "messages": []} if is_poll(request) else frozen(server).answer(request))
    return server.serve(request)


def deposed_node(server: Server, request: Json) -> Reply | Json:
    """The old leader stays stale and takes no write. The others take writes again only after the load."""
    if server.is_victim():
        return Reply(frozen(server).answer(request) if is_read(request) else error(11))
    restarts = server.replica.restarts
    if restarts and not is_read(request) and time.monotonic() < restarts[0]["time"] + FAILOVER:
        return error(11)
    return server.serve(request)


def read_only_node(server: Server, request: Json) -> Reply | Json:
    return Reply(error(11)) if server.is_victim() and not is_read(request) else server.serve(request)


def function_dies(server: Server, request: Json) -> Reply | Json:
    """A script or a coordinator is gone after the restart."""
    is_dead = server.replica.restarts and request["type"] in ("cas", "commit_offsets")
    return Reply(error(11)) if is_dead else server.serve(request)


def read_only_shard(server: Server, request: Json) -> Reply | Json:
    return Reply(error(11)) if is_addition(request) and int(request["key"]) % 5 == 1 else server.serve(request)


def written_keys(request: Json) -> set[int]:
    if request["type"] == "txn":
        return {key for step, key, _ in request["txn"] if step != "r"}
    return set() if is_read(request) else {request["key"]}


def old_keys_read_only(server: Server, request: Json) -> Reply | Json:
    """The older half of the keys takes no write after the first restart."""
    if not server.replica.restarts:
        return server.serve(request)
    newest = max(frozen(server).state.registers, default=0)
    return Reply(error(11)) if any(key < max(5, newest // 2) for key in written_keys(request)) else server.serve(request)


def always_empty_node(server: Server, request: Json) -> Reply | Json:
    is_starved = request["type"] == "dequeue" and server.id == server.nodes[-1]
    return Reply({"type": "dequeue_ok", "element": None}) if is_starved else server.serve(request)


def unavailable_node(server: Server, request: Json) -> Reply | Json:
    return Reply(error(11)) if server.is_victim() else server.serve(request)


def silent_node(server: Server, request: Json) -> Reply | Json:
    return Reply({}, copies=0) if server.is_victim() else server.serve(request)


def nothing_shared(server: Server, request: Json) -> Reply:
    replica = second_replica(Path(server.folder, "journal"), server.workload)
    replica.catch_up()
    return Reply(replica.answer(request) if is_read(request) else replica.write(request))


def node_forgets(server: Server, request: Json) -> Reply | Json:
    """Restarts as a new cluster of one node."""
    return nothing_shared(server, request) if server.is_victim() else server.serve(request)


def split_after_timeouts(server: Server, request: Json) -> Reply | Json:
    """The same after so many unanswered dequeues that they would excuse the elements on the split node."""
    if not server.replica.restarts and request["type"] == "dequeue" and server.every(2) and server.counts[""] <= 16:
        return Reply({}, copies=0)
    return node_forgets(server, request)


def lose_writes(server: Server, request: Json, seconds: float) -> Reply | Json:
    if not server.is_victim() or any("since" in entry for entry in server.replica.entries):
        return server.serve(request)
    # The next kill may come before the answer.
    server.trace("shown")
    server.replica.append(since=server.replica.restarts[0]["time"] - seconds)
    server.replica.catch_up()
    return Reply(server.serve(request))


def all_forget(server: Server, request: Json) -> Reply | Json:
    return lose_writes(server, request, 3600)


def recent_writes_lost(server: Server, request: Json) -> Reply | Json:
    """A failover to a replica that lags."""
    return lose_writes(server, request, UNSYNCED)


def lagging_reads(server: Server, request: Json) -> Reply | Json:
    """An oddity if the workload allows old reads."""
    if not is_read(request) or server.id == server.nodes[0]:
        return server.serve(request)
    replica = second_replica(server.journal, server.workload)
    replica.catch_up(lambda entry: entry["time"] > time.monotonic() - LAG)
    answer = replica.answer(request)
    return Reply(answer, shows=answer != server.serve(request))


def late_wrong_answer(server: Server, request: Json) -> Reply | Json:
    answer = server.serve(request)
    wrong = change_values(answer, lambda value: INVENTED + (value if isinstance(value, int) else 0))
    return Reply(wrong, LATE) if wrong != answer and server.every(4) else answer


def previous_answer(server: Server, request: Json) -> Reply | Json:
    """A client that reuses a connection after a timeout gets the answer to the request before."""
    answer = server.serve(request)
    previous, previous_answers[request["type"]] = previous_answers.get(request["type"], answer), answer
    is_swapped = (is_read(request) or request["type"] == "generate") and previous != answer and server.every(2)
    return Reply(previous) if is_swapped else answer


def write_lost(server: Server, request: Json, delay: float = 0) -> Reply | Json:
    if not is_chosen(server, request):
        return server.serve(request)
    answer = server.replica.pretend(request)
    return Reply(answer, delay) if is_ok(answer) else answer


def late_write_lost(server: Server, request: Json) -> Reply | Json:
    return write_lost(server, request, LATE)


def refusal_applied(server: Server, request: Json, delay: float = 0) -> Reply | Json:
    answer = server.serve(request)
    return Reply(error(11), delay) if is_ok(answer) and is_chosen(server, request) else answer


def late_refusal_applied(server: Server, request: Json) -> Reply | Json:
    return refusal_applied(server, request, LATE)


def applied_twice(server: Server, request: Json) -> Reply | Json:
    """A client library retries. An oddity if the workload allows a second delivery."""
    answer = server.serve(request)
    return Reply(answer, shows=is_ok(server.serve(request))) if is_chosen(server, request) else answer


def commits_lost(server: Server, request: Json) -> Reply | Json:
    """Keeps only the early commits."""
    is_lost = request["type"] == "commit_offsets" and len(server.replica.entries) > 60
    return Reply(server.replica.pretend(request)) if is_lost else server.serve(request)


def recent_commits_lost(server: Server, request: Json) -> Reply | Json:
    """The first restart takes all offsets back to their first commits, until a later commit replaces them."""
    answer = server.serve(request)
    if request["type"] != "list_committed_offsets" or not server.replica.restarts:
        return answer
    old: dict[str, int] = {}
    for entry in server.replica.entries:
        if entry.get("request", {}).get("type") == "commit_offsets":
            is_kept = entry["time"] > server.replica.restarts[0]["time"]
            for key, offset in entry["request"]["offsets"].items():
                old[key] = max(offset, old.get(key, 0)) if is_kept else old.get(key, offset)
    listed = {key: old[key] for key in answer["offsets"]}
    return Reply({**answer, "offsets": listed}, shows=listed != answer["offsets"])


def read_denies(server: Server, request: Json) -> Reply | Json:
    answer = server.serve(request)
    return Reply(error(20)) if is_read(request) and is_ok(answer) and server.every(2) else answer


def removal_denies(server: Server, request: Json) -> Reply | Json:
    """Answers "no such object" to a request that should remove or replace one, and keeps it."""
    period = {"cas": 2, "release": 2, "delete_object": 2, "drop_lease": 1, "leave_group": 1}.get(request["type"])
    if period and is_ok(server.replica.pretend(request)) and server.every(period):
        return Reply(error(20))
    return server.serve(request)


def removal_lost(server: Server, request: Json) -> Reply | Json:
    if request["type"] in ("release", "delete_object", "dequeue", "acknowledge") and server.every(2):
        return Reply(server.replica.pretend(request))
    return server.serve(request)


def condition_ignored(server: Server, request: Json) -> Reply | Json:
    if server.replica.pretend(request).get("code") != 22:
        return server.serve(request)
    if request["type"] == "fenced_write":
        return Reply(server.replica.write(request, "no-fence"))
    if request["type"] == "cas":
        values = {request["key"]: request["to"]}
    elif request["type"] == "acquire":
        values = {request["key"]: request["holder"]}
    elif request["type"] == "transfer":
        values = moved(server, request, {"from": -1, "to": 1})
    else:
        return server.serve(request)
    return overwrite(server, request, values)


def moved(server: Server, transfer: Json, signs: dict[str, int]) -> dict[int, int]:
    """The new balances of the given sides."""
    balances = server.replica.state.registers
    return {transfer[side]: balances.get(transfer[side], transfer["initial"]) + sign * transfer["amount"] for side, sign in signs.items()}


def overwrite(server: Server, request: Json, values: dict[int, int]) -> Reply:
    server.serve({"type": "txn", "txn": [["w", key, value] for key, value in values.items()]})
    return Reply({"type": request["type"] + "_ok"})


def half_applied(server: Server, request: Json) -> Reply | Json:
    answer = server.replica.pretend(request)
    if request["type"] == "transfer" and is_ok(answer) and server.every(5):
        return overwrite(server, request, moved(server, request, {"from": -1}))
    writes = [step for step in request.get("txn", []) if step[0] != "r"]
    if len(writes) < 2:
        return server.serve(request)
    server.serve({**request, "txn": writes[:1]})
    return Reply(answer)
