"""Linearizable registers with read, write and cas, as in `lin-kv` and in Jepsen's histories."""

from typing import Any

from assay_model import Model, Op


class Register(Model):
    reads = ("read",)

    def part(self, op: Op) -> str | None:
        return op.key

    def step(self, value: Any, op: Op) -> list[Any]:
        if op.error == "key_does_not_exist":
            return [value] if value is None else []
        if op.f == "read":
            # With etcd's API, an answer also has revisions, and a serializable read may be stale.
            found = op.output["value"] if type(op.output) is dict else op.output
            return [value] if found == value or op.input == {"serializable": True} else []
        if op.f == "write":
            return [op.input]
        old, new = op.input
        if op.error == "precondition_failed" or op.output == {"swapped": False}:
            return [value] if value != old else []
        return [new] if value == old else []


Register().run()
