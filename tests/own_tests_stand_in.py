#!/usr/bin/env -S python3 -I -S
"""Stands in for `assay run --scenario -` with one register and no nodes, so that a cluster starts in milliseconds."""

import json
import os
import sys

print(json.dumps({"version": 1, "nodes": [{"name": "n1", "address": None}]}), flush=True)
operations, written, verdict = [], None, "unknown"
for line in map(json.loads, sys.stdin):
    if isinstance(line, list) or not line.keys() & {"verdict", "invoke", "complete"}:
        answer = {"ok": True}
    elif "verdict" in line:
        summary = {"anomaly": "anomaly: stale read", "unknown": "unknown: no successful write, or no last read"}.get(verdict, verdict)
        print(json.dumps({"verdict": verdict, "reasons": [], "summary": summary, "report": f"{os.getpid()}/report.html"}), flush=True)
        break
    elif "invoke" in line:
        answer = {"ok": True, "id": len(operations), "tag": line.get("tag")}
        operations.append(line)
    else:
        answer = {"ok": True, "tag": line.get("tag")}
        operation = operations[line["complete"]]
        if verdict != "anomaly" and operation["invoke"] == "write":
            written, verdict = operation["value"], "unknown"
        elif verdict != "anomaly" and written is not None:
            verdict = "valid" if line.get("value") == written else "anomaly"
    print(json.dumps(answer), flush=True)
