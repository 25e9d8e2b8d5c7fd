#!/usr/bin/env python3
"""Counts the planted bugs that a command of Assay finds, and runs the command on the sound store too.

Example: count.py assay search --time-limit 5m --shrink-time 0s
"""

import argparse
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from plant import BUGS, bug_name, plant

VERDICTS = {0: "valid", 1: "anomaly", 3: "unknown"}


def verdict_on(bug: str, command: list[str]) -> str:
    with tempfile.TemporaryDirectory() as temporary:
        folder = Path(temporary, "raft")
        plant(bug, folder)
        begun = time.monotonic()
        flags = ["--program", f"{folder}/node.py", "--workload", "lin-kv", "--out", f"{temporary}/results"]
        run = subprocess.run([*command, *flags], capture_output=True, text=True, check=False)
    if run.returncode not in VERDICTS:
        raise SystemExit(f"the command ended with exit status {run.returncode}:\n{run.stderr}")
    print(f"{bug:26} {VERDICTS[run.returncode]:8} after {time.monotonic() - begun:3.0f} s", flush=True)
    return VERDICTS[run.returncode]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--bug", type=bug_name, action="append", help="only this bug; may be repeated")
    parser.add_argument("command", nargs=argparse.REMAINDER, help="the program `assay` with its subcommand and flags")
    options = parser.parse_args()
    if not options.command:
        parser.error("name a command, such as `assay search`")
    verdicts = [verdict_on(bug, options.command) for bug in options.bug or BUGS]
    of_sound_store = verdict_on("none", options.command)
    print(f"{verdicts.count('anomaly')} of {len(verdicts)} found; the sound store is {of_sound_store}")
    return 0 if of_sound_store == "valid" else 1


if __name__ == "__main__":
    sys.exit(main())
