"""Runs the searches of `assay`, and single tests, with one mutant switched on, or none."""

import os
import re
import resource
import shlex
import signal
import subprocess
import sys
import tempfile
import threading
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from draw import Mutant

VALID, ANOMALY = 0, 1
# A mutant may allocate or write without end. The limits are for each process.
LIMITS = {resource.RLIMIT_DATA: 6 << 30, resource.RLIMIT_FSIZE: 2 << 30, resource.RLIMIT_CORE: 0}
# Seconds for a run to heal its faults and end its nodes after an interrupt.
CLEAN_UP_S = 20
# Seconds after which a search without a mutant has hung.
BASELINE_MAX_S = 3600
POLL_S = 0.05


@dataclass(frozen=True)
class Search:
    name: str
    words: list[str]
    # The search runs only the code below this folder.
    folder: str = "server/"
    # For a test: its program, and the folder in which it runs.
    program: str | None = None
    cwd: str | None = None


@dataclass(frozen=True)
class Ending:
    # None after a hang.
    status: int | None
    seconds: float
    # The numbers of the mutants whose functions ran.
    reached: frozenset[int]


def searches(seed: int, seeds: int, walks: int, run_flags: str) -> list[Search]:
    raft = "server/raft/"
    walk = f"model --search walk --seed {seed} --walks {walks} --config"
    return [
        Search("simulation", f"sim --first {seed * seeds} --seeds {seeds} --failures-max 1".split()),
        Search("model-smoke", ["model"], raft),
        *(Search(f"model-{name}", f"{walk} {name}".split(), raft) for name in ("deep", "churn", "members", "exchange")),
        Search("run", ["run", "--seed", str(seed), *shlex.split(run_flags)]),
    ]


def tests(programs: dict[str, str]) -> list[Search]:
    """Each test runs alone, so that a mutant faces only those that reach its function."""
    found = []
    for program, cwd in programs.items():
        listed = subprocess.check_output([program, "--list"], cwd=cwd, text=True)
        target = Path(program).name.rpartition("-")[0]
        for name in re.findall(r"^(\S+): test$", listed, re.MULTILINE):
            found.append(Search(f"{Path(cwd).name}::{target}::{name}", ["--exact", name], program=program, cwd=cwd))
    return found


class Searcher:
    def __init__(self, program: Path, logs: Path) -> None:
        self.program = program
        self.logs = logs
        self.baselines: dict[str, Ending] = {}
        # Ends the searches of all threads.
        self.interrupted = threading.Event()

    def passes_baseline(self, search: Search) -> bool:
        """Whether the search is valid without a mutant. If one of `assay` is not, this program ends."""
        ending = self.execute(search, 0, BASELINE_MAX_S)
        if ending.status != VALID and not search.program:
            sys.exit(f"the search {search.name} fails without a mutant; correct that first: {self.log(search, 0)}")
        self.baselines[search.name] = ending
        return ending.status == VALID

    def look_for(self, mutant: Mutant, search: Search) -> tuple[str | None, bool]:
        """Returns how the search found the mutant, if it did, and whether it ran the mutated function."""
        if mutant.number not in self.baselines[search.name].reached:
            return None, False
        ending = self.execute(search, mutant.number, self.limit_s(search))
        if ending.status not in (VALID, ANOMALY):
            # A busy machine can cause this too. So the baseline must pass now, and the mutant must fail again.
            if not self.passes_baseline(search):
                return None, True
            ending = self.execute(search, mutant.number, self.limit_s(search))
        if ending.status == VALID:
            return None, mutant.number in ending.reached
        if mutant.number not in ending.reached:
            log = self.log(search, mutant.number)
            sys.exit(f"the search {search.name} fails, although the mutated function never ran: {log}")
        if ending.status is None:
            return "hang", True
        return {ANOMALY: "anomaly", 2: "refusal to start", 3: "no verdict"}.get(ending.status, "crash"), True

    def limit_s(self, search: Search) -> float:
        """Seconds after which the search has hung."""
        return 3 * self.baselines[search.name].seconds + 30

    def log(self, search: Search, number: int) -> Path:
        return self.logs / f"{number}-{search.name}.log"

    def execute(self, search: Search, number: int, limit_s: float) -> Ending:
        with tempfile.TemporaryDirectory() as folder, self.log(search, number).open("w") as log:
            ran, begun = Path(folder, "ran"), time.monotonic()
            ran.mkdir()
            process = subprocess.Popen(
                [search.program or self.program, *search.words],
                cwd=search.cwd or folder,
                env=os.environ | {"UNSEEN_MUTANT": str(number), "UNSEEN_RAN": str(ran)},
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
            try:
                for limit, value in LIMITS.items():
                    with suppress(ProcessLookupError):
                        resource.prlimit(process.pid, limit, (value, value))
                while (status := process.poll()) is None and time.monotonic() < begun + limit_s:
                    if self.interrupted.wait(POLL_S):
                        raise KeyboardInterrupt
            finally:
                end(process)
            return Ending(status, time.monotonic() - begun, frozenset(int(file.name) for file in ran.iterdir()))


def end(process: subprocess.Popen[bytes]) -> None:
    """Ends a search and the processes of its group."""
    process.send_signal(signal.SIGINT)
    with suppress(subprocess.TimeoutExpired):
        process.wait(CLEAN_UP_S)
    with suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()
