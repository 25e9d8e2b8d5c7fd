"""Draws the history of concurrent clients on a store that is sound, or that loses data."""

from collections.abc import Callable
from dataclasses import dataclass
from itertools import count
from random import Random
from typing import Any

from objects import Draw, Object, Refusal, Request

FEW_KEYS = 2
CALLS_PER_KEY = 8
# The number of reads of a whole collection, if the collections are few and so grow with the history.
WHOLE_READS = 20
# A broken store forgets every tenth object after this share of the calls, and again before the final reads.
LOSS_AT = 0.8


@dataclass(frozen=True)
class Shape:
    has_many_keys: bool
    clients: int
    timeouts: float  # as a share of the calls
    is_broken: bool

    def __str__(self) -> str:
        keys = "many keys" if self.has_many_keys else "few keys"
        timeouts = ", timeouts" if self.timeouts else ""
        return f"{'broken' if self.is_broken else 'sound'}, {keys}, {self.clients} at once{timeouts}"


@dataclass
class Call:
    process: int
    f: str
    key: str | None
    value: Any
    start: int
    end: int = 0
    outcome: str = ""  # empty until the store has handled the call
    answer: Any = None
    error: str | None = None


class Store:
    def __init__(self, new: Callable[[], Object], keys: int) -> None:
        self.new = new
        names: list[str | None] = [None] if new().is_whole_store or keys == 1 else [f"k{key}" for key in range(keys)]
        self.names, self.objects = names, {name: new() for name in names}

    def handle(self, call: Call) -> None:
        try:
            call.outcome, call.answer = "ok", self.objects[call.key].answer(call.f, call.value)
        except Refusal as refusal:
            call.outcome, call.error = "fail", str(refusal)

    def lose_data(self) -> None:
        self.objects.update((name, self.new()) for name in self.names[::10])


def draw_calls(new: Callable[[], Object], shape: Shape, size: int, seed: int, few_keys: int = FEW_KEYS) -> list[Call]:
    """Returns `size` calls and the final reads, in order of their start."""
    random, clock, processes = Random(seed), count(1), count(shape.clients)
    keys = size // CALLS_PER_KEY if shape.has_many_keys else few_keys
    draw = Draw(random, 0.3 if shape.has_many_keys else WHOLE_READS / size, keys)
    store, calls = Store(new, keys), list[Call]()
    clients = list(range(shape.clients))
    open_calls: dict[int, Call] = {}

    def begin(process: int, key: str | None, request: Request) -> Call:
        calls.append(Call(process, request[0], key, request[1], next(clock)))
        return calls[-1]

    while len(calls) < size or open_calls:
        client = random.randrange(shape.clients)
        call = open_calls.get(client)
        if call is None and len(calls) < size:
            key = random.choice(store.names)
            open_calls[client] = begin(clients[client], key, store.objects[key].request(draw))
            if shape.is_broken and len(calls) == int(size * LOSS_AT):
                store.lose_data()
        elif call and draw.chance(shape.timeouts / 2):
            call.outcome, call.answer, call.error, call.end = "info", None, "timeout", next(clock)
            clients[client] = next(processes)
            del open_calls[client]
        elif call and not call.outcome:
            store.handle(call)
        elif call:
            open_calls.pop(client).end = next(clock)
    if shape.is_broken:
        store.lose_data()
    for key, one in store.objects.items():
        for request in one.final_reads(draw):
            call = begin(clients[0], key, request)
            store.handle(call)
            call.end = next(clock)
    return calls
