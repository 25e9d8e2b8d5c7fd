"""Programs with sockets of TCP and UDP on the loopback. They avoid the differences that docs/internals/virtual-time.md lists."""

import ctypes
import os
import select
import socket
import struct
import zlib
from dataclasses import dataclass
from socket import AF_INET, AF_INET6, IPPROTO_IPV6, IPPROTO_TCP, SOL_SOCKET

from linux import MS, buffer, events, packed, raw, sleep, vector
from program import Program, step

ADDRESSES = {AF_INET: ["127.0.0.1", "0.0.0.0"], AF_INET6: ["::1", "::", "::ffff:127.0.0.1"]}
OPTIONS = [
    (SOL_SOCKET, socket.SO_REUSEADDR), (SOL_SOCKET, socket.SO_REUSEPORT), (SOL_SOCKET, socket.SO_KEEPALIVE),
    (IPPROTO_TCP, socket.TCP_SYNCNT), (IPPROTO_TCP, socket.TCP_KEEPIDLE), (IPPROTO_TCP, socket.TCP_KEEPCNT),
    (IPPROTO_TCP, socket.TCP_KEEPINTVL),
]  # fmt: skip
FACTS = [socket.SO_ERROR, socket.SO_ERROR, socket.SO_TYPE, socket.SO_DOMAIN, socket.SO_PROTOCOL, socket.SO_ACCEPTCONN]
ALL_EVENTS = select.POLLIN | select.POLLOUT | select.POLLRDHUP
FIRST_EPHEMERAL = 32768


@dataclass
class Socket:
    descriptor: int
    family: int
    port: int = 0
    has_connected: bool = False
    listens: bool = False
    is_shut_down: bool = False


def encode(family, ip, port):
    if family == AF_INET:
        return packed("H2s4s8x", family, port.to_bytes(2, "big"), socket.inet_pton(family, ip))
    return packed("H2s4x16s4x", family, port.to_bytes(2, "big"), socket.inet_pton(family, ip))


def decode(address, length):
    size = struct.unpack("i", length)[0]
    if size == 0:
        return "no address"
    family, port = struct.unpack_from("H", address)[0], int.from_bytes(address[2:4], "big")
    ip = socket.inet_ntop(family, address[4:8] if family == AF_INET else address[8:24])
    return size, ip, port if port < FIRST_EPHEMERAL else "ephemeral"


class Sockets(Program):
    STEPS = 35

    def __init__(self, seed):
        super().__init__(seed)
        # The connections of earlier programs may still hold their ports.
        self.next_port = 1024 + seed // 6 % 600 * 50
        self.port = self.fresh_port()
        self.sockets = []
        self.file = os.memfd_create("sent")
        os.write(self.file, self.random.randbytes(3000))
        self.pair()

    def call(self, name, *arguments):
        result = super().call(name, *arguments)
        if name in ("connect", "sendto", "write", "sendfile", "shutdown", "close", "sendmmsg"):
            # The virtual network delivers between two turns.
            sleep(MS // 10)
        return result

    def fresh_port(self):
        self.next_port += 1
        return self.next_port

    def any(self):
        return self.pick(*self.sockets, *self.sockets[-2:] * 2) if self.sockets else self.create()

    def keep(self, one):
        self.sockets.append(one)
        return one

    @step(2)
    def create(self, family=None):
        family = family or self.pick(AF_INET, AF_INET6)
        one = Socket(self.call("socket", family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK, 0), family)
        # The kernel would hold back small packets for a while.
        self.call("setsockopt", one.descriptor, IPPROTO_TCP, socket.TCP_NODELAY, packed("i", 1), 4)
        if family == AF_INET6 and self.pick(True, False, False):
            self.call("setsockopt", one.descriptor, IPPROTO_IPV6, socket.IPV6_V6ONLY, packed("i", 1), 4)
        return self.keep(one)

    def bind(self, one, port):
        ip = self.pick(*ADDRESSES[one.family])
        address = encode(one.family, ip, port)
        self.log(ip, port)
        if self.call("bind", one.descriptor, address, len(address) - self.pick(*[0] * 15, 8)) == 0:
            one.port = port

    def listen(self, one):
        one.listens |= self.call("listen", one.descriptor, 16) == 0

    @step(2)
    def compete_for_port(self):
        one = self.create()
        for option in self.pick([], [socket.SO_REUSEADDR], [socket.SO_REUSEPORT]):
            self.call("setsockopt", one.descriptor, SOL_SOCKET, option, packed("i", 1), 4)
        self.bind(one, self.port)
        if self.pick(True, False):
            self.listen(one)
        self.sockets.remove(one)

    def connect(self, one, port):
        ip = self.pick(*ADDRESSES[one.family])
        address = encode(one.family, ip, port)
        self.log(ip, port)
        self.call("connect", one.descriptor, address, len(address))
        one.has_connected |= not self.lines[-1].endswith("ENETUNREACH")
        asks_again = self.lines[-1].endswith("EINPROGRESS") and self.pick(True, False)
        if asks_again and self.call("connect", one.descriptor, address, len(address)) is None:
            self.sockets.remove(one)

    @step(3)
    def pair(self):
        listener = self.create()
        self.bind(listener, self.fresh_port())
        self.listen(listener)
        self.connect(self.create(self.pick(listener.family, None)), listener.port or self.fresh_port())
        if self.pick(True, True, False):
            self.accept(listener)

    @step(1)
    def connect_again(self):
        ports = [one.port for one in self.sockets if one.port]
        self.connect(self.create(), self.pick(*ports, self.fresh_port()))

    @step(3)
    def accept(self, one=None):
        one = one or self.pick(self.any(), *(other for other in self.sockets if other.listens))
        address, length = buffer(28), packed("i", 28)
        descriptor = self.call("accept4", one.descriptor, address, length, socket.SOCK_NONBLOCK)
        if descriptor:
            self.log(decode(address, length))
            self.keep(Socket(descriptor, one.family, has_connected=True))

    @step(9)
    def send(self):
        one, data = self.any(), self.random.randbytes(self.pick(1, 10, 3000))
        address = encode(one.family, ADDRESSES[one.family][0], 9)
        self.call(*self.pick(
            ("write", one.descriptor, data, len(data)),
            ("sendto", one.descriptor, data, len(data), socket.MSG_NOSIGNAL, *self.pick((0, 0), (address, len(address)))),
            ("sendfile", one.descriptor, self.file, packed("q", 0), len(data)),
        ))  # fmt: skip

    @step(9)
    def receive(self):
        room, address, length = buffer(self.pick(1, 20, 9000)), buffer(28), packed("i", 28)
        if self.pick(True, False):
            self.call("read", self.any().descriptor, room, len(room))
        elif self.call("recvfrom", self.any().descriptor, room, len(room), self.pick(0, socket.MSG_PEEK), address, length):
            self.log(decode(address, length))
        self.log(zlib.crc32(room))

    @step(2)
    def shut_down(self):
        one = self.any()
        if one.has_connected:
            self.call("shutdown", one.descriptor, self.pick(socket.SHUT_WR, socket.SHUT_WR, socket.SHUT_RDWR, 7))
            one.is_shut_down = True

    @step(4)
    def close(self):
        one = self.any()
        if self.pick(True, False, False):
            self.call("setsockopt", one.descriptor, SOL_SOCKET, socket.SO_LINGER, packed("ii", 1, 0), 8)
        self.sockets.remove(one)
        self.call("close", one.descriptor)

    @step(6)
    def poll(self):
        one = self.any()
        self.log("poll", one.descriptor, hex(events(one.descriptor, ALL_EVENTS) & ~(select.POLLERR * one.is_shut_down)))

    @step(2)
    def ask_address(self):
        one, address, length = self.any(), buffer(28), packed("i", 28)
        name = self.pick("getpeername", "getsockname") if one.port or not one.has_connected else "getpeername"
        if self.call(name, one.descriptor, address, length) == 0:
            self.log(decode(address, length))

    @step(4)
    def use_option(self):
        one, value = self.any(), buffer(4)
        option = self.pick(self.pick(*OPTIONS), (SOL_SOCKET, self.pick(*FACTS)))
        if option in OPTIONS:
            self.call("setsockopt", one.descriptor, *option, packed("i", self.pick(0, 100, -1)), self.pick(4, 4, 4, 1))
        self.call("getsockopt", one.descriptor, *option, value, packed("i", 4))
        self.log(value.raw)

    @step(1)
    def datagrams(self):
        family, port = self.pick(AF_INET, AF_INET6), self.fresh_port()
        ip = self.pick(*(ip for ip in ADDRESSES[family] if ip.endswith("1")))
        address = encode(family, ip, port)
        sender, receiver = (self.call("socket", family, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK, 0) for _ in range(2))
        if self.pick(True, True, False):
            self.call("bind", receiver, address, len(address))
        self.call("connect", sender, address, len(address))
        data, room = buffer(b"datagram"), buffer(self.pick(4, 100))
        vectors = [vector(data), vector(room)]
        sent, received = (packed("QQQQQQQQ", 0, 0, ctypes.addressof(one), 1, 0, 0, 0, 0) for one in vectors)
        for _ in range(self.pick(1, 2)):
            self.call(*self.pick(("sendmmsg", sender, sent, 1, 0), ("write", sender, data, len(data))))
        self.call("recvmmsg", receiver, received, 1, 0, 0)
        self.log(room.raw[:9], sent[56:60], received[48:60])
        raw("close", sender)
        raw("close", receiver)
