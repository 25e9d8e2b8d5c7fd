"""A deposed leader with uncommitted entries does not catch up if it lacks more than one message of entries.

Run it with a Python that has pysyncobj. With --control the entries fit into one message.
"""

import os
import sys
import time

from cluster import ADDRESSES, Node, commit, elect, isolated, run

old, *others = nodes = elect([Node(address) for address in ADDRESSES])
commit(nodes, 0)
isolated.add(old.selfNode.id)
for _ in range(50):
    old.submit("uncommitted")
old.doTick()
others = elect(others)
for _ in range(500):
    others[0].submit(os.urandom(4 if "--control" in sys.argv else 400))
commit(others, 1)

isolated.clear()
deadline = time.monotonic() + 30
run(nodes, lambda: old.items == others[0].items or time.monotonic() > deadline)
print(f"The old leader has {len(old.items)} of {len(others[0].items)} items.")
print("not shown" if old.items == others[0].items else "BUG: a connected follower has not caught up after 30 s")
