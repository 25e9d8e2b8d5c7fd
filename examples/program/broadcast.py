#!/usr/bin/env python3
"""Spreads messages to all nodes. Each node sends what its neighbours have not confirmed again and again."""

import os
import threading
import time

from maelstrom import Node

node = Node()
lock = threading.Lock()
messages = []
# The messages that each other node has not confirmed.
unconfirmed = {}


def store(new):
    known = set(messages)
    for message in new:
        if message not in known:
            known.add(message)
            messages.append(message)
            save.write(f"{message}\n")
            for pending in unconfirmed.values():
                pending.add(message)
    save.flush()
    os.fsync(save.fileno())


def start():
    """Reads what this node knew before it was killed, and offers it to the others."""
    global save
    save = open(node.data_file("messages"), "a+")
    save.seek(0)
    # A power loss can leave a part of the last line, or zeros.
    intact = save.read().partition("\0")[0].rpartition("\n")
    save.truncate(len(intact[0] + intact[1]))
    os.fsync(save.fileno())
    messages.extend(int(line) for line in intact[0].split())
    unconfirmed.update({other: set(messages) for other in node.others()})
    threading.Thread(target=spread, daemon=True).start()


def spread():
    while True:
        with lock:
            batches = {other: sorted(pending) for other, pending in unconfirmed.items() if pending}
        for other, batch in batches.items():
            node.send(other, {"type": "spread", "messages": batch})
        time.sleep(0.1)


@node.on("topology")
def topology(request):
    node.reply(request, {"type": "topology_ok"})


@node.on("broadcast")
def broadcast(request):
    with lock:
        store([request["body"]["message"]])
    node.reply(request, {"type": "broadcast_ok"})


@node.on("spread")
def receive(message):
    batch = message["body"]["messages"]
    with lock:
        store(batch)
    node.send(message["src"], {"type": "confirm", "messages": batch})


@node.on("confirm")
def confirm(message):
    with lock:
        unconfirmed[message["src"]].difference_update(message["body"]["messages"])


@node.on("read")
def read(request):
    with lock:
        node.reply(request, {"type": "read_ok", "messages": messages})


node.run(start)
