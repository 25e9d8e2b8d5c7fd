"""Measures the CPU time and memory of each job at a usual size and at ten times that, and fails if one grows faster than its input."""

import argparse
import re
import sys
import tempfile
from pathlib import Path

from commands import of_commands
from jobs import Job, Setup, of_formats, of_levels, of_models, of_specs
from measure import Usage

FACTOR = 10
CPU_GROWTH_MAX, MEMORY_GROWTH_MAX = 15, 12
# A shorter time is mostly noise, so it counts as this one.
CPU_S_MIN = 0.1
VERDICTS = {0: "valid", 1: "anomaly", 3: "unknown"}
GAVE_UP = re.compile(r"limit of .* was reached|too many ways to explain")


def cpu_growth(usual: Usage, large: Usage) -> float:
    return large.cpu_s / max(usual.cpu_s, CPU_S_MIN)


def fault(setup: Setup, job: Job, usual: Usage, large: Usage) -> str | None:
    for usage in (usual, large):
        if usage.status not in job.statuses:
            return f"exit status {usage.status}: {usage.output[-400:]}"
    if GAVE_UP.search(large.output):
        if not job.is_hard:
            return "gave up"
        # Two threads may search until the limit.
        return "went on after its limit" if large.cpu_s > 3 * setup.time_limit_s else None
    if cpu_growth(usual, large) > CPU_GROWTH_MAX:
        return "CPU time grows too fast"
    if large.peak_mib > MEMORY_GROWTH_MAX * usual.peak_mib:
        return "memory grows too fast"
    return None


def row(job: Job, usual: Usage, large: Usage) -> str:
    result = "gave up" if GAVE_UP.search(large.output) else VERDICTS.get(large.status, "error")
    cpu = f"{usual.cpu_s:6.2f} {large.cpu_s:7.2f} {cpu_growth(usual, large):6.1f}"
    memory = f"{usual.peak_mib:6.0f} {large.peak_mib:6.0f} {large.peak_mib / usual.peak_mib:6.1f}"
    return f"{cpu}  {memory}  {result:8} {job.name}"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("program", type=Path)
    parser.add_argument("--size", type=int, default=10_000, help="the usual number of calls")
    parser.add_argument("--seed", type=int, default=1, help="draws the shapes and the histories")
    parser.add_argument("--only", type=re.compile, default="", help="a pattern for the names of the jobs")
    parser.add_argument("--time-limit", type=int, default=60, help="of each check, in seconds")
    parser.add_argument("--repeats", type=int, default=1, help="how often a job that fails is measured again")
    arguments = parser.parse_args()
    faults = []
    with tempfile.TemporaryDirectory() as folder:
        setup = Setup(str(arguments.program.resolve()), Path(folder), arguments.seed, arguments.time_limit)
        jobs = (job for group in (of_specs, of_levels, of_formats, of_models, of_commands) for job in group(setup))
        print(f"{arguments.size:,} and {FACTOR * arguments.size:,} calls, seed {setup.seed}")
        print(f"{'CPU s':>14} growth  {'MiB':>13} growth  result   job")
        for job in filter(lambda job: arguments.only.search(job.name), jobs):
            for _ in range(1 + arguments.repeats):
                usual, large = job.run(arguments.size), job.run(FACTOR * arguments.size)
                found = fault(setup, job, usual, large)
                if not found:
                    break
            print(row(job, usual, large) + ("  FAILED" if found else ""), flush=True)
            if found:
                faults.append(f"{job.name}: {found}")
    print(*faults, sep="\n", file=sys.stderr)
    return int(bool(faults))


sys.exit(main())
