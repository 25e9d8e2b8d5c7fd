#!/usr/bin/env python3
"""Causes each usage error (exit status 2), and checks that following its advice changes the outcome.

The rows are in `usage_errors.toml`. A command is a line of bash. It runs in its own folder, with a copy of the fixture files
and of the fixture folders that it names.

  wrong   A command that must end with status 2 before it begins its work.
  advice  The part of its message that says what to do.
  mended  The command that follows the advice. It must end with a verdict, or begin its work, and is then interrupted.
  begun   Optional: a pattern for the output that shows the beginning, in place of the usual lines.
  then    Optional, if the mended command cannot work here, as without docker or SSH: a part of its next error.
  plant   Optional: true if the row needs a build with the feature `plant`.

Stubs that only fail replace ssh, kubectl and docker. The test holds three loopback addresses: $SERVER has etcd's API, $CLOSED
refuses connections, and $TAKEN is in use. The machine needs user namespaces, and x86-64 for virtual time.
"""

import argparse
import os
import re
import select
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
USAGE = 2
# Valid, anomaly and unknown.
VERDICTS = (0, 1, 3)
INTERRUPTED = (-signal.SIGINT, 128 + signal.SIGINT)
COMMAND_SECONDS = 120
STUBS = ("ssh", "kubectl", "docker", "docker-compose")
# The first line of a run or a search; the first second of a benchmark, or its line after all checks of flags.
BEGUN = r"seed \d+, results in|\d+/s +\d+ failed|metrics at http"


@dataclass(frozen=True)
class Row:
    wrong: str
    advice: str
    mended: str
    begun: str = BEGUN
    then: str = ""
    plant: bool = False


@dataclass(frozen=True)
class Outcome:
    status: int
    output: str
    has_begun: bool

    def __str__(self) -> str:
        return f"status {self.status}:\n{self.output.rstrip()}"


def execute(command: str, folder: Path, begun: str | None = None) -> Outcome:
    """Runs a command to its end. Interrupts it as soon as its output matches `begun`."""
    deadline, output, has_begun = time.monotonic() + COMMAND_SECONDS, "", False
    with subprocess.Popen(
        ["bash", "-c", command],
        cwd=folder,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        start_new_session=True,
    ) as process:
        assert process.stdout
        while select.select([process.stdout], [], [], max(0, deadline - time.monotonic()))[0]:
            if not (chunk := os.read(process.stdout.fileno(), 1 << 16)):
                return Outcome(process.wait(), output, has_begun)
            output += chunk.decode(errors="replace")
            if begun and not has_begun and re.search(begun, output):
                has_begun = True
                # Bash has replaced itself by the last command of the line.
                process.send_signal(signal.SIGINT)
        os.killpg(process.pid, signal.SIGKILL)
    return Outcome(-signal.SIGKILL, f"{output}\nkilled after {COMMAND_SECONDS} s", has_begun)


def complaint(row: Row, wrong: Outcome, mended: Outcome) -> str | None:
    # This also shows that `begun` comes after the validation in question.
    if wrong.status != USAGE or wrong.has_begun:
        return f"is not refused before it begins; {wrong}"
    if row.then:
        if row.then not in mended.output or row.then in wrong.output:
            return f"is mended as `{row.mended}`, which does not go on to `{row.then}`; {mended}"
    elif mended.status not in VERDICTS + (INTERRUPTED if mended.has_begun else ()):
        return f"is mended as `{row.mended}`, which is not accepted; {mended}"
    if row.advice not in wrong.output:
        return f"does not advise `{row.advice}`; {wrong}"
    return None


def save(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    if text.startswith("#!"):
        path.chmod(0o755)


def set_environment(assay: Path, variables: dict[str, str], top: Path) -> None:
    programs = top / "bin"
    for name in STUBS:
        save(programs / name, f"#!/bin/sh\necho 'stub of {name}' >&2\nexit 1\n")
    for name in ("assay", "assay-server"):
        (programs / name).symlink_to(assay)
    for name in [name for name in os.environ if name.startswith(("ASSAY_", "GITHUB_", "ETCD_"))]:
        del os.environ[name]
    os.environ.update(variables, PATH=f"{programs}:{os.environ['PATH']}", EXAMPLES=str(ROOT / "examples"))
    os.environ.update(ASSAY_PACKAGES=str(top / "packages"), PYTHONDONTWRITEBYTECODE="1")
    os.environ.update(DOCKER_SOCKET=str(top / "no-docker"), KUBECONFIG=os.devnull)


def make_fixtures(files: dict[str, str], setup: list[str], fixtures: Path) -> None:
    for name, text in files.items():
        save(fixtures / name, text)
    for command in setup:
        if (outcome := execute(command, fixtures)).status not in VERDICTS:
            sys.exit(f"the setup `{command}` failed; {outcome}")


def reserve(stack: ExitStack) -> socket.socket:
    """Holds a loopback port. A server can still bind it, unless this socket listens."""
    held = stack.enter_context(socket.socket())
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    held.bind(("127.0.0.1", 0))
    return held


def start_endpoints(top: Path, stack: ExitStack) -> None:
    sockets = {name: reserve(stack) for name in ("SERVER", "PEER", "CLOSED", "TAKEN")}
    sockets["TAKEN"].listen()
    os.environ.update({name: f"127.0.0.1:{held.getsockname()[1]}" for name, held in sockets.items()})
    client, peer = (f"http://{os.environ[name]}" for name in ("SERVER", "PEER"))
    flags = [f"--listen-client-urls={client}", f"--advertise-client-urls={client}", f"--listen-peer-urls={peer}"]
    flags += [f"--initial-advertise-peer-urls={peer}", f"--data-dir={top / 'data'}"]
    log = stack.enter_context((top / "server.log").open("w"))
    server = stack.enter_context(subprocess.Popen(["assay-server", *flags], stdout=log, stderr=log))
    stack.callback(server.kill)
    while server.poll() is None:
        with socket.socket() as probe:
            if probe.connect_ex(sockets["SERVER"].getsockname()) == 0:
                return
        time.sleep(0.02)
    sys.exit(f"the server ended:\n{(top / 'server.log').read_text()}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("assay", type=Path)
    parser.add_argument("--only", default="", metavar="TEXT", help="only the rows whose wrong command contains this text")
    parser.add_argument("--jobs", type=int, default=8, help="commands at a time")
    parser.add_argument("--verbose", action="store_true", help="print the output of each command")
    args = parser.parse_args()
    table = tomllib.loads(Path(__file__).with_suffix(".toml").read_text())
    rows = [Row(**row) for row in table["row"] if args.only in row["wrong"]]
    has_plant = subprocess.run([args.assay.resolve(), "mutants", "--help"], capture_output=True, check=False).returncode == 0
    rows = [row for row in rows if has_plant or not row.plant]
    # A shell ignores SIGINT for its background jobs, and the commands would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)

    with ExitStack() as stack:
        top = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="assay-usage-")))
        fixtures = top / "fixtures"
        set_environment(args.assay.resolve(), table["variables"], top)
        start_endpoints(top, stack)
        make_fixtures(table["files"], table["setup"], fixtures)

        def attempt(command: str, begun: str) -> Outcome:
            with tempfile.TemporaryDirectory(dir=top) as folder:
                for path in fixtures.iterdir():
                    if not path.is_dir():
                        shutil.copy(path, folder, follow_symlinks=False)
                    elif path.name in command:
                        shutil.copytree(path, Path(folder, path.name), symlinks=True)
                return execute(command, Path(folder), begun)

        # Many rows have the same mended command, which runs only once.
        commands = dict.fromkeys((command, row.begun) for row in rows for command in (row.wrong, row.mended))
        with ThreadPoolExecutor(args.jobs) as pool:
            outcomes = dict(zip(commands, pool.map(lambda pair: attempt(*pair), commands), strict=True))

    failures = 0
    for row in rows:
        wrong, mended = outcomes[row.wrong, row.begun], outcomes[row.mended, row.begun]
        if args.verbose:
            print(f"$ {row.wrong}\n{wrong}\n$ {row.mended}\n{mended}\n")
        if text := complaint(row, wrong, mended):
            failures += 1
            print(f"FAILED: `{row.wrong}` {text}\n")
    print(f"{len(rows)} usage errors, {failures} failed")
    return 1 if failures or not rows else 0


if __name__ == "__main__":
    sys.exit(main())
