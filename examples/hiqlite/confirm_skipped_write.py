"""A follower skips the writes that SQLite cannot store, and later leads without them.

A limit on the size of files stands in for a full disk, which would need root.
"""

import resource
import signal
import sys
import time

from local_cluster import Cluster, ask, wait, write

# The servers inherit this, so a write beyond the limit returns an error.
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGXFSZ])

with Cluster() as cluster:
    cluster.form()
    for limit, key in [(0, "x"), (resource.RLIM_INFINITY, "y")]:
        # Either follower may win the election.
        for number in (2, 3):
            resource.prlimit(cluster.servers[number].pid, resource.RLIMIT_FSIZE, (limit, resource.RLIM_INFINITY))
        write(1, key, "acknowledged")
        time.sleep(2)
    cluster.kill(1)
    wait(lambda: "value" in ask(2, "read", key="y"))
    answer = ask(2, "read", key="x")
    print("Consistent read of an acknowledged write:", answer)
    sys.exit(answer.get("code") == 20)
