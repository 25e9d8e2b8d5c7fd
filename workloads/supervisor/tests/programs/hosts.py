"""When TCP gives up on a link that is cut, how clocks run, and which address a host has. The expected times follow tcp(7) and timerfd_create(2)."""

import ctypes
import errno
import fcntl
import os
import select
import socket
import struct
import sys
import tempfile
import time
from socket import (
    IPPROTO_TCP,
    SO_KEEPALIVE,
    SOL_SOCKET,
    TCP_KEEPCNT,
    TCP_KEEPIDLE,
    TCP_KEEPINTVL,
    TCP_SYNCNT,
    TCP_USER_TIMEOUT,
)

import linux

CLIENT, SERVER = "10.0.0.1", "10.0.0.2"
PATIENCE_S = 10_000
KEEP_ALIVE = {SO_KEEPALIVE: 1, TCP_KEEPIDLE: 5, TCP_KEEPINTVL: 2, TCP_KEEPCNT: 3}
FORWARD, BACKWARD = (CLIENT, SERVER), (SERVER, CLIENT)

# The client's options, what it does after the rule has begun, the rule, and the result with its time in seconds.
TABLE = [
    ({}, "send", FORWARD, "Cut", "ETIMEDOUT", 924.6),
    ({TCP_USER_TIMEOUT: 500}, "send", FORWARD, "Cut", "ETIMEDOUT", 0.9),
    ({TCP_USER_TIMEOUT: 500}, "send", BACKWARD, "Cut", "ETIMEDOUT", 0.9),
    ({TCP_USER_TIMEOUT: 500}, "send", FORWARD, "Hold", "ETIMEDOUT", 0.9),
    ({TCP_USER_TIMEOUT: 500}, "send", BACKWARD, "Hold", "nothing", PATIENCE_S),
    ({TCP_USER_TIMEOUT: 500}, "wait", FORWARD, "Cut", "nothing", PATIENCE_S),
    (KEEP_ALIVE, "wait", FORWARD, "Cut", "ETIMEDOUT", 11),
    (KEEP_ALIVE, "wait", BACKWARD, "Cut", "ETIMEDOUT", 11),
    (KEEP_ALIVE, "wait", FORWARD, "Hold", "nothing", PATIENCE_S),
    (KEEP_ALIVE | {TCP_USER_TIMEOUT: 20_000}, "wait", FORWARD, "Cut", "ETIMEDOUT", 21),
    ({SO_KEEPALIVE: 1}, "wait", FORWARD, "Cut", "ETIMEDOUT", 7875),
    ({}, "connect", FORWARD, "Cut", "ETIMEDOUT", 127),
    ({TCP_USER_TIMEOUT: 500}, "connect", FORWARD, "Cut", "ETIMEDOUT", 1),
    ({TCP_USER_TIMEOUT: 500}, "flood", None, None, "ETIMEDOUT", 0.5),
    ({TCP_SYNCNT: 2}, "connect", BACKWARD, "Cut", "ETIMEDOUT", 7),
    # The link is healed after 4 s. The next retransmission comes later, or finds that the server has given up.
    ({}, "heal", FORWARD, "Cut", "data", 6.2),
    ({}, "outlast", BACKWARD, "Cut", "ECONNRESET", 4),
    (KEEP_ALIVE, "probe", BACKWARD, "Cut", "ECONNRESET", 5),
]


def set_rule(link=None, effect=None):
    rules = [{"from": link[0], "to": link[1], "port": None, "effect": effect}] if link else []
    linux.ask({"SetRules": {"layer": 0, "rules": rules}})


def outcome(end):
    if not select.select([end], [], [], PATIENCE_S)[0]:
        return "nothing"
    try:
        return "data" if end.recv(1) else "end"
    except OSError as error:
        return errno.errorcode[error.errno]


def observe(listener, client, action, link, effect):
    if action == "connect":
        set_rule(link, effect)
        return errno.errorcode[client.connect_ex(listener.getsockname())]
    client.connect(listener.getsockname())
    with listener.accept()[0] as server:
        set_rule(link, effect)
        if action in ("send", "heal"):
            client.send(b"x")
        if action == "flood":
            client.sendall(bytes(500_000))
        if action in ("outlast", "probe"):
            server.setsockopt(IPPROTO_TCP, TCP_USER_TIMEOUT, 500)
            server.send(b"x")
        if action in ("heal", "outlast", "probe"):
            time.sleep(4)
            set_rule()
        if action == "outlast":
            client.send(b"x")
        return outcome(server if action == "heal" else client)


def check_row(listener, options, action, link, effect, expected, seconds):
    set_rule()
    with socket.socket() as client:
        for name, value in options.items():
            client.setsockopt(SOL_SOCKET if name == SO_KEEPALIVE else IPPROTO_TCP, name, value)
        began = time.monotonic()
        seen = observe(listener, client, action, link, effect)
        took = round(time.monotonic() - began, 1)
    return (seen, took) == (expected, seconds) or print(f"WRONG: {options} {action} {link} {effect}: {seen} after {took} s")


def check_clock_jump(clock, flags, expected):
    """A server waits 100 s, and its time of day jumps 30 s ahead."""
    timer, began = linux.raw("timerfd_create", clock, 0), time.monotonic()
    linux.raw("timerfd_settime", timer, flags, linux.timespec(0, flags * time.clock_gettime_ns(clock) + 100 * 10**9), 0)
    linux.ask({"SetClock": {"host": CLIENT, "offset_us": 30_000_000}})
    select.select([timer], [], [])
    took = round(time.monotonic() - began)
    linux.ask({"SetClock": {"host": CLIENT, "offset_us": 0}})
    time.sleep(1)
    return took == expected or print(f"WRONG: a timer of clock {clock} with flags {flags} took {took} s")


def check_address(host):
    """The C library asks through netlink, and Java with an ioctl."""
    linux.ask({"Join": host})
    get_address, get_mask, first = 0x8915, 0x891B, ctypes.c_void_p()
    linux.libc.getifaddrs(ctypes.byref(first))
    listed, entry = [], first.value
    while entry:
        entry, _, _, address = struct.unpack("4Q", ctypes.string_at(entry, 32))
        family, ip = struct.unpack("H2x4s", ctypes.string_at(address, 8))
        listed += [socket.inet_ntoa(ip)] * (family == socket.AF_INET)
    with socket.socket(type=socket.SOCK_DGRAM) as control:
        for request in get_address, get_mask:
            listed.append(socket.inet_ntoa(fcntl.ioctl(control, request, struct.pack("40s", b"eth0"))[20:24]))
    return listed == ["127.0.0.1", host, host, "255.255.255.0"] or print(f"WRONG: {host} has the addresses {listed}")


def check_chosen_time():
    """The clock began at the real time, so a time that a program chooses may look like a stamp of the kernel."""
    chosen = time.time_ns()
    time.sleep(0.001)
    with tempfile.NamedTemporaryFile() as file:
        os.utime(file.name, ns=(chosen, chosen))
        kept = os.stat(file.name).st_mtime_ns
    return kept == chosen or print(f"WRONG: a file has the time {kept}, and not {chosen}")


if sys.argv[1:] == ["inside"]:
    results = [check_chosen_time()]
    linux.ask({"Join": SERVER})
    server_socket = socket.create_server((SERVER, 80))
    linux.ask({"Join": CLIENT})
    results += [check_row(server_socket, *row) for row in TABLE]
    results += [check_address(host) for host in (SERVER, CLIENT)]
    linux.become_server()
    jumps = [(time.CLOCK_REALTIME, 1, 70), (time.CLOCK_REALTIME, 0, 100), (time.CLOCK_MONOTONIC, 1, 100)]
    results += [check_clock_jump(*row) for row in jumps]
    print(f"{sum(map(bool, results))} of {len(results)} rows are right")
    sys.exit(not all(results))
sys.exit(linux.start(__file__, disk_model="ext4").wait())
