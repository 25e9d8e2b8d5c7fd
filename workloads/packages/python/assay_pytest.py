"""The package's plugin for pytest: the fixture `start_cluster`, and support for copies of the modules that `assay init` wrote.

pytest loads this file in every run, so it must work with pytest 6.2 and pluggy 0.13. It must not import `assay_cluster` before a test
does, because the package's module would then hide the test's own copy. The plugin that asks for the verdicts is in `assay_cluster`.
"""

from __future__ import annotations

import importlib
import importlib.util
import os
import sys
from collections.abc import Callable, Generator, Iterator
from importlib.machinery import ModuleSpec, PathFinder
from pathlib import Path
from types import ModuleType
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from assay_cluster import Cluster, Errors

_MODULES = ("assay_cluster", "assay_model", "maelstrom")
_INSTALLED = Path(__file__).parent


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
    # The first release took any exception for an unknown outcome. Its tests need their copy even if another test has imported ours.
    copy, imported = folder / "assay_cluster.py", getattr(sys.modules.get("assay_cluster"), "__file__", None)
    if imported and Path(imported).parent == _INSTALLED and copy.is_file() and b"UnknownOutcome" not in copy.read_bytes():
        del sys.modules["assay_cluster"]


def _library() -> ModuleType:
    """The module that the tests import, unless it is a copy from before `start_cluster`."""
    module = importlib.import_module("assay_cluster")
    if hasattr(module, "running"):
        return module
    name = "_installed_assay_cluster"
    if name not in sys.modules:
        spec = importlib.util.spec_from_file_location(name, _INSTALLED / "assay_cluster.py")
        assert spec and spec.loader
        sys.modules[name] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(sys.modules[name])
    return sys.modules[name]


class _CopyWithoutPlugin:
    """Asks for the verdicts of a copy of `assay_cluster` that relies on the package for that."""

    def __init__(self) -> None:
        # The clusters of `start_cluster` in the current test.
        self.started: list[Cluster] = []
        # Other fixtures close their own clusters, which may serve several tests.
        self.of_fixtures: list[Cluster] = []

    def module(self) -> Any:
        module = sys.modules.get("assay_cluster")
        return module if hasattr(module, "running") and hasattr(module, "unread") and not hasattr(module, "HAS_PLUGIN") else None

    def open_clusters(self) -> list[Cluster]:
        return [cluster for cluster in getattr(self.module(), "running", ()) if cluster not in self.of_fixtures]

    @pytest.hookimpl(hookwrapper=True)
    def pytest_runtest_call(self) -> Generator[None, object, None]:
        self.of_fixtures = []
        if module := self.module():
            self.of_fixtures = [cluster for cluster in module.running if cluster not in self.started]
            module.unread.clear()
        yield
        for cluster in self.open_clusters():
            cluster.abandon()


_old_copy = _CopyWithoutPlugin()


def pytest_configure(config: pytest.Config) -> None:
    config.pluginmanager.register(_old_copy, "assay_pytest-old-copy")


@pytest.hookimpl(trylast=True)
def pytest_runtest_call() -> None:
    """Runs after the test, unless the test has raised an exception."""
    __tracebackhide__ = True
    for cluster in _old_copy.open_clusters():
        cluster.close()
    if unread := getattr(_old_copy.module(), "unread", None):
        raise AssertionError(f"the test has not looked at this verdict; compare its field `verdict`\n\n{unread.popitem()[1]}")


@pytest.fixture
def start_cluster() -> Iterator[Callable[..., Cluster]]:
    """Starts a cluster, with the arguments of `Cluster`. The test fails unless the verdict at its end is `valid`."""

    # `assay_cluster` looks for the name of this function on the call stack.
    def start(*flags: str | os.PathLike[str], unknown: Errors = (), no_effect: Errors = ()) -> Cluster:
        cluster = _library().Cluster(*flags, unknown=unknown, no_effect=no_effect)
        if _old_copy.module():
            _old_copy.started.append(cluster)
        return cluster

    yield start
    # Those of a test whose body never ran.
    while _old_copy.started:
        _old_copy.started.pop().abandon()
