"""A deposed leader reports success for a write that no other node has, while it receives a snapshot.

Run it with a Python that has pysyncobj. With --control there is no snapshot.
"""

import os
import sys

from cluster import ADDRESSES, Node, commit, elect, isolated, run
from pysyncobj import FAIL_REASON

old, *others = nodes = elect([Node(address) for address in ADDRESSES])
# A snapshot of 1 MB does not arrive within one tick.
for _ in range(100):
    old.submit(os.urandom(10_000))
run(nodes, lambda: all(len(node.items) == 100 for node in nodes))

isolated.add(old.selfNode.id)
outcome = old.submit("x")
old.doTick()
others = elect(others)
for number in range(5):
    commit(others, number)
if "--control" not in sys.argv:
    others[0].forceLogCompaction()
    run(others, lambda: others[0].getStatus()["log_len"] < 5)

isolated.clear()
run(nodes, lambda: all(4 in node.items for node in nodes))
succeeded, copies = outcome == [FAIL_REASON.SUCCESS], sum("x" in node.items for node in nodes)
print(f"The write reported {'SUCCESS' if succeeded else 'no success'}, and {copies} of 3 nodes have it.")
print("BUG: an acknowledged write is lost" if succeeded and not copies else "not shown")
