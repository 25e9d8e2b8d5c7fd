"""Shows without Assay that a stream has other messages after a kill, although the server syncs each write.

Needs `nats-server` on $PATH, and nats-py. With the argument eviction, deletion or purge, a message that was removed in this way is back.
With two-limits, acknowledged messages are lost. With --control the server is stopped instead, and so writes its index.
"""

import asyncio
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any

import nats

ADDRESS = "127.0.78.1:24222"
LARGE = bytes(20_000)
# This limit is never reached. It brings blocks that hold one large message each.
SMALL_BLOCKS = {"max_bytes": 120_000}


async def remove(client: Any, sequence: int) -> None:
    await client.request("$JS.API.STREAM.MSG.DELETE.S", b'{"seq": %d, "no_erase": true}' % sequence)


async def evict(client: Any) -> None:
    streams = client.jetstream()
    await streams.add_stream(name="S", subjects=["*"], max_msgs_per_subject=1)
    for subject in ("other", "key", "key"):
        await streams.publish(subject, b"value")
    await remove(client, 3)


async def delete(client: Any) -> None:
    streams = client.jetstream()
    await streams.add_stream(name="S", subjects=["*"], **SMALL_BLOCKS)
    for value in (b"small", LARGE, LARGE):
        await streams.publish("key", value)
    await remove(client, 2)
    await streams.publish("key", LARGE)
    await remove(client, 3)


async def purge(client: Any) -> None:
    streams = client.jetstream()
    await streams.add_stream(name="S", subjects=["*"], **SMALL_BLOCKS)
    for value in (LARGE, bytes(9000), bytes(9000)):
        await streams.publish("key", value)
    await streams.purge_stream("S", keep=2)
    await remove(client, 3)


async def meet_two_limits(client: Any) -> None:
    streams = client.jetstream()
    await streams.add_stream(name="S", subjects=["*"], max_msgs=3, max_msgs_per_subject=1)
    for subject in ("other", "key", "key", "key"):
        await streams.publish(subject, b"value")


async def sequences(streams: Any) -> list[int]:
    found = []
    for sequence in range(1, 5):
        with suppress(nats.js.errors.NotFoundError):
            found.append((await streams.get_msg("S", sequence)).seq)
    return found


async def visit(is_first: bool) -> list[int]:
    client = await nats.connect(f"nats://{ADDRESS}", allow_reconnect=False)
    if is_first:
        await {"eviction": evict, "deletion": delete, "purge": purge, "two-limits": meet_two_limits}[sys.argv[1]](client)
    found = await sequences(client.jetstream())
    await client.close()
    return found


def serve(config: Path, is_first: bool) -> list[int]:
    with subprocess.Popen(["nats-server", "--config", config], stderr=subprocess.PIPE, text=True) as server:
        try:
            next(line for line in server.stderr or [] if "Server is ready" in line)
            return asyncio.run(visit(is_first))
        finally:
            (server.terminate if "--control" in sys.argv else server.kill)()
            server.wait()


with tempfile.TemporaryDirectory() as folder:
    config_file = Path(folder, "nats.conf")
    config_file.write_text(f'listen: {ADDRESS}\njetstream {{ store_dir: "{folder}", sync_interval: always }}\n')
    before, after = serve(config_file, is_first=True), serve(config_file, is_first=False)
print("not shown" if before == after else f"BUG: the stream has the messages {before} before the restart, and {after} after it")
