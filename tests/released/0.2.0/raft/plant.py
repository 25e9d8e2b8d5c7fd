#!/usr/bin/env python3
"""Copies the Raft store into a new folder, and plants one bug in the copy."""

import argparse
import shutil
import tomllib
from pathlib import Path

HERE = Path(__file__).resolve().parent
BUGS: dict[str, list[dict[str, str]]] = tomllib.loads((HERE / "bugs.toml").read_text())


def plant(bug: str, folder: Path) -> None:
    """`none` plants no bug."""
    shutil.copytree(HERE / "store", folder, ignore=shutil.ignore_patterns("__pycache__"))
    for edit in BUGS.get(bug, []):
        file = folder / edit["file"]
        text = file.read_text()
        if text.count(edit["old"]) != 1:
            raise SystemExit(f"{bug} no longer fits store/{file.name}, which must have this text exactly once:\n{edit['old']}")
        file.write_text(text.replace(edit["old"], edit["new"]))


def bug_name(word: str) -> str:
    """Accepts a name, or a number, which does not give the bug away."""
    name = {str(number): name for number, name in enumerate(BUGS, 1)}.get(word, word)
    if name != "none" and name not in BUGS:
        raise argparse.ArgumentTypeError(f"choose none, a number from 1 to {len(BUGS)}, or one of {', '.join(BUGS)}")
    return name


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("bug", type=bug_name, help="a number or a name from README.md, or none")
    parser.add_argument("folder", type=Path)
    options = parser.parse_args()
    if options.folder.exists():
        parser.error(f"{options.folder} exists; remove it, or name another folder")
    plant(options.bug, options.folder)


if __name__ == "__main__":
    main()
