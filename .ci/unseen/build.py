"""Builds one program that contains the first mutants of a draw that compile, and the tests of that code."""

import json
import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from draw import Mutant
from weave import Place, is_nested, weave

SWITCH = Path(__file__).with_name("switch.rs").read_text()
# `features` has no tests. It makes this build share its dependencies with others.
TESTED = ["assay-raft", "assay-proto", "assay-http2", "assay-store", "assay-tls", "assay-held-port", "assay-server", "tests", "features"]


class Tree:
    """A copy of the sources, into which mutants are written."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.originals: dict[str, str] = {}

    def write(self, mutants: list[Mutant]) -> list[Place]:
        """Replaces the mutants of the last call. Leaves unchanged files alone, so that cargo skips their crates."""
        crates = {mutant.file.split("/src/")[0] + "/src/lib.rs" for mutant in mutants}
        for file in (crates | {mutant.file for mutant in mutants}) - self.originals.keys():
            self.originals[file] = (self.root / file).read_text()
        places = []
        for file, original in self.originals.items():
            text, of_file = weave(original, [mutant for mutant in mutants if mutant.file == file])
            text += SWITCH if file in crates else ""
            if text != (self.root / file).read_text():
                (self.root / file).write_text(text)
            places += of_file
        return places

    def cargo(self, *words: str) -> tuple[list[dict[str, Any]], list[dict[str, Any]]]:
        """Returns the compiler's errors, and all messages."""
        command = ["cargo", *words, "--locked", "--keep-going", "--message-format", "json"]
        # Checks and dev builds must see the code of a release, without planted bugs.
        env = os.environ | {"ASSAY_PLANT_IN_DEV": "0"}
        done = subprocess.run(command, cwd=self.root, env=env, capture_output=True, text=True, check=False)
        messages = [json.loads(line) for line in done.stdout.splitlines()]
        of_compiler = [message["message"] for message in messages if message["reason"] == "compiler-message"]
        errors = [message for message in of_compiler if message["level"] == "error" and message["spans"]]
        if done.returncode != 0 and not errors:
            sys.exit(f"`cargo {' '.join(words)}` failed in {self.root}:\n{done.stderr}")
        return errors, messages


def build(root: Path, drawn: list[Mutant], count: int, profile: str) -> tuple[Path, list[Mutant]]:
    """Returns the program and its mutants."""
    tree, waiting = Tree(root), iter(drawn)
    mutants: list[Mutant] = []
    # A check is faster, but some errors only show in a build.
    for command in (["check", "--package", "assay-server"], ["build", "--profile", profile]):
        while True:
            # Spare mutants replace dropped ones without another round.
            wanted = count * 3 // 2 + 1 if command[0] == "check" else count
            if len(mutants) < count:
                mutants = filled(mutants, waiting, wanted)
            print(f"cargo {command[0]} with {len(mutants[:wanted])} mutants", flush=True)
            places = tree.write(mutants[:wanted])
            errors, messages = tree.cargo(*command)
            if not errors:
                break
            dropped = {mutant for error in errors for mutant in causes(error, places)}
            if not dropped:
                sys.exit(f"{root} has an error outside of the mutated functions:\n{errors[0]['rendered']}")
            mutants = [mutant for mutant in mutants if mutant not in dropped]
    programs = [message for message in messages if message.get("executable") and message["target"]["name"] == "assay"]
    return Path(programs[0]["executable"]), mutants[:count]


def build_tests(root: Path) -> dict[str, str]:
    """Returns each test program of the tree as it is, with the folder in which cargo would run it."""
    print("cargo build of the tests", flush=True)
    programs: list[dict[str, Any]] = []
    # `--tests` leaves out the long tests.
    for targets in "--tests", "--test=*":
        errors, messages = Tree(root).cargo("build", targets, *(f"--package={name}" for name in TESTED))
        if errors:
            sys.exit(f"the tests in {root} do not compile:\n{errors[0]['rendered']}")
        programs += [message for message in messages if message.get("executable") and message["profile"]["test"]]
    return {program["executable"]: str(Path(program["manifest_path"]).parent) for program in programs}


def filled(mutants: list[Mutant], waiting: Iterator[Mutant], count: int) -> list[Mutant]:
    mutants = list(mutants)
    while len(mutants) < count and (mutant := next(waiting, None)):
        if not any(is_nested(mutant, other) for other in mutants):
            mutants.append(mutant)
    return mutants


def causes(error: dict[str, Any], places: list[Place]) -> list[Mutant]:
    """The mutants in whose body the error is; if there are none, all mutants of the function that has it."""
    lines = set()
    for span in error["spans"]:
        # An error within a macro is caused where the macro is used.
        while span["expansion"]:
            span = span["expansion"]["span"]
        lines.add((span["file_name"], span["line_start"]))
    near = [(place, line) for file, line in lines for place in places if place.mutant.file == file]
    in_body = [place.mutant for place, line in near if line in place.mutated_body]
    return in_body or [place.mutant for place, line in near if line in place.function]
