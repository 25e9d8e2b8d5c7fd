"""Runs the files that the last release shipped or wrote with `assay init`, and compares the verdicts with those of that release.

The unedited files are in tests/released. A sound store must be valid, and one with a bug an anomaly.
"""

import argparse
import hashlib
import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
import tomllib
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
RELEASED = ROOT / "tests/released"
PACKAGE = shlex.quote(str(ROOT / "workloads/packages/python"))
RELEASE = RELEASED / "0.2.0"
RUST_LIBRARY = shlex.quote(str(ROOT / "workloads/adapters/tests/assay_cluster.rs"))
VALID = "valid"
ANOMALY = "anomaly"
# A run may miss its bug, or prove too little. Each try has its own seed.
TRIES = 3
TIME_LIMIT_S = 900
# Another seed would hide that a precaution of a released scenario is taken for a mistake.
MISSED = "was not reached: it missed the store"


@dataclass(frozen=True)
class Case:
    """A command for `sh` in a folder of the release, with $ASSAY, $SEED, and the folder $TOOLS that its needs have filled."""

    name: str
    folder: str
    command: str
    verdict: str
    # Keys of NEEDS, and flags of `assay requirements`.
    needs: tuple[str, ...] = ()

    def __str__(self) -> str:
        return f"{self.name}, {'sound' if self.verdict == VALID else 'with a bug'}"


@dataclass(frozen=True)
class Row:
    """`sound` and `broken` fill the place `{}` in the command. None stands for a store that does not exist."""

    name: str
    folder: str
    command: str
    sound: str | None
    broken: str | None
    needs: tuple[str, ...] = ()

    def cases(self) -> Iterator[Case]:
        for words, verdict in [(self.sound, VALID), (self.broken, ANOMALY)]:
            if words is not None:
                yield Case(self.name, self.folder, self.command.format(words), verdict, self.needs)


RUN = '"$ASSAY" run --seed "$SEED"'
VIRTUAL = f"{RUN} --virtual-time"
SYSTEM = f"{RUN} --system-file store.toml"
TABLE = [
    Row("program", ".", VIRTUAL + " --workload lin-kv --time-limit 3s --rate 50 --faults none --program {}",
        "./lin_kv.py", "./lin_kv_stale.py", ("virtual time",)),
    Row("system file", ".", SYSTEM + " --virtual-time --rate 30 {}",
        "--time-limit 10s", "--time-limit 2s --faults none --nodes 3", ("virtual time",)),
    Row("model", "model", SYSTEM + " {}", "--time-limit 7s", "--time-limit 3s --faults none --env BUG=yes", ("namespaces",)),
    Row("pytest", "tests", 'BUG={} "$TOOLS/package/bin/pytest" -q', "no", "yes", ("namespaces", "package")),
    Row("go test", "tests",
        '"$ASSAY" init --tests --language go new/store.toml && cp new/assay_cluster.go . && CGO_ENABLED=0 BUG={} go test',
        "no", "yes", ("namespaces", "go")),
    # All cases share one build folder, in which a build must not replace a test that is about to run.
    Row("cargo test", "tests",
        f"cp {RUST_LIBRARY} . && cp Cargo.toml.in Cargo.toml && touch ./*.rs && "
        + 'CARGO_TARGET_DIR="$TOOLS/target" BUG={} flock "$TOOLS/cargo.lock" cargo test --quiet',
        "no", "yes", ("namespaces", "cargo")),
    Row("postgresql", "postgresql", SYSTEM + " --workload txn-list-append --time-limit 8s {}",
        "--faults kill", "--faults none --env 'ISOLATION=read committed'", ("root", f"--system-file {RELEASE}/postgresql/store.toml")),
    Row("redis", "redis", SYSTEM + " --workload g-set --faults disk-power-loss --time-limit 8s {}",
        "", "--env APPENDFSYNC=everysec", ("root", f"--system-file {RELEASE}/redis/store.toml")),
    # The whole cluster needs about 10 s to return, so a short run with that fault serves too little to be valid.
    Row("nats", "nats", SYSTEM + " --workload kafka --env SUITE=trixie {}", "--faults kill-one --fault-time 2s --time-limit 15s",
        "--faults disk-power-loss-all --nemesis-interval 10 --time-limit 8s --env SYNC=2m", ("root", "--store nats --env SUITE=trixie")),
]
# The gate runs the cases whose description has one of these patterns.
SAMPLE = [
    r"^(program|system file|model)",
    r"^scenarios/(commit-unverified|stale-vote)",
]
# For each need, a command that provides it or shows that it is there, and the reason for a skip if that fails.
NEEDS = {
    "root": ('[ "$(id -u)" = 0 ]', "it needs root"),
    "namespaces": ('[ "$(id -u)" = 0 ] || unshare -Urn true', "it needs root or user namespaces"),
    "virtual time": ('[ "$(uname -m)" = x86_64 ] && unshare -Urn true', "virtual time needs x86-64 and user namespaces"),
    "go": ("command -v go", "it needs Go"),
    "cargo": ("command -v cargo && command -v flock", "it needs cargo and flock"),
    # pip builds within the folder, so it gets a copy.
    "package": (f'cd "$TOOLS" && cp -rL {PACKAGE} source && python3 -m venv package && package/bin/pip install pytest ./source',
                "pip could not install pytest and the Python package"),
}


def scenario_rows() -> Iterator[Row]:
    for file in sorted(RELEASE.glob("scenarios/*.toml")):
        command = f"python3 raft/plant.py {{}} planted && {VIRTUAL} --program planted/node.py --scenario scenarios/{file.name}"
        yield Row(f"scenarios/{file.stem}", ".", command, "none", file.stem, ("virtual time",))
    for file in sorted(RELEASE.glob("*/*.scenario.toml")):
        store = file.parent.name
        name = file.name.removesuffix(".scenario.toml")
        findings = tomllib.loads((ROOT / "examples" / store / "findings.toml").read_text())["finding"]
        [control] = [finding.get("control") for finding in findings if finding["run"] == f"--scenario {name}"]
        yield Row(f"{store}/{name}", store, f"{SYSTEM} --scenario {file.name} {{}}", control, "",
                  ("root", f"--system-file {file.parent}/store.toml"))


def edited_files() -> list[str]:
    """The files that differ from the list of checksums, or that only one side has."""
    listed = {line[66:]: line[:64] for line in (RELEASED / "SHA256SUMS").read_text().splitlines()}
    files = [file for file in RELEASED.glob("*/**/*") if file.is_file() and "__pycache__" not in file.parts]
    found = {str(file.relative_to(RELEASED)): hashlib.sha256(file.read_bytes()).hexdigest() for file in files}
    return sorted(name for name in listed.keys() | found.keys() if listed.get(name) != found.get(name))


class Runner:
    def __init__(self, assay: Path, work: Path) -> None:
        self.work = work
        # Some servers run as another user.
        work.chmod(0o755)
        self.variables = os.environ | {"ASSAY": str(assay), "TOOLS": str(work), "PYTHONDONTWRITEBYTECODE": "1"}
        self.lacks: dict[str, str | None] = {}

    def execute(self, command: str, folder: Path, seed: int = 0) -> subprocess.CompletedProcess[str]:
        # `timeout` ends the whole group of processes.
        return subprocess.run(["timeout", str(TIME_LIMIT_S), "sh", "-c", command], cwd=folder, env=self.variables | {"SEED": str(seed)},
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)

    def lack(self, case: Case) -> str | None:
        """Why the case cannot run here. Not for several threads, since it installs tools."""
        for need in case.needs:
            if need not in self.lacks:
                self.lacks[need] = self.provide(need)
            if reason := self.lacks[need]:
                return reason
        return None

    def provide(self, need: str) -> str | None:
        if need in NEEDS:
            command, reason = NEEDS[need]
            return reason if self.execute(command, self.work).returncode else None
        # If this command fails, the case runs and shows why.
        missing = self.execute(f'"$ASSAY" requirements {need} 2>/dev/null', self.work).stdout
        return f"the store is not installed; see `assay requirements {need}`" if missing else None

    def verdict(self, case: Case, seed: int) -> tuple[str, str]:
        """The verdict and the output of one try, in a copy of the release."""
        with tempfile.TemporaryDirectory(dir=self.work) as copy:
            shutil.copytree(RELEASE, copy, dirs_exist_ok=True)
            os.chmod(copy, 0o755)
            folder = Path(copy, case.folder)
            done = self.execute(case.command, folder, seed)
            results = folder / "assay-results/latest/results.json"
            verdict = json.loads(results.read_text())["verdict"] if results.exists() else "no verdict"
        if (verdict == VALID) != (done.returncode == 0):
            verdict += f" with exit status {done.returncode}"
        return verdict, done.stdout

    def check(self, case: Case) -> bool:
        """A false alarm gets no further try."""
        began = time.monotonic()
        verdicts = []
        for seed in range(1, TRIES + 1):
            verdict, output = self.verdict(case, seed)
            verdicts.append(verdict)
            is_miss = case.verdict == VALID and MISSED in output
            if verdict == case.verdict or verdict not in (VALID, "unknown") or is_miss:
                break
        is_right = verdict == case.verdict
        line = f"{'right' if is_right else 'WRONG'}  {case}: {', then '.join(verdicts)}, {time.monotonic() - began:.0f} s\n"
        print(line if is_right else f"{line}{case.command}\n{output}\n", end="", flush=True)
        return is_right

    def check_all(self, cases: list[Case], jobs: int) -> bool:
        runnable = []
        for case in cases:
            if reason := self.lack(case):
                print(f"SKIPPED: {case}: {reason}", flush=True)
            else:
                runnable.append(case)
        with ThreadPoolExecutor(jobs) as pool:
            right = sum(pool.map(self.check, runnable))
        skipped = len(cases) - len(runnable)
        print(f"{right} right, {len(runnable) - right} wrong, {skipped} skipped")
        return right == len(cases if os.environ.get("ASSAY_NO_SKIP") == "1" else runnable)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("assay", metavar="PROGRAM", type=lambda text: Path(text).resolve())
    parser.add_argument("--sample", action="store_true", help="only a few quick cases")
    parser.add_argument("--only", metavar="PATTERN", default="", help="only the cases whose description has this regular expression")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)))
    args = parser.parse_args()
    if edited := edited_files():
        sys.exit(f"these files do not match tests/released/SHA256SUMS: {', '.join(edited)}; restore them, since users have them unedited")
    cases = [case for row in [*TABLE, *scenario_rows()] for case in row.cases() if re.search(args.only, str(case))]
    if args.sample:
        cases = [case for case in cases if any(re.search(pattern, str(case)) for pattern in SAMPLE)]
    if not cases:
        parser.error(f"no case matches {args.only}")
    with tempfile.TemporaryDirectory() as work:
        sys.exit(0 if Runner(args.assay, Path(work)).check_all(cases, args.jobs) else 1)


if __name__ == "__main__":
    main()
