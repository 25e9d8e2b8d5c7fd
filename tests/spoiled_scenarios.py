"""Spoils each shipped scenario and example test in one place at a time, and runs it on a broken and on a sound store.

A spoiled one must never be an anomaly on the sound store. It must never pass on the broken store as if all steps had been reached,
unless a whole line was deleted.
"""

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
import tomllib
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

EXAMPLES = Path(__file__).resolve().parent.parent / "examples"
# Each pattern ends just before the last quote of a name, or before the first word of a command.
NAMES = {
    "message": r'\b(?:type|hold|drop|copy) = "[^"*]+',
    "log line": r'\btext = "[^"]+',
    "file": r'\bfile = "[^"]+',
    "role": r'\b(?:as|at|to|from|on|kill|start|pause|resume|isolate|cut|release|heal) = \[?"[^"]+',
    "command": r"""\brun = (?:"{3}\n|["'])""",
}
# The file and the command of each example test.
TESTS = {
    "python": ("test_store.py", ["pytest", "-q"]),
    "go": ("store_test.go", ["go", "test"]),
    "rust": ("store_test.rs", ["cargo", "test", "--quiet"]),
}
DELETED = "deleted line"
PASSES = "valid"
NO_CONTROL = "not run"


@dataclass(frozen=True)
class Spoiled:
    kind: str
    line: int
    text: str


@dataclass(frozen=True)
class Subject:
    name: str
    original: str
    spoiled: list[Spoiled]
    # Runs a text on the broken store or on the sound one, and returns its result.
    run: Callable[[str, bool], str]


def renamed(text: str, patterns: dict[str, str], start: int = 0) -> Iterator[Spoiled]:
    for kind, pattern in patterns.items():
        for found in re.compile(pattern).finditer(text, start):
            addition = "missing-program " if kind == "command" else "_renamed"
            yield Spoiled(kind, text.count("\n", 0, found.end()) + 1, text[: found.end()] + addition + text[found.end() :])


def shortened(text: str, is_step: str, start: int = 0) -> Iterator[Spoiled]:
    for found in re.compile(is_step, re.MULTILINE).finditer(text, start):
        yield Spoiled(DELETED, text.count("\n", 0, found.start()) + 1, text[: found.start()] + text[found.end() :])


def result_in(folder: Path) -> str:
    """The verdict of a run; `skipped` if it is valid, but says that it left out a step."""
    if not (folder / "results.json").exists():
        return "refused"
    results = json.loads((folder / "results.json").read_text())
    is_partial = any(re.match(r"line \d|the steps? ", part) for part in results.get("left_out", []))
    return "skipped" if results["verdict"] == "valid" and is_partial else results["verdict"]


def scenario(assay: Path, file: Path, broken: list[str], sound: list[str]) -> Subject:
    def run(text: str, is_broken: bool) -> str:
        if not is_broken and not sound:
            return NO_CONTROL
        with tempfile.TemporaryDirectory() as folder:
            # Some servers run as another user.
            os.chmod(folder, 0o755)
            Path(folder, "spoiled.toml").write_text(text)
            flags = [*(broken if is_broken else sound), "--scenario", "spoiled.toml", "--out", "out"]
            subprocess.run([assay, "run", *flags], cwd=folder, capture_output=True, check=False)
            return result_in(Path(folder, "out"))

    text = file.read_text()
    steps = text.index("steps = [")
    spoiled = [*renamed(text, NAMES, steps), *shortened(text, r"^  \{.*\},\n", steps)]
    return Subject(str(file.relative_to(EXAMPLES)), text, spoiled, run)


def of_raft(assay: Path, work: Path, seed: int) -> Iterator[Subject]:
    def flags(store: Path) -> list[str]:
        return ["--program", str(store / "node.py"), "--virtual-time", "--seed", str(seed)]

    for file in sorted(EXAMPLES.glob("raft/scenarios/*.toml")):
        subprocess.run([sys.executable, EXAMPLES / "raft/plant.py", file.stem, work / file.stem], check=True)
        yield scenario(assay, file, flags(work / file.stem), flags(EXAMPLES / "raft/store"))


def of_ready_store(assay: Path, store: str) -> Iterator[Subject]:
    """The control of a finding is its sound store. Without one, only the broken store runs."""
    for finding in tomllib.loads((EXAMPLES / store / "findings.toml").read_text()).get("finding", []):
        words = shlex.split(finding["run"])
        if "--scenario" in words:
            at = words.index("--scenario")
            file = EXAMPLES / store / f"{words[at + 1]}.scenario.toml"
            broken = ["--store", store, *words[:at], *words[at + 2 :]]
            yield scenario(assay, file, broken, broken + shlex.split(finding["control"]) if "control" in finding else [])


def example_test(assay: Path, work: Path, language: str) -> Subject:
    name, command = TESTS[language]

    def run(text: str, is_broken: bool) -> str:
        with tempfile.TemporaryDirectory() as folder:
            subprocess.run([assay, "init", "--tests", "--language", language], cwd=folder, capture_output=True, check=True)
            Path(folder, name).write_text(text)
            variables = {"ASSAY": str(assay), "BUG": "yes" if is_broken else "no", "CARGO_TARGET_DIR": str(work / "target")}
            # Builds of one crate in one folder must not overlap.
            lock = ["flock", str(work / "cargo.lock")] if language == "rust" else []
            done = subprocess.run([*lock, *command], cwd=folder, env=os.environ | variables, capture_output=True, check=False)
            result = result_in(Path(folder, "assay-results/latest"))
            if done.returncode == 0:
                return PASSES if result == "valid" else f"passes with {result}"
            return "refused" if result == "valid" else result

    text = (EXAMPLES.parent / "workloads/adapters/tests" / name).read_text()
    steps = re.search(r'^\s+write\((cluster, )?"n1"', text, re.MULTILINE)
    assert steps
    patterns = {"role": r'"n\d', "step": r'"(?:kill|heal)'}
    spoiled = [*renamed(text, patterns, steps.start()), *shortened(text, r"^[ \t]+\S.*\n", steps.start())]
    return Subject(name, text, spoiled, run)


def is_wrong(spoiled: Spoiled, is_broken: bool, result: str) -> bool:
    if result.startswith("passes with"):
        return True
    return result == PASSES and spoiled.kind != DELETED if is_broken else result == "anomaly"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("assay", type=lambda text: Path(text).resolve())
    parser.add_argument("subjects", nargs="+", metavar="SUBJECT", help=f"raft, {', '.join(TESTS)}, or a ready store that is installed")
    parser.add_argument("--jobs", type=int, default=len(os.sched_getaffinity(0)))
    parser.add_argument("--seed", type=int, default=1, help="of the runs of the Raft example")
    args = parser.parse_args()
    counts = Counter[tuple[str, str, str]]()
    wrong = 0
    with tempfile.TemporaryDirectory() as work, ThreadPoolExecutor(args.jobs) as pool:
        subjects: list[Subject] = []
        for name in args.subjects:
            if name in TESTS:
                subjects.append(example_test(args.assay, Path(work), name))
            else:
                subjects += of_raft(args.assay, Path(work), args.seed) if name == "raft" else of_ready_store(args.assay, name)
        for subject in subjects:
            controls = [subject.run(subject.original, is_broken) for is_broken in (True, False)]
            print(f"{subject.name}: {len(subject.spoiled)} spoiled; unspoiled {controls[0]} if broken, {controls[1]} if sound", flush=True)
            wrong += controls[0] != "anomaly" or controls[1] not in (PASSES, "skipped", NO_CONTROL)
            cases = [(spoiled, is_broken) for spoiled in subject.spoiled for is_broken in (True, False)]
            if subject.name.endswith(".toml"):
                # Every verdict is allowed there.
                cases = [(spoiled, is_broken) for spoiled, is_broken in cases if not (is_broken and spoiled.kind == DELETED)]
            results = [pool.submit(subject.run, spoiled.text, is_broken) for spoiled, is_broken in cases]
            for (spoiled, is_broken), result in zip(cases, (future.result() for future in results)):
                store = "broken" if is_broken else "sound"
                counts[spoiled.kind, store, result] += 1
                if is_wrong(spoiled, is_broken, result):
                    wrong += 1
                    print(f"  WRONG: {spoiled.kind} in line {spoiled.line}, on the {store} store: {result}", flush=True)
    for (kind, store, result), count in sorted(counts.items()):
        print(f"{count:5}  {kind:13} {store:7} {result}")
    sys.exit(f"{wrong} are wrong" if wrong else 0)


main()
