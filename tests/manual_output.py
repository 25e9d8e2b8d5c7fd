#!/usr/bin/env python3
"""Follows the pages of the manual as a reader does, and compares the output that they show with the real output.

Each page gets an empty folder with a copy of `examples`, and `assay` on the PATH. A comment on the line above a code block says
what the reader does with the block. Other blocks are ignored.

  <!-- run -->         Runs each `$ ` command of a console block. `cd` lasts until the end of the page. Options after `run`:
                         exit=N  the exit status of the block's last command; all others must end with 0
                         loose   for output that differs between runs. The witness of an anomaly and the names of drawn rounds and
                                 faults are not compared. Every other shown line must be among the real ones, word for word
                         slow    runs only with --slow; later blocks that need its results must be `slow` too
  <!-- save FILE -->   Saves the block as FILE.
  <!-- edit FILE -->   Applies a `diff` block to FILE. Its old lines must occur there exactly once.
  <!-- shows FILE -->  Checks that the block is a part of FILE, at any indentation.

The output of a command is its standard output, or its standard error if it prints nothing else. Numbers, times, seeds, paths,
node names and the amount of white space are not compared. `...` stands for omitted lines, or within a line for omitted text.
"""

import argparse
import difflib
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
OMITTED = "..."
# Real runs vary. On a busy machine, a run may also end with `unknown`.
ATTEMPTS = 3
COMMAND_SECONDS = 900

BLOCK = re.compile(r"^<!-- (run|save|edit|shows)\b(.*?)-->\n+```\w*\n(.*?)^```$", re.MULTILINE | re.DOTALL)
COMMAND = re.compile(r"^\$ ((?:.*\\\n)*.*)\n((?:(?!\$ ).*\n)*)", re.MULTILINE)
# The first line of an anomaly in a run or a search, and the indented lines below it.
WITNESS = re.compile(r"^(ANOMALY [^;\n]*|[a-z-]+:(?= .*\n    )).*\n(?:(?:  .*|\.\.\.)\n)*", re.MULTILINE)
DRAWN = re.compile(r"^((?:rounds|faults) +)\d+ [\w-]+(?:, \d+ [\w-]+)*", re.MULTILINE)
MASKS = [
    (re.compile(r"[\w.~:+-]*(?:/[\w.:+-]*[\w+-])+/?"), "PATH"),
    (re.compile(r"\b(?=[a-f]*\d)[0-9a-f]{8,}\b"), "0"),
    (re.compile(r"\d+(?:[.,:]\d+)*(?: ?(?:[nuµm]?s|min|[mh]|[kKMG]i?B|B)\b)?"), "0"),
    (re.compile(r"\bn0(?:(?:, ?| and )n0)+"), "n0"),
    # A count decides between singular and plural.
    (re.compile(r"(?<=0 )([a-z]+)s\b"), r"\1"),
    (re.compile(r"\s+"), " "),
]


class Mismatch(Exception):
    """The page says something that is not so."""


def masked(line: str) -> str:
    for pattern, replacement in MASKS:
        line = pattern.sub(replacement, line)
    return line.strip()


def matches(shown: list[str], real: list[str]) -> bool:
    def pattern(line: str) -> str:
        if line.strip() == OMITTED:
            return r"(?:.*\n)*?"
        return ".*".join(re.escape(masked(part)) for part in line.split(OMITTED)) + r"\n"

    text = "".join(masked(line) + "\n" for line in real if line.strip())
    return re.fullmatch("".join(pattern(line) for line in shown if line.strip()), text) is not None


def matches_loosely(shown: list[str], real: list[str]) -> bool:
    real = without_chance(real)
    return all(matches([OMITTED, line, OMITTED], real) for line in without_chance(shown))


def without_chance(lines: list[str]) -> list[str]:
    text = "".join(line + "\n" for line in lines)
    return DRAWN.sub(r"\1", WITNESS.sub(r"\1\n", text)).splitlines()


def rewritten(shown: list[str], real: list[str]) -> list[str]:
    """The real lines, except where the page omits lines."""
    matcher = difflib.SequenceMatcher(None, [*map(masked, shown)], [*map(masked, real)], autojunk=False)
    lines: list[str] = []
    for _, start, end, real_start, real_end in matcher.get_opcodes():
        is_omitted = {line.strip() for line in shown[start:end]} == {OMITTED}
        lines += shown[start:start + 1] if is_omitted else real[real_start:real_end]
    return lines


@dataclass
class Outcome:
    status: int
    output: list[str]
    errors: str
    folder: Path


class Reader:
    """Follows one page in a folder of its own."""

    def __init__(self, temporary: Path, options: argparse.Namespace) -> None:
        self.temporary = temporary
        self.options = options
        self.home = self.folder = temporary / "assay"
        shutil.copytree(ROOT / "examples", self.home / "examples", ignore=shutil.ignore_patterns("__pycache__"))
        (self.home / ".ci").symlink_to(ROOT / ".ci")
        (temporary / "bin").mkdir()
        (temporary / "bin" / "assay").symlink_to(options.assay)
        # Servers that run as another user must be able to enter.
        temporary.chmod(0o755)

    def follow(self, action: str, argument: str, block: str) -> str:
        """Returns the block as the page should show it."""
        if action == "run":
            return self.run_block(argument.split(), block)
        file = self.folder / argument
        if action == "save":
            file.write_text(block)
        elif action == "edit":
            edit(file, block)
        elif unindented(block) not in unindented(file.read_text()):
            raise Mismatch(f"{argument} does not contain this block")
        return block

    def run_block(self, flags: list[str], block: str) -> str:
        if unknown := [flag for flag in flags if not re.fullmatch(r"exit=\d+|loose|slow", flag)]:
            raise Mismatch(f"unknown option {unknown[0]}")
        if "slow" in flags and not self.options.slow:
            return block
        if not block.startswith("$ "):
            raise Mismatch("the block does not begin with a command")
        last_status = next((int(flag[5:]) for flag in flags if flag.startswith("exit=")), 0)
        commands = COMMAND.findall(block)
        text = ""
        for number, (command, shown) in enumerate(commands, 1):
            status = last_status if number == len(commands) else 0
            lines = self.check(command, status, shown.splitlines(), "loose" in flags)
            text += "".join(line + "\n" for line in [f"$ {command}", *lines])
        return text

    def check(self, command: str, status: int, shown: list[str], is_loose: bool) -> list[str]:
        for attempt in range(ATTEMPTS):
            if attempt:
                print(f"RETRIED: {command.splitlines()[0]}", flush=True)
            before = set(self.folder.iterdir())
            outcome = self.execute(command)
            is_same = matches(shown, outcome.output) or (is_loose and matches_loosely(shown, outcome.output))
            if outcome.status == status and (is_same or self.options.update):
                self.folder = outcome.folder
                return shown if is_same else rewritten(shown, outcome.output)
            # The next attempt may need the name of its --out folder.
            for path in set(self.folder.iterdir()) - before:
                shutil.rmtree(path, ignore_errors=True)
        if outcome.status != status:
            details = [f"exit status {outcome.status} instead of {status}", *outcome.output, outcome.errors[-2000:]]
        else:
            difference = difflib.unified_diff([*map(masked, shown)], [*map(masked, outcome.output)], "shown", "real", lineterm="")
            details = list(difference)
        raise Mismatch("\n".join([f"$ {command}", *details]))

    def execute(self, command: str) -> Outcome:
        record = self.temporary / "folder"
        script = f"trap 'pwd > \"{record}\"' EXIT\n{command}"
        # The output of Assay differs in a job of a CI service.
        environment = {name: value for name, value in os.environ.items() if not name.startswith("GITHUB_")}
        environment["PATH"] = f"{self.temporary / 'bin'}:{environment['PATH']}"
        with subprocess.Popen(["bash", "-c", script], cwd=self.folder, env=environment, text=True, start_new_session=True,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as process:
            try:
                output, errors = process.communicate(timeout=COMMAND_SECONDS)
            except subprocess.TimeoutExpired:
                os.killpg(process.pid, signal.SIGKILL)
                raise Mismatch(f"$ {command}\ndid not end within {COMMAND_SECONDS} s") from None
        text = (output or errors).replace(f"{self.temporary}/bin/", "").replace(str(self.options.assay), "assay")
        text = text.replace(str(self.home), "/home/you/assay")
        lines = [line.rstrip() for line in text.strip("\n").splitlines()]
        return Outcome(process.returncode, lines, errors, Path(record.read_text().strip()))


def unindented(text: str) -> str:
    return "\n".join(line.strip() for line in text.splitlines())


def edit(file: Path, diff: str) -> None:
    def without(sign: str) -> str:
        return "".join(line[1:] + "\n" for line in diff.splitlines() if not line.startswith(sign))

    text, old = file.read_text(), without("+")
    if text.count(old) != 1:
        raise Mismatch(f"{file.name} has the old lines {text.count(old)} times instead of once")
    file.write_text(text.replace(old, without("-")))


def test_page(page: Path, options: argparse.Namespace) -> bool:
    """Stops at the first mismatch, because later blocks build on earlier ones."""
    begun, text, name = time.monotonic(), page.read_text(), os.path.relpath(page)
    changes: list[tuple[re.Match[str], str]] = []
    failure = ""
    with tempfile.TemporaryDirectory(prefix="manual-") as temporary:
        reader = Reader(Path(temporary).resolve(), options)
        for block in BLOCK.finditer(text):
            try:
                changes.append((block, reader.follow(block[1], block[2].strip(), block[3])))
            except (Mismatch, OSError) as error:
                line = text.count("\n", 0, block.start()) + 1
                failure = f"WRONG  {name}:{line}: {error}"
                break
    if options.update:
        # The page may have been edited in the meantime.
        text, position = page.read_text(), 0
        for block, new in changes:
            if (found := text.find(block[0], position)) >= 0:
                position = found + block.start(3) - block.start()
                text = text[:position] + new + text[position + len(block[3]):]
        page.write_text(text)
    print(failure or f"right  {name}: {len(changes)} blocks, {time.monotonic() - begun:.0f} s", flush=True)
    return not failure


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("assay", type=lambda name: Path(shutil.which(name) or name).resolve(), help="the program")
    parser.add_argument("pages", nargs="*", type=Path, help="default: all pages with marked blocks")
    parser.add_argument("--update", action="store_true", help="replace shown output that does not match by the real output")
    parser.add_argument("--slow", action="store_true", help="also run the blocks that are marked `slow`")
    parser.add_argument("--jobs", type=int, default=5, help="pages side by side (default: 5)")
    options = parser.parse_intermixed_args()
    if not options.assay.is_file():
        parser.error(f"there is no program {options.assay}")
    pages = options.pages or [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
    pages = [page for page in pages if BLOCK.search(page.read_text())]
    if not pages:
        parser.error("no page has a marked block")
    with ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(lambda page: test_page(page, options), pages))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
