"""Clients for gRPC, the JSON gateway and WebSockets that read and write only when they are told to."""

import base64
import json
import socket
import struct

DATA, HEADERS, RESET, SETTINGS, PING, WINDOW_UPDATE = 0, 1, 3, 4, 6, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
FRAME_BYTES = 16_384
# The server announces this window for a stream, so no upload here is larger.
UPLOAD_BYTES_MAX = 1_000_000


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(number: int, value: bytes | int) -> bytes:
    """A field of a protocol buffer."""
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def document(message: object) -> bytes:
    return json.dumps(message, default=lambda value: base64.b64encode(value).decode()).encode()


class Connection:
    def __init__(self, port: int) -> None:
        self.socket = socket.socket()
        # Unread responses must wait in the server, not in this kernel buffer.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 128 << 10)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # A reset at the end frees the buffers of both sides at once.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.socket.settimeout(30)
        self.socket.connect(("127.0.0.1", port))
        self.reader = self.socket.makefile("rb")

    def read(self, count: int) -> bytes:
        data = self.reader.read(count)
        if len(data) < count:
            raise ConnectionError("the server has closed the connection")
        return data

    def close(self) -> None:
        self.reader.close()
        self.socket.close()


class Gateway(Connection):
    def send(self, route: str, body: bytes, missing: int = 0) -> None:
        """Sends a request that announces `missing` more bytes than it has."""
        head = f"POST /v3/{route} HTTP/1.1\r\nhost: localhost\r\ncontent-length: {len(body) + missing}\r\n\r\n"
        self.socket.sendall(head.encode() + body)


class WebSocket(Gateway):
    def send(self, route: str, body: bytes, missing: int = 0) -> None:
        self.socket.sendall(
            f"GET /v3/{route} HTTP/1.1\r\nhost: localhost\r\nconnection: upgrade\r\nupgrade: websocket\r\n"
            "sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n".encode()
        )
        while self.reader.readline().strip():
            pass
        # One text frame with a mask of zeros.
        self.socket.sendall(struct.pack(">BBQI", 0x81, 0xFF, len(body) + missing, 0) + body)


class Grpc(Connection):
    def __init__(self, port: int, window: int = 1 << 30) -> None:
        super().__init__(port)
        self.stream = -1
        self.socket.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.frame(SETTINGS, 0, 0, struct.pack(">HIHI", 4, window, 5, 1 << 16))
        self.frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 1 << 30))

    def frame(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        self.socket.sendall(len(payload).to_bytes(3, "big") + struct.pack(">BBI", kind, flags, stream) + payload)

    def send(self, method: str, message: bytes, missing: int = 0) -> None:
        """Begins a call whose message announces `missing` more bytes than it has."""
        self.stream += 2
        headers = {":method": "POST", ":scheme": "http", ":path": f"/etcdserverpb.{method}", "content-type": "application/grpc"}
        block = "".join(f"\0{len(name):c}{name}{len(text):c}{text}" for name, text in headers.items())
        self.frame(HEADERS, END_HEADERS, self.stream, block.encode())
        body = struct.pack(">BI", 0, len(message) + missing) + message
        for start in range(0, len(body), FRAME_BYTES):
            ends = start + FRAME_BYTES >= len(body) and not missing
            self.frame(DATA, END_STREAM if ends else 0, self.stream, body[start : start + FRAME_BYTES])

    def receive(self) -> bytes:
        """The next message, if only one call runs."""
        message = bytearray()
        while len(message) < 5 + int.from_bytes(message[1:5], "big"):
            length, kind, flags, stream = struct.unpack(">IBBI", b"\0" + self.read(9))
            payload = self.read(length)
            if kind == DATA:
                message += payload
            elif kind in (SETTINGS, PING) and not flags & ACK:
                self.frame(kind, ACK, 0, payload if kind == PING else b"")
            elif stream == self.stream and (kind == RESET or (kind == HEADERS and flags & END_STREAM)):
                raise ConnectionError(f"the call has failed: {payload!r}")
        for stream in (0, self.stream):
            self.frame(WINDOW_UPDATE, 0, stream, struct.pack(">I", len(message)))
        return bytes(message)

    def call(self, method: str, message: bytes) -> bytes:
        self.send(method, message)
        return self.receive()
