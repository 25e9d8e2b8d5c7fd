#!/usr/bin/env python3
"""Shows without Assay that a deposed leader of etcd answers a linearizable read with an old value (issue 20418).

A follower repeats its ReadIndex request after 500 ms, with the same ID. The leader queues the repetition behind newer reads, and takes
a late heartbeat response with that ID as the confirmation of all of them.

The leader is paused, and proxies between the members delay data, but never drop or reorder it. With --control the follower's read is
serializable, so it needs no ReadIndex.
"""

import argparse
import asyncio
import base64
import contextlib
import json
import math
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from functools import partial
from pathlib import Path
from typing import Any

MEMBERS = range(3)
PATIENCE_S = 60
KEY = base64.b64encode(b"key").decode()


class Cluster:
    def __init__(self, program: Path, folder: Path, stack: contextlib.ExitStack) -> None:
        self.proxies = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in MEMBERS]
        self.advertised = [f"http://127.0.0.1:{proxy.getsockname()[1]}" for proxy in self.proxies]
        with contextlib.ExitStack() as reserved:
            ports = [reserved.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(6)]
        self.client_ports, self.peer_ports = ports[:3], ports[3:]
        # By sender and receiver: the link holds back all data that was sent after this time.
        self.held_since: dict[tuple[int | None, int | None], float] = {}
        self.processes = []
        for member in MEMBERS:
            flags = {
                "name": member,
                "data-dir": folder / str(member),
                "listen-client-urls": f"http://127.0.0.1:{self.client_ports[member]}",
                "advertise-client-urls": f"http://127.0.0.1:{self.client_ports[member]}",
                "listen-peer-urls": f"http://127.0.0.1:{self.peer_ports[member]}",
                "initial-advertise-peer-urls": self.advertised[member],
                "initial-cluster": ",".join(f"{name}={url}" for name, url in enumerate(self.advertised)),
            }
            command = [str(program), *(f"--{name}={value}" for name, value in flags.items())]
            self.processes.append(stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL)))
            stack.callback(self.processes[-1].kill)

    async def forward(self, link: tuple[int | None, int | None], reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        # Reading goes on while the link is held, so that each chunk has the time at which it was sent.
        chunks: asyncio.Queue[tuple[float, bytes]] = asyncio.Queue()

        async def receive() -> None:
            with contextlib.suppress(OSError):
                while data := await reader.read(65536):
                    chunks.put_nowait((time.monotonic(), data))
            chunks.put_nowait((time.monotonic(), b""))

        async def deliver() -> None:
            with contextlib.closing(writer):
                while (chunk := await chunks.get())[1]:
                    while chunk[0] > self.held_since.get(link, math.inf):
                        await asyncio.sleep(0.005)
                    writer.write(chunk[1])

        await asyncio.gather(receive(), deliver())

    async def proxy(self, member: int, from_caller: asyncio.StreamReader, to_caller: asyncio.StreamWriter) -> None:
        with contextlib.closing(to_caller), contextlib.suppress(OSError, EOFError, asyncio.CancelledError):
            head = await from_caller.readuntil(b"\r\n\r\n")
            # Health probes do not name their caller.
            url = re.search(r"(?i)x-peerurls: (\S+)", head.decode())
            caller = self.advertised.index(url[1]) if url else None
            from_member, to_member = await asyncio.open_connection("127.0.0.1", self.peer_ports[member])
            to_member.write(head)
            await asyncio.gather(
                self.forward((caller, member), from_caller, to_member), self.forward((member, caller), from_member, to_caller))

    async def call(self, member: int, path: str, **request: object) -> dict[str, Any]:
        """Returns an empty answer after an error."""
        def post() -> dict[str, Any]:
            url = f"http://127.0.0.1:{self.client_ports[member]}/v3/{path}"
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with contextlib.suppress(OSError), opener.open(url, json.dumps(request).encode(), timeout=10) as response:
                return json.load(response)
            return {}

        return await asyncio.to_thread(post)

    async def find_leader(self, members: list[int]) -> int:
        deadline = time.monotonic() + PATIENCE_S
        while time.monotonic() < deadline:
            for member in members:
                status = await self.call(member, "maintenance/status")
                if status and status.get("leader") == status["header"]["member_id"]:
                    return member
            await asyncio.sleep(0.05)
        sys.exit("the members elect no leader")

    async def put(self, member: int, value: bytes) -> None:
        if not await self.call(member, "kv/put", key=KEY, value=base64.b64encode(value).decode()):
            sys.exit(f"member {member} does not acknowledge a put")

    async def get(self, member: int, serializable: bool = False) -> str:
        answer = await self.call(member, "kv/range", key=KEY, serializable=serializable)
        return base64.b64decode(answer["kvs"][0]["value"]).decode() if answer else "an error"


async def read_on_deposed_leader(cluster: Cluster, is_control: bool) -> str:
    servers = [await asyncio.start_server(partial(cluster.proxy, member), sock=cluster.proxies[member]) for member in MEMBERS]
    leader = await cluster.find_leader(list(MEMBERS))
    followers = [member for member in MEMBERS if member != leader]
    await cluster.put(leader, b"old")
    # Until its streams are connected, a member sends each message in a request of its own.
    await asyncio.sleep(1)

    # The follower's ReadIndex request reaches the leader, but no heartbeat response with its ID does.
    cluster.held_since = {(leader, follower): time.monotonic() for follower in followers}
    first_read = asyncio.create_task(cluster.get(followers[0], serializable=is_control))
    await asyncio.sleep(0.1)
    cluster.held_since = {(follower, leader): time.monotonic() for follower in followers}
    await asyncio.sleep(0.65)

    cluster.processes[leader].send_signal(signal.SIGSTOP)
    paused_at = time.monotonic()
    await cluster.put(await cluster.find_leader(followers), b"new")
    cluster.processes[leader].send_signal(signal.SIGCONT)

    second_read = asyncio.create_task(cluster.get(leader))
    await asyncio.sleep(0.1)
    # The leader receives the follower's messages of the old term first.
    cluster.held_since[followers[0], leader] = paused_at
    await asyncio.sleep(0.3)
    cluster.held_since = {}
    _, seen = await asyncio.gather(first_read, second_read)

    # The event loop complains about connections that it accepts while it shuts down.
    for server in servers:
        server.close()
    await asyncio.sleep(0.1)
    return seen


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the folder of etcd 3.4 or 3.5")
    parser.add_argument("--control", action="store_true")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder, contextlib.ExitStack() as stack:
        cluster = Cluster(options.programs.resolve() / "etcd", Path(folder), stack)
        seen = asyncio.run(read_on_deposed_leader(cluster, options.control))
    print(f"The new leader acknowledged the put of `new`. A later linearizable read on the old leader returns: {seen}")
    print("BUG: the read is stale" if seen == "old" else "not shown")


if __name__ == "__main__":
    main()
