"""The table of verdicts: a store that misbehaves is never `valid`, and one that is only unusual is never an `anomaly`.

`run` gets each row of table.py with each of its workloads. Each other mode gets each row and each workload at least once, in pairs
that the seed chooses. With --switches or --workloads, each mode gets all pairs.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path
from random import Random

from cells import MODES, Cell, covering, cross, sample
from outcome import Outcome, execute
from table import ALL, TABLE

# A run that proves too little is repeated after all others, with the next seed and fewer runs beside it.
TRIES = 3


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("assay", type=lambda text: Path(text).resolve())
    parser.add_argument("--sample", action="store_true", help="only the cells of the gate")
    parser.add_argument("--switches", nargs="+", choices=sorted({row.name for row in TABLE}), metavar="SWITCH")
    parser.add_argument("--workloads", nargs="+", choices=sorted(ALL), metavar="WORKLOAD")
    parser.add_argument("--modes", nargs="+", choices=MODES, default=MODES)
    parser.add_argument("--jobs", type=int, default=5 * len(os.sched_getaffinity(0)), help="runs at a time")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--keep", type=Path, metavar="DIR", help="keep the runs of wrong cells there")
    return parser.parse_args()


def check_workloads(assay: Path) -> None:
    listed = json.loads(subprocess.run([assay, "list", "--format", "json"], capture_output=True, check=True).stdout)
    for workload in (item["name"] for item in listed["program-workloads"]):
        if {row.is_misbehaviour for row in TABLE if workload in row.workloads} != {True, False}:
            sys.exit(f"add a misbehaviour and an oddity to .ci/verdicts/table.py for the workload {workload}")


def choose_cells(args: argparse.Namespace) -> list[Cell]:
    cells = sample() if args.sample else []
    for mode in [] if args.sample else MODES:
        is_whole = mode == "run" or args.switches or args.workloads
        cells += cross(mode) if is_whole else covering(cross(mode), Random(f"{mode} {args.seed}"))
    cells = [cell for cell in cells if cell.mode in args.modes and cell.workload in (args.workloads or ALL)]
    return [cell for cell in cells if not args.switches or cell.row.name in args.switches]


def run(args: argparse.Namespace, attempt: int, cell: Cell) -> Outcome:
    with tempfile.TemporaryDirectory() as folder:
        outcome = execute(args.assay, cell, args.seed + attempt, Path(folder))
        if outcome.is_doubtful and attempt + 1 < TRIES:
            print(f"to be repeated: {cell} is {outcome.verdict}: {outcome.mistake}", flush=True)
        elif outcome.mistake:
            print(f"{outcome.report}FAILED: {cell} is {outcome.verdict}: {outcome.mistake}\n", flush=True)
        if outcome.mistake and args.keep:
            shutil.copytree(folder, args.keep / f"{cell}-{attempt + 1}", symlinks=True, dirs_exist_ok=True)
    return outcome


def print_table(outcomes: dict[Cell, Outcome]) -> None:
    """Counts the verdicts by their initials."""
    print(f"{'v: valid, a: anomaly, u: unknown':40}", *(f"{mode:13}" for mode in MODES))
    for kind, name in dict.fromkeys((row.is_misbehaviour, row.name) for row in TABLE):
        columns = {mode: Counter[str]() for mode in MODES}
        for cell, outcome in outcomes.items():
            if (cell.row.is_misbehaviour, cell.row.name) == (kind, name):
                columns[cell.mode][" WRONG" if outcome.mistake else outcome.verdict[0]] += 1
        texts = [" ".join(f"{count}{verdict}" for verdict, count in sorted(counts.items())) for counts in columns.values()]
        if any(texts):
            print(f"{'misbehaviour' if kind else 'oddity':13} {name:26}", *(f"{text or '-':13}" for text in texts))
    for cell, outcome in sorted(outcomes.items(), key=lambda pair: str(pair[0])):
        if outcome.mistake:
            print(f"FAILED: {cell} is {outcome.verdict}: {outcome.mistake}")


def main() -> int:
    args, begun = parse_arguments(), time.monotonic()
    check_workloads(args.assay)
    cells = choose_cells(args)
    # Runs that compute and runs that wait then share the machine.
    Random(args.seed).shuffle(cells)
    print(f"{len(cells)} cells with the seed {args.seed}", flush=True)

    # Nodes and models need `python3`, and a version manager's wrapper for it starts slowly.
    os.environ["PATH"] = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    outcomes: dict[Cell, Outcome] = {}
    waiting = cells
    for attempt in range(TRIES):
        with ThreadPoolExecutor(args.jobs if attempt == 0 else (args.jobs + 2) // 3) as pool:
            for cell, outcome in zip(waiting, pool.map(partial(run, args, attempt), waiting)):
                outcomes[cell] = outcome
                if attempt == 0 and len(outcomes) % 100 == 0:
                    print(f"{len(outcomes)} cells after {time.monotonic() - begun:.0f} s", flush=True)
        waiting = [cell for cell in waiting if outcomes[cell].is_doubtful]

    print_table(outcomes)
    right = sum(not outcome.mistake for outcome in outcomes.values())
    print(f"{right} of {len(cells)} verdicts are right, in {time.monotonic() - begun:.0f} s with the seed {args.seed}")
    return int(not cells or right < len(cells))


sys.exit(main())
