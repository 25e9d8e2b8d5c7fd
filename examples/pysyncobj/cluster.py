"""Three nodes of PySyncObj for the confirming scripts: one process, TCP on the loopback address, and the default settings."""

import socket
import tempfile
import time
from collections.abc import Callable
from typing import Any

from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, replicated
from pysyncobj.transport import TCPTransport

# The addresses on one side of a partition.
isolated: set[str] = set()


class Transport(TCPTransport):
    def send(self, node: Any, message: Any) -> bool:
        return (self._selfNode.id in isolated) == (node.id in isolated) and super().send(node, message)


class Node(SyncObj):
    """A replicated list. A node runs only within `run`."""

    def __init__(self, address: str) -> None:
        path = f"{FOLDER.name}/{address}"
        conf = SyncObjConf(autoTick=False, bindAddress=address, journalFile=f"{path}.journal", fullDumpFile=f"{path}.dump")
        super().__init__(address, [other for other in ADDRESSES if other != address], conf, transportClass=Transport)
        self.items: list[object] = []

    @replicated
    def append(self, item: object) -> None:
        self.items.append(item)

    def submit(self, item: object) -> list[int]:
        """Returns a list that will receive the command's FAIL_REASON."""
        outcome: list[int] = []
        self.append(item, callback=lambda _, reason: outcome.append(reason))
        return outcome


def run(nodes: list[Node], until: Callable[[], object]) -> None:
    deadline = time.monotonic() + 60
    while time.monotonic() < deadline:
        for node in nodes:
            node.doTick(0.002)
            if until():
                return
    raise TimeoutError("the cluster did not reach the next step")


def elect(nodes: list[Node]) -> list[Node]:
    """Returns the nodes, the leader first, when all follow it."""
    run(nodes, lambda: any(all(node._getLeader() == leader.selfNode for node in nodes) for leader in nodes))
    return sorted(nodes, key=lambda node: not node._isLeader())


def commit(nodes: list[Node], item: object) -> None:
    """Appends through the first node, and returns as soon as that reports success."""
    outcome = nodes[0].submit(item)
    run(nodes, lambda: outcome)
    assert outcome == [FAIL_REASON.SUCCESS], outcome


def free_address(ip: str) -> str:
    with socket.create_server((ip, 0)) as listener:
        return f"{ip}:{listener.getsockname()[1]}"


FOLDER = tempfile.TemporaryDirectory()
ADDRESSES = [free_address(f"127.0.0.{number}") for number in (1, 2, 3)]
