import os
import socket

import pytest
from assay_cluster import Cluster, UnknownOutcome


@pytest.fixture
def cluster():
    bug = os.environ.get("BUG", "no")
    # Only these errors of the client leave the outcome of a request unknown. Any other one fails the test.
    errors = (ConnectionError, socket.timeout)
    with Cluster("--system-file", "store.toml", "--own-client", "--env", f"BUG={bug}", unknown=errors) as started:
        yield started


def ask(cluster, node, request):
    with socket.create_connection(cluster.address(node), timeout=5) as connection:
        connection.sendall(f"{request}\n".encode())
        words = connection.makefile().readline().split()
    if words[:1] != ["ok"]:
        raise UnknownOutcome(words)
    return int(words[1]) if words[1:] else None


def write(cluster, node, key, value):
    cluster.record("write", key, value, node, lambda: ask(cluster, node, f"write {key} {value}"))


def read(cluster, node, key):
    cluster.record("read", key, None, node, lambda: ask(cluster, node, f"read {key}"))


def test_restarted_replica_gives_no_stale_read(cluster):
    write(cluster, "n1", "x", 1)
    cluster.do({"kill": "n2"})
    write(cluster, "n1", "x", 2)
    cluster.do({"heal": "all"})
    read(cluster, "n2", "x")
    read(cluster, "n3", "x")
    cluster.assert_valid()
