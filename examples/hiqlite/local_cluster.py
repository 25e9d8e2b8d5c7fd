"""Three nodes on loopback for the confirming scripts, which need `hiqlite-server` in the PATH, but not Assay."""

import json
import os
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

PORT = 18640
IPS = {number: f"127.86.{os.getpid() % 256}.{number}" for number in (1, 2, 3)}
# Hiqlite's defaults, except for the safer SYNC.
SETTINGS = {"SYNC": "immediate", "READ": "consistent", "SNAPSHOT_ENTRIES": "10000", "WAL_BYTES": "2097152", "LOG_LEVEL": "warn"}


def ask(number: int, kind: str, **fields: object) -> dict[str, Any]:
    try:
        with socket.create_connection((IPS[number], PORT), 5) as connection:
            connection.sendall(json.dumps({"type": kind, **fields}).encode() + b"\n")
            return json.loads(connection.makefile().readline())
    except (OSError, ValueError) as error:
        return {"code": 13, "text": str(error)}


def wait(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        if time.monotonic() > deadline:
            print("The cluster did not reach the next step in 90 s.")
            raise SystemExit(2)
        time.sleep(0.1)


def write(number: int, key: object, value: object) -> None:
    wait(lambda: ask(number, "write", key=key, value=value) == {})


class Cluster:
    """Node 1 is the first leader."""

    def __init__(self, **settings: str) -> None:
        self.settings = SETTINGS | settings
        self.folder = tempfile.TemporaryDirectory()
        self.servers: dict[int, subprocess.Popen[bytes]] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.kill(*self.servers)
        self.folder.cleanup()

    def form(self) -> None:
        for number in IPS:
            self.start(number)
            write(number, "ready", number)

    def data(self, number: int) -> Path:
        return Path(self.folder.name, str(number))

    def log(self, number: int) -> Path:
        return self.data(number).with_suffix(".log")

    def start(self, number: int) -> None:
        node = {"NUMBER": str(number), "IP": IPS[number], "IPS": " ".join(IPS.values()), "PORT": str(PORT), "DATA": str(self.data(number))}
        with self.log(number).open("w") as log:
            environment = self.settings | node | {"PATH": os.environ["PATH"], "RUST_MIN_STACK": "33554432"}
            self.servers[number] = subprocess.Popen(["hiqlite-server"], env=environment, stdout=log, stderr=log)

    def kill(self, *numbers: int) -> None:
        for number in numbers:
            self.servers[number].kill()
            self.servers[number].wait()
