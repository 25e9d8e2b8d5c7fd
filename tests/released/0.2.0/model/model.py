from assay_model import Model, Op, Request


class VersionedRegister(Model):
    reads = ("get",)
    seen = 0  # the version that the workload read last

    def init(self) -> dict:
        return {"value": None, "version": 0}

    def step(self, state: dict, op: Op) -> list[dict]:  # the possible next states; none if the answer is wrong
        if op.f == "get":
            return [state] if op.output == state else []
        if op.input["version"] != state["version"]:
            return [state] if op.outcome == "fail" else []
        return [] if op.outcome == "fail" else [{"value": op.input["value"], "version": state["version"] + 1}]

    def generate(self) -> Request:
        put: Request = {"type": "put", "value": self.random.randrange(1000), "version": self.seen}
        return self.random.choice([put, {"type": "get"}])

    def learn(self, op: Op) -> None:
        if op.f == "get" and op.outcome == "ok":
            self.seen = op.output["version"]

    def final_reads(self) -> list[Request]:
        return [{"type": "get"}]


VersionedRegister().run()
