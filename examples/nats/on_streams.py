"""The activities on streams and their messages."""

import json
from datetime import UTC, datetime, timedelta

from jetstream import (
    DEADLINE_S,
    NO_MESSAGE,
    REPLICAS,
    SECOND,
    STREAMS,
    Json,
    any_sequence,
    api,
    ask,
    connection,
    create,
    create_either,
    draw,
    fill,
    payload,
    publish,
    subject_of,
    update,
)

WRONG_LAST_SEQUENCE = 10071


def from_now(seconds: float) -> str:
    return (datetime.now(UTC) + timedelta(seconds=seconds)).isoformat()


async def roll_up(stream: str) -> None:
    await publish(stream, {"Nats-Rollup": draw.choice(["sub", "sub", "all"])})


async def remove_message(stream: str, erases: bool) -> None:
    await api(f"STREAM.MSG.DELETE.{stream}", {"seq": await any_sequence(stream), "no_erase": not erases})


async def purge(stream: str) -> None:
    await api(f"STREAM.PURGE.{stream}", draw.choice([{}, {"seq": await any_sequence(stream)}, {"keep": draw.randint(1, 3)}]))


async def purge_subject(stream: str) -> None:
    await api(f"STREAM.PURGE.{stream}", {"filter": subject_of(stream), "keep": draw.randrange(2)})


async def change_limits(stream: str) -> None:
    """Tightens a limit, which removes messages, and restores it."""
    if STREAMS[stream].get("discard") == "new":
        return
    limit, value = draw.choice([("max_msgs", draw.randint(1, 4)), ("max_msgs_per_subject", 1), ("max_bytes", 30_000)])
    await update(stream, {limit: value})
    await update(stream, {limit: STREAMS[stream].get(limit, -1)})


async def recreate(stream: str) -> None:
    await api(f"STREAM.DELETE.{stream}")
    await create(stream, STREAMS[stream])
    await fill(stream)


async def step_down(stream: str) -> None:
    if STREAMS[stream]["num_replicas"] > 1:
        await api(f"STREAM.LEADER.STEPDOWN.{stream}")


async def publish_batch(stream: str) -> None:
    batch, length = draw.randbytes(8).hex(), draw.randint(2, 4)
    for number in range(1, length + 1):
        commit = {"Nats-Batch-Commit": "1"} if number == length else {}
        await publish(stream, {"Nats-Batch-Id": batch, "Nats-Batch-Sequence": str(number), **commit})


async def publish_conditionally(stream: str) -> None:
    subject = subject_of(stream)
    last = (await api(f"STREAM.MSG.GET.{stream}", {"last_by_subj": subject}, NO_MESSAGE)).get("message", {"seq": 0})["seq"]
    # The second message is a duplicate, or has an outdated condition.
    for _ in range(2):
        headers = {"Nats-Expected-Last-Subject-Sequence": str(last), "Nats-Msg-Id": f"{last}-{draw.randrange(2)}"}
        await ask(subject, payload(), headers, WRONG_LAST_SEQUENCE)


async def read(stream: str) -> None:
    sequence, subject, everything = await any_sequence(stream), subject_of(stream), f"{stream}.*"
    queries: list[Json] = [
        {"seq": sequence}, {"last_by_subj": subject}, {"seq": sequence, "next_by_subj": subject}, {"start_time": from_now(-1)},
        {"seq": 1, "next_by_subj": everything, "batch": 3}, {"multi_last": [everything]}, {"multi_last": [subject], "up_to_time": from_now(0)},
    ]
    for query in queries:
        await connection.request(f"$JS.API.DIRECT.GET.{stream}", json.dumps(query).encode(), timeout=DEADLINE_S)
    await connection.request(f"$JS.API.DIRECT.GET.{stream}.{subject}", timeout=DEADLINE_S)
    await api("STREAM.LIST")


async def back_up(stream: str) -> None:
    """Replaces the stream by its own snapshot."""
    chunks = await connection.subscribe(connection.new_inbox())
    snapshot = await api(f"STREAM.SNAPSHOT.{stream}", {"deliver_subject": chunks.subject, "jsck": True})
    archive = []
    while (chunk := await chunks.next_msg(DEADLINE_S)).data:
        archive.append(chunk.data)
        if chunk.reply:
            await chunk.respond(b"")
    await api(f"STREAM.DELETE.{stream}")
    restore = await api(f"STREAM.RESTORE.{stream}", {"config": snapshot["config"], "state": snapshot["state"]})
    for data in [*archive, b""]:
        await ask(restore["deliver_subject"], data)


async def expire() -> None:
    stream = await create_either(
        "expiring", {"max_age": 3 * SECOND, "duplicate_window": SECOND, "allow_msg_ttl": True, "subject_delete_marker_ttl": SECOND})
    await fill(stream)
    await publish(stream, {"Nats-TTL": "1s"})


async def schedule() -> None:
    stream = await create_either("scheduled", {"allow_msg_schedules": True, "allow_msg_ttl": True, "max_msgs": 20})
    await publish(stream, {"Nats-Schedule": f"@at {from_now(1)}", "Nats-Schedule-Target": f"{stream}.due", "Nats-Schedule-TTL": "2s"})


async def count() -> None:
    stream = await create_either("counters", {"allow_msg_counter": True, "max_msgs_per_subject": 2})
    for _ in range(4):
        await ask(subject_of(stream), b"", {"Nats-Incr": f"{draw.randint(-9, 9):+}"})


async def publish_fast() -> None:
    """The reply subject steers such a batch; see `getFastBatch` in the server's stream.go."""
    stream = await create_either("fast", {"allow_batched": True, "max_msgs": 20})
    inbox, batch = connection.new_inbox(), draw.randbytes(8).hex()
    answers = await connection.subscribe(f"{inbox}.>")
    start, append, commit = range(3)
    for number, operation in enumerate([start, append, append, commit], 1):
        await connection.publish(subject_of(stream), payload(), reply=f"{inbox}.{batch}.2.fail.{number}.{operation}.$FI")
    while "stream" not in json.loads((await answers.next_msg(DEADLINE_S)).data):
        pass


async def copy() -> None:
    """Keeps a mirror of one stream, and a stream whose sources change."""
    origin = await create_either("origin", {"max_msgs_per_subject": 2, "allow_direct": True})
    await create(f"mirror-of-{origin}", {"subjects": [], "mirror": {"name": origin}, "mirror_direct": True, "allow_direct": True,
                                         "num_replicas": REPLICAS[-1], "max_msgs": 20})
    merged = await create_either("merged", {"max_msgs": 20})
    await fill(origin)
    await update(merged, {"sources": [{"name": origin, "filter_subject": draw.choice([f"{origin}.*", subject_of(origin)])}]})
    await fill(origin)


async def scale() -> None:
    await create("scaled", {"max_msgs": 20})
    await fill("scaled")
    replicas = (await api("STREAM.INFO.scaled"))["config"]["num_replicas"]
    await update("scaled", {"num_replicas": REPLICAS[-1] if replicas == 1 else 1})
