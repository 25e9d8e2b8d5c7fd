"""The package's plugin for pytest: the fixture `start_cluster`, and support for copies of the modules that `assay init` wrote.

pytest loads this file in every run, so it must work with pytest 6.2 and pluggy 0.13. It must not import `assay_cluster` before a test
does, because the package's module would then hide the test's own copy. The plugin that asks for the verdicts is in `assay_cluster`.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from assay_cluster import Cluster, Errors

_MODULES = ("assay_cluster", "assay_model", "maelstrom")


class _CopyFinder:
    """Prefers a project's copy of a module to the package's, in every import mode of pytest."""

    def __init__(self) -> None:
        # The folder of the test file that is being collected, if any.
        self.beside_test: list[str] = []

    def find_spec(self, name: str, path: object = None, target: object = None) -> ModuleSpec | None:
        if name not in _MODULES:
            return None
        for folder in [*sys.path, *self.beside_test]:
            if os.path.exists(os.path.join(folder, "assay_pytest.py")):
                continue
            spec = PathFinder.find_spec(name, [folder])
            # A mere folder of that name has no origin.
            if spec and spec.origin:
                return spec
        return None


_finder = _CopyFinder()
# Before the import hook of pytest, which claims the modules of all plugins.
sys.meta_path.insert(0, _finder)


def pytest_collectstart(collector: pytest.Collector) -> None:
    if not isinstance(collector, pytest.Module):
        return
    folder = Path(getattr(collector, "path", None) or collector.fspath).parent  # type: ignore[attr-defined, unused-ignore]
    _finder.beside_test = [str(folder)]


@pytest.fixture
def start_cluster() -> Callable[..., Cluster]:
    """Starts a cluster, with the arguments of `Cluster`. The test fails unless the verdict at its end is `valid`."""

    # `assay_cluster` looks for the name of this function on the call stack.
    def start(*flags: str | os.PathLike[str], unknown: Errors = (), no_effect: Errors = ()) -> Cluster:
        from assay_cluster import Cluster

        return Cluster(*flags, unknown=unknown, no_effect=no_effect)

    return start
