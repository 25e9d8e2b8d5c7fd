"""`create` and `remove` the run's stream. The adapter never creates it, because a new stream would hide the loss of the old one."""

import asyncio
import os
import sys

import nats

STREAM = os.environ["NAMESPACE"]


async def main() -> None:
    connection = await nats.connect(
        f"nats://{os.environ['IP']}:{os.environ['PORT']}", allow_reconnect=False,
        user=os.environ["LOGIN"] or None, password=os.environ["PASSWORD"] or None)
    streams = connection.jetstream(timeout=2)
    if sys.argv[1] == "remove":
        await streams.delete_stream(STREAM)
        return await connection.close()
    replicas = len(os.environ["IPS"].split())
    # Requests fail until the servers have elected a leader. The time limit of `setup` ends the loop.
    while True:
        try:
            await streams.add_stream(name=STREAM, subjects=[f"{STREAM}.>"], num_replicas=replicas, allow_direct=True)
            version = connection.connected_server_version
            print(f"nats-server {version.major}.{version.minor}.{version.patch}")
            return await connection.close()
        except nats.errors.Error as error:
            print(error, file=sys.stderr)
            await asyncio.sleep(0.2)


asyncio.run(main())
