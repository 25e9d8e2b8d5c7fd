"""Transactions that select by a predicate are serializable: there are no phantoms.

A key is a table, and a row is a number that is inserted once. So a select follows the insert of each row that it returns, and
precedes that of each other row in its range. These constraints must have no cycle. Real time counts only after the load.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterator
from graphlib import CycleError, TopologicalSorter
from itertools import combinations

from assay_model import Anomaly, Model, Op, Request, Unknown

# Tries without new data, a second apart. They outlast a timer of a minute.
PATIENCE = 70
ROWS = 30


def answered(op: Op) -> bool:
    return op.outcome == "ok" or (op.f == "select" and op.error == "key_does_not_exist")


def rows(op: Op, field: str = "rows") -> set[int]:
    found = op.output.get(field, "") if op.outcome == "ok" else None
    if found is None:
        return set()
    if type(found) is not list or any(type(row) is not int for row in found) or len(set(found)) < len(found):
        raise ValueError(f"the answer needs `{field}`: a list of different integers: {op}")
    return set(found)


def committed(op: Op) -> set[int]:
    """The rows whose commit the operation proves."""
    return rows(op) | ({op.input["row"]} if op.f == "select_insert" and op.outcome == "ok" else set())


def covers(op: Op, row: int) -> bool:
    return op.input["low"] <= row <= op.input["high"]


def race(a: Op, b: Op) -> bool:
    overlap = "ok" in (a.outcome, b.outcome) and "info" not in (a.outcome, b.outcome) and not a.precedes(b)
    return overlap and covers(a, b.input["row"]) and covers(b, a.input["row"])


def shortest_cycle(later: dict[Op, dict[Op, int]], start: Op) -> list[Op]:
    paths, reached = [[start]], {start}
    for path in paths:
        if start in later[path[-1]]:
            return path
        paths += [[*path, op] for op in later[path[-1]] if op not in reached]
        reached.update(later[path[-1]])
    return []


def check_order(table: list[Op]) -> Anomaly | None:
    inserts = {op.input["row"]: op for op in table if op.f == "select_insert"}
    # The transactions that must follow each one, with the row that proves it.
    later: dict[Op, dict[Op, int]] = {op: {} for op in table}
    for op in filter(answered, table):
        found = rows(op)
        for row in found:
            subject, insert = f"A select of table {op.key} returned row {row}", inserts.get(row)
            if not covers(op, row):
                return Anomaly(f"{subject}, which is outside of its range.", op, affected=1)
            if insert is None or insert is op or op.precedes(insert):
                return Anomaly(f"{subject}, which no transaction had inserted.", op, affected=1)
            if insert.outcome == "fail":
                return Anomaly(f"{subject}, whose transaction failed.", insert, op, affected=1)
            later[insert][op] = row
        if op.f == "select_insert":
            for row in rows(op, "again") ^ {row for row in committed(op) if covers(op, row)}:
                change = "gained the phantom" if row in rows(op, "again") else "lacks"
                return Anomaly(f"The second select of a transaction {change} row {row} of table {op.key}.", op, affected=1)
        # An insert without an answer or a reader has no successor, so it is in no cycle.
        later[op].update({other: row for row, other in inserts.items() if row not in found and other is not op and covers(op, row)})
    try:
        TopologicalSorter(later).prepare()
    except CycleError:
        cycle = min(filter(None, (shortest_cycle(later, op) for op in table)), key=len)
        reasons = [
            f"#{b.id} saw row {later[a][b]} of #{a.id}" if inserts[later[a][b]] is a else f"#{a.id} missed row {later[a][b]} of #{b.id}"
            for a, b in zip(cycle, cycle[1:] + cycle)
        ]
        return Anomaly(f"Transactions on table {cycle[0].key} have no serial order: {', and '.join(reasons)}.", *cycle, affected=1)
    return None


def check_loss(table: list[Op], end: Op | None) -> Anomaly | Unknown | None:
    """`end` is the last answer of the drain, which cannot look for a row whose answer comes later."""
    drain = [op for op in table if "tries_left" in op.input and answered(op)]
    kept = {row for op in drain for row in rows(op)}
    for op in table:
        if not op.final and (lost := committed(op) - kept) and (end is None or op.precedes(end)):
            if not drain or drain[-1].input["tries_left"]:
                return Unknown(f"table {op.key} could not be read in full after the load")
            text = f"Row {min(lost)} of table {op.key} was committed, but is missing at the end."
            text += f" The model waited {drain[0].input['tries_left']} s; the setting `patience` changes that."
            inserted = {row for other in table if not other.final for row in committed(other)}
            return Anomaly(text, op, drain[-1], affected=len(inserted - kept))
    return None


def check_nodes(table: list[Op]) -> Unknown | None:
    """Each final read must have all rows, also those that only a late answer or another node has shown."""
    known = {row for op in table for row in committed(op)}
    finals = [op for op in table if op.final and "tries_left" not in op.input and answered(op)]
    if known and not finals:
        return Unknown(f"table {table[0].key} could not be read at the end")
    for op in finals:
        if lacking := known - rows(op):
            return Unknown(f"{op.node} lacks row {min(lacking)} of table {op.key} at the end; if it only lags, raise the setting `lag_ms`")
    return None


class Predicates(Model):
    reads = ("select",)
    learns_late = True

    def start(self) -> None:
        self.key, self.rounds = self.first_key - 1, self.read_all()
        self.unused: list[int] = []
        # The rows of each table that are committed, and those that the drain has read.
        self.committed: dict[int, set[int]] = defaultdict(set)
        self.kept: dict[int, set[int]] = defaultdict(set)
        self.is_served = True

    def generate(self) -> Request:
        if not self.unused:
            self.key, self.unused = self.key + 1, self.random.sample(range(ROWS), ROWS)
        bounds = self.random.sample(range(ROWS), self.random.randint(2, 6))
        select = {"type": "select", "key": self.key, "low": min(bounds), "high": max(bounds)}
        return select if self.random.random() < 0.3 else {**select, "type": "select_insert", "row": self.unused.pop()}

    def learn(self, op: Op) -> None:
        if "tries_left" in op.input:
            self.kept[op.input["key"]] |= rows(op)
            self.is_served = answered(op)
        else:
            self.committed[op.input["key"]] |= committed(op)

    def last_write(self) -> Request:
        """Its range holds only its own row, so it need not conflict with the writes to other nodes."""
        while (request := self.generate())["type"] == "select":
            pass
        return {**request, "low": request["row"], "high": request["row"]}

    def select_all(self, key: int) -> Request:
        return {"type": "select", "key": key, "low": 0, "high": ROWS}

    def incomplete(self) -> list[int]:
        return [key for key, found in self.committed.items() if found - self.kept[key]]

    def drain(self) -> list[Request]:
        return next(self.rounds, [])

    def read_all(self) -> Iterator[list[Request]]:
        """Serializability allows old snapshots, so a table that lacks rows is read again each second."""
        left = patience = self.settings.get("patience", PATIENCE)
        while left >= 0:
            before = sum(map(len, self.kept.values()))
            for key in self.incomplete():
                yield [{**self.select_all(key), "tries_left": left}]
                if left and not self.is_served:
                    break
            if not self.incomplete():
                # Time for the other nodes to catch up.
                time.sleep(self.settings.get("lag_ms", 1000) / 1000)
                return
            left = patience if sum(map(len, self.kept.values())) > before else left - 1
            time.sleep(1)

    def final_reads(self) -> list[Request]:
        keys = dict.fromkeys([*range(self.first_key, max(self.first_key, self.key) + 1), *self.committed])
        return [self.select_all(key) for key in keys]

    def judge(self, history: list[Op]) -> Iterator[Anomaly | Unknown]:
        tables = defaultdict(list)
        for op in history:
            tables[op.key].append(op)
        raced, end = False, next((op for op in reversed(history) if "tries_left" in op.input and answered(op)), None)
        for table in tables.values():
            if finding := check_order(table) or check_loss(table, end) or check_nodes(table):
                yield finding
            raced = raced or any(race(a, b) for a, b in combinations([op for op in table if op.f == "select_insert"], 2))
        if not raced:
            yield Unknown("no two concurrent transactions inserted into each other's range; raise --rate, or pause before the insert")


if __name__ == "__main__":
    Predicates().run()
