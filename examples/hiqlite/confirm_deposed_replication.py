"""A deposed leader still replicates to a node that is down, and stops because it has purged those entries meanwhile.

With --control, the new leader takes too few writes for a snapshot.
"""

import signal
import sys
import time

from local_cluster import Cluster, write

ERROR = "`id_from` is below threshold"

with Cluster(SNAPSHOT_ENTRIES="40") as cluster:
    cluster.start(1)
    write(1, "ready", 1)
    # The next leader keeps its log, so that node 1 catches up by entries, and takes a snapshot of its own.
    cluster.settings["SNAPSHOT_ENTRIES"] = "10000"
    for number in (2, 3):
        cluster.start(number)
        write(number, "ready", number)
    cluster.kill(3)
    write(1, "x", "missed by node 3")
    cluster.servers[1].send_signal(signal.SIGSTOP)
    cluster.start(3)
    for value in range(3 if "--control" in sys.argv else 40):
        write(2, "x", value)
    cluster.kill(3)
    cluster.servers[1].send_signal(signal.SIGCONT)
    time.sleep(5)
    errors = [line for line in cluster.log(1).read_text().splitlines() if ERROR in line]
    has_stopped = bool(errors) and cluster.servers[1].poll() is not None
    print(f"BUG: node 1 has stopped: {errors[-1]}" if has_stopped else "not shown")
    sys.exit(has_stopped)
