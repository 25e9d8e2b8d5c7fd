"""Runs a seeded mix of large, slow, stalled and idle clients against one member with 3 GB of address space.

The member must live, stay within the memory bound of docs/server.md, serve a healthy client throughout, and hold nothing for
the clients once they have left.
"""

import argparse
import http.client
import resource
import select
import socket
import subprocess
import sys
import tempfile
import time
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from random import Random
from threading import Event

from groups import GROUPS, LARGE_KEYS, VALUE, Group
from wire import Grpc, field

MIB = 1 << 20
ADDRESS_SPACE_BYTES = 3_000_000_000
# Memory of the process beside store and requests: the program, the log's entries, and what the allocator keeps.
OTHER_BYTES = 256 * MIB
GROUP_EVERY_S = 6
# The longest that the healthy client may need for one round.
ROUND_S_MAX = 15


class Failure(Exception):
    pass


def metrics(port: int) -> dict[str, float]:
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        connection.request("GET", "/metrics")
        response = connection.getresponse()
        if response.status != 200:
            raise Failure(f"/metrics has status {response.status}")
        lines = [line.rsplit(" ", 1) for line in response.read().decode().splitlines() if not line.startswith("#")]
    return {name: float(value) for name, value in lines}


def peak_bytes(pid: int, name: str) -> int:
    lines = Path(f"/proc/{pid}/status").read_text().splitlines()
    return next(int(line.split()[1]) << 10 for line in lines if line.startswith(name))


def run_group(group: Group, port: int, rng: Random, stop: Event) -> None:
    """Keeps a group's connections for a while. The server may refuse or close them."""
    seconds, bytes_per_s = rng.randint(10, 60), rng.choice([0, 0, 1000, 100_000])
    with ExitStack() as stack:
        readable, sockets = select.poll(), {}
        with suppress(OSError):
            for connection in group(port, rng):
                sockets[connection.socket.fileno()] = stack.enter_context(closing(connection)).socket
                readable.register(connection.socket, select.POLLIN)
        for _ in range(seconds):
            if stop.wait(1):
                return
            for descriptor, _ in readable.poll(0):
                with suppress(OSError):
                    sockets[descriptor].recv(bytes_per_s)


def healthy_round(client: Grpc, watcher: Grpc, value: bytes) -> None:
    client.call("KV/Put", field(1, b"live") + field(2, value))
    if value not in watcher.receive() or value not in client.call("KV/Range", field(1, b"live")):
        raise Failure("the healthy client does not see its write")
    if VALUE not in client.call("KV/Range", field(1, b"large/1")):
        raise Failure("the healthy client does not get a large value")


def check_memory(port: int, pid: int) -> int:
    """Returns the bytes that the member counts for requests."""
    now = metrics(port)
    store, counted = int(now["etcd_mvcc_db_total_size_in_bytes"]), int(now["assay_request_memory_bytes"])
    bound, resident = 2 * (512 * MIB + store) + 128 * MIB, peak_bytes(pid, "VmHWM")
    if counted > bound or resident > bound + store + OTHER_BYTES:
        raise Failure(f"{counted // MIB} MiB counted and {resident // MIB} MiB resident, with a bound of {bound // MIB} MiB")
    return counted


def run_mix(port: int, pid: int, seconds: int, seed: int) -> None:
    client, watcher, rng, stop = Grpc(port), Grpc(port), Random(seed), Event()
    for number in range(LARGE_KEYS):
        client.call("KV/Put", field(1, b"large/%d" % number) + field(2, VALUE))
    watcher.call("Watch/Watch", field(1, field(1, b"live")))
    begun, counted = time.monotonic(), 0
    rounds: list[float] = []
    running: list[Future[None]] = []
    plan = [group for _ in range(seconds) for group in rng.sample(GROUPS, len(GROUPS))]
    with ThreadPoolExecutor(64) as threads, ExitStack() as stack:
        stack.callback(stop.set)
        while (now := time.monotonic()) < begun + seconds:
            if now >= begun + len(running) * GROUP_EVERY_S:
                running.append(threads.submit(run_group, plan[len(running)], port, Random(rng.random()), stop))
            # The values of a whole run take at most 60 MB, since the history is never compacted.
            healthy_round(client, watcher, Random(len(rounds)).randbytes(min(50_000, 30_000_000 // seconds)))
            rounds.append(time.monotonic() - now)
            if rounds[-1] > ROUND_S_MAX:
                raise Failure(f"the healthy client has waited for {rounds[-1]:.0f} s")
            counted = max(counted, check_memory(port, pid))
            time.sleep(0.5)
    for group in running:
        group.result()
    print(f"{len(running)} groups; {len(rounds)} healthy rounds, median {sorted(rounds)[len(rounds) // 2]:.3f} s, slowest {max(rounds):.1f} s")
    resident, mapped = (peak_bytes(pid, name) // MIB for name in ("VmHWM", "VmPeak"))
    print(f"peaks: {counted // MIB} MiB counted, {resident} MiB resident, {mapped} MiB of address space")
    until = time.monotonic() + 30
    while (left := check_memory(port, pid)) > MIB:
        if time.monotonic() > until:
            raise Failure(f"{left // MIB} MiB stay counted after the clients have left")
        time.sleep(0.5)


def start_member(assay: Path, folder: Path, stack: ExitStack) -> tuple[int, int]:
    """Returns the client port and the process id."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    client, peer = f"http://127.0.0.1:{port}", f"unix://{folder}/peer"
    flags = [f"--data-dir={folder}/data", f"--listen-client-urls={client}", f"--advertise-client-urls={client}"]
    flags += [f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}"]
    with (folder / "log").open("w") as log:
        member = stack.enter_context(subprocess.Popen(["assay-server", *flags], executable=assay.resolve(), stderr=log))
    stack.callback(member.kill)
    resource.prlimit(member.pid, resource.RLIMIT_AS, (ADDRESS_SPACE_BYTES, ADDRESS_SPACE_BYTES))
    for _ in range(300):
        with suppress(OSError):
            metrics(port)
            return port, member.pid
        time.sleep(0.1)
    raise Failure("the member does not start")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("assay", type=Path, help="a release build of assay or assay-server")
    parser.add_argument("--seconds", type=int, default=600)
    parser.add_argument("--seed", type=int, default=Random().randrange(1 << 32))
    args = parser.parse_args()
    print(f"seed {args.seed}", flush=True)
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        log = Path(folder, "log")
        try:
            run_mix(*start_member(args.assay, Path(folder), stack), args.seconds, args.seed)
        except (Failure, OSError) as error:
            sys.exit(f"{log.read_text()[-1500:]}\nFAILED: {error}")
        evicted = log.read_text().count("closed a stalled connection")
        print(f"{evicted} stalled connections were closed")
        if evicted == 0:
            sys.exit("FAILED: memory was never short, so the run proves nothing; give it more --seconds")


if __name__ == "__main__":
    main()
