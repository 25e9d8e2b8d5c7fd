"""Programs that start, signal and wait for children."""

import fcntl
import os
import select
import signal
import struct

from linux import HOUR, MS, buffer, events, packed, raw, sleep
from program import Program, beside, exit_code, fork, step

PR_SET_PDEATHSIG = 1


class Processes(Program):
    STEPS = 3

    def reap(self, child):
        status = buffer(128)
        if self.pick(True, False):
            self.log("wait4", raw("wait4", self.pick(child, -1), status, 0, 0) == child, status[:4])
        else:
            result = raw("waitid", os.P_PID, child, status, os.WEXITED, 0)
            code, pid, told = struct.unpack_from("8xi4xi4xi", status)
            self.log("waitid", result, code, pid == child, told)
        self.log("again", raw("wait4", child, 0, os.WNOHANG, 0), raw("kill", child, 0))

    def sleeper(self):
        """A child that waits in some call, and leads a group."""
        (reader, writer), has_threads = os.pipe(), self.pick(True, False)
        wait = self.pick(lambda: sleep(HOUR), lambda: raw("pause"), lambda: raw("poll", 0, 0, -1))

        def work():
            os.setpgid(0, 0)
            if has_threads:
                beside(wait)
            os.close(writer)
            wait()

        child = fork(work)
        os.close(writer)
        os.read(reader, 1)
        os.close(reader)
        return child

    @step(2)
    def exit(self):
        status, delay = self.pick(0, 1, 255, 256), self.pick(0, MS)
        self.reap(fork(lambda: sleep(delay) or status))

    @step(1)
    def spawn(self):
        words = self.pick(["/bin/true"], ["/bin/sh", "-c", "exit 3"], ["/bin/sh", "-c", "kill $$"], ["/missing"])
        try:
            self.reap(os.posix_spawn(words[0], words, {}))
        except OSError as error:
            self.log(error.errno)

    @step(3)
    def kill(self):
        child, number = self.sleeper(), self.pick(signal.SIGKILL, signal.SIGTERM, signal.SIGUSR1)
        self.log("runs:", raw("wait4", child, 0, os.WNOHANG, 0), raw("kill", child, self.pick(0, signal.SIGURG, 99)))
        if self.pick(True, False, False):
            self.log("pause", raw("kill", child, signal.SIGSTOP), raw("kill", child, signal.SIGCONT))
        handle = raw("pidfd_open", child, 0)
        name, *arguments = self.pick(("kill", child, number), ("kill", -child, number), ("pidfd_send_signal", handle, number, 0, 0))
        self.log(name, number, raw(name, *arguments), events(handle, select.POLLIN, 5000), raw("close", handle))
        self.reap(child)

    @step(1)
    def leave_no_zombie(self):
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        self.log("ignored", raw("wait4", fork(lambda: sleep(MS)), 0, 0, 0))
        signal.signal(signal.SIGCHLD, signal.SIG_DFL)

    @step(1)
    def break_pipe(self):
        reader, writer = os.pipe()
        os.close(reader)
        action, data = self.pick(signal.SIG_DFL, signal.SIG_IGN), bytes(self.pick(1, 100_000))
        self.reap(fork(lambda: signal.signal(signal.SIGPIPE, action) and int(raw("write", writer, data, len(data)) == "EPIPE")))
        os.close(writer)

    @step(1)
    def die_with_parent(self):
        (reader, writer), (is_ready, ready) = os.pipe(), os.pipe()

        def grandchild():
            raw("prctl", PR_SET_PDEATHSIG, self.pick(signal.SIGKILL, signal.SIGTERM))
            os.write(ready, b"x")
            sleep(HOUR)

        child = fork(lambda: fork(grandchild) and len(os.read(is_ready, 1)))
        os.close(writer)
        self.log("orphan has ended:", exit_code(child), os.read(reader, 1), [raw("close", one) for one in (reader, is_ready, ready)])

    @step(1)
    def wait_for_lock(self):
        descriptor, (reader, writer) = os.open("lock", os.O_RDWR | os.O_CREAT), os.pipe()
        whole = packed("hhqqi4x", fcntl.F_WRLCK, 0, 0, 0, 0)
        child = fork(lambda: raw("fcntl", descriptor, fcntl.F_SETLKW, whole) or (os.write(writer, b"x") and sleep(MS)))
        os.read(reader, 1)
        self.call("fcntl", descriptor, fcntl.F_SETLKW, whole)
        self.log([raw("close", one) for one in (descriptor, reader, writer)])
        self.reap(child)
