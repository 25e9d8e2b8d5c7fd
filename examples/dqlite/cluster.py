"""Three processes of server.go on loopback addresses, for the confirming scripts. build.sh builds the server."""

import atexit
import json
import os
import random
import signal
import socket
import subprocess
import tempfile
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

SERVER = f"{os.getenv('PACKAGES', '/opt/assay')}/dqlite-{os.getenv('VERSION', '1.18.7')}/server"
PORT = 17200
NETWORK = f"127.{random.randrange(100, 200)}.{random.randrange(256)}"
FOLDER = tempfile.TemporaryDirectory()
settings = {
    "IPS": f"{NETWORK}.1 {NETWORK}.2 {NETWORK}.3", "PORT": str(PORT), "LATENCY_MS": "40", "BUSY_MS": "500", "TRANSFER_MS": "0",
    "SNAPSHOT_THRESHOLD": "128", "SNAPSHOT_TRAILING": "128", "AUTO_RECOVERY": "true", "QUERY_TIMEOUT_MS": "0",
}


class Node:
    def __init__(self, number: int) -> None:
        self.number, self.ip, self.data = number, f"{NETWORK}.{number}", Path(FOLDER.name, str(number))
        self.data.mkdir()
        self.start()
        atexit.register(self.kill)

    def start(self, *wrapper: str) -> None:
        variables = {**os.environ, **settings, "NUMBER": str(self.number), "IP": self.ip, "DATA": str(self.data)}
        self.process = subprocess.Popen([*wrapper, SERVER], env=variables, process_group=0)

    def kill(self) -> None:
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()

    def ask(self, **request: object) -> dict[str, Any]:
        with socket.create_connection((self.ip, PORT), 30) as connection:
            connection.sendall(json.dumps(request).encode() + b"\n")
            return json.loads(connection.makefile().readline())

    def insist(self, **request: object) -> dict[str, Any]:
        """Repeats an idempotent request until it succeeds."""
        deadline = time.monotonic() + 60
        while time.monotonic() < deadline:
            with suppress(ConnectionRefusedError):
                if "code" not in (answer := self.ask(**request)):
                    return answer
            time.sleep(0.2)
        raise TimeoutError(f"{request} did not succeed on {self.ip}")


def start_cluster() -> list[Node]:
    """Returns the nodes, the leader first."""
    nodes = [Node(number) for number in (1, 2, 3)]
    for node in nodes:
        node.insist(type="formed")
    nodes[0].insist(type="create")
    # Each node refreshes its list of members once a second.
    time.sleep(2)
    return sorted(nodes, key=lambda node: "code" in node.ask(type="leader"))
