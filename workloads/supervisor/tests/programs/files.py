"""Programs that work on the files of one folder."""

import ctypes
import mmap
import os
import struct
import time
import zlib

from linux import AT_FDCWD, MS, buffer, packed, raw, sleep, timespec, vector
from program import Program, step

NAMES = [b"a", b"a", b"a", b"b", b"b", b"c", b"d", b"d/a", b"d/e", b"e"]
CHOSEN_TIME_S = 1000
# The kernel stamps files with a coarse clock.
TICK_NS = 20 * MS
RWF_APPEND = 16


def tree(folder="."):
    """The type and the content of everything below a folder."""
    found = {}
    for entry in os.scandir(folder):
        if entry.is_symlink():
            found[entry.path] = "link to " + os.readlink(entry)
        elif entry.is_dir():
            found |= {entry.path: "folder", **tree(entry.path)}
        else:
            with open(entry, "rb") as file:
                content = file.read()
            found[entry.path] = f"{len(content)} bytes {zlib.crc32(content):08x}"
    return dict(sorted(found.items()))


class Files(Program):
    STEPS = 60
    may_sync = True

    def __init__(self, seed):
        super().__init__(seed)
        self.began = time.time_ns()
        self.descriptors = [os.open(name, os.O_RDWR | os.O_CREAT, 0o644) for name in ("a", "b")]

    def run(self):
        super().run()
        self.log(tree())

    def name(self):
        return self.pick(*NAMES)

    def descriptor(self):
        return self.pick(*self.descriptors)

    def size(self):
        return self.pick(0, 1, 100, 512, 4096, 5000, 70_000)

    def data(self):
        size = self.size()
        return buffer(self.random.randbytes(size), size)

    def offset(self):
        return self.pick(None, packed("q", self.size()))

    def age(self, seconds, ns):
        is_recent = self.began - TICK_NS <= seconds * 10**9 + ns <= time.time_ns() + TICK_NS
        return "recent" if is_recent else seconds

    @step(8)
    def open(self):
        more = [os.O_CREAT, os.O_CREAT, os.O_TRUNC, os.O_APPEND, os.O_EXCL, os.O_NOFOLLOW, *[os.O_DSYNC, os.O_SYNC] * self.may_sync]
        flags = self.pick(os.O_RDWR, os.O_RDWR, os.O_RDONLY, os.O_WRONLY) | self.pick(*more) | self.pick(0, 0, *more)
        descriptor = self.call("open", self.name(), flags, 0o644)
        self.descriptors += [descriptor] * (descriptor is not None)

    @step(1)
    def close_or_dup(self):
        descriptor = self.call(self.pick("close", "dup"), self.descriptor())
        self.descriptors += [descriptor] * bool(descriptor)

    @step(10)
    def write(self):
        first, second = self.data(), self.data()
        flags = self.pick(0, RWF_APPEND, *[os.RWF_DSYNC, os.RWF_SYNC] * self.may_sync)
        name, *rest = self.pick(
            ("write", first, len(first)),
            ("pwrite64", first, len(first), self.pick(self.size(), -1)),
            ("writev", vector(first, second), 2),
            ("pwritev2", vector(first, second), 2, self.pick(-1, self.size()), 0, flags),
        )
        self.call(name, self.descriptor(), *rest)

    @step(4)
    def read(self):
        room = buffer(self.size())
        name, *rest = self.pick(
            ("read", room, len(room)),
            ("pread64", room, len(room), self.size()),
            ("preadv2", vector(room), 1, self.pick(-1, self.size()), 0, 0),
        )
        self.call(name, self.descriptor(), *rest)
        self.log(zlib.crc32(room))

    @step(2)
    def seek(self):
        self.call("lseek", self.descriptor(), self.size(), self.pick(os.SEEK_SET, os.SEEK_CUR))

    @step(4)
    def resize(self):
        keep_size, punch_hole = 1, 3
        self.call(*self.pick(
            ("ftruncate", self.descriptor(), self.pick(self.size(), -1)),
            ("truncate", self.name(), self.size()),
            ("fallocate", self.descriptor(), self.pick(0, keep_size, punch_hole), self.size(), self.size()),
        ))  # fmt: skip

    @step(3)
    def sync(self):
        if self.may_sync:
            self.call(self.pick("fsync", "fdatasync"), self.descriptor())

    @step(9)
    def change_names(self):
        no_replace, exchange = 1, 2
        self.call(*self.pick(
            ("rename", self.name(), self.name()),
            ("renameat2", AT_FDCWD, self.name(), AT_FDCWD, self.name(), self.pick(0, no_replace, exchange)),
            (self.pick("unlink", "rmdir"), self.name()),
            ("mkdir", self.pick(b"d", self.name()), 0o755),
            (self.pick("link", "symlink"), self.name(), self.name()),
        ))  # fmt: skip

    @step(4)
    def copy(self):
        source, target, offsets = self.descriptor(), self.descriptor(), [self.offset(), self.offset()]
        kind = self.pick("sendfile", "copy_file_range", "splice")
        if kind == "sendfile" and source != target:
            self.call(kind, target, source, offsets[0], self.size())
        elif kind == "copy_file_range":
            self.call(kind, source, offsets[0], target, offsets[1], self.size(), 0)
        else:
            # Closed descriptors of this program may have these numbers.
            reader, writer = os.pipe2(os.O_NONBLOCK)
            if not {source, target} & {reader, writer} and self.call("splice", source, offsets[0], writer, 0, 5000, 0):
                self.call("splice", reader, 0, target, offsets[1], 5000, 0)
            os.close(reader)
            os.close(writer)
        self.log([offset and offset.raw for offset in offsets])

    @step(3)
    def map(self):
        descriptor, status = self.descriptor(), buffer(144)
        if raw("fstat", descriptor, status) != 0 or not (size := struct.unpack_from("q", status, 48)[0]):
            return
        writable = mmap.PROT_READ | mmap.PROT_WRITE
        address = raw("mmap", 0, size, self.pick(mmap.PROT_READ, writable), mmap.MAP_SHARED, descriptor, 0)
        if isinstance(address, str):
            return self.log("mmap", address)
        result = raw("mprotect", address, size, writable)
        if result == 0:
            ctypes.memset(address + self.random.randrange(size), 7, 1)
        flags = self.pick(1, *[4, 4, 5] * self.may_sync)
        self.log("mprotect", result, "msync", raw("msync", address + self.pick(0, 0, 1), size, flags))
        raw("munmap", address, size)

    @step(5)
    def stat(self):
        status = buffer(256)
        name, first = self.pick(("stat", self.name()), ("lstat", self.name()), ("fstat", self.descriptor()), ("statx", None))
        if name == "statx" and self.call(name, AT_FDCWD, self.name(), 0, 0x7FF, status) == 0:
            times = [self.age(*struct.unpack_from("qI", status, offset)) for offset in (96, 112)]
            self.log(struct.unpack_from("I", status, 16), struct.unpack_from("Q", status, 40), times)
        elif name != "statx" and self.call(name, first, status) == 0:
            times = [self.age(*struct.unpack_from("qq", status, offset)) for offset in (72, 88, 104)]
            self.log(struct.unpack_from("QI", status, 16), times)

    @step(1)
    def touch(self):
        self.call("utimensat", AT_FDCWD, self.name(), self.pick(None, timespec(*[CHOSEN_TIME_S * 10**9] * 2)), 0)

    @step(0.05)
    def write_later(self):
        sleep(2 * TICK_NS)
        descriptor, before = self.descriptor(), time.time_ns()
        if self.call("write", descriptor, b"x", 1):
            self.log("is newer:", os.fstat(descriptor).st_mtime_ns >= before - TICK_NS)
