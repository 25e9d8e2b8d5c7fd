"""A deposed leader that is killed while it truncates its log never starts again.

With --snapshot the node has a snapshot. It then starts, but loses acknowledged entries at a later restart.
The script needs strace for the kill. With --control the kill comes just after the truncation.
"""

import os
import sys
import time

from cluster import Node, start_cluster


def start_briefly(node: Node) -> bool:
    """A start closes the open segment. Returns whether the node came up."""
    node.start()
    while node.process.poll() is None:
        try:
            node.ask(type="leader")
            node.kill()
            return True
        except OSError:
            time.sleep(0.1)
    return False


def print_files(node: Node) -> None:
    print("The victim's files:", *sorted(path.name for path in node.data.glob("[0s]*[0-9]")), flush=True)


victim, *others = start_cluster()
for value in range(150 if "--snapshot" in sys.argv else 5):
    victim.insist(type="write", key=0, value=value)

# Only the victim stores this write, and its successor has another entry at that index.
for node in others:
    node.kill()
victim.ask(type="write", key=0, value="uncommitted")
victim.kill()
# strace needs the name of the closed segment.
start_briefly(victim)
segment = max(victim.data.glob("0*"))

for node in others:
    node.start()
others[0].insist(type="write", key=1, value="old")

if "--control" in sys.argv:
    victim.start()
    while segment.exists():
        time.sleep(0.01)
    victim.kill()
else:
    # Kills the node when it has written the shorter copy of the segment, and is about to remove the original.
    victim.start("strace", "-fqq", "-o", os.devnull, "-P", str(segment), "-e", "inject=/^unlink:error=EINTR:signal=KILL")
    victim.process.wait(60)
print_files(victim)

if "--snapshot" in sys.argv:
    leader, third = sorted(others, key=lambda node: "code" in node.ask(type="leader"))
    victim.start()
    # Only the victim completes the quorum for this write.
    third.kill()
    leader.insist(type="write", key=1, value="new")
    leader.kill()
    victim.kill()
    start_briefly(victim)
    print_files(victim)

    victim.start()
    third.start()
    seen = third.insist(type="read", key=1)["value"]
    print(f"The write of `new` was acknowledged. After the restarts, a read through the log returns `{seen}`.")
    print("BUG: an acknowledged write is lost" if seen != "new" else "not shown")
else:
    print("not shown" if any(start_briefly(victim) for _ in range(3)) else "BUG: the node failed to start three times")
