"""Finds the values and the numbers in requests and answers, and changes their form."""

from bisect import bisect_left
from collections.abc import Callable
from decimal import Decimal
from typing import Any

from maelstrom import Json

Change = Callable[[Any], Any]
# The paths, in answers, of the values that clients have written. `*` stands for each element.
VALUES = ["echo", "value", "element", "previous", "txn * 2", "msgs * * 1", "balances", "objects *", "rows", "again", "changes * 1"]
# The paths of the numbers that the store chooses: in answers, and in requests.
NUMBERS = {
    "unique-ids": (["id"], []),
    "kafka": (["offset", "offsets *", "msgs * * 0"], ["offsets *"]),
    "change-stream": (["changes * 0"], ["cursor"]),
    "fencing": (["token"], ["token"]),
    "consumer-group": (["receipt"], ["receipt"]),
}
EPOCHS = (["messages * 1"], ["messages * 1"])


def change_at(node: Any, path: list[str], change: Change) -> Any:
    """Returns a copy in which each scalar at or below the path is changed."""
    step = path[0] if path else "*"
    if isinstance(node, dict):
        return {key: change_at(item, path[1:], change) if step in ("*", key) else item for key, item in node.items()}
    if isinstance(node, list):
        return [change_at(item, path[1:], change) if step in ("*", str(at)) else item for at, item in enumerate(node)]
    return node if path or node is None else change(node)


def change_all(body: Json, paths: list[str], change: Change) -> Json:
    for path in paths:
        body = change_at(body, path.split(), change)
    return body


def change_values(answer: Json, change: Change) -> Json:
    return change_all(answer, [*VALUES, "messages * 0" if answer["type"] == "consume_ok" else "messages"], change)


# These forms keep the order of the numbers.
def fraction(number: int) -> Decimal:
    return Decimal(repr(1798630270.1215363 + number / 137))


def long_fraction(number: int) -> Decimal:
    return Decimal(f"1798630270.00000000000000000{number:07}1")


def string(number: int) -> str:
    return f"{number:07}-0"


def wide(number: int) -> int:
    return 2**127 + number


def sparse(number: int) -> int:
    return 2**62 + 1001 * number


def number_of(form: Change, value: Any) -> int:
    """The least number whose form is not below the value."""
    return 0 if value == 0 else bisect_left(range(10**7), value, key=form)
