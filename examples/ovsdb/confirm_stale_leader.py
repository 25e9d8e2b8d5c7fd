"""A deposed leader claims to lead before and after a read that misses an acknowledged insert.

The leader is cut off and paused while the other servers elect its successor. With --control, the read goes to the successor.
"""

import signal
import sys
import time

import rpc
from local_cluster import INSERT, NODES, SELECT, running_cluster

with running_cluster() as cluster:
    # The followers need this time to connect to each other.
    time.sleep(2)
    old_leader, *followers = cluster.leader_first(NODES)
    cluster.isolate(old_leader)
    cluster.servers[old_leader].send_signal(signal.SIGSTOP)
    successor, _ = cluster.leader_first(followers)
    with cluster.connect(successor) as writer:
        print("The successor's answer to the insert:", rpc.transact(writer, [INSERT]))
    cluster.servers[old_leader].send_signal(signal.SIGCONT)
    with cluster.connect(successor if "--control" in sys.argv else old_leader) as reader:
        is_stale = rpc.is_leader(reader) and not rpc.transact(reader, [SELECT])[0]["rows"] and rpc.is_leader(reader)
    print("BUG: a server that claims to lead lacks the row" if is_stale else "not shown")
