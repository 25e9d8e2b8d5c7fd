#!/usr/bin/env python3
"""Shows three bugs of Nomad's variable locks without Assay, on one server. Needs `nomad` on $PATH, and about three minutes.

Each case has five locks that get the step at fault, and five controls that do not.
"""

import json
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from http.client import HTTPConnection
from pathlib import Path
from typing import Any

TESTED, CONTROLS = range(5), range(5, 10)
ALL = range(10)
with ExitStack() as listeners:
    HTTP, RPC, SERF = (listeners.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(3))


def put(path: str, **variable: object) -> Any:
    """Returns None after a conflict."""
    with closing(HTTPConnection("127.0.0.1", HTTP, timeout=30)) as connection:
        connection.request("PUT", f"/v1/var/{path}", json.dumps(variable))
        response = connection.getresponse()
        if response.status not in (200, 409):
            raise OSError(response.read().decode())
        return json.load(response) if response.status == 200 else None


def acquire(path: str, ttl: str = "1h") -> dict[str, str] | None:
    """The lock delay is the default, 15 s."""
    grant = put(f"{path}?lock-acquire", Lock={"TTL": ttl})
    return grant and {"ID": grant["Lock"]["ID"]}


@contextmanager
def server(folder: str) -> Iterator[None]:
    config = Path(folder, "nomad.hcl")
    config.write_text(f"""
        data_dir = "{folder}"
        bind_addr = "127.0.0.1"
        advertise {{ http = "127.0.0.1", rpc = "127.0.0.1", serf = "127.0.0.1" }}
        ports {{ http = {HTTP}, rpc = {RPC}, serf = {SERF} }}
        disable_update_check = true
        consul {{ address = "unix://{folder}/no-consul", auto_advertise = false, server_auto_join = false }}
        server {{ enabled = true, bootstrap_expect = 1 }}""")
    with subprocess.Popen(["nomad", "agent", "-config", config], stdout=subprocess.DEVNULL) as process:
        try:
            while process.poll() is None:
                with suppress(OSError):
                    put("ready", Items={"ready": "yes"})
                    break
                time.sleep(0.5)
            yield
        finally:
            process.terminate()


def report(case: str, text: str, must_be_free: bool) -> None:
    tested, controls = (sum(bool(acquire(f"{case}/{n}")) != must_be_free for n in group) for group in (TESTED, CONTROLS))
    print(f"{case}: {tested} of 5 {text}; {controls} of 5 controls", flush=True)


def late_release() -> None:
    locks = [acquire(f"late-release/{n}", "10s") for n in ALL]
    # The server doubles the TTL, so the lock delay lasts from second 20 to 35.
    for group, seconds in ((CONTROLS, 25), (TESTED, 15)):
        for n in group:
            assert put(f"late-release/{n}?lock-release", Lock=locks[n])
            assert acquire(f"late-release/{n}")
        time.sleep(seconds)
    report("late-release", "locks with a TTL of 1 h had a second holder after 15 s", must_be_free=False)


def endless_lock() -> None:
    for n in ALL:
        lock = acquire(f"endless-lock/{n}", "10s")
        assert put(f"endless-lock/{n}?lock-release", Lock=lock)
        put(f"endless-lock/{n}", Items={"late": "write"}, Lock=lock if n in TESTED else None)
    # Twice the time in which a lock with the default TTL and delay expires.
    time.sleep(90)
    report("endless-lock", "locks were taken 90 s after their release", must_be_free=True)


def forgotten_ttl(folder: str) -> None:
    with server(folder):
        locks = [acquire(f"forgotten-ttl/{n}") for n in ALL]
        for n in TESTED:
            assert put(f"forgotten-ttl/{n}", Items={"holder": "first"}, Lock=locks[n])
    with server(folder):
        time.sleep(50)
        report("forgotten-ttl", "locks with a TTL of 1 h had a second holder 50 s after a restart", must_be_free=False)


with tempfile.TemporaryDirectory() as data:
    with server(data):
        late_release()
        endless_lock()
    forgotten_ttl(data)
