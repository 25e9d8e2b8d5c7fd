"""Programs that send, block, wait for and handle signals."""

import os
import select
import signal
import struct

from linux import HOUR, MS, buffer, events, packed, raw, sleep, timespec
from program import Program, exit_code, fork, step

SIGNALS = [signal.SIGUSR1, signal.SIGHUP, signal.SIGRTMIN]
SI_QUEUE = -1


def as_set(signals):
    return packed("Q", sum(1 << number - 1 for number in set(signals)))


class Signals(Program):
    STEPS = 20

    def __init__(self, seed):
        super().__init__(seed)
        self.handled = set()
        for number in [*SIGNALS, signal.SIGUSR2]:
            signal.signal(number, lambda number, _: self.handled.add(number))
        raw("rt_sigprocmask", signal.SIG_BLOCK, as_set(SIGNALS), 0, 8)
        self.queue = self.call("signalfd4", -1, self.some(), 8, os.O_NONBLOCK)
        self.epoll = self.call("epoll_create1", 0)
        self.call("epoll_ctl", self.epoll, 1, self.queue, packed("=IQ", select.EPOLLIN, 0))
        self.senders = {os.getpid(): "itself"}

    def some(self):
        return as_set(self.random.choices(SIGNALS, k=3))

    @step(2)
    def mask(self):
        self.call("rt_sigprocmask", self.pick(signal.SIG_BLOCK, signal.SIG_BLOCK, signal.SIG_UNBLOCK), self.some(), 0, 8)

    @step(7)
    def send(self):
        pid, number = os.getpid(), self.pick(*SIGNALS, *SIGNALS, 0, 99)
        info = packed("iii4xiiQ96x", number, 0, SI_QUEUE, pid, 0, self.random.getrandbits(40))
        name, *arguments = self.pick(("kill", pid, number), ("tgkill", pid, pid, number), ("rt_sigqueueinfo", pid, number, info))
        self.log(name, number, raw(name, *arguments))

    @step(1)
    def get_from_child(self):
        parent, number = os.getpid(), self.pick(*SIGNALS)
        child = fork(lambda: raw("kill", parent, number))
        self.senders[child] = "child"
        self.log("child sends", number, exit_code(child))

    @step(3)
    def look(self):
        pending = buffer(8)
        self.call("rt_sigpending", pending, 8)
        self.log(pending.raw, sorted(self.handled - {signal.SIGUSR2}), events(self.queue, select.POLLIN))
        self.call("epoll_wait", self.epoll, buffer(12), 1, 0)

    @step(2)
    def take(self):
        info = buffer(128)
        if self.call("rt_sigtimedwait", self.some(), info, timespec(0), 8):
            code, sender, value = struct.unpack_from("8xi4xi4xQ", info)
            self.log(code, self.senders.get(sender), value)

    @step(5)
    def read_queue(self):
        record = buffer(self.pick(128, 128, 128, 64))
        if self.call("read", self.queue, record, len(record)):
            number, code, sender, user, value, pointer = struct.unpack_from("I4xiII24xiQ", record)
            self.log(number, code, self.senders.get(sender), user, value, pointer)

    @step(1)
    def change_queue(self):
        self.call("signalfd4", self.pick(self.queue, self.queue, self.epoll), self.some(), self.pick(8, 8, 4), 0)

    @step(0.5)
    def learn_of_exit(self):
        status, record = self.pick(0, 3), buffer(128)
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGCHLD])
        queue = self.call("signalfd4", -1, as_set([signal.SIGCHLD]), 8, 0)
        child = fork(lambda: status)
        self.call("read", queue, record, 128)
        code, sender, told = struct.unpack_from("8xiI24xi", record)
        self.log(code, sender == child, told, exit_code(child), raw("close", queue))
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGCHLD])

    @step(1)
    def interrupt(self):
        """A child sends signals until the call has ended. A call that is restarted gets a byte after a while."""
        parent, (reader, writer), restarts = os.getpid(), os.pipe(), self.pick(True, False)
        signal.siginterrupt(signal.SIGUSR2, not restarts)
        call = self.pick(
            ("read", reader, buffer(1), 1), ("nanosleep", timespec(HOUR), 0), ("poll", 0, 0, -1), ("pause",),
            ("select", 0, 0, 0, 0, 0), ("rt_sigsuspend", as_set(SIGNALS), 8), ("futex", packed("i", 0), 0, 0, timespec(HOUR)),
        )  # fmt: skip

        def pester():
            for count in range(10**6):
                sleep(MS // 2)
                raw("kill", parent, signal.SIGUSR2)
                if count == 3 and restarts:
                    os.write(writer, b"x")

        child = fork(pester)
        self.call(*call)
        os.kill(child, signal.SIGKILL)
        self.log(exit_code(child), raw("close", reader), raw("close", writer))
