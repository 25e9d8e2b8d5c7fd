"""Runs a cell, and decides whether its verdict is right."""

import json
import re
import shlex
import subprocess
from pathlib import Path
from typing import NamedTuple

from cells import Cell, arguments
from table import WITH_SCHEMA

VERDICTS = {0: "valid", 1: "anomaly", 3: "unknown"}
TIME_LIMIT_S = 600
NOT_SHOWN = "the store never showed its switch"


class Outcome(NamedTuple):
    verdict: str
    # Empty if the verdict is right.
    mistake: str
    report: str
    # Whether a busy machine can explain the mistake. It never explains a false alarm, or a misbehaviour that passes.
    is_doubtful: bool


def read_reasons(folder: Path) -> list[str]:
    """A bench that ends before its load has no results, and those of a comparison have no reasons."""
    file = folder / "out/results.json"
    results = json.loads(file.read_text()) if file.exists() else {}
    return results.get("reasons", [(folder / "output").read_text()])


def read_verdict(cell: Cell, status: int, folder: Path) -> str:
    """On a busy machine a bench is `unknown` because of its figures, which do not matter here."""
    reasons = read_reasons(folder)
    if cell.mode == "bench" and status == 3 and reasons and all(reason.startswith("the generator") for reason in reasons):
        return "valid"
    return VERDICTS.get(status, "error")


def find_mistake(cell: Cell, verdict: str, folder: Path) -> str:
    trace = (folder / "trace").read_text().splitlines()
    for line in trace:
        if line.startswith("broken"):
            return f"the store is {line}"
    if verdict not in VERDICTS.values():
        return "there is no verdict"
    printed = re.findall(r"^(valid|anomaly|unknown)  ", (folder / "output").read_text(), re.MULTILINE)
    if printed and cell.mode != "bench" and verdict not in printed:
        return f"the output says {printed[-1]}"
    if "shown" not in trace:
        return NOT_SHOWN
    verdicts, reason = cell.row.verdicts, cell.row.reason
    # `test` applies Maelstrom's schemas of answers, which are closed.
    if (cell.mode, cell.row.name) == ("test", "extra-fields") and cell.workload in WITH_SCHEMA:
        verdicts, reason = "unknown", "Maelstrom allows no field"
    if verdict not in verdicts.split():
        return f"it should be {verdicts.replace(' ', ' or ')}"
    if verdict == "unknown" and not re.search(reason, " ".join(read_reasons(folder))):
        return f"no reason matches `{reason}`"
    return ""


def execute(assay: Path, cell: Cell, seed: int, folder: Path) -> Outcome:
    (folder / "trace").touch()
    words = [str(assay), *arguments(cell, seed, folder)]
    # Unlike a kill, the signal of `timeout` lets Assay end its nodes.
    done = subprocess.run(["timeout", str(TIME_LIMIT_S), *words], cwd=folder, stdin=subprocess.DEVNULL, text=True, capture_output=True, check=False)
    report = f"$ {shlex.join(words)}\n{done.stderr}{done.stdout}"
    (folder / "output").write_text(report)
    verdict = read_verdict(cell, done.returncode, folder)
    mistake = find_mistake(cell, verdict, folder)
    is_doubtful = verdict != "anomaly" if mistake == NOT_SHOWN else verdict == "unknown" and mistake.startswith(("it should", "no reason"))
    return Outcome(verdict, mistake, report, is_doubtful)
