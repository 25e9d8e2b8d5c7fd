"""Programs with sleeps and timers. A timer is either waited for or far away, so that the load of the machine does not matter."""

import os
import select
import signal
import struct
import time

from linux import HOUR, MS, buffer, events, packed, raw, sleep, timespec
from program import Program, exit_code, fork, step

CLOCKS = [time.CLOCK_REALTIME, time.CLOCK_MONOTONIC, time.CLOCK_BOOTTIME]
ABSOLUTE = 1
SIGNALS = packed("Q", 1 << signal.SIGALRM - 1 | 1 << signal.SIGRTMIN - 1)


def minutes(setting, per_second=10**9):
    """The interval and the rest of a timer."""
    numbers = struct.unpack("4q", setting)
    return [round((seconds + part / per_second) / 60) for seconds, part in (numbers[:2], numbers[2:])]


class Timers(Program):
    STEPS = 12

    def __init__(self, seed):
        super().__init__(seed)
        raw("rt_sigprocmask", signal.SIG_BLOCK, SIGNALS, 0, 8)
        self.timers = []
        self.create()

    def any(self):
        return self.pick(*self.timers)

    @step(1)
    def create(self):
        self.call("timerfd_create", self.pick(99, 1), self.pick(0, 1))
        clock = self.pick(*CLOCKS)
        self.timers.append((self.call("timerfd_create", clock, os.O_NONBLOCK), clock))

    @step(1)
    def move(self):
        descriptor, clock = self.timers.pop()
        self.timers.append((self.call("dup", descriptor), clock))
        self.call("close", descriptor)

    @step(5)
    def set(self):
        (descriptor, clock), old = self.any(), buffer(32)
        flags, wait = self.pick(0, ABSOLUTE), self.pick(0, MS, MS, HOUR)
        first = wait + time.clock_gettime_ns(clock) if flags and wait else wait
        setting = self.pick(*[timespec(self.pick(0, HOUR), first)] * 9, packed("4q", 0, 0, 0, 10**9))
        if self.call("timerfd_settime", descriptor, flags, setting, old) == 0:
            self.log(minutes(old))
            if wait == MS:
                self.log("expires:", events(descriptor, select.POLLIN, 5000))

    @step(5)
    def look(self):
        descriptor, count, setting = self.any()[0], buffer(self.pick(8, 8, 16, 4)), buffer(32)
        self.log("poll", events(descriptor, select.POLLIN))
        self.call(*self.pick(("read", descriptor, count, len(count)), ("write", descriptor, count, len(count))))
        self.call("timerfd_gettime", descriptor, setting)
        self.log(count.raw, minutes(setting))

    @step(1)
    def count_periods(self):
        descriptor, count = self.call("timerfd_create", time.CLOCK_MONOTONIC, 0), buffer(8)
        began = time.monotonic_ns()
        self.call("timerfd_settime", descriptor, 0, timespec(MS, MS), 0)
        sleep(self.pick(0, 3 * MS))
        self.call("read", descriptor, count, 8)
        self.log("fits the time:", 1 <= struct.unpack("Q", count)[0] <= (time.monotonic_ns() - began) // MS)
        self.call("close", descriptor)

    @step(1)
    def inherit(self):
        descriptor = self.any()[0]
        self.log(exit_code(fork(lambda: raw("timerfd_settime", descriptor, 0, timespec(0, MS), 0))))
        self.log("expires:", events(descriptor, select.POLLIN, 5000))

    @step(3)
    def wait(self):
        clock, rest = self.pick(*CLOCKS), timespec(MS)
        began = time.monotonic_ns()
        result = self.call(*self.pick(
            ("nanosleep", self.pick(timespec(MS), packed("qq", 0, 10**9), packed("qq", -1, 0)), 0),
            ("clock_nanosleep", clock, ABSOLUTE, timespec(time.clock_gettime_ns(clock) + MS), 0),
            ("poll", 0, 0, 1),
            ("ppoll", 0, 0, rest, 0, 8),
            ("select", 0, 0, 0, 0, packed("qq", 0, 1000)),
            ("rt_sigtimedwait", packed("Q", 1 << signal.SIGUSR1 - 1), 0, timespec(MS), 8),
        ))  # fmt: skip
        self.log(rest.raw, result is None or time.monotonic_ns() - began >= MS)

    @step(2)
    def alarm(self):
        old = buffer(32)
        self.log("alarm", round(raw("alarm", self.pick(0, 3600)) / 60))
        is_soon = self.pick(True, False)
        self.call("setitimer", 0, packed("4q", self.pick(0, 600), 0, *((0, 1000) if is_soon else self.pick((0, 0), (1800, 0)))), old)
        self.log(minutes(old, 10**6))
        if is_soon:
            self.call("rt_sigtimedwait", SIGNALS, 0, timespec(HOUR), 8)
        self.call("getitimer", 0, old)
        self.log(minutes(old, 10**6))

    @step(2)
    def race(self):
        """The signals of several timers come in the order of their times."""
        start, timers, info = time.monotonic_ns() + 3 * MS, [], buffer(128)
        for rank in self.random.sample(range(3), 3):
            timer = buffer(4)
            self.call("timer_create", time.CLOCK_MONOTONIC, packed("Qii48x", rank, signal.SIGRTMIN, 0), timer)
            timers.append(struct.unpack("i", timer)[0])
            raw("timer_settime", timers[-1], ABSOLUTE, timespec(0, start + rank * MS), 0)
        is_in_time = time.monotonic_ns() < start
        ranks = []
        for _ in timers:
            self.call("rt_sigtimedwait", SIGNALS, info, timespec(HOUR), 8)
            ranks.append(struct.unpack_from("8xi12xQ", info))
        self.log(ranks if is_in_time else sorted(ranks), [raw("timer_delete", timer) for timer in timers + timers[:1]])
