"""A model that accepts every history, so that the verdict is that of the workload's own checks."""

from collections.abc import Iterable

from assay_model import Anomaly, Model, Op


class Lenient(Model):
    def judge(self, history: list[Op]) -> Iterable[Anomaly]:
        return []


Lenient().run()
