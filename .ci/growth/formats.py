"""Writes calls in each format of `assay check`. Those of the sessions take only transactions, and the other text formats only registers."""

import json
from collections.abc import Callable, Iterator
from typing import Any

from histories import Call

Fields = dict[str, Any]
Format = Callable[[list[Call]], str]


def events(calls: list[Call]) -> Iterator[Fields]:
    moments = sorted((time, at) for at, call in enumerate(calls) for time in (call.start, call.end))
    for time, at in moments:
        call = calls[at]
        is_end = time == call.end
        kind = call.outcome if is_end else "invoke"
        event = {"process": call.process, "type": kind, "f": call.f, "value": call.answer if kind == "ok" else call.value, "time": time}
        yield event | present(key=call.key, error=call.error if is_end else None)


def whole_calls(calls: list[Call]) -> Iterator[Fields]:
    """Yields the calls in order of their ends, as a recorder writes them."""
    for call in sorted(calls, key=lambda call: call.end):
        request = {"client": f"client-{call.process}", "op": call.f, "key": call.key, "value": call.value}
        yield request | {"result": call.answer, "status": call.outcome, "error": call.error, "start": call.start, "end": call.end}


def present(**fields: Any) -> Fields:
    return {name: value for name, value in fields.items() if value is not None}


def lines(texts: Iterator[str]) -> str:
    return "".join(text + "\n" for text in texts)


def compact(value: Any) -> str:
    return json.dumps(value, separators=(",", ":"))


def edn(value: Any) -> str:
    return compact(value).replace("null", "nil")


def json_events(calls: list[Call]) -> str:
    return lines(map(compact, events(calls)))


def edn_events(calls: list[Call]) -> str:
    return lines("{" + " ".join(f":{name} {edn(value)}" for name, value in event.items()) + "}" for event in events(calls))


def own_events(calls: list[Call]) -> str:
    def event(at: int, fields: Fields) -> str:
        error = {"kind": fields["error"]} if "error" in fields else None
        is_read = fields["f"] == "read"
        answer = {"swapped": True} if fields["f"] == "cas" else {"value": fields["value"]} if is_read and fields["value"] else None
        value = {"invoke": fields["value"], "ok": answer}.get(fields["type"])
        head = {"i": at, "t": fields["time"], "type": fields["type"], "p": fields["process"], "f": fields["f"], "key": fields["key"]}
        return compact(head | present(value=value, error=error))

    header = {"v": 1, "seed": 1, "scenario": "register", "system": "none", "nodes": 0, "clock": "monotonic_ns"}
    return compact(header) + "\n" + lines(event(at, fields) for at, fields in enumerate(events(calls)))


def jepsen_log(calls: list[Call]) -> str:
    return lines(f"{one['process']}\t:{one['type']}\t:{one['f']}\t[{one['key'][1:]} {edn(one['value'])}]" for one in events(calls))


def text_log(calls: list[Call]) -> str:
    return lines(" ".join(f"{name}={compact(value)}" for name, value in event.items()) for event in events(calls))


def table(calls: list[Call]) -> str:
    rows = list(whole_calls(calls))
    cells = ("\t".join("" if cell is None else str(cell) for cell in row.values()) for row in rows)
    return "\t".join(rows[0]) + "\n" + lines(cells)


def document(calls: list[Call]) -> str:
    return compact({"meta": {"calls": len(calls)}, "ops": list(whole_calls(calls))})


def plume(calls: list[Call]) -> str:
    """Transaction 0 writes the initial values, as this format demands."""
    steps = [(step, call.process + 1, at + 1) for at, call in enumerate(calls) if call.outcome == "ok" for step in call.answer]
    initial = lines(f"w({key},0,0,0)" for key in sorted({key for (_, key, _), _, _ in steps}))
    return initial + lines(f"{name}({key},{value or 0},{session},{txn})" for (name, key, value), session, txn in steps)


# With the spec of the calls that each gets.
FORMATS: dict[str, tuple[Format, str]] = {
    "history.jsonl": (own_events, "register"),
    "EDN": (edn_events, "register"),
    "Jepsen's log": (jepsen_log, "register"),
    "text log": (text_log, "register"),
    "table": (table, "register"),
    "JSON document": (document, "register"),
    "Plume": (plume, "rw-register"),
}
