"""Tests the ready models on simulated runs of examples/program/models_node.py. ASSAY_ROUNDS is the number of seeds."""

import heapq
import os
import sys
import unittest
from collections.abc import Callable, Iterator
from functools import partial
from itertools import count, product
from pathlib import Path
from random import Random
from typing import Any
from unittest.mock import patch

sys.path += [str(Path(__file__).resolve().parents[1] / "examples" / folder) for folder in ("models", "program")]

from assay_model import Anomaly, Model, Op, Request, _invocation
from change_stream import ChangeStream
from consumer_group import ConsumerGroup
from fencing import Fencing
from models_node import BUGS, Store
from objects import Objects
from predicates import Predicates
from single_node import Refusal

MODELS: dict[str, type[Model]] = dict(zip(BUGS, [Objects, Predicates, ChangeStream, Fencing, ConsumerGroup]))
SEEDS = range(int(os.environ.get("ASSAY_ROUNDS", "2")))
ERRORS = {11: "temporarily_unavailable", 20: "key_does_not_exist", 22: "precondition_failed"}


class Run:
    """Concurrent clients in simulated time. A request that times out takes effect soon, late or never."""

    def __init__(self, workload: str, seed: int = 0, bug: str = "sound", faults: float = 0.05) -> None:
        self.random, self.faults, self.now, self.ticks = Random(f"run {seed}"), faults, 0.0, count()
        self.answer: Callable[[Request], Request] = Store(bug, lambda: self.now).answer
        self.events: list[tuple[float, int, Callable[[], None]]] = []
        self.history: list[Op] = []
        self.model = MODELS[workload]()
        self.model.random, self.model.first_key, self.model.settings = Random(seed), 1000 * seed, {}
        self.model.start()

    def clock(self) -> Any:
        return patch("fencing.monotonic_ns", lambda: self.now * 1e9)

    def sleep(self, seconds: float) -> None:
        end = self.now + seconds
        while self.events and self.events[0][0] <= end:
            self.now, _, action = heapq.heappop(self.events)
            action()
        self.now = end

    def send(self, request: Request, final: bool) -> None:
        op = _invocation(request)
        op.id, op.final, op.completed, op.completed_ns = len(self.history), final, None, None
        op.invoked, op.invoked_ns = next(self.ticks), int(self.now * 1e9)
        self.history.append(op)
        fault = self.random.choice(["soon", "late", "never", "refused"]) if self.random.random() < self.faults else None
        result: dict[str, Any] = {"outcome": "fail", "error": ERRORS[11]}

        def apply() -> None:
            try:
                if fault not in ("never", "refused"):
                    result.update(output=self.answer(request), outcome="ok", error=None)
            except Refusal as refusal:
                result.update(error=ERRORS[refusal.args[0]])

        def complete() -> None:
            if fault in (None, "refused"):
                vars(op).update(result, completed=next(self.ticks), completed_ns=int(self.now * 1e9))
            self.model.learn(op)

        latency = self.random.uniform(0, 0.03)
        for delay, action in (self.random.uniform(0, 0.5 if fault == "late" else latency), apply), (latency, complete):
            heapq.heappush(self.events, (self.now + delay, next(self.ticks), action))

    def load(self, requests: int = 800) -> "Run":
        with self.clock():
            for _ in range(requests):
                self.send(self.model.generate(), False)
                self.sleep(0.005)
            self.sleep(0.5)
        return self

    def last_requests(self) -> Iterator[Request]:
        while requests := self.model.drain():
            yield from requests
        yield from self.model.final_reads()
        yield self.model.last_write()

    def finish(self, faults: float = 0) -> str:
        """The verdict, followed by the findings."""
        self.faults = faults
        with patch("time.sleep", self.sleep), self.clock():
            for request in self.last_requests():
                self.send(request, True)
                self.sleep(0.03)
        found = list(type(self.model)().judge(self.history))
        anomalies = [one for one in found if isinstance(one, Anomaly)]
        assert all(0 < len(one.operations) <= 6 for one in anomalies)
        return " ".join(["anomaly" if anomalies else "unknown" if found else "valid", *(one.text for one in found)])


def refuse(code: int, request: Request) -> Request:
    raise Refusal(code)


class ReadyModels(unittest.TestCase):
    def test_sound_store_is_valid(self) -> None:
        for case in product(MODELS, SEEDS):
            self.assertEqual(Run(*case).load().finish(), "valid", case)

    def test_frequent_timeouts_are_no_anomaly(self) -> None:
        for case in product(MODELS, SEEDS):
            self.assertNotRegex(Run(*case, faults=0.4).load().finish(0.4), "^anomaly", case)

    def test_each_bug_is_found(self) -> None:
        for workload, seed in product(MODELS, SEEDS):
            for bug, words in BUGS[workload].items():
                self.assertRegex(Run(workload, seed, bug).load().finish(), f"^anomaly .*{words}", (bug, seed))

    def test_end_needs_the_data(self) -> None:
        for workload in MODELS:
            for answer, verdict in (Store("sound").answer, "^anomaly"), (partial(refuse, 11), "^unknown"):
                run = Run(workload).load(400)
                run.answer = answer
                self.assertRegex(run.finish(), verdict, workload)

    def test_refused_write_must_have_no_effect(self) -> None:
        for workload, kind in zip(MODELS, ["put_object", "select_insert", "update", "fenced_write", "publish"]):
            run = Run(workload).load(400)
            for op in [op for op in run.history if op.f == kind and op.outcome == "ok"][::2]:
                op.outcome, op.output = "fail", None
            self.assertRegex(run.finish(), "^anomaly .*(failed|refused|no put)", workload)

    def test_reads_may_lag(self) -> None:
        def lagging(run: Run, answer: Callable[[Request], Request], request: Request) -> Request:
            lags = request["type"] in run.model.reads and 2 < run.now < 12
            return Store("sound").answer(request) if lags else answer(request)

        for workload in "predicates", "change-stream":
            run = Run(workload)
            run.answer = partial(lagging, run, run.answer)
            self.assertEqual(run.load().finish(), "valid", workload)

    def test_run_without_the_situation_is_unknown(self) -> None:
        for workload in MODELS:
            self.assertRegex(Run(workload).load(1).finish(), "^unknown no ", workload)

    def test_malformed_answer_is_an_error(self) -> None:
        for workload in MODELS:
            run = Run(workload).load(200)
            for op in {op.f: op for op in run.history if op.output}.values():
                good = op.output
                for op.output in [{}, *({**good, name: bad} for name in good for bad in ("1", True, [[1]], {"a": None}))]:
                    with self.assertRaisesRegex(ValueError, "the answer needs", msg=op):
                        list(run.model.judge(run.history))
                op.output = good


if __name__ == "__main__":
    unittest.main()
