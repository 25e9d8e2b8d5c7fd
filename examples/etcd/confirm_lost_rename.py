#!/usr/bin/env python3
"""Shows without Assay that a member of etcd loses a snapshot's writes if a power loss undoes its rename.

A member renames a received snapshot to `db`, and does not sync the folder. When it then closes the old `db`, it writes the snapshot's index
into that file. If the rename is lost, the old file claims to be up to date, and the member never applies the writes in between.

A hard link keeps the old file here, and the script undoes the rename itself. The control brings back the old file as it was before the
snapshot, from which etcd recovers.
"""

import argparse
import contextlib
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

WRITES = 40
PATIENCE_S = 60


class Cluster:
    def __init__(self, programs: Path, folder: Path) -> None:
        self.programs = programs
        self.folder = folder
        with contextlib.ExitStack() as stack:
            listeners = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(6)]
            urls = [f"http://127.0.0.1:{listener.getsockname()[1]}" for listener in listeners]
        self.clients = urls[:3]
        self.peers = urls[3:]
        self.processes: dict[int, subprocess.Popen[bytes]] = {}

    def start(self, member: int) -> None:
        flags = {
            "name": member,
            "data-dir": self.folder / str(member),
            "listen-client-urls": self.clients[member],
            "advertise-client-urls": self.clients[member],
            "listen-peer-urls": self.peers[member],
            "initial-advertise-peer-urls": self.peers[member],
            "initial-cluster": ",".join(f"{name}={url}" for name, url in enumerate(self.peers)),
            "snapshot-count": 20,
            "experimental-snapshot-catchup-entries": 5,
        }
        command = [str(self.programs / "etcd"), *(f"--{name}={value}" for name, value in flags.items())]
        self.processes[member] = subprocess.Popen(command, stderr=subprocess.DEVNULL)

    def kill(self, member: int) -> None:
        self.processes[member].kill()
        self.processes.pop(member).wait()

    def call(self, member: int, *words: str) -> str:
        command = [str(self.programs / "etcdctl"), f"--endpoints={self.clients[member]}", *words]
        deadline = time.monotonic() + PATIENCE_S
        while (result := subprocess.run(command, capture_output=True, text=True, check=False)).returncode:
            if time.monotonic() > deadline:
                sys.exit(f"member {member} does not answer: {result.stderr}")
        return result.stdout

    def count_keys(self, member: int) -> int:
        return len(self.call(member, "get", "key", "--prefix", "--keys-only").split())


def keys_after_lost_rename(cluster: Cluster, is_control: bool) -> int:
    for member in range(3):
        cluster.start(member)
    cluster.call(2, "put", "first", "value")
    # The database is committed every 100 ms.
    time.sleep(1)
    cluster.kill(2)
    for number in range(WRITES):
        cluster.call(0, "put", f"key{number}", "value")

    snapshots = cluster.folder / "2/member/snap"
    old = cluster.folder / "old"
    if is_control:
        shutil.copy(snapshots / "db", old)
    else:
        old.hardlink_to(snapshots / "db")
    cluster.start(2)
    print(f"after the snapshot, the member has {cluster.count_keys(2)} of {WRITES} keys")
    # The old file is closed in the background.
    time.sleep(1)
    cluster.kill(2)

    index = max(snapshots.glob("*.snap")).stem.partition("-")[2]
    (snapshots / "db").rename(snapshots / f"{index}.snap.db")
    old.rename(snapshots / "db")
    cluster.start(2)
    return cluster.count_keys(2)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("programs", type=Path, help="the folder of etcd and etcdctl 3.5")
    parser.add_argument("--control", action="store_true")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(options.programs.resolve(), Path(folder))
        try:
            keys = keys_after_lost_rename(cluster, options.control)
        finally:
            for member in list(cluster.processes):
                cluster.kill(member)
    print("not shown" if keys == WRITES else f"BUG: a linearizable read on that member finds {keys} of {WRITES} acknowledged keys")


if __name__ == "__main__":
    main()
