"""The activities on consumers. An acknowledged message may be delivered again, so `state` says nothing about them."""

import json
from contextlib import suppress

import nats
from jetstream import (
    DEADLINE_S,
    NO_CONSUMER,
    SECOND,
    Json,
    api,
    connection,
    create_either,
    draw,
    fill,
    subject_of,
)
from nats.aio.msg import Msg
from on_streams import from_now

ANSWERS = [b"+ACK", b"+ACK", b"+ACK", b"-NAK", b'-NAK {"delay": 100000000}', b"+WPI", b"+TERM", None]


async def add(stream: str, name: str, config: Json) -> Json:
    config = {"durable_name": name, "ack_policy": "explicit", "ack_wait": SECOND, "max_deliver": 3, **config}
    return await api(f"CONSUMER.DURABLE.CREATE.{stream}.{name}", {"stream_name": stream, "config": config})


async def answer(message: Msg) -> None:
    if message.reply and (text := draw.choice(ANSWERS)):
        await connection.publish(message.reply, text)


async def pull(stream: str, name: str, request: Json | None = None) -> None:
    for _ in range(draw.randint(1, 4)):
        patience: Json = draw.choice([{"no_wait": True}, {"expires": SECOND // 20}])
        body = json.dumps({"batch": 1, **patience, **(request or {})}).encode()
        # The answer has the subject of the stored message, so it needs a subscription of its own.
        await answer(await connection.request(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{name}", body, timeout=DEADLINE_S, old_style=True))


async def consume(stream: str) -> None:
    """A consumer's policies are fixed, so each has its own name. Its filter may change."""
    start, acknowledges = draw.choice(["all", "last_per_subject"]), draw.choice(["explicit", "all"])
    name = f"{start}-{acknowledges}"
    subjects: Json = draw.choice([{"filter_subject": f"{stream}.*"}, {"filter_subject": subject_of(stream)},
                            {"filter_subjects": [subject_of(stream), f"{stream}.other"]}])
    await add(stream, name, {"deliver_policy": start, "ack_policy": acknowledges, "sample_freq": "50", **subjects})
    await pull(stream, name)
    await api(f"CONSUMER.LIST.{stream}")
    if draw.randrange(2) == 0:
        await api(f"CONSUMER.DELETE.{stream}.{name}", allowed=NO_CONSUMER)


async def consume_once(retention: str) -> None:
    stream = await create_either(retention, {"retention": retention, "max_msgs": 100, "max_bytes": 120_000})
    await add(stream, "reader", {})
    await fill(stream)
    await pull(stream, "reader")
    await api(*draw.choice([(f"CONSUMER.INFO.{stream}.reader",), (f"CONSUMER.DELETE.{stream}.reader",), (f"STREAM.PURGE.{stream}",)]))


async def push() -> None:
    """The server deletes the consumer soon after its subscriber has left."""
    stream = await create_either("pushed", {"max_msgs": 20})
    await fill(stream)
    messages = await connection.subscribe(connection.new_inbox())
    config = {"deliver_subject": messages.subject, "ack_policy": "explicit", "flow_control": True, "idle_heartbeat": SECOND // 10,
              "inactive_threshold": SECOND, "headers_only": draw.choice([True, False]), "rate_limit_bps": 10**9,
              **draw.choice([{}, {"deliver_policy": "by_start_time", "opt_start_time": from_now(-1)}])}
    await api(f"CONSUMER.CREATE.{stream}", {"stream_name": stream, "config": config})
    with suppress(nats.errors.TimeoutError):
        for _ in range(4):
            await answer(await messages.next_msg(0.2))


async def manage() -> None:
    stream = await create_either("managed", {"max_msgs": 20})
    await fill(stream)
    info = await add(stream, "reader", {"priority_groups": ["group"], "priority_policy": "pinned_client", "priority_timeout": SECOND})
    await pull(stream, "reader", {"group": "group"})
    await api(f"CONSUMER.UNPIN.{stream}.reader", {"group": "group"})
    await api(f"CONSUMER.PAUSE.{stream}.reader", {"pause_until": from_now(0.1)})
    await api(f"CONSUMER.RESET.{stream}.reader")
    if info.get("cluster", {}).get("replicas"):
        await api(f"CONSUMER.LEADER.STEPDOWN.{stream}.reader")
