"""Registers that the first node owns. Each other node answers reads from its cache while it has a lease on the key.

A write first revokes the leases on its key. If a holder does not answer, the write waits until the lease has ended, and then for the margin.
A stale read therefore needs a margin that is too small, clocks that differ, and a holder that is cut off.
"""

import json
import os
import socket
import socketserver
import sys
import threading
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

Json = dict[str, Any]

LEASE_S = 1.0
REVOCATION_TIMEOUT_S = 0.1
PEER_TIMEOUT_S = 3.0
MARGIN_S = int(os.environ["MARGIN_MS"]) / 1000
IS_MONOTONIC = os.environ["CLOCK"] == "monotonic"
IP, OWNER, PORT = os.environ["IP"], os.environ["IPS"].split()[0], int(os.environ["PORT"])


def now() -> float:
    return time.monotonic() if IS_MONOTONIC else time.time()


def ask(ip: str, request: Json, timeout_s: float) -> Json:
    with socket.create_connection((ip, PORT), timeout_s) as connection:
        connection.sendall(json.dumps(request).encode() + b"\n")
        answer: Json = json.loads(connection.makefile().readline())
        return answer


def error(code: int, text: str) -> Json:
    return {"type": "error", "code": code, "text": text}


def read_answer(value: int | None) -> Json:
    return error(20, "no such key") if value is None else {"type": "read_ok", "value": value}


class Owned:
    """A key on the first node."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.value: int | None = None
        self.lease_ends: dict[str, float] = {}

    def serve(self, request: Json) -> Json:
        with self.lock:
            if request["type"] == "lease":
                end = now() + LEASE_S
                # The clock may have jumped back since the last grant.
                self.lease_ends[request["holder"]] = max(end, self.lease_ends.get(request["holder"], end))
                return {"value": self.value, "end": end}
            if request["type"] == "read" or (request["type"] == "cas" and self.value is None):
                return read_answer(self.value)
            if request["type"] == "cas" and self.value != request["from"]:
                return error(22, "another value")
            self.end_leases(request["key"])
            self.value = request["to" if request["type"] == "cas" else "value"]
            return {"type": request["type"] + "_ok"}

    def end_leases(self, key: int) -> None:
        for holder, end in self.lease_ends.items():
            try:
                ask(holder, {"type": "revoke", "key": key}, REVOCATION_TIMEOUT_S)
            except (OSError, ValueError):
                # `time.sleep` fails under libfaketime 0.9.10.
                while (left_s := end + MARGIN_S - now()) > 0:
                    threading.Event().wait(left_s)
        self.lease_ends.clear()


class Cached:
    """A key on another node."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.lease: Json | None = None
        self.revocations = 0

    def serve(self, request: Json) -> Json:
        with self.lock:
            if request["type"] == "revoke":
                self.lease = None
                self.revocations += 1
                return {}
            if request["type"] == "read" and self.lease and now() < self.lease["end"]:
                return read_answer(self.lease["value"])
            revocations = self.revocations
        if request["type"] != "read":
            return ask(OWNER, request, PEER_TIMEOUT_S)
        asked = now()
        lease = ask(OWNER, {"type": "lease", "key": request["key"], "holder": IP}, PEER_TIMEOUT_S)
        if IS_MONOTONIC:
            # Monotonic clocks have no common origin.
            lease["end"] = asked + LEASE_S
        with self.lock:
            if revocations == self.revocations:
                self.lease = lease
        return read_answer(lease["value"])


def server() -> None:
    keys: dict[int, Owned | Cached] = defaultdict(Owned if IP == OWNER else Cached)
    keys_lock = threading.Lock()

    class Handler(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            # The caller then sees a closed connection.
            with suppress(OSError, ValueError):
                request = json.loads(self.rfile.readline())
                with keys_lock:
                    key = keys[request["key"]] if "key" in request else None
                answer = key.serve(request) if key else {"time": time.time()}
                self.wfile.write(json.dumps(answer).encode() + b"\n")

    class Server(socketserver.ThreadingTCPServer):
        allow_reuse_address = True
        request_queue_size = 128

    Server((IP, PORT), Handler).serve_forever()


def adapter() -> None:
    output_lock = threading.Lock()

    def pass_on(message: Json) -> None:
        request = message["body"]
        try:
            answer = {"type": "init_ok"} if request["type"] == "init" else ask(IP, request, PEER_TIMEOUT_S + 1)
        except (OSError, ValueError) as problem:
            answer = error(13, repr(problem))
        reply = {"src": message["dest"], "dest": message["src"], "body": {**answer, "in_reply_to": request["msg_id"]}}
        with output_lock:
            print(json.dumps(reply), flush=True)

    with ThreadPoolExecutor(64) as pool:
        for line in sys.stdin:
            pool.submit(pass_on, json.loads(line))


def clock() -> None:
    print(ask(IP, {}, PEER_TIMEOUT_S)["time"])


if __name__ == "__main__":
    {"server": server, "adapter": adapter, "clock": clock}[sys.argv[1]]()
