"""A command fails with LEADER_CHANGED, which is documented as not committed, and is applied.

Run it with a Python that has pysyncobj.
"""

from cluster import ADDRESSES, Node, commit, elect, isolated, run
from pysyncobj import FAIL_REASON

leader, caller, third = nodes = elect([Node(address) for address in ADDRESSES])
commit(nodes, 0)

# The partition begins after the follower has forwarded the command.
outcome = caller.submit("x")
caller.doTick()
isolated.add(caller.selfNode.id)
run(nodes, lambda: outcome)
commit([leader, third], "y")
print(f"The write of x failed with reason {outcome[0]}. The leader has {leader.items}.")
print("BUG: a failed write is applied" if outcome == [FAIL_REASON.LEADER_CHANGED] and "x" in leader.items else "not shown")
