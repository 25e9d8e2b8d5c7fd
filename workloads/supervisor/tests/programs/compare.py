"""Runs generated programs on the kernel and below the supervisor. Their results and errors must agree.

compare.py [FAMILY]; $ASSAY_SEED is the first program, and $ASSAY_PROGRAMS their number.
"""

import json
import os
import select
import signal
import subprocess
import sys
import traceback

import linux
from files import Files
from processes import Processes
from program import exit_code, fork
from signals import Signals
from sockets import Sockets
from threads import Threads
from timers import Timers

FAMILIES = [Files, Sockets, Timers, Signals, Threads, Processes]
HANG_S = 20
# Each run of namespaces gets this many programs, so that their ports and their memory last.
BATCH = 1200
SHOWN_MAX = 5


def transcribe(seed):
    """Runs a program in a child, and prints its log as a line of JSON."""

    def work():
        lines = []
        try:
            program = FAMILIES[seed % len(FAMILIES)](seed)
            lines = program.lines
            program.run()
        except Exception:  # noqa: BLE001 (any failure belongs in the log of its seed)
            lines.append("FAILED: " + traceback.format_exc())
        print(json.dumps([seed, lines]), flush=True)

    folder = f"/mnt/{seed}"
    os.mkdir(folder)
    os.chdir(folder)
    linux.ask({"Mount": ["10.0.0.1", folder]})
    child = fork(work)
    handle = os.pidfd_open(child)
    if not select.select([handle], [], [], HANG_S)[0]:
        os.kill(child, signal.SIGKILL)
    os.close(handle)
    if status := exit_code(child):
        print(json.dumps([seed, [f"FAILED: it has ended with {status}"]]), flush=True)


def logs(seeds, disk_model):
    with linux.start(__file__, *map(str, seeds), disk_model=disk_model, stdout=subprocess.PIPE) as process:
        found = dict(map(json.loads, process.stdout))
    return {seed: found.get(seed, ["FAILED: it has no log"]) for seed in seeds}


def differing(seeds):
    virtual, real = logs(seeds, "ext4"), logs(seeds, None)
    # On a busy machine, the kernel may deliver a packet late.
    for _ in range(2):
        if suspects := [seed for seed in seeds if real[seed] != virtual[seed]]:
            real |= logs(suspects, None)
    wrong = [seed for seed in seeds if real[seed] != virtual[seed] or real[seed][-1].startswith("FAILED")]
    return [(seed, real[seed], virtual[seed]) for seed in wrong], sum(map(len, real.values()))


def main():
    first, count = int(os.environ.get("ASSAY_SEED", "0")), int(os.environ.get("ASSAY_PROGRAMS", "300"))
    seeds = [seed for seed in range(first, first + count) if sys.argv[1:] in ([], [FAMILIES[seed % len(FAMILIES)].__module__])]
    wrong, observations = [], 0
    for start in range(0, len(seeds), BATCH):
        found, lines = differing(seeds[start : start + BATCH])
        wrong, observations = wrong + found, observations + lines
    for seed, real, virtual in wrong[: int(os.environ.get("SHOWN", SHOWN_MAX))]:
        at = next((at for at, pair in enumerate(zip(real, virtual)) if pair[0] != pair[1]), min(len(real), len(virtual)) - 1)
        print(f"WRONG: program {seed}", *real[:at][-int(os.environ.get("CONTEXT", "200")) :], sep="\n  ")
        print(f"  kernel:     {real[at]}\n  supervisor: {virtual[at]}")
    print(f"{len(seeds) - len(wrong)} of {len(seeds)} programs from seed {first} agree with the kernel, in {observations} observations")
    return int(bool(wrong))


if sys.argv[1:2] == ["inside"]:
    linux.prepare_namespaces()
    for word in sys.argv[2:]:
        transcribe(int(word))
else:
    sys.exit(main())
