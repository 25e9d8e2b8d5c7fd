"""A follower deletes committed entries when it receives earlier ones again. They are lost if the leader stops then.

Run it with a Python that has pysyncobj. With --control each burst fits into one message.
"""

import os
import sys

from cluster import ADDRESSES, Node, commit, elect, isolated, run

leader, follower, third = nodes = elect([Node(address) for address in ADDRESSES])
commit(nodes, 0)
isolated.add(third.selfNode.id)


def follower_lacks_entries() -> bool:
    # The margin exceeds the entries that the sockets' buffers can hold.
    return follower.getStatus()["log_len"] + 40 < leader.raftLastApplied


# A burst needs many messages, so that acknowledgements arrive while later entries are in flight.
outcomes: list[list[int]] = []
for _ in range(5):
    outcomes.extend(leader.submit(os.urandom(10_000)) for _ in range(2 if "--control" in sys.argv else 200))
    run([leader, follower], lambda: all(outcomes) or follower_lacks_entries())
    if follower_lacks_entries():
        break
leader.destroy()

isolated.clear()
majority = elect([follower, third])
majority[0].submit("y")
run(majority, lambda: "y" in third.items)
lost = [item for item in leader.items if item not in third.items]
print(f"The leader acknowledged {len(leader.items)} writes. After the failover and one more write, {len(lost)} of them are missing.")
print("BUG: acknowledged writes are lost" if lost else "not shown")
