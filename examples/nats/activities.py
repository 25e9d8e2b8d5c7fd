"""The activities and the `state` of NATS. The argument names one, and $SEED chooses its details."""

import asyncio
import json
import os
import sys
from collections.abc import Awaitable, Callable
from contextlib import closing
from functools import partial
from http.client import HTTPConnection

import on_consumers
import on_streams
from jetstream import (
    DEADLINE_S,
    NO_STREAM,
    STREAMS,
    api,
    connection,
    create,
    draw,
    fill,
    sequences_of,
)

ON_LISTED_STREAMS: dict[str, Callable[[str], Awaitable[None]]] = {
    "publish": fill,
    "publish-batch": on_streams.publish_batch,
    "publish-conditionally": on_streams.publish_conditionally,
    "roll-up": on_streams.roll_up,
    "read": on_streams.read,
    "delete-message": partial(on_streams.remove_message, erases=False),
    "erase-message": partial(on_streams.remove_message, erases=True),
    "purge": on_streams.purge,
    "purge-subject": on_streams.purge_subject,
    "change-limits": on_streams.change_limits,
    "recreate-stream": on_streams.recreate,
    "back-up": on_streams.back_up,
    "step-down": on_streams.step_down,
    "consume": on_consumers.consume,
}
ON_OWN_STREAMS: dict[str, Callable[[], Awaitable[None]]] = {
    "publish-fast": on_streams.publish_fast,
    "expire": on_streams.expire,
    "schedule": on_streams.schedule,
    "count": on_streams.count,
    "copy": on_streams.copy,
    "scale": on_streams.scale,
    "work-queue": partial(on_consumers.consume_once, "workqueue"),
    "interest": partial(on_consumers.consume_once, "interest"),
    "push": on_consumers.push,
    "manage-consumer": on_consumers.manage,
}


async def print_state() -> None:
    """Only the monitor shows this node's own replicas. The leaders answer for the streams that have a single one."""
    with closing(HTTPConnection(os.environ["IP"], 18222, timeout=DEADLINE_S)) as monitor:
        monitor.request("GET", "/jsz?streams=true")
        accounts = json.load(monitor.getresponse()).get("account_details", [])
    for replica in (replica for account in accounts for replica in account.get("stream_detail", [])):
        name, state = replica["name"], replica["state"]
        if name == os.environ["NAMESPACE"] or name in STREAMS and STREAMS[name]["num_replicas"] > 1:
            print(f"this replica of {name} has {state['messages']} messages up to number {state['last_seq']}")
    for stream in STREAMS:
        if state := (await api(f"STREAM.INFO.{stream}", {"deleted_details": True}, NO_STREAM)).get("state"):
            for sequence in sequences_of(state):
                print(f"{stream}: message {sequence}")


async def main(name: str) -> None:
    await connection.connect(f"nats://{os.environ['IP']}:{os.environ['PORT']}", allow_reconnect=False, connect_timeout=1)
    if name == "state":
        await print_state()
    elif name in ON_OWN_STREAMS:
        await ON_OWN_STREAMS[name]()
    else:
        for stream in draw.sample(list(STREAMS), len(STREAMS) // 2):
            await create(stream, STREAMS[stream])
            await fill(stream)
            await ON_LISTED_STREAMS[name](stream)
            print(stream, end=" ")
    await connection.close()


asyncio.run(main(sys.argv[1]))
