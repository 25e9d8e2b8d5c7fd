"""Tells whether a run of a ready store shows nothing but findings that the store's defaults cannot avoid.

Usage: recognise.py FINDINGS_FILE RUN_FOLDER

Prints one line, and exits with 1 if anything else is wrong or undecided. The kind of an anomaly says little, since a broken adapter
causes the same kinds. So a finding excuses an anomaly only if all conditions in its table `with-defaults` hold:

    faults       a fault whose name begins with one of these had begun by the end of the witness's last operation
    within-s     that fault had ended at most so many seconds before this operation
    logged       the anomaly quotes this text of the store
    in-logs      the log of a node has this text
    refused      an operation of the witness failed with this error
    absent       an operation of the witness found no such key
    vanished     the same, after a write of that key with an unknown outcome

A `[[rare]]` bug has the same table. It shows too seldom for `assay gallery`.
"""

import json
import sys
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Json = dict[str, Any]
CONDITIONS = {"faults", "within-s", "logged", "in-logs", "refused", "absent", "vanished"}
# The online check ends a run at its first anomaly, often within an outage, and before the other faults have had their turn.
# It then does not wait for the store to recover either.
DOUBTS_OF_EARLY_END = {"fault-without-effect", "hardly-served", "not-settled"}


def read_operations(history: Path) -> list[Json]:
    """In the order of invocation. Each has the fields of its completion, and the time of its invocation in `began_s`."""
    operations, in_flight, by_invocation = [], {}, {}
    for event in map(json.loads, history.read_text().splitlines()):
        if event.get("type") == "invoke":
            in_flight[event["p"]] = {**event, "type": "info", "value": None, "began_s": event["t"] / 1e9}
            operations.append(in_flight[event["p"]])
            by_invocation[event.get("i")] = operations[-1]
        elif event.get("type") in ("ok", "fail", "info"):
            in_flight.pop(event["p"]).update(event)
        elif event.get("type") == "observe" and event["f"] == "late":
            by_invocation[event["value"]["invocation"]].update({"error": {}, "t": event["t"], **event["value"]})
    return operations


def error_of(operation: Json) -> str | None:
    return operation.get("error", {}).get("kind")


def is_absent(read: Json) -> bool:
    return error_of(read) == "key_does_not_exist" or (read["type"], read["f"], read["value"]) == ("ok", "read", None)


def has_vanished(read: Json, operations: list[Json]) -> bool:
    earlier = (other for other in operations if other.get("key") == read.get("key") and other["began_s"] < read["t"] / 1e9)
    return is_absent(read) and any(other["type"] == "info" and other["f"] != "read" for other in earlier)


def is_near(fault: Json, witness: list[Json], within_s: float) -> bool:
    """An anomaly without operations, such as a failed assertion, has no time."""
    if not witness:
        return True
    last = max(witness, key=lambda operation: operation["began_s"])
    return fault["start_s"] <= last["t"] / 1e9 and last["began_s"] <= (fault.get("end_s") or float("inf")) + within_s


def excuses(finding: Json, anomaly: Json, faults: list[Json], operations: list[Json], folder: Path) -> bool:
    conditions = finding["with-defaults"]
    if unknown := conditions.keys() - CONDITIONS:
        sys.exit(f"{finding['name']}: `with-defaults` has no key {min(unknown)}; use {', '.join(sorted(CONDITIONS))}")
    witness = [operations[index] for index in anomaly["operations"]]
    causes = [fault for fault in faults if fault["proof"] and fault["value"]["fault"].startswith(tuple(conditions["faults"]))]
    return (
        anomaly["kind"] in finding["shown-by"]
        and any(is_near(fault, witness, conditions.get("within-s", float("inf"))) for fault in causes)
        and conditions.get("logged", "") in anomaly["sentence"] + anomaly["text"]
        and ("in-logs" not in conditions or any(conditions["in-logs"].encode() in log.read_bytes() for log in folder.glob("nodes/*.log")))
        and (not conditions.get("absent") or any(map(is_absent, witness)))
        and ("refused" not in conditions or conditions["refused"] in map(error_of, witness))
        and (not conditions.get("vanished") or any(has_vanished(operation, operations) for operation in witness))
    )


def review(folder: Path, findings: list[Json]) -> Iterator[tuple[bool, str]]:
    """Yields everything that keeps one run from being valid, and whether it is excused."""
    if not (folder / "results.json").exists():
        yield False, f"{folder} has no results"
        return
    run = json.loads((folder / "results.json").read_text())
    has_ended_early = any(check["name"] == "online" and check["anomalies"] for one in run["workloads"] for check in one["checks"])
    for doubt in run["doubts"]:
        if not (has_ended_early and doubt["kind"] in DOUBTS_OF_EARLY_END):
            yield False, f"unknown: {doubt['sentence']}"
    for part in [*run["workloads"], run]:
        for undecided in [one for one in [*part["checks"], part] if one["verdict"] == "unknown"]:
            yield False, f"unknown: {undecided.get('name', 'the run')} {'; '.join(undecided.get('reasons', []))}"
        failed = [check for check in part["checks"] if check["anomalies"]]
        # The online check sees the same anomalies as the others, but does not tell their kinds apart.
        for check in [check for check in failed if check["name"] != "online"] or failed:
            operations = read_operations(folder / part["history"]) if "history" in part else []
            for anomaly in check["anomalies"]:
                names = [finding["name"] for finding in findings if excuses(finding, anomaly, run["faults"], operations, folder)]
                yield (True, names[0]) if names else (False, f"no finding explains {anomaly['kind']}: {anomaly['sentence']}")


def main(findings_file: Path, folder: Path) -> bool:
    tables = tomllib.loads(findings_file.read_text())
    findings = [one for one in tables.get("finding", []) + tables.get("rare", []) if "with-defaults" in one]
    # A store with several workloads has a run for each.
    folders = sorted(nodes.parent for nodes in folder.glob("*/nodes")) or [folder]
    remarks = [remark for run in folders for remark in review(run, findings)]
    wrong = [text for is_excused, text in remarks if not is_excused]
    if wrong or not remarks:
        print(wrong[0] if wrong else "the results show no anomaly")
        return False
    print(", ".join(sorted({name for _, name in remarks})))
    return True


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    sys.exit(not main(*map(Path, sys.argv[1:])))
