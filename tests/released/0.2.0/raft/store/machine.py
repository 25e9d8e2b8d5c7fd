"""The state machine: keys with their values, and the last request of each client."""

from typing import Any

from common import MAYBE_APPLIED, NO_SUCH_KEY, OK, OTHER_VALUE, Body, Request, Result


class Machine:
    def __init__(self) -> None:
        self.values: dict[str, Any] = {}
        # For each session, the `seq` of its last applied request and the result.
        self.sessions: dict[str, tuple[int, Result]] = {}

    def earlier_result(self, request: Request) -> Result | None:
        """None unless this request, or a later one of its session, has been applied."""
        seq, result = self.sessions.get(request["session"], (0, {}))
        if request["seq"] > seq:
            return None
        return result if request["seq"] == seq else {"code": MAYBE_APPLIED}

    def apply(self, request: Request) -> Result:
        """Nodes repeat unanswered requests, so the log can hold a request twice."""
        if earlier := self.earlier_result(request):
            return earlier
        result = self.execute(request["op"])
        self.sessions[request["session"]] = (request["seq"], result)
        return result

    def execute(self, op: Body) -> Result:
        key = str(op["key"])
        if op["type"] != "write" and key not in self.values:
            return {"code": NO_SUCH_KEY}
        if op["type"] == "read":
            return {"code": OK, "value": self.values[key]}
        if op["type"] == "cas" and self.values[key] != op["from"]:
            return {"code": OTHER_VALUE}
        self.values[key] = op["to" if op["type"] == "cas" else "value"]
        return {"code": OK}
