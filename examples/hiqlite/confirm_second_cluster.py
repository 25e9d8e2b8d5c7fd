"""After an outage, node 1 starts first and on an empty volume. It founds a second cluster, and acknowledges writes alone."""

import shutil
import sys

from local_cluster import Cluster, ask, wait, write

with Cluster() as cluster:
    cluster.form()
    write(1, "x", "old")
    cluster.kill(1)
    write(3, "y", "after the failover")
    cluster.kill(2, 3)
    shutil.rmtree(cluster.data(1))
    cluster.start(1)
    write(1, "x", "new")
    print("Node 1 has acknowledged 'new' while both other nodes were down.")
    cluster.start(2)
    cluster.start(3)
    wait(lambda: "value" in ask(3, "read", key="y"))
    answer = ask(3, "read", key="x")
    print("Consistent read on node 3:", answer)
    sys.exit(answer == {"value": "old"})
