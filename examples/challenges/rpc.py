"""Requests that wait for their answers, for nodes that run with threads."""

import queue
from collections.abc import Callable
from typing import Any

from maelstrom import Json, Node

TIMEOUT_SECONDS = 2


def call(node: Node, dest: str, body: Json, expected_error: int = -1) -> Json:
    """Returns the body of the answer. Raises an exception after a timeout or an unexpected error."""
    answers: queue.SimpleQueue[Json] = queue.SimpleQueue()
    node.ask(dest, body, answers.put)
    answer = answers.get(timeout=TIMEOUT_SECONDS)
    if answer["type"] == "error" and answer["code"] != expected_error:
        raise RuntimeError(f"{dest} answered {answer}")
    return answer


def get(node: Node, service: str, key: str, default: Any) -> Any:
    return call(node, service, {"type": "read", "key": key}, expected_error=20).get("value", default)


def update(node: Node, service: str, key: str, default: Any, change: Callable[[Any], Any]) -> Any:
    """Changes a value atomically, and returns the old one."""
    while True:
        old = get(node, service, key, default)
        cas = {"type": "cas", "key": key, "from": old, "to": change(old), "create_if_not_exists": True}
        if call(node, service, cas, expected_error=22)["type"] == "cas_ok":
            return old
