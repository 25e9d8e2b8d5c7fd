"""The jobs of the other commands. Their size is the number of requests of a run or a bench."""

import http.client
import re
import socket
import time
from collections.abc import Iterator
from contextlib import closing
from functools import cache, partial
from pathlib import Path

from jobs import ANOMALY, UNKNOWN, VALID, Job, Setup
from measure import Usage, measure

RATE = 500
NODE = Path(__file__).resolve().parents[2] / "examples/program/broken_node.py"
# A change of that node which loses acknowledged writes.
BUG = "write-lost"
START_S_MAX = 30


def load(size: int) -> list[str]:
    return ["--rate", str(RATE), "--time-limit", f"{size * 1000 // RATE}ms"]


def runs(setup: Setup, size: int) -> Path:
    return setup.folder / f"runs-{size}"


@cache
def run(setup: Setup, is_broken: bool, size: int) -> Usage:
    store = ["--program", str(NODE.with_name("single_node.py") if not is_broken else NODE), "--nodes", "1", "--faults", "none"]
    # A check during the load would end a broken run early.
    flags = [*store, *(["--no-online"] if is_broken else []), "--workload", "lin-kv", "--seed", str(setup.seed), *load(size)]
    out = runs(setup, size) / ("broken" if is_broken else "sound")
    return measure([setup.program, "run", *flags, "--out", str(out), *(["--", BUG] if is_broken else [])], setup.folder)


def on_broken_run(setup: Setup, command: list[str], size: int) -> Usage:
    run(setup, True, size)
    return measure([setup.program, *command, str(runs(setup, size) / "broken")], setup.folder)


@cache
def bench(setup: Setup, name: str, size: int) -> Usage:
    return measure([setup.program, "bench", "--nodes", "1", *load(size), "--out", f"{name}-{size}"], setup.folder)


def compare(setup: Setup, size: int) -> Usage:
    for name in ("before", "after"):
        bench(setup, name, size)
    return measure([setup.program, "compare", f"before-{size}", f"after-{size}"], setup.folder)


def get(port: int, path: str) -> str:
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request("GET", path)
        response = connection.getresponse()
        if response.status >= 400:
            raise RuntimeError(f"`assay serve` answers {path} with status {response.status}")
        return response.read().decode(errors="replace")


def browse(port: int) -> None:
    """Loads the list of runs, and each page that it links."""
    deadline = time.monotonic() + START_S_MAX
    while True:
        try:
            index = get(port, "/")
            break
        except ConnectionRefusedError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.05)
    for link in set(re.findall(r'href="/?([^"#:]+)"', index)):
        get(port, f"/{link}")


def serve(setup: Setup, size: int) -> Usage:
    run(setup, True, size)
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    command = [setup.program, "serve", "--listen", f"127.0.0.1:{port}", str(runs(setup, size))]
    return measure(command, setup.folder, partial(browse, port))


def of_commands(setup: Setup) -> Iterator[Job]:
    yield Job("command run: sound", partial(run, setup, False), (VALID,))
    yield Job("command run: broken", partial(run, setup, True), (ANOMALY,))
    for command in (["check"], ["report"], ["events"], ["share", "--replays", "1"], ["shrink", "--tries", "1"]):
        yield Job(f"command {command[0]}: of a broken run", partial(on_broken_run, setup, command), (VALID, ANOMALY))
    yield Job("command serve", partial(serve, setup), (VALID,))
    yield Job("command bench", partial(bench, setup, "before"), (VALID, UNKNOWN))
    yield Job("command compare", partial(compare, setup), (VALID, UNKNOWN))
