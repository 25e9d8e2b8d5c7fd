"""The plugin for pytest: a test that has started a cluster passes only with its verdict."""

from __future__ import annotations

import os
from collections.abc import Callable, Generator, Iterator

import pytest
from assay_cluster import Cluster, Errors, running, unread

_CLUSTERS = pytest.StashKey[list[Cluster]]()


@pytest.fixture
def start_cluster(request: pytest.FixtureRequest) -> Iterator[Callable[..., Cluster]]:
    """Starts a cluster, with the arguments of `Cluster`. The test fails unless the verdict at its end is `valid`."""
    clusters = request.node.stash.setdefault(_CLUSTERS, [])

    def start(*flags: str | os.PathLike[str], unknown: Errors = (), no_effect: Errors = ()) -> Cluster:
        clusters.append(Cluster(*flags, unknown=unknown, no_effect=no_effect))
        return clusters[-1]

    yield start
    # Those of a test whose body never ran.
    for cluster in clusters:
        cluster.abandon()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item: pytest.Item) -> Generator[None, object, object]:
    """Asks for the verdicts within the test, so that pytest reports a failure of the test, and no error of a fixture."""
    __tracebackhide__ = True
    # Other fixtures close their own clusters, which may serve several tests.
    of_fixtures = [cluster for cluster in running if cluster not in item.stash.get(_CLUSTERS, [])]

    def own() -> list[Cluster]:
        return [cluster for cluster in running if cluster not in of_fixtures]

    unread.clear()
    try:
        result = yield
        for cluster in own():
            cluster.close()
        if unread:
            raise AssertionError(f"the test has not looked at this verdict; compare its field `verdict`\n\n{unread.popitem()[1]}")
        return result
    finally:
        for cluster in own():
            cluster.abandon()
