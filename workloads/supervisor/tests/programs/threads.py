"""Programs whose threads wait for each other."""

import fcntl
import os
import select
import socket
import struct
import zlib

from linux import HOUR, MS, buffer, packed, raw, sleep, timespec
from program import Program, beside, step

WAIT, WAKE, CMP_REQUEUE, WAIT_BITSET, WAKE_BITSET, PRIVATE = 0, 1, 4, 9, 10, 128


def drain(descriptor, flags=None):
    room, checksum, total = buffer(100_000), 0, 0
    while True:
        count = raw("read", descriptor, room, len(room)) if flags is None else raw("recvfrom", descriptor, room, len(room), flags, 0, 0)
        if isinstance(count, str) or count == 0:
            return count, total, checksum
        assert flags is None or total % len(room) == 0, "only the last read of MSG_WAITALL may be short"
        checksum, total = zlib.crc32(room[:count], checksum), total + count


class Threads(Program):
    STEPS = 6

    def channel(self):
        """Returns a reader and a writer that block, and whether they are sockets."""
        kind = self.pick("pipe", "unix", "tcp")
        if kind == "pipe":
            return *os.pipe(), False
        if kind == "unix":
            return *(end.detach() for end in socket.socketpair()), True
        with socket.create_server(("127.0.0.1", 0)) as listener:
            accepted = beside(lambda: listener.accept()[0].detach())
            writer = socket.create_connection(listener.getsockname()).detach()
            ends = [accepted(), writer]
        # Which thread got the lower descriptor is a race.
        moved = [fcntl.fcntl(end, fcntl.F_DUPFD, 100) for end in ends]
        for end in ends:
            os.close(end)
        return *moved, True

    @step(2)
    def futex_alone(self):
        word, flag = packed("ii", 1, 1), self.pick(0, PRIVATE)
        self.call(*self.pick(
            ("futex", word, WAIT | flag, self.pick(0, 1), timespec(MS)),
            ("futex", word, WAIT | flag, 1, packed("qq", 0, -1)),
            ("futex", word, WAIT_BITSET | flag, 1, timespec(1), 0, self.pick(0, 1)),
            ("futex", word, WAKE | flag, 1),
            ("futex", word, CMP_REQUEUE | flag, 1, 0, packed("i", 0), self.pick(0, 1)),
        ))  # fmt: skip

    @step(3)
    def futex_wakes(self):
        word, flag, count = packed("i", 0), self.pick(0, PRIVATE), self.pick(1, 2, 3)
        waiters = [beside(lambda: raw("futex", word, WAIT_BITSET | flag, 0, 0, 0, 0b01)) for _ in range(count)]
        woken = 0
        while woken < count:
            sleep(MS // 4)
            assert raw("futex", word, WAKE_BITSET | flag, count, 0, 0, 0b10) == 0
            woken += raw("futex", word, WAKE | flag, count)
        self.log("woken", woken, [result() for result in waiters])

    @step(4)
    def stream(self):
        (reader, writer, is_socket), data = self.channel(), self.random.randbytes(self.pick(1, 4096, 70_000, 700_000))
        flags = self.pick(None, socket.MSG_WAITALL) if is_socket else None
        read = beside(lambda: drain(reader, flags))
        source = os.memfd_create("sent")
        os.write(source, data)
        # Into a pipe, `sendfile` moves only what fits.
        self.call(*self.pick(("write", writer, data, len(data)), *[("sendfile", writer, source, packed("q", 0), len(data))] * is_socket))
        os.close(writer)
        self.log(read(), raw("close", reader), raw("close", source))

    @step(2)
    def wake_poller(self):
        (reader, writer, _), epoll, event = self.channel(), raw("epoll_create1", 0), buffer(12)
        raw("epoll_ctl", epoll, 1, reader, packed("=IQ", select.EPOLLIN | self.pick(0, select.EPOLLET), 7))
        entry, members, closes = packed("ihh", reader, select.POLLIN, 0), buffer(128), self.pick(True, False)
        members[reader // 8] = 1 << reader % 8
        done = beside(lambda: sleep(MS) or (raw("close", writer) if closes else raw("write", writer, b"x", 1)))
        self.call(*self.pick(
            ("epoll_wait", epoll, event, 1, -1),
            ("ppoll", entry, 1, timespec(HOUR), 0, 8),
            ("select", reader + 1, members, 0, 0, 0),
        ))  # fmt: skip
        self.log(done(), event.raw, entry.raw, any(members.raw), [raw("close", one) for one in (reader, writer, epoll)])

    @step(1)
    def time_out(self):
        reader, writer, _ = self.channel()
        if self.call("setsockopt", reader, socket.SOL_SOCKET, socket.SO_RCVTIMEO, packed("qq", 0, 1000), 16) == 0:
            self.call("read", reader, buffer(1), 1)
        else:
            self.call(*self.pick(("read", writer, buffer(1), 1), ("write", reader, b"x", 1)))
        self.log(raw("close", reader), raw("close", writer))

    @step(1)
    def count_events(self):
        counter, count, added = self.call("eventfd2", 0, 0), buffer(8), self.pick(1, 5)
        done = beside(lambda: sleep(MS) or raw("write", counter, packed("Q", added), 8))
        self.call("read", counter, count, 8)
        self.log(done(), struct.unpack("Q", count), raw("close", counter))

    @step(1)
    def share_lock(self):
        first, second = (os.open("lock", os.O_RDWR | os.O_CREAT) for _ in range(2))
        self.call("flock", first, self.pick(fcntl.LOCK_SH, fcntl.LOCK_EX))
        self.call("flock", second, fcntl.LOCK_EX | fcntl.LOCK_NB)
        done = beside(lambda: sleep(MS) or raw("close", first))
        self.call("flock", second, fcntl.LOCK_EX)
        self.log(done(), raw("close", second))
