"""examples/recognise.py excuses an anomaly only with the fault and the evidence of a finding."""

import json
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from typing import Any

Json = dict[str, Any]
EXAMPLES = Path(__file__).parent.parent / "examples"
WRITTEN: Json = {"f": "write", "type": "ok"}
TIMED_OUT: Json = {"f": "write", "type": "info", "error": {"kind": "deadline"}}
STALE: Json = {"f": "read", "type": "ok", "value": 1}
ABSENT: Json = {"f": "read", "type": "ok", "value": None}


def refused(error: str) -> Json:
    return {"f": "cas", "type": "fail", "error": {"kind": error}}


def is_excused(store: str, kind: str, witness: list[Json], fault: str, fault_s: int = 19, other_workload: str = "valid",
               log: str = "") -> bool:
    """The witness begins in second 20, and the fault lasts for a second."""
    anomaly = {"kind": kind, "sentence": "", "text": "", "operations": list(range(len(witness)))}
    check = {"name": "check", "verdict": "anomaly", "anomalies": [anomaly]}
    workload = {"verdict": "anomaly", "history": "history.jsonl", "checks": [check]}
    faults = [{"value": {"fault": fault}, "start_s": fault_s, "end_s": fault_s + 1, "proof": "seen"}] if fault else []
    events = [
        {"p": 0, "key": "1", "t": second * 10**9, **event}
        for second, completion in enumerate(witness, 20) for event in ({"type": "invoke"}, completion)]
    with tempfile.TemporaryDirectory() as folder:
        for verdict, workloads in ("anomaly", [workload]), (other_workload, []):
            Path(folder, verdict, "nodes").mkdir(parents=True)
            results = {"verdict": verdict, "workloads": workloads, "faults": faults, "doubts": [], "checks": []}
            Path(folder, verdict, "results.json").write_text(json.dumps(results))
        Path(folder, "anomaly/history.jsonl").write_text("\n".join(map(json.dumps, events)))
        Path(folder, "anomaly/nodes/n1.log").write_text(log)
        command = [sys.executable, "recognise.py", f"{store}/findings.toml", folder]
        ended = subprocess.run(command, cwd=EXAMPLES, capture_output=True, check=False)
    assert not ended.stderr, ended.stderr
    return ended.returncode == 0


class Recognition(unittest.TestCase):
    def test_fault_must_come_just_before_the_anomaly(self) -> None:
        stale_read = "hiqlite", "not-linearizable", [WRITTEN, STALE]
        self.assertTrue(is_excused(*stale_read, "kill-all"))
        for fault, second in ("", 19), ("pause-minority", 19), ("kill-all", 1), ("kill-all", 30):
            self.assertFalse(is_excused(*stale_read, fault, second), (fault, second))

    def test_kind_and_evidence_must_match(self) -> None:
        for expected, store, kind, witness in [
            (True, "minio", "not-linearizable", [TIMED_OUT, ABSENT]),
            (False, "minio", "phantom-value", [TIMED_OUT, ABSENT]),
            (False, "minio", "not-linearizable", [TIMED_OUT, STALE]),
            (False, "minio", "not-linearizable", [WRITTEN, ABSENT]),
            (True, "nats", "failed-op-observed", [refused("txn_conflict"), STALE]),
            (False, "nats", "failed-op-observed", [refused("unavailable"), STALE]),
            (False, "pysyncobj", "assertion", []),
        ]:
            self.assertEqual(is_excused(store, kind, witness, "partition-minority"), expected, (store, kind, witness))

    def test_rare_bug_needs_its_line_in_a_log(self) -> None:
        log = "INFO: Unable to use the drive: drive not found, will be retried"
        self.assertTrue(is_excused("minio", "not-linearizable", [ABSENT], "kill-one", log=log))
        self.assertFalse(is_excused("minio", "not-linearizable", [ABSENT], "kill-one"))
        self.assertFalse(is_excused("minio", "not-linearizable", [STALE], "kill-one", log=log))

    def test_anomaly_hides_no_unknown(self) -> None:
        self.assertFalse(is_excused("hiqlite", "not-linearizable", [WRITTEN, STALE], "kill-all", other_workload="unknown"))


if __name__ == "__main__":
    unittest.main()
