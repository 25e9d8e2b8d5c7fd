#!/usr/bin/python3
"""The store of the control experiment: a replicated grow-only set. `store.py server`, `store.py adapter`, or as a program.

The server senses the effect of each family of faults. If $VARIANT names that family, it then forgets everything.
The other variants keep all data, and four of them are out of reach of some faults:

    bypass     the adapters keep the set in $SHARED, and the servers are idle
    elsewhere  the server has only its process id in the data folder
    detached   the server has left the processes that Assay started
    frugal     the server has all the memory that it will need
"""

import contextlib
import json
import os
import select
import signal
import socket
import sys
import threading
import time
import zlib
from collections.abc import Callable
from pathlib import Path
from typing import Any

Body = dict[str, Any]
VARIANT = os.environ["VARIANT"]
TICK_S = 0.02
GOSSIP_S = 0.1
# Faults last 2.4 s.
GAP_S = 1.5


class Replica:
    def __init__(self, name: str, folder: Path, send: Callable[[Body], None]) -> None:
        if VARIANT == "elsewhere":
            (folder / "pid").write_text(str(os.getpid()))
            folder = Path(os.environ["SHARED"], name)
            folder.mkdir(parents=True, exist_ok=True)
        self.name, self.folder, self.send = name, folder, send
        self.is_broken = (folder / "broken").exists()
        self.life = os.urandom(4).hex()
        self.ticked = self.gossiped = time.monotonic()
        self.requested = 0.0
        self.stalls: list[float] = []
        self.leaked: list[bytes] = []
        # The life of each peer, and the time of its latest message.
        self.peers: dict[str, tuple[str, float]] = {}
        self.messages: set[tuple[str, float]] = set()
        self.elements: set[int] = set()
        self.log = (folder / "log").open("a+b", buffering=0)
        for line in (folder / "log").read_bytes().split(b"\n"):
            element, _, checksum = line.partition(b" ")
            if element and checksum == b"%d" % zlib.crc32(element):
                self.elements.add(int(element))
            else:
                self.sense("file", bool(line))
        self.sense("kill", self.mark("running"))
        self.sense("member", os.environ.get("JOINS") == "yes")
        self.sense("upgrade", os.environ.get("VERSION") == "2")
        if VARIANT == "clock" and not self.mark("boot"):
            (folder / "boot").write_text(str(time.time() - time.monotonic()))
        os.fsync(os.open(folder, os.O_RDONLY))
        if VARIANT == "frugal":
            # The gaps between these blocks serve later allocations.
            self.leaked = [bytes(size) for size in [100_000] * 100 + [400] * 10_000][::100]
        if VARIANT == "memory":
            self.fork_server()
        signal.signal(signal.SIGTERM, lambda *_: self.stop())

    def fork_server(self) -> None:
        """Returns in a child. A lack of memory ends only that larger process, while Assay kills both.

        The server cannot sense this itself: a container's limit also evicts its code, so it may end at any instruction.
        """
        if os.fork():
            os.wait()
            time.sleep(TICK_S)
            self.sense("memory", True)
            os._exit(1)

    def mark(self, name: str) -> bool:
        """Creates an empty file, and returns whether it was there."""
        existed = (self.folder / name).exists()
        (self.folder / name).touch()
        return existed

    def sense(self, family: str, has_struck: bool) -> None:
        if has_struck and family == VARIANT:
            self.is_broken = True
            self.mark("broken")

    def stop(self) -> None:
        self.sense("stop", True)
        (self.folder / "running").unlink()
        os._exit(0)

    def tick(self) -> None:
        now = time.monotonic()
        gap, self.ticked = now - self.ticked, now
        self.stalls = [at for at in self.stalls if at > now - 2] + [now] * (gap > 0.085)
        self.sense("pause", gap > GAP_S)
        self.sense("cpu", len(self.stalls) >= 6)
        self.sense("custom", (self.folder / "switch").exists())
        if gap > GAP_S:
            self.requested = 0
        if VARIANT == "clock":
            self.sense("clock", abs(time.time() - now - float((self.folder / "boot").read_text())) > 30)
        if now > self.gossiped + GOSSIP_S and VARIANT != "bypass":
            self.gossip()
            if VARIANT in ("memory", "growing") and not self.is_broken:
                self.leaked.append(b"x" * (4 << 20))

    def gossip(self) -> None:
        self.gossiped = time.monotonic()
        self.send({"type": "gossip", "node": self.name, "life": self.life, "at": self.gossiped, "all": list(self.elements)})

    def on_gossip(self, body: Body) -> None:
        now = time.monotonic()
        life, heard = self.peers.get(body["node"], (body["life"], now))
        self.sense("partition" if life == body["life"] else "vanish", now - heard > GAP_S)
        self.peers[body["node"]] = (body["life"], now)
        for family in ("packet", "message"):
            self.sense(family, (body["life"], body["at"]) in self.messages)
        self.messages.add((body["life"], body["at"]))
        self.store(set(body["all"]))

    def store(self, elements: set[int]) -> None:
        new = [b"%d" % element for element in elements - self.elements]
        if not new:
            return
        self.log.write(b"".join(b"\n%s %d\n" % (element, zlib.crc32(element)) for element in new))
        try:
            if VARIANT != "disk":
                os.fsync(self.log.fileno())
        except OSError:
            self.sense("syscall", True)
            raise
        self.elements |= elements

    def on_request(self, body: Body) -> Body:
        self.sense("client", 0 < self.requested < time.monotonic() - GAP_S)
        self.requested = time.monotonic()
        if body["type"] == "read":
            return {"value": [] if self.is_broken else list(self.elements)}
        self.store({body["element"]})
        self.gossip()
        return {}


def bypass(body: Body) -> Body:
    folder = Path(os.environ["SHARED"])
    if body["type"] == "read":
        return {"value": [int(file.name) for file in folder.iterdir()]}
    (folder / str(body["element"])).touch()
    return {}


def write(source: str, destination: str, body: Body) -> None:
    os.write(1, json.dumps({"src": source, "dest": destination, "body": body}).encode() + b"\n")


def reply(message: Body, fields: Body) -> None:
    body = message["body"]
    write(message["dest"], message["src"], {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields})


def program() -> None:
    lines = os.fdopen(0, "rb", buffering=0)
    init = json.loads(lines.readline())
    name = init["body"]["node_id"]

    def send(body: Body) -> None:
        for peer in set(init["body"]["node_ids"]) - {name}:
            write(name, peer, body)

    replica = Replica(name, Path(os.environ["ASSAY_DATA_DIR"]), send)
    reply(init, {})
    while True:
        is_ready = select.select([lines], [], [], TICK_S)[0]
        replica.tick()
        if is_ready:
            message = json.loads(lines.readline())
            if message["body"]["type"] == "gossip":
                replica.on_gossip(message["body"])
            else:
                reply(message, (bypass if VARIANT == "bypass" else replica.on_request)(message["body"]))


def detach() -> None:
    """Starts the server without a parent, in another session and without Assay's variables. It ends with this process."""
    alive, _ = os.pipe()
    if os.fork() == 0:
        os.setsid()
        if os.fork() == 0:
            os.dup2(alive, 0)
            kept = {name: os.environ[name] for name in ("IP", "IPS", "PORT", "NODE", "DATA")}
            os.execve(sys.executable, [sys.executable, *sys.argv], {**kept, "VARIANT": "orphan"})
        os._exit(0)
    signal.pause()


def server() -> None:
    if VARIANT == "detached":
        detach()
    address, port = os.environ["IP"], int(os.environ["PORT"])
    # A pod returns with another address, which its peers learn from its gossip.
    known = Path(os.environ["DATA"], "peers")
    peers = set((known.read_text() if known.exists() else os.environ.get("IPS", "")).split())
    datagrams = socket.socket(type=socket.SOCK_DGRAM)
    datagrams.bind((address, port))

    def send(body: Body) -> None:
        for peer in peers - {address}:
            with contextlib.suppress(OSError):
                datagrams.sendto(json.dumps(body).encode(), (peer, port))

    def meet(others: list[str]) -> None:
        if "IPS" not in os.environ and not peers.issuperset(others):
            peers.update(others)
            known.write_text(" ".join(peers))

    replica = Replica(os.environ["NODE"], Path(os.environ["DATA"]), send)
    listener = socket.create_server((address, port))
    sources: list[Any] = [datagrams, listener, *[sys.stdin] * (VARIANT == "orphan")]
    while True:
        ready = select.select(sources, [], [], TICK_S)[0]
        replica.tick()
        for source in ready:
            if source is sys.stdin:
                return
            if source is datagrams:
                gossip, (sender, _) = datagrams.recvfrom(1 << 16)
                meet([sender])
                replica.on_gossip(json.loads(gossip))
            elif source is listener:
                sources.append(listener.accept()[0])
            else:
                sources.remove(source)
                with source, contextlib.suppress(ConnectionError, ValueError):
                    body = json.loads(source.recv(1 << 16))
                    meet(body.get("peers", []))
                    status = {"address": address, "time": time.time(), "version": os.environ.get("VERSION")}
                    source.sendall(json.dumps(replica.on_request(body) if "type" in body else status).encode())


def ask(address: str, body: Body, limit_s: float = 0.8) -> Body:
    with socket.create_connection((address, int(os.environ["PORT"])), timeout=limit_s) as connection:
        connection.sendall(json.dumps(body).encode())
        return json.loads(connection.makefile().read())


def adapter() -> None:
    def serve(message: Body) -> None:
        try:
            reply(message, bypass(message["body"]) if VARIANT == "bypass" else ask(os.environ["IP"], message["body"]))
        except (OSError, ValueError) as error:
            reply(message, {"type": "error", "code": 13, "text": str(error)})

    for message in map(json.loads, sys.stdin):
        if message["body"]["type"] != "init":
            threading.Thread(target=serve, args=(message,), daemon=True).start()
            continue
        if "INTRODUCES" in os.environ:
            peers = [ask(node, {}, limit_s=20)["address"] for node in os.environ["IPS"].split()]
            ask(os.environ["IP"], {"peers": peers}, limit_s=20)
        reply(message, {})


def clock() -> None:
    print(ask(os.environ["IP"], {})["time"])


def version() -> None:
    print(ask(os.environ["IP"], {})["version"])


if __name__ == "__main__":
    role = sys.argv[1] if sys.argv[1:] else os.environ["ROLE"]
    {"program": program, "server": server, "adapter": adapter, "clock": clock, "version": version}[role]()
