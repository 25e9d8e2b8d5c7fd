"""Sequential objects, one class for each family of specs. They draw requests and give the right answers."""

from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from itertools import count
from random import Random
from typing import Any

Request = tuple[str, Any]


@dataclass
class Draw:
    random: Random
    # The share of reads of a whole collection. It falls as collections grow, so that a file grows only with its calls.
    whole_reads: float
    # The number of registers, lists or logs within one object.
    width: int
    values: "count[int]" = field(default_factory=lambda: count(1))

    def value(self) -> int:
        return next(self.values)

    def chance(self, share: float) -> bool:
        return self.random.random() < share


class Refusal(Exception):
    """The error of a call that had no effect."""


class Object:
    # Whether one object holds all keys, since a call may touch several.
    is_whole_store = False

    def request(self, draw: Draw) -> Request:
        raise NotImplementedError

    def answer(self, f: str, value: Any) -> Any:
        raise NotImplementedError

    def final_reads(self, draw: Draw) -> list[Request]:
        return [("read", None)]


class Register(Object):
    value: int | None = None

    def request(self, draw: Draw) -> Request:
        if self.value is not None and draw.chance(0.2):
            return "cas", [self.value, draw.value()]
        return ("write", draw.value()) if draw.chance(0.5) else ("read", None)

    def answer(self, f: str, value: Any) -> Any:
        if f == "read":
            return self.value
        if f == "cas" and value[0] != self.value:
            raise Refusal("precondition_failed")
        self.value = value[1] if f == "cas" else value
        return value


class Versioned(Object):
    value: int | None = None
    version = 0

    def request(self, draw: Draw) -> Request:
        return ("put", {"value": draw.value(), "version": self.version}) if draw.chance(0.5) else ("get", None)

    def answer(self, f: str, value: Any) -> Any:
        if f == "put":
            if value["version"] != self.version:
                raise Refusal("precondition_failed")
            self.value, self.version = value["value"], self.version + 1
        return {"value": self.value, "version": self.version}

    def final_reads(self, draw: Draw) -> list[Request]:
        return [("get", None)]


class Registers(Object):
    is_whole_store = True
    write = "w"

    def __init__(self) -> None:
        self.values: dict[int, Any] = {}

    def request(self, draw: Draw) -> Request:
        read, written = (draw.random.randrange(draw.width) for _ in range(2))
        return "txn", [["r", read, None], [self.write, written, draw.value()]]

    def answer(self, f: str, value: Any) -> Any:
        return [[name, key, self.step(name, key, argument)] for name, key, argument in value]

    def step(self, name: str, key: int, argument: Any) -> Any:
        if name != "r":
            self.values[key] = argument
        return self.values.get(key)

    def final_reads(self, draw: Draw) -> list[Request]:
        return [("txn", [["r", key, None]]) for key in range(draw.width)]


class Lists(Registers):
    write = "append"

    def request(self, draw: Draw) -> Request:
        f, steps = super().request(draw)
        return f, steps if draw.chance(draw.whole_reads) else steps[1:]

    def step(self, name: str, key: int, argument: Any) -> Any:
        if name == "r":
            return list(self.values.get(key, []))
        self.values.setdefault(key, []).append(argument)
        return argument


class LongFork(Registers):
    def __init__(self) -> None:
        super().__init__()
        self.newest = 0

    def request(self, draw: Draw) -> Request:
        if draw.chance(0.5):
            self.newest = draw.value()
            return "write", [["w", self.newest, 1]]
        first = self.newest - self.newest % 2
        return "read", [["r", first, None], ["r", first + 1, None]]

    def final_reads(self, draw: Draw) -> list[Request]:
        return []


class Set(Object):
    def __init__(self) -> None:
        self.elements: set[int] = set()

    def request(self, draw: Draw) -> Request:
        return ("read", None) if draw.chance(draw.whole_reads) else ("add", draw.value())

    def answer(self, f: str, value: Any) -> Any:
        if f == "read":
            return sorted(self.elements)
        self.elements.add(value)
        return value


class Members(Set):
    """Elements come and go, so the set stays small."""

    def request(self, draw: Draw) -> Request:
        if self.elements and draw.chance(0.6):
            return draw.random.choice(["remove", "remove", "contains"]), min(self.elements)
        return ("read", None) if draw.chance(0.2) else ("add", draw.value())

    def answer(self, f: str, value: Any) -> Any:
        if f == "read":
            return sorted(self.elements)
        was_there = value in self.elements
        if f == "add":
            self.elements.add(value)
        elif f == "remove":
            self.elements.discard(value)
        return was_there != (f == "add")


class Counter(Object):
    total = 0

    def request(self, draw: Draw) -> Request:
        return ("add", draw.random.randint(1, 5)) if draw.chance(0.6) else ("read", None)

    def answer(self, f: str, value: Any) -> Any:
        self.total += value or 0
        return self.total if f == "read" else value


class Queue(Object):
    put, take = "enqueue", "dequeue"

    def __init__(self) -> None:
        self.elements: deque[int] = deque()

    def request(self, draw: Draw) -> Request:
        return (self.put, draw.value()) if draw.chance(0.6) else (self.take, None)

    def answer(self, f: str, value: Any) -> Any:
        if f == self.put:
            self.elements.append(value)
            return value
        if f == "drain":
            return [self.next() for _ in range(len(self.elements))]
        return self.next() if self.elements else None

    def next(self) -> int:
        return self.elements.popleft()

    def final_reads(self, draw: Draw) -> list[Request]:
        return [("drain", None)]


class Stack(Queue):
    put, take = "push", "pop"

    def next(self) -> int:
        return self.elements.pop()

    def final_reads(self, draw: Draw) -> list[Request]:
        return [("pop", None)] * (len(self.elements) + 1)


class Lock(Object):
    holder: int | None = None

    def request(self, draw: Draw) -> Request:
        return ("release", self.holder) if self.holder and draw.chance(0.5) else ("acquire", draw.value())

    def answer(self, f: str, value: Any) -> Any:
        if self.holder != (value if f == "release" else None):
            raise Refusal("precondition_failed")
        self.holder = value if f == "acquire" else None
        return value

    def final_reads(self, draw: Draw) -> list[Request]:
        return []


class Log(Object):
    def __init__(self) -> None:
        self.elements: list[int] = []

    def request(self, draw: Draw) -> Request:
        return ("append", draw.value()) if draw.chance(0.6) else ("read", draw.random.randint(0, len(self.elements)))

    def answer(self, f: str, value: Any) -> Any:
        if f == "read":
            return self.elements[value] if value < len(self.elements) else None
        self.elements.append(value)
        return len(self.elements) - 1

    def final_reads(self, draw: Draw) -> list[Request]:
        return [("read", max(len(self.elements) - 1, 0))]


class ConditionalLog(Log):
    def request(self, draw: Draw) -> Request:
        f, value = super().request(draw)
        return f, {"value": value, "version": len(self.elements)} if f == "append" else value

    def answer(self, f: str, value: Any) -> Any:
        if f == "read":
            return super().answer(f, value)
        if value["version"] != len(self.elements):
            raise Refusal("precondition_failed")
        super().answer(f, value["value"])
        return None


class Text(Object):
    text = ""

    def request(self, draw: Draw) -> Request:
        return ("get", None) if draw.chance(draw.whole_reads) else ("append", f"x{draw.value()}y")

    def answer(self, f: str, value: Any) -> Any:
        self.text += value or ""
        return value or self.text

    def final_reads(self, draw: Draw) -> list[Request]:
        return [("get", None)]


class Bank(Object):
    ACCOUNTS = 5

    def __init__(self) -> None:
        self.balances = [10**6] * self.ACCOUNTS

    def request(self, draw: Draw) -> Request:
        source, target = draw.random.sample(range(self.ACCOUNTS), 2)
        transfer = {"from": source, "to": target, "amount": draw.random.randint(1, 5)}
        return ("transfer", transfer) if draw.chance(0.5) else ("read", None)

    def answer(self, f: str, value: Any) -> Any:
        if f == "read":
            return {str(account): balance for account, balance in enumerate(self.balances)}
        self.balances[value["from"]] -= value["amount"]
        self.balances[value["to"]] += value["amount"]
        return value


class Ids(Object):
    is_whole_store = True
    last = 0

    def request(self, draw: Draw) -> Request:
        return "generate", None

    def answer(self, f: str, value: Any) -> Any:
        self.last += 1
        return self.last

    def final_reads(self, draw: Draw) -> list[Request]:
        return []


class Echo(Ids):
    def request(self, draw: Draw) -> Request:
        return "echo", draw.value()

    def answer(self, f: str, value: Any) -> Any:
        return value


class Rows(Ids):
    def __init__(self) -> None:
        self.keys: set[int] = set()

    def request(self, draw: Draw) -> Request:
        row = draw.value()
        return "insert", [row // 2, [row, None] if row % 2 else [None, row]]

    def answer(self, f: str, value: Any) -> Any:
        if value[0] in self.keys:
            raise Refusal("aborted")
        self.keys.add(value[0])
        return value


class Topics(Object):
    """Logs with one consumer, whose polls are the final reads."""

    is_whole_store = True

    def __init__(self) -> None:
        self.logs: dict[int, list[int]] = {}

    def request(self, draw: Draw) -> Request:
        return "send", [["send", draw.random.randrange(draw.width), draw.value()]]

    def answer(self, f: str, value: Any) -> Any:
        if f == "poll":
            return [["poll", {str(key): [list(entry) for entry in enumerate(log)] for key, log in self.logs.items()}]]
        [(_, key, message)] = value
        log = self.logs.setdefault(key, [])
        log.append(message)
        return [["send", key, [len(log) - 1, message]]]

    def final_reads(self, draw: Draw) -> list[Request]:
        return [("poll", [["poll"]])]


SPECS: dict[str, Callable[[], Object]] = {
    "register": Register,
    "multi-register": Registers,
    "rw-register": Registers,
    "append": Lists,
    "long-fork": LongFork,
    "set": Set,
    "g-set": Set,
    "members": Members,
    "counter": Counter,
    "linearizable-counter": Counter,
    "g-counter": Counter,
    "queue": Queue,
    "total-queue": Queue,
    "fifo-queue": Queue,
    "unordered-queue": Queue,
    "stack": Stack,
    "mutex": Lock,
    "try-lock": Lock,
    "log": Log,
    "conditional-log": ConditionalLog,
    "versioned-register": Versioned,
    "etag-register": Versioned,
    "strings": Text,
    "bank": Bank,
    "unique-ids": Ids,
    "echo": Echo,
    "g2": Rows,
    "kafka": Topics,
}
