"""Tests the ready models on simulated runs of sound and broken stores. ASSAY_ROUNDS is the number of seeds."""

import unittest
from collections.abc import Callable
from copy import deepcopy
from functools import partial
from itertools import product
from random import Random

from ready_models_run import MODELS, NODES, Run, seeds

# isort: split
from assay_model import Request
from models_node import BUGS, Store
from single_node import Refusal

SEEDS = seeds("ASSAY_ROUNDS", 2)


def refuse(code: int, request: Request) -> Request:
    raise Refusal(code)


def with_short_polls(run: Run) -> Run:
    """A poll returns at most two messages or changes, and a quarter of them are empty."""
    answer, polls = run.answer, Random(1)

    def poll(request: Request) -> Request:
        if request["type"] not in ("consume", "read_changes"):
            return answer(request)
        if polls.random() < 0.25:
            return {"messages": [], "changes": []}
        if request["type"] == "consume":
            return answer({**request, "limit": min(2, request["limit"])})
        return {"changes": answer(request)["changes"][:2]}

    run.answer = poll
    return run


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

    def test_short_and_empty_polls_lose_nothing(self) -> None:
        for case in product(["change-stream", "consumer-group"], SEEDS):
            self.assertEqual(with_short_polls(Run(*case)).load().finish(), "valid", case)

    def test_progress_renews_the_patience(self) -> None:
        def catching_up(run: Run, answer: Callable[[Request], Request], request: Request) -> Request:
            found = answer(request)
            return {"rows": found["rows"][: int(run.now - 4)]} if request["type"] == "select" and "tries_left" in request else found

        run = Run("predicates").load()
        run.answer, run.model.settings = partial(catching_up, run, run.answer), {"patience": 2}
        self.assertEqual(run.finish(), "valid")

    def test_drain_that_is_cut_short_is_unknown(self) -> None:
        for workload, requests in product(["predicates", "change-stream", "consumer-group"], range(4, 20)):
            run = with_short_polls(Run(workload, faults=0)).load()
            run.model.settings = {"patience": 1}
            self.assertRegex(run.finish(requests_max=requests), "^unknown", (workload, requests))

    def test_stale_node_is_never_valid(self) -> None:
        def stale(run: Run, frozen: Store, request: Request) -> Request:
            return frozen.answer(request) if request["type"] in [*run.model.reads, "consume"] else run.answer(request)

        for workload, node in product(MODELS, NODES):
            run = Run(workload, faults=0).load(400)
            run.nodes[node] = partial(stale, run, deepcopy(run.store))
            self.assertNotRegex(run.finish(), "^valid", (workload, node))

    def test_gap_in_the_stream_of_one_node_is_an_anomaly(self) -> None:
        def with_gap(run: Run, request: Request) -> Request:
            found = run.answer(request)
            return {"changes": [one for one in found["changes"] if one[0] != 5]} if "changes" in found else found

        run = Run("change-stream").load(100)
        run.nodes[NODES[1]] = partial(with_gap, run)
        self.assertRegex(run.finish(), "^anomaly .*directly after")

    def test_denied_removal_is_an_anomaly(self) -> None:
        def denying(answer: Callable[[Request], Request], request: Request) -> Request:
            return refuse(20, request) if request["type"] in ("delete_object", "drop_lease", "leave_group") else answer(request)

        for workload, words in ("objects", "is missing"), ("fencing", "refused its holder's drop"), ("consumer-group", "is lost"):
            run = Run(workload)
            run.answer = partial(denying, run.answer)
            self.assertRegex(run.load().finish(), f"^anomaly .*{words}", workload)

    def test_lease_that_never_ends_is_not_valid(self) -> None:
        for late_s, verdict in (40, "^valid"), (1e9, "^unknown lease 0 did not become free"):
            run = Run("fencing", faults=0).load()
            run.store.maps[0]["end"] = run.now + late_s
            self.assertRegex(run.finish(), verdict)

    def test_lease_of_an_hour_need_not_end(self) -> None:
        run = Run("fencing", faults=0).load()
        grant = next(op for op in reversed(run.history) if op.f == "take_lease" and op.outcome == "ok" and op.input["key"] == 0)
        grant.input["ttl_ms"] = 3_600_000
        run.model.learn(grant)
        run.store.maps[0]["end"] = run.now + 3600
        self.assertRegex(run.finish(), "^valid")

    def test_old_messages_are_no_anomaly(self) -> None:
        run = Run("consumer-group", faults=0)
        for message in range(5000, 5020):
            run.store.publish(0, message)
        self.assertRegex(run.load().finish(), "^unknown .*begin with an empty store$")

    def test_empty_list_may_be_null(self) -> None:
        for workload in MODELS:
            run = Run(workload).load()
            run.finish()
            for op in run.history:
                op.output = op.output and {name: None if value in ([], {}) else value for name, value in op.output.items()}
            self.assertEqual(list(run.model.judge(run.history)), [], workload)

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
