"""Shows without Assay that NATS 2.10.27 loses an acknowledged conditional write. Needs nats-py.

The leader replicates two concurrent updates of one key, and each replica is to reject the second one and to count it. Server b
miscounts, and so gives later messages other sequence numbers. Then b accepts an update that the others reject. There are two ways:

- b is killed before a snapshot saves its count. It replays its log, skips the rejected update without counting it, and stores the
  next message twice. The script needs strace for that kill, and the right to attach it.
- With --upgraded, b has a later version, such as 2.15.1, which trusts the leader and stores the rejected update.
  That needs no fault.

With --control the writes come one after the other, so the leader rejects the second update without replicating it.
"""

import argparse
import asyncio
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Awaitable, Callable
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import Any

import nats

IPS = {"a": "127.0.79.1", "b": "127.0.79.2", "c": "127.0.79.3"}
PORT, ROUTE_PORT = 24222, 26222


async def insist(call: Callable[[], Awaitable[Any]]) -> Any:
    for _ in range(100):
        with suppress(nats.errors.Error):
            return await call()
        await asyncio.sleep(0.3)
    sys.exit("the cluster does not answer")


async def elect(client: Any, name: str) -> None:
    """Raises an error until that server leads, and the others have caught up."""
    cluster = (await client.jetstream(timeout=1).stream_info("s")).cluster
    if not cluster.leader or not all(replica.current for replica in cluster.replicas):
        raise nats.errors.Error
    if cluster.leader != name:
        # 2.10 refuses a preferred server, and chooses any.
        for request in ({"placement": {"preferred": name}}, {}):
            answer = await client.request("$JS.API.STREAM.LEADER.STEPDOWN.s", json.dumps(request).encode())
            if "error" not in json.loads(answer.data):
                break
        raise nats.errors.Error


def start(name: str, program: str, folder: str, stack: ExitStack) -> subprocess.Popen[bytes]:
    routes = ",".join(f"nats://{ip}:{ROUTE_PORT}" for ip in IPS.values())
    flags = f"-js -n {name} -a {IPS[name]} -p {PORT} --cluster_name c --cluster nats://{IPS[name]}:{ROUTE_PORT} --routes {routes}"
    # A single thread avoids a race at the start of 2.10.27, as in store.toml.
    server = subprocess.Popen([program, "-sd", f"{folder}/{name}", *flags.split()], stderr=subprocess.DEVNULL, env={"GOMAXPROCS": "1"})
    stack.callback(stack.enter_context(server).kill)
    return server


def kill_before_snapshot(pid: int, data: Path, stack: ExitStack) -> None:
    snapshots = next(data.glob("**/S-*/snapshots"))
    # strace takes no pattern, and the file's name has a term and an index.
    paths = [f"-P{snapshots}/snap.{term}.{index}" for term in range(50) for index in range(100)]
    command = ["strace", "-fqq", "-o", os.devnull, *paths, "-e", "inject=openat:error=EINTR:signal=KILL", "-p", str(pid)]
    stack.callback(stack.enter_context(subprocess.Popen(command)).kill)


async def main(options: argparse.Namespace, folder: str, stack: ExitStack) -> None:
    servers = {name: start(name, (name == "b" and options.upgraded) or options.program, folder, stack) for name in IPS}
    await asyncio.sleep(2)
    client = await nats.connect(f"nats://{IPS['a']}:{PORT}", allow_reconnect=False)
    stream = client.jetstream(timeout=2)
    await insist(lambda: stream.add_stream(name="s", subjects=["s.*"], num_replicas=3))
    await insist(lambda: elect(client, "a"))

    async def update(key: str, value: str, sequence: int) -> str:
        try:
            await stream.publish(f"s.{key}", value.encode(), headers={"Nats-Expected-Last-Subject-Sequence": str(sequence)})
        except nats.js.errors.BadRequestError:
            return "rejected"
        return "acknowledged"

    async def read_on(name: str) -> Any:
        await insist(lambda: elect(client, name))
        last = await insist(lambda: stream.get_last_msg("s", "s.key"))
        messages = [await stream.get_msg("s", sequence) for sequence in range(1, last.seq + 1)]
        print(f"The stream on {name}:", *(f"{message.seq}={message.data.decode()}" for message in messages))
        return last

    first = await stream.publish("s.contended", b"initial")
    if not options.upgraded:
        kill_before_snapshot(servers["b"].pid, Path(folder, "b"), stack)
        await asyncio.sleep(2)

    writes = [update("contended", "winner", first.seq), update("contended", "loser", first.seq), stream.publish("s.key", b"old")]
    outcomes = [await write for write in writes] if options.control else await asyncio.gather(*writes)
    print(f"The update to `winner` was {outcomes[0]}, and that to `loser` was {outcomes[1]}.")

    if not options.upgraded:
        # A follower learns of a commit with the next heartbeat. The control takes no snapshot, so strace does not kill it.
        await asyncio.sleep(2)
        servers["b"].kill()
        servers["b"].wait()
        start("b", options.program, folder, stack)
        await asyncio.sleep(2)

    outcome = await update("key", "new", (await read_on("b")).seq)
    print(f"The update of `old` to `new` was {outcome}.")
    seen = (await read_on("a")).data
    print("BUG: an acknowledged write is lost" if outcome == "acknowledged" and seen == b"old" else "not shown")
    await client.close()


parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("program", help="the path of nats-server")
parser.add_argument("--upgraded", metavar="PROGRAM", help="the path of nats-server for b, which is then not killed")
parser.add_argument("--control", action="store_true")
with tempfile.TemporaryDirectory() as data_folder, ExitStack() as processes:
    asyncio.run(main(parser.parse_args(), data_folder, processes))
