"""touched.py REV: prints the parts that the changes since a commit can affect, uncommitted ones too.

A part is a crate, `manual` or `mutants`. A file whose users are unknown affects `all`.
"""

import json
import subprocess
import sys
from pathlib import Path

# By the start of a path. The crate `tests` reads every source and page, so any change affects it.
FURTHER_USERS = {
    "README.md": {"manual"},
    "ARCHITECTURE.md": {"manual"},
    "docs/": {"manual", "assay"},
    "examples/": {"assay-external"},
    "docker-compose.yml": {"assay-remote"},
    "workloads/fuzz/": {"assay-load"},
    "workloads/src/mutants/": {"mutants"},
    "workloads/src/cli/": {"mutants"},
}


def output(*command: str) -> str:
    done = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode:
        sys.exit(2)
    return done.stdout


def users(file: Path, crates: dict[Path, str]) -> set[str]:
    # Beside the tests of the whole system, this folder has files that other crates and stages use.
    if file.parts[0] == "tests" and file.parts[1] != "e2e":
        return {"all"}
    owner = [crates[folder] for folder in file.parents if folder in crates][:1]
    further = [parts for start, parts in FURTHER_USERS.items() if str(file).startswith(start)]
    return set(owner).union(*further) or {"all"}


def main() -> None:
    changed = output("git", "diff", "-z", "--name-only", "--no-renames", "--end-of-options", sys.argv[1], "--")
    changed += output("git", "ls-files", "-z", "--others", "--exclude-standard")
    metadata = json.loads(output("cargo", "metadata", "--no-deps", "--format-version", "1"))
    packages = metadata["packages"]
    crates = {Path(one["manifest_path"]).parent.relative_to(metadata["workspace_root"]): one["name"] for one in packages}
    touched = {"tests"}.union(*(users(Path(name), crates) for name in changed.split("\0") if name))
    while more := {one["name"] for one in packages if any(used["name"] in touched for used in one["dependencies"])} - touched:
        touched |= more
    print(*sorted(touched))


main()
