"""Delivers items to other nodes at least once, in batches, even after a partition."""

import threading
import time
from collections import defaultdict
from collections.abc import Callable
from typing import Any

from maelstrom import Json, Node

# Seconds between two batches for a node. Longer intervals save messages and add latency.
INTERVAL = 0.1


class Outbox:
    def __init__(self, node: Node, receive: Callable[[str, Any], None]) -> None:
        """`receive` gets the sender and each item that arrives. It may get an item again."""
        self.node, self.receive = node, receive
        self.lock = threading.Lock()
        # For each destination, the items that it has not confirmed, by sequence number.
        self.pending: dict[str, dict[int, Any]] = defaultdict(dict)
        self.last_number = 0
        node.on("batch")(self.on_batch)
        node.on("confirm")(self.on_confirm)
        threading.Thread(target=self.send_batches, daemon=True).start()

    def put(self, dest: str, item: Any) -> None:
        with self.lock:
            self.last_number += 1
            self.pending[dest][self.last_number] = item

    def send_batches(self) -> None:
        while True:
            time.sleep(INTERVAL)
            with self.lock:
                batches = [(dest, list(items.items())) for dest, items in self.pending.items() if items]
            for dest, batch in batches:
                self.node.send(dest, {"type": "batch", "items": batch})

    def on_batch(self, message: Json) -> None:
        for _, item in message["body"]["items"]:
            self.receive(message["src"], item)
        self.node.send(message["src"], {"type": "confirm", "numbers": [number for number, _ in message["body"]["items"]]})

    def on_confirm(self, message: Json) -> None:
        with self.lock:
            for number in message["body"]["numbers"]:
                self.pending[message["src"]].pop(number, None)
