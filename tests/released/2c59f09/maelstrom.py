"""The protocol of `assay run --program` in Python: JSON messages, one per line, on standard input and output."""

import json
import os
import sys
import threading
import traceback
from concurrent.futures import FIRST_COMPLETED, ThreadPoolExecutor, wait
from typing import Any

# A message, or its body.
Json = dict[str, Any]


class Node:
    """A node. Register a function per type of message with `on`, then call `run`."""

    def __init__(self):
        self.id, self.nodes = None, []
        self._handlers, self._waiting, self._next_id = {}, {}, 0
        self._lock = threading.Lock()

    def on(self, kind):
        """Decorator: the function gets each message of this type."""
        def register(function):
            self._handlers[kind] = function
            return function
        return register

    def others(self):
        return [node for node in self.nodes if node != self.id]

    def send(self, dest, body):
        line = json.dumps({"src": self.id, "dest": dest, "body": body})
        with self._lock:
            print(line, flush=True)

    def reply(self, request, body):
        self.send(request["src"], {**body, "in_reply_to": request["body"]["msg_id"]})

    def error(self, request, code, text):
        self.reply(request, {"type": "error", "code": code, "text": text})

    def ask(self, dest, body, on_answer):
        """Sends a request. `on_answer` gets the body of the answer."""
        with self._lock:
            self._next_id += 1
            msg_id = self._next_id
        self._waiting[msg_id] = on_answer
        self.send(dest, {**body, "msg_id": msg_id})

    def data_file(self, name):
        """Path of a file that survives a kill of this node."""
        return os.path.join(os.environ.get("ASSAY_DATA_DIR", "."), name)

    def _serve(self, message):
        """Handles a request in a thread. After an unexpected error, it may have an effect or not: code 13."""
        try:
            self._handlers[message["body"]["type"]](message)
        except Exception as error:
            traceback.print_exc()
            self.error(message, 13, repr(error))

    def run(self, on_start=lambda: None, threads=0):
        """Handles messages one after the other, or requests in several threads."""
        pool = ThreadPoolExecutor(threads) if threads else None
        busy = set()
        for line in sys.stdin:
            message = json.loads(line)
            body = message["body"]
            if body["type"] == "init":
                self.id, self.nodes = body["node_id"], body["node_ids"]
                on_start()
                self.reply(message, {"type": "init_ok"})
            elif "in_reply_to" in body:
                on_answer = self._waiting.pop(body["in_reply_to"], None)
                if on_answer:
                    on_answer(body)
            elif body["type"] in self._handlers and pool:
                # Further requests stay in the pipe, where `assay bench` sees that all threads are busy. Reading goes on
                # while a thread waits for an answer.
                while len(busy) >= threads:
                    busy = wait(busy, 0 if self._waiting else 0.1, FIRST_COMPLETED).not_done
                    if self._waiting:
                        break
                busy.add(pool.submit(self._serve, message))
            elif body["type"] in self._handlers:
                self._handlers[body["type"]](message)
            else:
                self.error(message, 10, f"there is no handler for {body['type']}")
