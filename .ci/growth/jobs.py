"""The jobs of `assay check`: each spec, level and format, and a model in each language."""

import re
import subprocess
import tomllib
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cache, partial
from pathlib import Path
from random import Random

from formats import FORMATS, Format, json_events
from histories import FEW_KEYS, Shape, draw_calls
from measure import Usage, measure
from objects import SPECS

VALID, ANOMALY, UNKNOWN = 0, 1, 3
LEVELS_OF_QUORUMS = ["read-after-write", "read-your-writes", "monotonic-reads", "monotonic-writes", "writes-follow-reads", "session-guarantees"]


@dataclass(frozen=True)
class Setup:
    program: str
    folder: Path
    seed: int
    time_limit_s: int


@dataclass(frozen=True)
class Job:
    name: str
    run: Callable[[int], Usage]  # at a size
    statuses: tuple[int, ...]  # the exit statuses that are right
    # Whether the check is a search that can take exponential time. It may then give up within its limits.
    is_hard: bool = False


def check(setup: Setup, name: str, spec: str, shape: Shape, flags: Callable[[], list[str]], form: Format, keys: int = FEW_KEYS) -> Job:
    def run(size: int) -> Usage:
        (setup.folder / "history").write_text(form(draw_calls(SPECS[spec], shape, size, setup.seed, keys)))
        return measure([setup.program, "check", "--time-limit", f"{setup.time_limit_s}s", *flags(), "history"], setup.folder)

    # Some specs and levels allow the loss.
    statuses = (VALID, ANOMALY, UNKNOWN) if shape.is_broken else (VALID, UNKNOWN)
    return Job(f"{name}: {shape}", run, statuses, is_hard=shape.timeouts > 0)


def shapes(setup: Setup, name: str, has_many_keys: bool | None = None) -> Iterator[Shape]:
    """Yields a sound and a broken shape. The seed decides what the caller leaves open."""
    random = Random(f"{setup.seed} {name} {has_many_keys}")
    for is_broken in (False, True):
        many = random.random() < 0.5 if has_many_keys is None else has_many_keys
        yield Shape(many, random.choice([1, 3, 5]), random.choice([0, 0, 0.02]), is_broken)


def of_specs(setup: Setup) -> Iterator[Job]:
    for spec in SPECS:
        for shape in [*shapes(setup, spec, has_many_keys=False), *shapes(setup, spec, has_many_keys=True)]:
            yield check(setup, f"spec {spec}", spec, shape, ["--spec", spec].copy, json_events)


def of_levels(setup: Setup) -> Iterator[Job]:
    refusal = subprocess.run([setup.program, "check", "--explain", "?"], capture_output=True, text=True, check=False).stderr
    for level in refusal.partition("there are ")[2].strip().split(", "):
        specs = ["register", "set"] if level in LEVELS_OF_QUORUMS else ["append", "rw-register"]
        Random(f"{setup.seed} {level}").shuffle(specs)
        for spec, shape in zip(specs, shapes(setup, level)):
            yield check(setup, f"level {level} of {spec}", spec, shape, ["--spec", spec, "--level", level].copy, json_events)


def of_formats(setup: Setup) -> Iterator[Job]:
    for name, (form, spec) in FORMATS.items():
        for shape in shapes(setup, name):
            yield check(setup, f"format {name}", spec, shape, list, form)


@cache
def model(setup: Setup, language: str) -> list[str]:
    """Builds the model that `assay init` writes, and returns the flags that choose it."""
    file = setup.folder / language / "store.toml"
    said = subprocess.check_output([setup.program, "init", "--model", "--language", language, file], text=True)
    for build in re.findall(r"^build: (.*)", said, re.MULTILINE):
        subprocess.run(["sh", "-ec", build], check=True, capture_output=True)
    [workload] = tomllib.loads(file.read_text())["workloads"].values()
    return ["--model", str(file.parent / workload["model"])]


def of_models(setup: Setup) -> Iterator[Job]:
    for language in ("python", "go", "rust"):
        for shape in shapes(setup, language, has_many_keys=False):
            yield check(setup, f"model in {language}", "versioned-register", shape, partial(model, setup, language), json_events, keys=1)
