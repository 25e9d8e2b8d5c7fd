"""A node that was killed while it installed a snapshot loses acknowledged entries at a later restart.

The script needs strace for that kill. With --control the installation is not interrupted.
"""

import os
import sys
import time

from cluster import start_cluster

leader, victim, third = start_cluster()
for value in range(660):
    leader.insist(type="write", key=0, value=value)
    # The victim's own snapshot has closed a segment by now.
    if value == 200:
        victim.kill()

if "--control" not in sys.argv:
    # Kills the node when it has stored the leader's snapshot, and is about to remove its first segment.
    segment = min(victim.data.glob("0*"))
    victim.start("strace", "-fqq", "-o", os.devnull, "-P", str(segment), "-e", "inject=/^unlink:error=EINTR:signal=KILL")
    victim.process.wait(60)
victim.start()
leader.insist(type="write", key=1, value="old")
time.sleep(2)

# Only the victim completes the quorum for this write.
third.kill()
leader.insist(type="write", key=1, value="new")
leader.kill()
victim.kill()

victim.start()
third.start()
seen = third.insist(type="read", key=1)["value"]
print("The victim's files:", *sorted(path.name for path in victim.data.glob("[0s]*[0-9]")))
print(f"The write of `new` was acknowledged. After a restart of two nodes, a read through the log returns `{seen}`.")
print("BUG: an acknowledged write is lost" if seen != "new" else "not shown")
