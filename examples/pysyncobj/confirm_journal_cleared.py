"""Nodes that stop during a compaction discard the entries after the snapshot when they start again.

Run it with a Python that has pysyncobj. With --control the compaction ends before the stop.
"""

import os
import sys
import time

from cluster import ADDRESSES, Node, commit, elect, run

leader, *followers = nodes = elect([Node(address) for address in ADDRESSES])
for number in range(10):
    commit(nodes, number)
commit(nodes, "x")

# The followers have "x" in their journals, but do not yet know that it is committed. So their snapshots end before it.
for node in followers:
    node.forceLogCompaction()
    node.doTick()
while not all(os.path.exists(node.conf.fullDumpFile) for node in followers):
    time.sleep(0.1)
if "--control" in sys.argv:
    run(followers, lambda: all(node.getStatus()["log_len"] < 10 for node in followers))
for node in nodes:
    node.destroy()

majority = elect([Node(node.selfNode.id) for node in followers])
commit(majority, "y")
print(f"Acknowledged before the restart: {leader.items}. After it and one more write: {majority[0].items}.")
print("BUG: an acknowledged write is lost" if "x" not in majority[0].items else "not shown")
