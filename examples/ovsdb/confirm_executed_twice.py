"""A client sends one insert to a follower, keeps its connection and gets one answer, but the table has two rows.

Messages to the follower are delayed by 4 s. With --control the delay is 0.5 s, which is below the follower's timeout.
"""

import sys
import time

import rpc
from local_cluster import INSERT, NODES, running_cluster, wait_until

with running_cluster() as cluster:
    leader, follower, third = cluster.leader_first(NODES)
    with cluster.connect(follower) as client:
        cluster.held.update([(leader, follower), (third, follower)])
        rpc.send(client, [INSERT])
        wait_until(lambda: cluster.count_rows(leader) == 1)
        time.sleep(0.5 if "--control" in sys.argv else 4)
        cluster.held.clear()
        print("The answer to the insert:", rpc.receive(client))
    log = (cluster.folder / follower / "log").read_text().splitlines()
    print("The follower's first retry:", next((line for line in log if "cluster error" in line), "none"))
    rows = cluster.count_rows(follower)
    print("not shown" if rows == 1 else f"BUG: one insert has created {rows} rows")
