"""Shows without Assay that NATS stores a conditional write for which the client got "wrong last sequence".

Needs `nats-server` on $PATH, and nats-py. The only faults are pauses. It is a race, so the script tries up to ten times.
With --control the deposed leader learns of its successor before the write.
"""

import asyncio
import signal
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable
from contextlib import ExitStack, suppress
from typing import Any

import nats
from nats.js.errors import APIError

IPS = ["127.0.77.1", "127.0.77.2", "127.0.77.3"]
PORT, ROUTE_PORT = 24222, 26222
Servers = dict[str, subprocess.Popen[bytes]]


async def insist(call: Callable[[], Awaitable[Any]]) -> Any:
    for _ in range(60):
        with suppress(nats.errors.Error):
            return await call()
        await asyncio.sleep(0.3)
    sys.exit("the cluster does not answer")


async def attempt(servers: Servers, clients: dict[str, Any], subject: str) -> bool:
    async def leader(via: str, other_than: str = "") -> str:
        name = (await clients[via].stream_info("s")).cluster.leader
        if not name or name == other_than:
            raise nats.errors.Error
        return name

    old = await insist(lambda: leader(IPS[0]))
    others = [ip for ip in IPS if ip != old]
    servers[old].send_signal(signal.SIGSTOP)
    new = await insist(lambda: leader(others[0], old))
    client = clients[next(ip for ip in others if ip != new)]
    last = (await insist(lambda: client.publish(subject, b"old"))).seq
    if "--control" in sys.argv:
        servers[old].send_signal(signal.SIGCONT)
        await asyncio.sleep(1)

    # Both leaders receive the write. This short pause lets the deposed one answer first.
    servers[new].send_signal(signal.SIGSTOP)
    write = asyncio.create_task(client.publish(subject, b"new", timeout=5, headers={"Nats-Expected-Last-Subject-Sequence": str(last)}))
    for ip in (old, new):
        await asyncio.sleep(0.2)
        servers[ip].send_signal(signal.SIGCONT)
    [answer] = await asyncio.gather(write, return_exceptions=True)
    await asyncio.sleep(2)
    stored = (await insist(lambda: client.get_last_msg("s", subject))).data
    print(f"The write of `new` got: {answer}. The stream has `{stored.decode()}`.")
    return isinstance(answer, APIError) and "wrong last sequence" in str(answer) and stored == b"new"


async def main(servers: Servers) -> None:
    await asyncio.sleep(2)
    clients = {ip: (await nats.connect(f"nats://{ip}:{PORT}", allow_reconnect=False)).jetstream(timeout=0.5) for ip in IPS}
    await insist(lambda: clients[IPS[0]].add_stream(name="s", subjects=["s.>"], num_replicas=3))
    for number in range(10):
        if await attempt(servers, clients, f"s.{number}"):
            return print("BUG: a rejected write is stored")
    print("not shown")


with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
    routes = ",".join(f"nats://{ip}:{ROUTE_PORT}" for ip in IPS)
    started: Servers = {}
    for address in IPS:
        flags = f"-js -n {address} -a {address} -p {PORT} --cluster_name c --cluster nats://{address}:{ROUTE_PORT} --routes {routes}"
        command = ["nats-server", "-sd", f"{folder}/{address}", *flags.split()]
        started[address] = stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL))
        stack.callback(started[address].kill)
    asyncio.run(main(started))
