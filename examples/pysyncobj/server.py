"""Registers and lists in a replicated object. Reads go through the log too. adapter.py describes the protocol."""

import json
import logging
import os
import queue
import socketserver
import sys
import zlib
from contextlib import suppress
from typing import Any

from maelstrom import Json, agree, always
from pysyncobj import FAIL_REASON, SyncObj, SyncObjConf, SyncObjConsumer, replicated

ENV = os.environ
RAFT_PORT = 17101
TIMEOUT_S = 5
# The documentation says of these errors that the command was not committed.
REFUSALS = {FAIL_REASON.QUEUE_FULL, FAIL_REASON.MISSING_LEADER, FAIL_REASON.DISCARDED, FAIL_REASON.NOT_LEADER}
if ENV["LEADER_CHANGED"] == "failed":
    REFUSALS.add(FAIL_REASON.LEADER_CHANGED)


class Store(SyncObjConsumer):
    def __init__(self) -> None:
        super().__init__()
        self.values: dict[int, Any] = {}

    @replicated
    def apply(self, line: bytes) -> Json:
        agree("checksum of applied entry", self._syncObj.raftLastApplied + 1, zlib.crc32(line))
        return self.execute(json.loads(line))

    def execute(self, request: Json) -> Json:
        if request["type"] == "txn":
            return {"txn": [self.step(*step) for step in request["txn"]]}
        key = request["key"]
        if request["type"] == "write":
            self.values[key] = request["value"]
        elif key not in self.values:
            return {"code": 20, "text": "the key does not exist"}
        elif request["type"] == "read":
            return {"value": self.values[key]}
        elif self.values[key] != request["from"]:
            return {"code": 22, "text": "the value differs"}
        else:
            self.values[key] = request["to"]
        return {}

    def step(self, kind: str, key: int, value: Any) -> list[Any]:
        if kind == "r":
            return [kind, key, self.values.get(key)]
        self.values[key] = [*self.values.get(key, []), value]
        return [kind, key, value]


def report_state(_old: int, new: int) -> None:
    sys.stderr.write(f"{['follower', 'candidate', 'leader'][new]} in term {raft.raftCurrentTerm}\n")
    if raft._isLeader():
        agree("leader of term", raft.raftCurrentTerm, ENV["NODE"])


def check_commit_index() -> None:
    """The library lowers the index when it has deleted committed entries."""
    global commit_index
    before, commit_index = commit_index, raft.raftCommitIndex
    always(commit_index >= before, "the commit index never decreases", {"from": before, "to": commit_index})


def answer(line: bytes) -> Json:
    request = json.loads(line)
    if request["type"] == "leader":
        return {} if raft._isLeader() else {"code": 11, "text": "not the leader"}
    if request["type"] == "read" and ENV["READ"] == "local":
        return store.execute(request)
    outcome: queue.SimpleQueue[tuple[Json, int]] = queue.SimpleQueue()
    store.apply(line, callback=lambda result, reason: outcome.put((result, reason)))
    try:
        result, reason = outcome.get(timeout=TIMEOUT_S)
    except queue.Empty:
        return {"code": 13, "text": "timeout"}
    if reason != FAIL_REASON.SUCCESS:
        return {"code": 11 if reason in REFUSALS else 13, "text": f"FAIL_REASON {reason}"}
    return result


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        with suppress(ConnectionError):
            for line in self.rfile:
                self.wfile.write(json.dumps(answer(line)).encode() + b"\n")


class Server(socketserver.ThreadingTCPServer):
    allow_reuse_address = daemon_threads = True
    request_queue_size = 128


logging.basicConfig(level=logging.INFO)
store = Store()
address = f"{ENV['IP']}:{RAFT_PORT}"
conf = SyncObjConf(
    # Without this setting, the library listens on all addresses.
    bindAddress=address,
    journalFile=f"{ENV['DATA']}/journal", fullDumpFile=f"{ENV['DATA']}/dump", useFork=ENV["FORK"] == "true",
    logCompactionMinEntries=int(ENV["SNAPSHOT_ENTRIES"]), logCompactionBatchSize=int(ENV["CHUNK_BYTES"]),
    appendEntriesUseBatch=ENV["BATCH"] == "true", connectionRetryTime=0.5, onStateChanged=report_state)
raft = SyncObj(address, [f"{ip}:{RAFT_PORT}" for ip in ENV["IPS"].split() if ip != ENV["IP"]], conf, [store])
commit_index = 0
raft.addOnTickCallback(check_commit_index)
Server((ENV["IP"], int(ENV["PORT"])), Handler).serve_forever()
