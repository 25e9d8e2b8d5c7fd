"""System calls of x86-64 without the C library's or Python's retries, and the start of a check in namespaces of its own."""

import ctypes
import errno
import fcntl
import json
import os
import socket
import struct
import subprocess
import sys

NUMBERS = {
    "read": 0, "write": 1, "open": 2, "close": 3, "stat": 4, "fstat": 5, "lstat": 6, "poll": 7, "lseek": 8, "mmap": 9,
    "mprotect": 10, "munmap": 11, "rt_sigprocmask": 14, "pread64": 17, "pwrite64": 18, "readv": 19, "writev": 20, "select": 23,
    "msync": 26, "dup": 32, "pause": 34, "nanosleep": 35, "getitimer": 36, "alarm": 37, "setitimer": 38, "sendfile": 40,
    "socket": 41, "connect": 42, "sendto": 44, "recvfrom": 45, "shutdown": 48, "bind": 49, "listen": 50, "getsockname": 51,
    "getpeername": 52, "setsockopt": 54, "getsockopt": 55, "wait4": 61, "kill": 62, "fcntl": 72, "flock": 73, "fsync": 74,
    "fdatasync": 75, "truncate": 76, "ftruncate": 77, "rename": 82, "mkdir": 83, "rmdir": 84, "link": 86, "unlink": 87,
    "symlink": 88, "rt_sigpending": 127, "rt_sigtimedwait": 128, "rt_sigqueueinfo": 129, "rt_sigsuspend": 130, "prctl": 157,
    "mount": 165, "futex": 202, "timer_create": 222, "timer_settime": 223, "timer_gettime": 224, "timer_delete": 226,
    "clock_nanosleep": 230, "epoll_wait": 232, "epoll_ctl": 233, "tgkill": 234, "waitid": 247, "ppoll": 271, "splice": 275,
    "utimensat": 280, "timerfd_create": 283, "fallocate": 285, "timerfd_settime": 286, "timerfd_gettime": 287, "accept4": 288,
    "signalfd4": 289, "eventfd2": 290, "epoll_create1": 291, "recvmmsg": 299, "sendmmsg": 307, "renameat2": 316,
    "copy_file_range": 326, "preadv2": 327, "pwritev2": 328, "statx": 332, "pidfd_send_signal": 424, "pidfd_open": 434,
}  # fmt: skip
AT_FDCWD = -100
MS = 10**6
HOUR = 3600 * 10**9
# The option of `prctl` that carries a request to the supervisor.
REQUEST = 0x41736179

libc = ctypes.CDLL(None, use_errno=True)
libc.syscall.restype = ctypes.c_long
buffer = ctypes.create_string_buffer


def raw(name, *arguments):
    """Returns the result, or the name of the error."""
    words = [ctypes.c_long(value) if isinstance(value, int) else value for value in arguments]
    result = libc.syscall(ctypes.c_long(NUMBERS[name]), *words)
    return errno.errorcode[ctypes.get_errno()] if result == -1 else result


def packed(layout, *values):
    return buffer(struct.pack(layout, *values), struct.calcsize(layout))


def timespec(*times_ns):
    return packed("qq" * len(times_ns), *(part for time in times_ns for part in divmod(time, 10**9)))


def vector(*buffers):
    return packed("QQ" * len(buffers), *(part for one in buffers for part in (ctypes.addressof(one), len(one))))


def sleep(ns):
    raw("clock_nanosleep", 1, 0, timespec(ns), 0)


def events(descriptor, wanted, timeout_ms=0):
    entry = packed("ihh", descriptor, wanted, 0)
    raw("poll", entry, 1, timeout_ms)
    return struct.unpack("ihh", entry)[2]


def ask(request):
    """Returns the supervisor's answer; None without one."""
    text, answer = json.dumps(request).encode(), buffer(4096)
    length = raw("prctl", REQUEST, text, len(text), answer, len(answer))
    return json.loads(answer[:length]) if isinstance(length, int) else None


def become_server():
    ask({"Serve": {"extra_uptime": {"secs": 0, "nanos": 0}}})


def start(script, *arguments, disk_model=None, **options):
    """Starts a script with the first argument `inside`: below the supervisor if there is a model of disks."""
    supervisor = [os.environ["SUPERVISOR"], "--supervise", disk_model] if disk_model else []
    namespaces = ["unshare", "--map-root-user", "--net", "--pid", "--fork", "--kill-child", "--mount-proc"]
    return subprocess.Popen([*namespaces, *supervisor, sys.executable, "-BS", script, "inside", *arguments], **options)


def prepare_namespaces():
    """Starts the loopback, and changes to an empty folder in memory."""
    set_flags, is_up = 0x8914, 1
    with socket.socket(socket.AF_UNIX) as any_socket:
        fcntl.ioctl(any_socket, set_flags, struct.pack("16sh22x", b"lo", is_up))
    assert raw("mount", b"tmpfs", b"/mnt", b"tmpfs", 0, 0) == 0
    os.chdir("/mnt")
