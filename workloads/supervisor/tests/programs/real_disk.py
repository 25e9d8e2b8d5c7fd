"""Compares both models of disks with real ext4, by what a power loss leaves of seeded patterns of calls. It needs root.

`ext4` must be able to leave the state that the real disk leaves. All three must keep what POSIX promises.
ASSAY_SEED names the first pattern, and ASSAY_PATTERNS their number.
"""

import contextlib
import fcntl
import json
import os
import random
import struct
import subprocess
import sys
import tempfile
from pathlib import Path

import linux

HOST = "10.0.0.1"
PAGE = 4096
FOLDERS = [".", "sub"]
NAMES = ["a", "b", "c", "sub/a"]
OLD = {"a": "oo", "b": "p"}
CALLS = ["write"] * 5 + ["empty", "close", "rename", "fsync", "sync_folder"] * 2 + ["shorten", "exchange", "link", "unlink", "fdatasync"]
# A model draws its state, and some are rare.
TRIALS_MIN, TRIALS_MAX = 4, 600
RENAME_EXCHANGE = 2
# Source: Linux, include/uapi/linux/ext4.h.
EXT4_IOC_SHUTDOWN, NOLOGFLUSH = 0x8004587D, 2
FIRST = int(os.environ.get("ASSAY_SEED", "0"))
SEEDS = range(FIRST, FIRST + int(os.environ.get("ASSAY_PATTERNS", "60")))


def state():
    """The first byte of each page of each file."""
    return {name: Path(name).read_bytes()[::PAGE].decode().replace("\0", "_") for name in NAMES if os.path.exists(name)}


def sync(name):
    descriptor = os.open(name, os.O_RDONLY)
    os.fsync(descriptor)
    os.close(descriptor)


class Pattern:
    """Executes the calls of a seed in the current folder. Files stay open until a call closes them."""

    def __init__(self, seed):
        os.makedirs("sub", exist_ok=True)
        for name in filter(os.path.exists, NAMES):
            os.unlink(name)
        for name, letters in OLD.items():
            Path(name).write_text("".join(letter * PAGE for letter in letters))
        for name in [*OLD, *FOLDERS]:
            sync(name)
        self.descriptors, self.unsynced_files, self.unsynced_names, self.calls = {}, set(), set(), []
        draw = random.Random(seed)
        for letter in "ABCDEFGHI"[: draw.randint(3, 9)]:
            call = (draw.choice(CALLS), *draw.sample(NAMES, 2, counts=[4, 2, 2, 1]), letter, draw.random() < 0.7)
            with contextlib.suppress(FileNotFoundError, FileExistsError):
                self.execute(*call)
                self.calls.append(call)
        settled = [name for name in NAMES if name not in self.unsynced_names]
        self.promised = [name for name in settled if not os.path.exists(name) or os.stat(name).st_ino not in self.unsynced_files]

    def open(self, name):
        if not os.path.exists(name):
            Path(name).touch()
            self.unsynced_names.add(name)
        inode = os.stat(name).st_ino
        if inode not in self.descriptors:
            self.descriptors[inode] = os.open(name, os.O_RDWR)
        return self.descriptors[inode]

    def execute(self, call, name, other, letter, appends):
        if call == "write":
            os.pwrite(self.open(name), letter.encode() * PAGE, os.path.getsize(name) if appends else 0)
        elif call in ("empty", "shorten"):
            os.ftruncate(self.open(name), 0 if call == "empty" else min(PAGE, os.path.getsize(name)))
        elif call == "close":
            self.close()
        elif call in ("fsync", "fdatasync"):
            getattr(os, call)(self.open(name))
            self.unsynced_files.discard(os.stat(name).st_ino)
        elif call == "sync_folder":
            sync(Path(name).parent)
            self.unsynced_names -= {one for one in NAMES if Path(one).parent == Path(name).parent}
        elif call == "unlink":
            os.unlink(name)
            self.unsynced_names.add(name)
        elif call == "exchange":
            linux.raw("renameat2", linux.AT_FDCWD, name.encode(), linux.AT_FDCWD, other.encode(), RENAME_EXCHANGE)
        else:
            getattr(os, call)(name, other)
        if call in ("write", "empty", "shorten"):
            self.unsynced_files.add(os.stat(name).st_ino)
        elif call in ("rename", "exchange", "link"):
            self.unsynced_names |= {name, other}

    def close(self):
        while self.descriptors:
            os.close(self.descriptors.popitem()[1])


def on_real_disk(folder):
    """Yields for each seed the calls, the state after the power loss, and the promised part of the state before it."""
    image, mount = folder / "image", folder / "mount"
    mount.mkdir()
    subprocess.run(["mkfs.ext4", "-q", "-b", str(PAGE), image, "64M"], check=True, capture_output=True)

    @contextlib.contextmanager
    def mounted():
        # Without the journal's timer, the state follows from the calls alone.
        subprocess.run(["mount", "-o", "loop,commit=600,noatime", image, mount], check=True)
        os.chdir(mount)
        yield
        os.chdir(folder)
        subprocess.run(["umount", mount], check=True)

    for seed in SEEDS:
        with mounted():
            # Reading a file closes it, which ext4 notices. So the state before the loss needs an execution of its own.
            Pattern(seed).close()
            before = state()
            pattern = Pattern(seed)
            root = os.open(".", os.O_RDONLY)
            fcntl.ioctl(root, EXT4_IOC_SHUTDOWN, struct.pack("I", NOLOGFLUSH))
            os.close(root)
            pattern.close()
        with mounted():
            after = state()
        yield {"seed": seed, "calls": pattern.calls, "real": after, "promised": {name: before.get(name) for name in pattern.promised}}


def keeps_promise(case, found):
    return all(found.get(name) == content for name, content in case["promised"].items())


def check_model(model, case):
    os.mkdir(folder := f"/mnt/{case['seed']}")
    os.chdir(folder)
    linux.ask({"Mount": [HOST, folder]})
    seen = []
    while len(seen) < TRIALS_MIN or (model == "ext4" and case["real"] not in seen):
        pattern = Pattern(case["seed"])
        for disk_state in ("Off", "Working"):
            linux.ask({"SetDisk": [HOST, disk_state]})
        pattern.close()
        seen.append(state())
        if not keeps_promise(case, seen[-1]):
            return print(f"WRONG: {model} breaks a promise with {seen[-1]}: {case}")
        if len(seen) == TRIALS_MAX:
            return print(f"WRONG: {model} never leaves the real state, but for example {seen[0]}: {case}")
    return True


def compare():
    with tempfile.TemporaryDirectory() as folder:
        cases = list(on_real_disk(Path(folder)))
        for case in cases:
            assert keeps_promise(case, case["real"]), f"real ext4 breaks a promise, so this test is wrong: {case}"
        Path("cases").write_text(json.dumps(cases))
        statuses = [linux.start(__file__, model, f"{folder}/cases", disk_model=model).wait() for model in ("ext4", "posix")]
    return any(statuses)


if len(sys.argv) == 1:
    # The mounts end with their namespace.
    os.execvp("unshare", ["unshare", "--mount", sys.executable, "-B", __file__, "real"])
if sys.argv[1] == "real":
    sys.exit(compare())
all_cases = json.loads(Path(sys.argv[3]).read_text())
linux.prepare_namespaces()
linux.become_server()
right = sum(bool(check_model(sys.argv[2], case)) for case in all_cases)
print(f"{sys.argv[2]}: {right} of {len(all_cases)} patterns from seed {FIRST} are right")
sys.exit(right < len(all_cases))
