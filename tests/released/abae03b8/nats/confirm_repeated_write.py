"""Shows without Assay that NATS stores one acknowledged put twice, so that it overwrites a later put. No client retries.

Needs `nats-server` on $PATH, and nats-py. The only fault is a stall of the link between a and c, while the leader moves from a to b
and back. With --control the put has a message ID.
"""

import asyncio
import json
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable
from contextlib import ExitStack, closing, suppress
from typing import Any

import nats

IPS = {"b": "127.0.78.2", "a": "127.0.78.1", "c": "127.0.78.3"}
PORT, ROUTE_PORT, PROXY_PORT = 24222, 26222, 27222
link_open = asyncio.Event()


async def forward(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    with closing(writer):
        while data := await reader.read(65536):
            await link_open.wait()
            writer.write(data)


async def proxy(from_a: asyncio.StreamReader, to_a: asyncio.StreamWriter) -> None:
    with suppress(OSError, asyncio.CancelledError):
        from_c, to_c = await asyncio.open_connection(IPS["c"], ROUTE_PORT)
        await asyncio.gather(forward(from_a, to_c), forward(from_c, to_a))


async def insist(call: Callable[[], Awaitable[Any]]) -> Any:
    for _ in range(60):
        with suppress(nats.errors.Error):
            return await call()
        await asyncio.sleep(0.3)
    sys.exit("the cluster does not answer")


async def elect(client: Any, name: str) -> None:
    """Raises an error until that server leads."""
    if (await client.jetstream(timeout=1).stream_info("KV_s")).cluster.leader != name:
        await client.request("$JS.API.STREAM.LEADER.STEPDOWN.KV_s", json.dumps({"placement": {"preferred": name}}).encode())
        raise nats.errors.Error


def start(name: str, ip: str, folder: str, stack: ExitStack) -> None:
    # All dial b. Since c starts last, a learns of it from b, and dials the address that c advertises.
    flags = f"-js -n {name} -a {ip} -p {PORT} --cluster_name c --cluster nats://{ip}:{ROUTE_PORT}"
    flags += f" --routes nats://{IPS['b']}:{ROUTE_PORT} --cluster_advertise {ip}:{PROXY_PORT if name == 'c' else ROUTE_PORT}"
    command = ["nats-server", "-sd", f"{folder}/{name}", *flags.split()]
    stack.callback(stack.enter_context(subprocess.Popen(command, stderr=subprocess.DEVNULL)).kill)


async def main(folder: str, stack: ExitStack) -> None:
    link_open.set()
    listener = await asyncio.start_server(proxy, IPS["c"], PROXY_PORT)
    for name, ip in IPS.items():
        start(name, ip, folder, stack)
        await asyncio.sleep(1)
    b, c = [await nats.connect(f"nats://{IPS[name]}:{PORT}", allow_reconnect=False) for name in "bc"]
    via_b = await insist(lambda: b.jetstream().create_key_value(bucket="s", replicas=3, history=10))
    via_c = await insist(lambda: c.jetstream().key_value("s"))
    await insist(lambda: elect(b, "a"))

    link_open.clear()
    await insist(lambda: elect(b, "b"))
    # c has not heard that a stopped listening, so it sends this put to both a and b.
    if "--control" in sys.argv:
        await c.jetstream().publish("$KV.s.key", b"first", headers={"Nats-Msg-Id": "1"})
    else:
        await via_c.put("key", b"first")
    await via_b.put("key", b"second")
    await insist(lambda: elect(b, "a"))
    link_open.set()

    await asyncio.sleep(2)
    history = [entry.value.decode() for entry in await via_b.history("key")]
    print(f"The puts of `first` and `second` were acknowledged in this order. The key's history is {history}.")
    print("BUG: one put is stored twice" if history == ["first", "second", "first"] else "not shown")
    listener.close()


with tempfile.TemporaryDirectory() as data_folder, ExitStack() as servers:
    asyncio.run(main(data_folder, servers))
