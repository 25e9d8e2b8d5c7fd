"""Three servers with the default settings for the confirming scripts. Their links pass through relays, which can delay messages."""

import os
import socket
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from itertools import permutations
from pathlib import Path

import rpc

NODES = ["n1", "n2", "n3"]
INSERT: rpc.Json = {"op": "insert", "table": "Element", "row": {}}
SELECT: rpc.Json = {"op": "select", "table": "Element", "where": []}


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        with suppress(OSError):
            if condition():
                return
        time.sleep(0.02)
    raise TimeoutError("the cluster did not reach the next step")


class Cluster:
    """Raft addresses are relative paths of Unix sockets. In a server's folder, the paths of its peers belong to relays."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        # Messages wait while their sender and receiver are in this set.
        self.held: set[tuple[str, str]] = set()
        self.servers: dict[str, subprocess.Popen[bytes]] = {}

    def start(self, node: str) -> None:
        folder = self.folder / node
        folder.mkdir()
        for peer in set(NODES) - {node}:
            listener = socket.create_server(str(folder / peer), family=socket.AF_UNIX)
            threading.Thread(target=self._relay, args=(listener, node, peer), daemon=True).start()
        create = ["create-cluster", "db", str(Path(__file__).with_name("assay.ovsschema")), f"unix:{node}"]
        join = ["join-cluster", "db", rpc.DATABASE, f"unix:{node}", f"unix:{NODES[0]}"]
        subprocess.run(["ovsdb-tool", *(create if node == NODES[0] else join)], cwd=folder, check=True)
        environment = os.environ | {"OVS_RUNDIR": str(folder), "PATH": os.environ["PATH"] + ":/usr/sbin"}
        self.servers[node] = subprocess.Popen(
            ["ovsdb-server", "db", "--remote=punix:client", "-voff", "-vtrigger:file:dbg", "--log-file=log"], cwd=folder, env=environment)

    def connect(self, node: str, name: str = "client") -> socket.socket:
        connection = socket.socket(socket.AF_UNIX)
        connection.settimeout(30)
        connection.connect(str(self.folder / node / name))
        return connection

    def has_status(self, node: str, column: str) -> bool:
        with self.connect(node) as connection:
            return bool(rpc.status(connection).get(column))

    def leader_first(self, nodes: list[str]) -> list[str]:
        wait_until(lambda: any(self.has_status(node, "leader") for node in nodes))
        return sorted(nodes, key=lambda node: not self.has_status(node, "leader"))

    def count_rows(self, node: str) -> int:
        with self.connect(node) as connection:
            return len(rpc.transact(connection, [SELECT])[0]["rows"])

    def isolate(self, node: str) -> None:
        self.held.update(link for link in permutations(NODES, 2) if node in link)

    def _relay(self, listener: socket.socket, node: str, peer: str) -> None:
        while True:
            near, _ = listener.accept()
            try:
                far = self.connect(peer, peer)
            except OSError:
                near.close()
                continue
            far.settimeout(None)
            for direction in (near, far, (node, peer)), (far, near, (peer, node)):
                threading.Thread(target=self._forward, args=direction, daemon=True).start()

    def _forward(self, source: socket.socket, target: socket.socket, link: tuple[str, str]) -> None:
        with suppress(OSError):
            while chunk := source.recv(1 << 16):
                while link in self.held:
                    time.sleep(0.01)
                target.sendall(chunk)
        with suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)


@contextmanager
def running_cluster() -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory() as folder, ExitStack() as cleanup:
        cluster = Cluster(Path(folder))
        for node in NODES:
            cluster.start(node)
            cleanup.callback(cluster.servers[node].wait)
            cleanup.callback(cluster.servers[node].kill)
        wait_until(lambda: all(cluster.has_status(node, "connected") for node in NODES))
        yield cluster
