import os
import socket

import pytest
from assay_cluster import Cluster


@pytest.fixture
def cluster():
    bug = os.environ.get("BUG", "no")
    with Cluster("--system-file", "store.toml", "--own-client", "--env", f"BUG={bug}") as started:
        yield started


def ask(cluster, node, request):
    with socket.create_connection(cluster.address(node), timeout=5) as connection:
        connection.sendall(f"{request}\n".encode())
        status, *value = connection.makefile().readline().split()
    if status != "ok":
        raise OSError(status)
    return int(value[0]) if value else None


def write(cluster, node, key, value):
    cluster.record("write", key, value, node, lambda: ask(cluster, node, f"write {key} {value}"))


def read(cluster, node, key):
    cluster.record("read", key, None, node, lambda: ask(cluster, node, f"read {key}"))


def test_isolated_replica_gives_no_stale_read(cluster):
    write(cluster, "n1", "x", 1)
    cluster.do({"isolate": "n2"})
    write(cluster, "n1", "x", 2)
    read(cluster, "n2", "x")
    cluster.do({"heal": "all"})
    read(cluster, "n3", "x")
    cluster.assert_valid()
