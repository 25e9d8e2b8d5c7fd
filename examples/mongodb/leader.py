"""Succeeds on the primary. It runs often, and importing pymongo would take most of its time.

Sources: https://www.mongodb.com/docs/manual/reference/mongodb-wire-protocol and https://bsonspec.org/spec.html
"""

import os
import socket
import sys

OP_MSG = 2013


def number(value: int) -> bytes:
    return value.to_bytes(4, "little")


def sized(data: bytes) -> bytes:
    """A message and a document begin with their length, which counts itself."""
    return number(len(data) + 4) + data


# {"isMaster": true, "$db": "admin"}
command = sized(b"\x08isMaster\0\x01" + b"\x02$db\0" + number(6) + b"admin\0" + b"\0")
request_id, response_to, flags, body_section = number(1), number(0), number(0), b"\0"
with socket.create_connection((os.environ["IP"], int(os.environ["PORT"])), timeout=3) as connection:
    connection.sendall(sized(request_id + response_to + number(OP_MSG) + flags + body_section + command))
    with connection.makefile("rb") as stream:
        length = int.from_bytes(stream.read(4), "little")
        answer = stream.read(max(length - 4, 0))
sys.exit(b"\x08ismaster\0\x01" not in answer)
