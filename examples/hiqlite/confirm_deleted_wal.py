"""A follower installs a snapshot, and then looks for the next entries in a WAL file that it has deleted."""

import sys
import time

from local_cluster import Cluster, write

with Cluster(SNAPSHOT_ENTRIES="100") as cluster:
    cluster.form()
    cluster.servers[3].terminate()
    cluster.servers[3].wait()
    for value in range(150):
        write(1, "x", value)
    cluster.start(3)
    for value in range(20):
        write(1, "x", value)
        time.sleep(0.5)
    errors = [line for line in cluster.log(3).read_text().splitlines() if "non-existent data" in line]
    print("Node 3:", errors[-1] if errors else "no error")
    sys.exit(bool(errors))
