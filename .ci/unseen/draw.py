"""Lists the mutants of the server's crates with cargo-mutants, in an order that follows from a seed."""

import json
import random
import re
import subprocess
from dataclasses import dataclass
from pathlib import Path
from typing import Any

# Code that no server runs, and code that only checks the server: its mutants would count false alarms as finds.
LEFT_OUT_FILES = re.compile(
    r"/(tests|examples|fuzz|generated|stepped)/"
    r"|/(tests|fuzz|fake|compat|plant|planted|mutation|audit|invariants|rare|canonical|rename|simulated)\.rs$"
    # The program `assay` has its own `main`.
    r"|/main\.rs$"
)
LEFT_OUT_FUNCTIONS = re.compile(r"(^|::)plant::|(^|::)(audit|assert|fuzz)(_\w+)?$|<impl Rename for ")

# Line and column of the first character, and of the one after the last; all from 1.
Span = tuple[int, int, int, int]


@dataclass(frozen=True)
class Mutant:
    number: int
    name: str
    file: str
    function: Span
    return_type: str
    span: Span
    replacement: str
    diff: str


def draw(tree: Path, seed: int) -> list[Mutant]:
    """Returns all mutants within functions, shuffled and numbered from 1. Constants cannot change at run time."""
    command = ["cargo", "mutants", "--list", "--json", "--workspace", "--file", "server/**/*.rs"]
    listed = json.loads(subprocess.run(command, cwd=tree, stdout=subprocess.PIPE, check=True).stdout)
    kept = sorted(filter(is_of_server, listed), key=lambda mutant: mutant["name"])
    random.Random(seed).shuffle(kept)
    return [
        Mutant(
            number=number,
            name=mutant["name"],
            file=mutant["file"],
            function=span_of(mutant["function"]),
            return_type=mutant["function"]["return_type"],
            span=span_of(mutant),
            replacement=mutant["replacement"],
            diff=mutant["diff"],
        )
        for number, mutant in enumerate(kept, 1)
    ]


def is_of_server(mutant: dict[str, Any]) -> bool:
    function = mutant["function"]
    return bool(
        function
        and mutant["file"].startswith("server/")
        and not LEFT_OUT_FILES.search(mutant["file"])
        and not LEFT_OUT_FUNCTIONS.search(function["function_name"])
    )


def span_of(item: dict[str, Any]) -> Span:
    start, end = item["span"]["start"], item["span"]["end"]
    return start["line"], start["column"], end["line"], end["column"]
