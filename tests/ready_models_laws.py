"""Tries the laws of a verdict on sound and broken histories of each ready model. ASSAY_LAWS is the number of seeds."""

import json
import re
import unittest
from collections import Counter
from collections.abc import Callable, Iterator
from copy import deepcopy
from functools import cache
from itertools import pairwise, product
from pathlib import Path
from random import Random
from typing import Any, NamedTuple

from ready_models_run import MODELS, NODES, Run, changed, seeds, verdict_of

# isort: split
from assay_model import Op, Request
from models_node import BUGS, Store

ROOT = Path(__file__).resolve().parents[1]
SEEDS = seeds("ASSAY_LAWS", 1)
VERDICTS = ["valid", "unknown", "anomaly"]
# The number of random operations that a law changes in each history, one at a time.
SAMPLE = 4
# The settings that act like levels, each from weak to strong.
LEVELS = {"patience": [70, 4, 1, 0], "lag_ms": [9000, 1000, 0], "ttl_ms": [100, 300, 330, 1000]}
UNANSWERED = {"outcome": "info", "error": None, "output": None, "completed": None, "completed_ns": None}


class Case(NamedTuple):
    workload: str
    seed: int
    bug: str
    history: list[Op]
    verdict: str

    def sample(self, ops: list[Op]) -> list[Op]:
        """The end of a run has few operations, but decides most. So the last one of each kind is always in the sample."""
        last = {(op.f, op.final, "tries_left" in op.input, op.outcome): op for op in ops}
        return [*last.values(), *Random(self.seed).sample(ops, min(SAMPLE, len(ops)))]


@cache
def cases() -> list[Case]:
    found = []
    for workload, seed in product(MODELS, SEEDS):
        random = Random(f"{workload} {seed}")
        for bug in "sound", "sound-with-faults", "all-lost", *BUGS[workload]:
            faults = {"sound": 0, "sound-with-faults": 0.2}.get(bug, random.choice([0, 0.05]))
            run = Run(workload, seed, bug, faults, patience=random.randrange(3), leases=2).load(200)
            if bug == "all-lost":
                run.answer = Store("sound").answer
            verdict = run.finish(faults).split()[0]
            found.append(Case(workload, seed, bug, run.history, verdict))
    return found


def replaced(value: Any, fields: dict[str, Callable[[Any], Any]]) -> Any:
    """Applies a function to each of these fields of a request or an answer, unless the field is null."""
    return value and {name: fields[name](item) if name in fields and item is not None else item for name, item in value.items()}


def with_fields(history: list[Op], **fields: Callable[[Any], Any]) -> list[Op]:
    return [changed(op, input=replaced(op.input, fields), output=replaced(op.output, fields)) for op in history]


def with_other_keys(history: list[Op], rename: Callable[[int], Any]) -> list[Op]:
    return [changed(op, key=str(op.input["key"])) for op in with_fields(history, key=rename)]


def with_other_cursors(history: list[Op], rename: Callable[[int], Any]) -> list[Op]:
    """Cursors and receipts are the only values that need not be integers."""
    history = [changed(op, output={**op.output, "receipt": op.id}) if op.f == "consume" and op.output else op for op in history]
    return with_fields(history, cursor=rename, receipt=rename, changes=lambda pairs: [[rename(at), value] for at, value in pairs])


def with_other_numbers(history: list[Op], offset: int) -> list[Op]:
    def shift(value: Any) -> Any:
        if isinstance(value, dict):
            return {name: shift(item) for name, item in value.items()}
        return [*map(shift, value)] if isinstance(value, list) else value + offset

    names = "value objects low high row rows again previous after cursor changes token holder message messages member"
    return with_fields(history, **dict.fromkeys(names.split(), shift))


def with_other_origin(history: list[Op], origin: int) -> list[Op]:
    """Also leaves room between the positions of the events."""
    times: dict[str, Any] = dict.fromkeys(["invoked_ns", "completed_ns"], lambda ns: origin + ns)
    positions = dict.fromkeys(["invoked", "completed"], lambda at: origin + 3 * at)
    return [Op(replaced(vars(op), times | positions)) for op in history]


def renamings(history: list[Op]) -> Iterator[tuple[str, list[Op]]]:
    yield "negative keys", with_other_keys(history, lambda key: -key)
    yield "strings as keys", with_other_keys(history, lambda key: f"key {key}")
    yield "strings as cursors", with_other_cursors(history, lambda at: str(at or ""))
    yield "objects as cursors", with_other_cursors(history, lambda at: {"at": [at / 2]})
    yield "numbers around 0", with_other_numbers(history, -20)
    yield "numbers beyond 64 bits", with_other_numbers(history, 1 << 64)
    yield "other processes and nodes", [changed(op, process=9999 - op.process, node=str(-NODES.index(str(op.node)))) for op in history]
    yield "another origin of time", with_other_origin(history, 1 << 62)


def with_lag(run: Run, node: str, seconds: float) -> Run:
    """After the load, the node serves reads from an old state for so many seconds."""
    frozen, end = deepcopy(run.store), run.now + seconds

    def answer(request: Request) -> Request:
        if run.now < end and request["type"] == "consume":
            return {"messages": []}
        return (frozen.answer if run.now < end and request["type"] in run.model.reads else run.answer)(request)

    run.nodes[node] = answer
    return run


class Laws(unittest.TestCase):
    def assert_law(self, changes: Callable[[Case], Iterator[tuple[str, list[Op]]]], holds: Callable[[str, str], bool]) -> None:
        violations, tried = {}, Counter[str]()
        for case in cases():
            for what, history in changes(case):
                tried[case.workload] += 1
                if not holds(case.verdict, verdict := verdict_of(case.workload, history)):
                    violations[case.workload] = f"ASSAY_SEED={case.seed}, {case.bug}: {case.verdict} became {verdict} with {what}"
        self.assertFalse(violations, json.dumps(violations, indent=1))
        self.assertEqual(tried.keys(), MODELS.keys(), f"the seeds {SEEDS} do not reach every model")

    def test_laws_reach_every_model_and_setting(self) -> None:
        program = (ROOT / "workloads/external/src/model/ready.rs").read_text()
        files = dict(re.findall(r'\(\s*"([^"]+)",\s*include_str!\("[^"]*/(\w+)\.py"\)', program))
        self.assertEqual(files, {workload: model.__module__ for workload, model in MODELS.items()})
        texts = "".join((ROOT / f"examples/models/{file}.py").read_text() for file in files.values())
        # The number of leases promises nothing.
        self.assertEqual(set(re.findall(r'settings(?:\.get\(|\[)"(\w+)"', texts)), {*LEVELS, "leases"})
        reached = {(case.workload, case.verdict) for case in cases()}
        self.assertFalse(set(product(MODELS, ["valid", "anomaly"])) - reached, f"the seeds {SEEDS} never give these verdicts")

    def test_unknown_outcome_never_accuses(self) -> None:
        def changes(case: Case) -> Iterator[tuple[str, list[Op]]]:
            for op in case.sample(case.history) if case.verdict == "valid" else []:
                yield f"no answer to {op}", [changed(op, **UNANSWERED) if one is op else one for one in case.history]

        self.assert_law(changes, lambda _, verdict: verdict != "anomaly")

    def test_unanswered_read_changes_no_verdict(self) -> None:
        def changes(case: Case) -> Iterator[tuple[str, list[Op]]]:
            history = with_other_origin(case.history, 0)
            for op in case.sample([op for op in history if op.f in (*MODELS[case.workload].reads, "consume")]):
                copy = changed(op, **UNANSWERED, id=len(history), process=len(history), invoked=(op.completed or op.invoked) + 1)
                # A `consume` without an answer may have taken messages, so it only counts as a read if it is refused.
                if op.id % 2 or op.f == "consume":
                    copy = changed(copy, outcome="fail", error="temporarily_unavailable", completed=copy.invoked + 1)
                    copy.completed_ns = op.completed_ns or op.invoked_ns
                yield f"the read {copy}", sorted([*history, copy], key=lambda one: one.invoked)

        self.assert_law(changes, str.__eq__)

    def test_names_types_and_origin_of_time_change_no_verdict(self) -> None:
        self.assert_law(lambda case: renamings(case.history), str.__eq__)

    def test_longer_lease_never_improves_a_verdict(self) -> None:
        for case in cases():
            if case.workload == "fencing":
                histories = (with_fields(case.history, ttl_ms={300: ttl_ms}.get) for ttl_ms in LEVELS["ttl_ms"])
                self.assert_never_improves([verdict_of("fencing", history) for history in histories], case.seed, case.bug)

    def test_shorter_wait_never_improves_a_verdict(self) -> None:
        for workload, seed, (setting, node) in product(MODELS, SEEDS, [("patience", NODES[0]), ("lag_ms", NODES[1])]):
            runs = (Run(workload, seed, "sound", 0, **{setting: value}).load(120) for value in LEVELS[setting])
            verdicts = [with_lag(run, node, Random(seed).uniform(0.5, 8)).finish().split()[0] for run in runs]
            self.assert_never_improves(verdicts, seed, f"{workload}, {setting}")

    def assert_never_improves(self, verdicts: list[str], seed: int, what: str) -> None:
        for weak, strong in pairwise(map(VERDICTS.index, verdicts)):
            self.assertLessEqual(weak, strong, f"ASSAY_SEED={seed}, {what}: from weak to strong, the verdicts are {verdicts}")


if __name__ == "__main__":
    unittest.main()
