"""The requests and the streams that the activities share: https://docs.nats.io/reference/reference-protocols/nats_api_reference"""

import json
import os
import random
from typing import Any

import nats

Json = dict[str, Any]
SECOND = 10**9
DEADLINE_S = 4
NO_STREAM, NO_CONSUMER, NO_MESSAGE, STREAM_FULL = 10059, 10014, 10037, 10077
REPLICAS = sorted({1, min(len(os.environ["IPS"].split()), 3)})
FEATURES = {"allow_rollup_hdrs": True, "allow_direct": True, "allow_atomic": True}
# A small `max_bytes` brings small blocks. The limits of the first three evict messages, while the last refuses new ones.
LIMITS: dict[str, Json] = {
    "evicting-by-subject": {"max_msgs_per_subject": 1},
    "evicting-by-count": {"max_msgs": 12},
    "evicting-by-size": {"max_bytes": 80_000, "compression": "s2"},
    "complete": {"max_bytes": 120_000, "discard": "new"},
}
# Only requests change these streams, so `state` lists them. The others lose or gain messages by timers and acknowledgements.
STREAMS = {
    f"{kind}-{replicas}": {"num_replicas": replicas, **FEATURES, **limits} for kind, limits in LIMITS.items() for replicas in REPLICAS
}

draw = random.Random(os.environ.get("SEED"))
connection = nats.NATS()


async def ask(subject: str, body: bytes, headers: dict[str, str] | None = None, allowed: int | None = None) -> Json:
    answer: Json = json.loads((await connection.request(subject, body, timeout=DEADLINE_S, headers=headers)).data or "{}")
    if "error" in answer and answer["error"].get("err_code") not in (allowed, STREAM_FULL):
        raise SystemExit(f"{subject}: {answer['error'].get('description')}")
    return answer


async def api(verb: str, body: Json | None = None, allowed: int | None = None) -> Json:
    return await ask(f"$JS.API.{verb}", json.dumps(body).encode() if body else b"", allowed=allowed)


async def create(stream: str, config: Json) -> None:
    if "error" in await api(f"STREAM.INFO.{stream}", allowed=NO_STREAM):
        await api(f"STREAM.CREATE.{stream}", {"name": stream, "subjects": [f"{stream}.*"], **config})


async def create_either(kind: str, config: Json) -> str:
    """Creates a stream with one replica or with several, and returns its name."""
    replicas = draw.choice(REPLICAS)
    await create(f"{kind}-{replicas}", {"num_replicas": replicas, **config})
    return f"{kind}-{replicas}"


async def update(stream: str, changes: Json) -> None:
    await api(f"STREAM.UPDATE.{stream}", {**(await api(f"STREAM.INFO.{stream}"))["config"], **changes})


def sequences_of(state: Json) -> list[int]:
    return sorted(set(range(max(state["first_seq"], 1), state["last_seq"] + 1)) - set(state.get("deleted") or []))


async def any_sequence(stream: str) -> int:
    return draw.choice(sequences_of((await api(f"STREAM.INFO.{stream}", {"deleted_details": True}))["state"]) or [1])


def subject_of(stream: str) -> str:
    return f"{stream}.{draw.randrange(4)}"


def payload() -> bytes:
    return draw.randbytes(draw.choice([10, 10, 9000, 20_000]))


async def publish(stream: str, headers: dict[str, str] | None = None) -> None:
    await ask(subject_of(stream), payload(), headers)


async def fill(stream: str) -> None:
    for _ in range(draw.randint(2, 6)):
        await publish(stream)
