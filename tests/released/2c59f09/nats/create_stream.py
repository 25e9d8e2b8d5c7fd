"""Creates the stream. The adapter never does, because a new stream would hide the loss of the old one."""

import asyncio
import os
import sys

import nats


async def create() -> None:
    connection = await nats.connect(f"nats://{os.environ['IP']}:{os.environ['PORT']}", allow_reconnect=False)
    stream = connection.jetstream(timeout=2)
    replicas = len(os.environ["IPS"].split())
    # Requests fail until the servers have elected a leader. The time limit of `setup` ends the loop.
    while True:
        try:
            await stream.add_stream(name="assay", subjects=["assay.>"], num_replicas=replicas, allow_direct=True)
            return await connection.close()
        except nats.errors.Error as error:
            print(error, file=sys.stderr)
            await asyncio.sleep(0.2)


asyncio.run(create())
