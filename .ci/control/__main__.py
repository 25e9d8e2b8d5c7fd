"""The control experiment: do the faults touch the store, and does Assay notice if they do not?

For each row of table.py, a store that this family breaks must get `anomaly`, its sound twin `valid`, and a twin out of the fault's
reach `unknown`. Needs root, and for some hosts:

    containers         $IMAGE in docker, from `.ci/kube-image IMAGE busybox /usr/bin/python3`
    ssh                three hosts of .ci/ssh-hosts for each run at a time
    pods, statefulset  $KUBE_CONTEXT, and $IMAGE there, also with iptables and assay
"""

import argparse
import json
import os
import queue
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from hosts import prepared
from table import HOSTS, TABLE, WITHOUT_ROW, Run, runs

VERDICTS = {0: "valid", 1: "anomaly", 3: "unknown"}
LOAD = ["--workload", "g-set", "--rate", "30", "--time-limit", "7s", "--fault-time", "2400ms", "--seed", "1"]


def execute(assay: Path, run: Run, folder: Path, lane: int) -> str:
    """Returns the verdict, in capitals if it or its reason is wrong."""
    folder.mkdir()
    with prepared(run, folder, lane) as (flags, variables):
        words = [str(assay), "run", *flags, *LOAD, "--faults", run.fault, "--out", str(folder / "run")]
        done = subprocess.run(words, env=os.environ | variables, text=True, capture_output=True, timeout=600, check=False)
    verdict = VERDICTS.get(done.returncode, "error")
    if verdict == run.verdict:
        reasons = json.loads((folder / "run/results.json").read_text())["reasons"]
        if verdict != "unknown" or run.row.reason in reasons[0]:
            return verdict
    what = f"the variant {run.variant} under {run.fault} on {run.hosts}"
    print(f"{done.stderr}{done.stdout}FAILED: {what} should be {run.verdict}\n", flush=True)
    return verdict.upper()


def check_families(assay: Path) -> None:
    listed = subprocess.run([assay, "list"], text=True, capture_output=True, check=True).stdout
    lines = listed.split("\nfaults\n")[1].split("\n\n")[0].splitlines()
    missing = {line.split()[0] for line in lines if line[2] != " "} - {row.family for row in TABLE} - WITHOUT_ROW
    if missing:
        sys.exit(f"add a row to .ci/control/table.py for: {', '.join(sorted(missing))}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("assay", type=lambda text: Path(text).resolve())
    parser.add_argument("hosts", nargs="+", choices=HOSTS)
    parser.add_argument("--families", nargs="+", choices=[row.family for row in TABLE], metavar="FAMILY")
    parser.add_argument("--jobs", type=int, default=3, help="runs at a time")
    args = parser.parse_args()
    check_families(args.assay)
    if "containers" in args.hosts:
        # Compose would try to pull a missing image.
        subprocess.run(["docker", "image", "inspect", os.environ["IMAGE"]], stdout=subprocess.DEVNULL, check=True)
    rows = [row for row in TABLE if not args.families or row.family in args.families]
    planned = [run for row in rows for hosts in args.hosts if row.runs_on(hosts) for run in runs(row, hosts)]
    lanes: queue.Queue[int] = queue.Queue()
    for lane in range(args.jobs):
        lanes.put(lane)

    with tempfile.TemporaryDirectory() as work, ThreadPoolExecutor(args.jobs) as pool:

        def in_lane(number: int) -> str:
            lane = lanes.get()
            try:
                return execute(args.assay, planned[number], Path(work, str(number)), lane)
            finally:
                lanes.put(lane)

        verdicts = dict(zip(planned, pool.map(in_lane, range(len(planned)))))

    print("flawed, sound, out of reach, (flawed under another fault)")
    for row in rows:
        for hosts in args.hosts:
            cell = [(run, verdict) for run, verdict in verdicts.items() if (run.row, run.hosts) == (row, hosts)]
            if cell:
                print(f"{row.fault:20} {hosts:12}", *(seen if run.fault == row.fault else f"({seen})" for run, seen in cell))
    right = sum(run.verdict == verdict for run, verdict in verdicts.items())
    print(f"{right} of {len(planned)} verdicts are right")
    return int(not planned or right < len(planned))


sys.exit(main())
