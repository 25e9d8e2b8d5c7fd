"""The base class of Assay's models and workloads. It speaks version 1 of the protocol in docs/models.md."""

from __future__ import annotations

import gc
import json
import pickle
import sys
import traceback
from collections import OrderedDict
from collections.abc import Collection, Iterable
from random import Random
from typing import Any

Request = dict[str, Any]

# A walk ends at a longer state, so that its answer stays small.
_WALKED_STATE_CHARS = 1000


class Op:
    """A request with its answer."""

    f: str
    key: str | None
    input: Any
    output: Any
    outcome: str  # "ok"; "fail" if it had no effect; "info" if it may have one
    error: str | None
    process: int  # in `judge`, or with `uses_process`
    # Only in `judge`:
    id: int
    node: str | None
    invoked: int
    completed: int | None
    invoked_ns: int
    completed_ns: int | None
    final: bool

    def __init__(self, fields: dict[str, Any]) -> None:
        self.__dict__ = fields

    def __repr__(self) -> str:
        return json.dumps(self.__dict__)

    def precedes(self, other: Op) -> bool:
        """Whether this operation was over before the other one began."""
        return self.completed is not None and self.completed < other.invoked


class Anomaly:
    """A broken guarantee with the operations that prove it, the culprit last."""

    def __init__(self, text: str, *operations: Op) -> None:
        self.text, self.operations = text, [op.id for op in operations]


class Unknown:
    """Evidence that the history lacks."""

    def __init__(self, text: str) -> None:
        self.text = text


class Model:
    """Define `step`, `judge` or both for a guarantee, and `generate` and `final_reads` for a workload."""

    reads: Collection[str] = ()  # the functions that never change the state
    refusals: Collection[str] | None = None  # the errors that `step` judges; by default those of the codes 20, 21 and 22
    uses_process = False
    learns_late = False  # whether `learn` gets a request that timed out again, if its answer still comes
    # Set before `start`:
    random: Random
    nodes: list[str]
    first_key: int
    settings: dict[str, Any]

    def init(self) -> Any:
        """The initial state. States with the same `repr` are equal, whatever the order in a dict or set."""
        return None

    def step(self, state: Any, op: Op) -> Iterable[Any]:
        """Returns a list of the possible next states, or yields them; none if the answer is impossible. May change `state`."""
        raise NotImplementedError

    def part(self, op: Op) -> Any:
        """Each part, such as `op.key`, has a state of its own."""
        return None

    def is_read(self, op: Op) -> bool:
        return op.f in self.reads

    def describe_state(self, state: Any) -> str | None:
        return None

    def describe(self, op: Op) -> str | None:
        return None

    def judge(self, history: list[Op]) -> Iterable[Anomaly | Unknown]:
        raise NotImplementedError

    def start(self) -> None:
        """Prepares the workload."""

    def generate(self) -> Request:
        raise NotImplementedError

    def learn(self, op: Op) -> None:
        """Gets each request of the workload after its end."""

    def drain(self) -> Iterable[Request]:
        """Requests after the load. Called until there are none."""
        return []

    def final_reads(self) -> Iterable[Request]:
        return []

    def last_write(self) -> Request:
        """A write that proves that the store has recovered. Each node gets one, before the drain and the final reads."""
        for _ in range(1000):
            request = self.generate()
            if not self.is_read(_invocation(request)):
                return request
        raise ValueError("`generate` gave no write in 1000 calls; define `last_write`")

    def run(self) -> None:
        session, out = _Session(self), sys.stdout.buffer
        # Keeps `print` out of the protocol.
        sys.stdout = sys.stderr
        # Frequent collections would walk a long history again and again.
        gc.set_threshold(200_000)
        for line in sys.stdin.buffer:
            request, session.op = _DECODER.decode(line.decode()), None
            try:
                encode = _exact_json if request["type"] == "generate" else json.dumps
                answer = encode(getattr(session, request["type"])(request))
            except Exception as error:  # noqa: BLE001 - Assay reports every mistake of the model.
                traceback.print_exc(limit=-1)
                answer = json.dumps({"error": repr(error) + (f" for the operation {session.op}" if session.op else "")})
            out.write(answer.encode() + b"\n")
            out.flush()


class _Fraction(float):
    """A number that remembers its text. The store gets that back, also if it has more digits than a float."""

    text: str

    def __repr__(self) -> str:
        return self.text


def _parse_fraction(text: str) -> float:
    if repr(float(text)) == text:
        return float(text)
    number = _Fraction(text)
    number.text = text
    return number


_DECODER = json.JSONDecoder(parse_float=_parse_fraction)


def _exact_json(value: Any) -> str:
    if isinstance(value, _Fraction):
        return value.text
    if isinstance(value, dict):
        # JSON has its own spelling for keys such as None and True.
        names = (name if isinstance(name, str) else json.dumps(name) for name in value)
        return "{" + ",".join(f"{json.dumps(name)}:{_exact_json(item)}" for name, item in zip(names, value.values())) + "}"
    if isinstance(value, (list, tuple)):
        return "[" + ",".join(map(_exact_json, value)) + "]"
    return json.dumps(value)


def _invocation(request: Request) -> Op:
    fields = {name: value for name, value in request.items() if name != "type"}
    key = str(fields["key"]) if "key" in fields else None
    return Op({"f": request["type"], "key": key, "input": fields, "output": None, "outcome": "info", "error": None})


def _sorted_repr(value: Any) -> str:
    if isinstance(value, dict) and not isinstance(value, OrderedDict):
        return "{" + ", ".join(sorted(f"{key!r}: {_sorted_repr(item)}" for key, item in value.items())) + "}"
    if isinstance(value, (set, frozenset)) and value:
        return "{" + ", ".join(sorted(map(_sorted_repr, value))) + "}"
    if type(value) in (list, tuple):
        return ("[{}]" if type(value) is list else "({})").format(", ".join(map(_sorted_repr, value)))
    if type(value).__repr__ is object.__repr__:
        return type(value).__name__ + _sorted_repr(vars(value))
    return repr(value)


def _is_constant(value: Any) -> bool:
    return value is None or type(value) in (bool, int, float, str) or (type(value) is tuple and all(map(_is_constant, value)))


class _Session:
    """Has a method for each type of message."""

    def __init__(self, model: Model) -> None:
        self.model = model
        self.operations: list[Op] = []
        self.op: Op | None = None  # the current one, for errors
        # Only the text of a state is sent, since JSON has no tuples, sets or integer keys.
        self.states: dict[str, bytes] = {}

    def remember(self, state: Any) -> str:
        text = repr(state)
        if "{" in text or "<" in text:
            text = _sorted_repr(state)
        if text not in self.states:
            self.states[text] = pickle.dumps(state)
        return text

    def hello(self, _: Request) -> Request:
        model = self.model
        own = [name for name in ("step", "judge", "generate") if getattr(type(model), name) is not getattr(Model, name)]
        refusals = None if model.refusals is None else list(model.refusals)
        can = [*own, "split", "walk", "describe"]
        return {"version": 1, "can": can, "refusals": refusals, "process": model.uses_process, "late": model.learns_late}

    def split(self, request: Request) -> Request:
        parts, reads = [], []
        for fields in request["operations"]:
            self.op = Op(fields)
            parts.append(self.model.part(self.op))
            reads.append(bool(self.model.is_read(self.op)))
        return {"parts": parts, "reads": reads}

    def load(self, request: Request) -> Request:
        self.operations[request["first"] :] = map(Op, request["operations"])
        return {}

    def init(self, _: Request) -> Request:
        self.states.clear()
        return {"states": [self.remember(self.model.init())]}

    def step(self, request: Request) -> Request:
        return {"next": self.next_states(request["state"], request["operations"])}

    def walk(self, request: Request) -> Request:
        text, answers = request["state"], []
        for numbers in request["operations"]:
            answers.append(self.next_states(text, numbers))
            after = answers[-1][0]
            if len(after) != 1 or len(after[0]) > _WALKED_STATE_CHARS:
                break
            text = after[0]
        return {"next": answers}

    def next_states(self, text: str, numbers: list[int]) -> list[list[str]]:
        step, operations = self.model.step, self.operations
        state = pickle.loads(self.states[text])
        is_constant = _is_constant(state)
        answers: list[list[str]] = []
        for number in numbers:
            self.op = op = operations[number]
            states = step(state if is_constant else pickle.loads(self.states[text]), op)
            if type(states) is not list and not hasattr(states, "__next__"):
                raise TypeError(f"`step` must return a list of states, not {states!r}")
            answers.append([])
            for one in states:
                answers[-1].append(text if one is state and is_constant else self.remember(one))
        return answers

    def describe(self, request: Request) -> Request:
        return {
            "states": [self.model.describe_state(pickle.loads(self.states[text])) or text for text in request["states"]],
            "operations": [self.model.describe(self.operations[number]) for number in request["operations"]],
        }

    def judge(self, _: Request) -> Request:
        found = list(self.model.judge(self.operations))
        return {
            "anomalies": [vars(one) for one in found if isinstance(one, Anomaly)],
            "unknown": [one.text for one in found if not isinstance(one, Anomaly)],
        }

    def start(self, request: Request) -> Request:
        model = self.model
        model.random, model.nodes = Random(request["seed"]), request["nodes"]
        model.first_key, model.settings = request["first_key"], request["settings"]
        model.start()
        return {}

    def generate(self, request: Request) -> Request:
        model, stage = self.model, request["stage"]
        for fields in request["completed"]:
            self.op = Op(fields)
            model.learn(self.op)
        self.op = None
        if stage in ("load", "write"):
            requests = [model.generate() if stage == "load" else model.last_write()]
        else:
            requests = list(model.drain() if stage == "drain" else model.final_reads())
        return {"requests": requests, "reads": [bool(model.is_read(_invocation(one))) for one in requests]}
