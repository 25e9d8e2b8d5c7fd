#!/usr/bin/env python3
"""Writes the licences and notices of everything in the static programs to a folder.

    .ci/licences/collect.py FOLDER

The texts come from the crates, the Rust toolchain and the packages of Debian or Ubuntu that a build on this machine uses.
Fails if a crate has no text, or needs a licence that the wheel's metadata does not name.
"""

import json
import os
import re
import shutil
import subprocess
import sys
import tomllib
from pathlib import Path
from typing import Any, NoReturn

ROOT = Path(__file__).resolve().parents[2]
PYPROJECT = ".ci/wheel/pyproject.toml"
COMMON_LICENCES = Path("/usr/share/common-licenses")
NOTICE_NAME = re.compile(r"(?i)\b((un)?licen[cs]es?|copying|copyright|notices?)\b")
COPYRIGHT_COMMENT = re.compile(r"(?m)^[ /*#;@]+(Copyright (?:\(c\) )?\d.*?)[ */]*$")
# These entries of the metadata are for glibc and libgcc. A crate under one of them would need more than a notice.
COPYLEFT = re.compile(r"GPL|LicenseRef")

Crate = dict[str, Any]


def fail(message: str) -> NoReturn:
    sys.exit(f"licences: {message}")


def run(*command: str) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout.strip()


def read(path: Path) -> str:
    return path.read_text(encoding="utf-8", errors="replace").strip("\n")


def is_allowed(expression: str, licences: set[str]) -> bool:
    """Whether these licences suffice for an SPDX expression. Old crates write `/` for OR."""
    while group := re.search(r"\(([^()]*)\)", expression):
        expression = expression.replace(group[0], min(licences) if is_allowed(group[1], licences) else "refused")
    choices = re.split(r" OR |/", expression)
    return any(all(part.strip() in licences for part in choice.split(" AND ")) for choice in choices)


def linked_crates(target: str) -> list[Crate]:
    # `cargo metadata` alone would add the crates that only the features of tests need.
    tree = run("cargo", "tree", "--locked", "--package=assay", "--package=assay-server", f"--target={target}",
               "--edges=normal", "--prefix=none", "--format={p}")
    linked = {tuple(line.split()[:2]) for line in tree.splitlines()}
    metadata = json.loads(run("cargo", "metadata", "--locked", "--format-version=1", f"--filter-platform={target}"))
    return [crate for crate in metadata["packages"]
            if (crate["name"], "v" + crate["version"]) in linked and crate["id"] not in metadata["workspace_members"]]


def crate_texts(crate: Crate, standard_texts: Path) -> dict[str, str]:
    """The licences and notices of a crate by their titles, including those of code that it bundles."""
    folder = Path(crate["manifest_path"]).parent
    files = sorted(path for path in folder.rglob("*") if path.is_file())
    texts = {str(path.relative_to(folder)): read(path) for path in files
             if path.suffix != ".rs" and NOTICE_NAME.search(str(path.relative_to(folder)).replace("_", "-"))}
    if not any(Path(name).parent.name.lower() in ("", "licenses") for name in texts):
        standard = next((name for name in ("Apache-2.0", "MIT") if is_allowed(crate["license"], {name})), None)
        if standard is None:
            fail(f"{crate['name']} has no licence file, and no standard text fits {crate['license']}; ask its authors for one")
        holders = ", ".join(crate["authors"]) or f"the authors of {crate['name']}"
        text = read(standard_texts / f"{standard}.txt").replace("<year> <copyright holders>", holders)
        texts[f"standard text of {standard}, since the crate has no licence file"] = text
    # A crate with C code, such as ring, names the holders of its copyrights at the top of each file.
    if crate["links"]:
        sources = (read(path) for path in files if path.suffix in (".c", ".h", ".S", ".pl", ".rs"))
        if lines := {line for source in sources for line in COPYRIGHT_COMMENT.findall(source)}:
            texts["copyright notices in the source files"] = "\n".join(sorted(lines))
    return texts


def describe_crates(crates: list[Crate], standard_texts: Path) -> str:
    declared = tomllib.loads(read(ROOT / PYPROJECT))["project"]["license"].split(" AND ")
    allowed = {licence for licence in declared if not COPYLEFT.search(licence)}
    parts = []
    first_use: dict[str, str] = {}
    for crate in crates:
        name = f"{crate['name']} {crate['version']}"
        if not is_allowed(crate["license"] or "", allowed):
            fail(f"{name} has the licence {crate['license']}; drop the crate, or add a permissive licence to {PYPROJECT}")
        parts.append(f"{'=' * 80}\n{name}\nLicence: {crate['license']}\nSource: {crate['repository'] or 'crates.io'}")
        if crate["authors"]:
            parts[-1] += f"\nAuthors: {', '.join(crate['authors'])}"
        for title, text in crate_texts(crate, standard_texts).items():
            place = f"{name}: {title}"
            first = first_use.setdefault(" ".join(text.split()), place)
            parts.append(f"--- {place}\n\n" + (text if first == place else f"The same text as {first}."))
    return "\n\n".join(parts) + "\n"


def describe_library(name: str, archive: str, out: Path) -> dict[str, str]:
    """Copies the notices of the package that owns a static library, and returns its fields for NOTICE.in."""
    path = Path(run("cc", f"-print-file-name={archive}")).resolve()
    package = run("dpkg-query", "--search", str(path)).split(": ")[0]
    version, source = run("dpkg-query", "--show", "--showformat=${Version} ${source:Package}=${source:Version}", package).split()
    shutil.copyfile(f"/usr/share/doc/{package.split(':')[0]}/copyright", out / f"{name}.txt")
    system = run("sh", "-c", '. /etc/os-release && echo "$PRETTY_NAME"')
    return {name: f"{package} {version} of {system}", f"{name}_source": source}


def main() -> None:
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        sys.exit(__doc__)
    if not shutil.which("dpkg-query"):
        fail("the notices of glibc and libgcc come from dpkg, which this machine lacks; build on Debian or Ubuntu")
    out = Path(sys.argv[1])
    out.mkdir(parents=True, exist_ok=True)
    target = run("rustc", "--print", "host-tuple")
    rust = Path(run("rustc", "--print", "sysroot")) / "share/doc/rust"
    if not (rust / "COPYRIGHT-library.html").exists():
        fail(f"{rust} lacks the notices of the standard library; use a toolchain of rustup")

    copies = {name: ROOT / name for name in ("LICENSE-APACHE", "LICENSE-MIT")}
    copies |= {name: rust / "licenses" / name for name in ("Apache-2.0.txt", "LLVM-exception.txt", "Unicode-3.0.txt")}
    copies |= {"rust.html": rust / "COPYRIGHT-library.html"}
    copies |= {"LGPL-2.1.txt": COMMON_LICENCES / "LGPL-2.1", "GPL-3.0.txt": COMMON_LICENCES / "GPL-3"}
    for name, source in copies.items():
        shutil.copyfile(source, out / name)
    crates = linked_crates(target)
    (out / "crates.txt").write_text(describe_crates(crates, rust / "licenses"), encoding="utf-8")
    notice = read(Path(__file__).with_name("NOTICE.in")).format(
        version=tomllib.loads(read(ROOT / "Cargo.toml"))["workspace"]["package"]["version"],
        # The context of a docker build has no history.
        commit=run("git", "rev-parse", "--short=12", "HEAD") if (ROOT / ".git").exists() else "unknown",
        target=target,
        rustc=run("rustc", "--version"),
        crates=len(crates),
        source_file=f"assay-{os.uname().machine}-linux.glibc-source.deb",
        **describe_library("glibc", "libc.a", out),
        **describe_library("libgcc", "libgcc_eh.a", out),
    )
    (out / "NOTICE.txt").write_text(notice + "\n", encoding="utf-8")


if __name__ == "__main__":
    main()
