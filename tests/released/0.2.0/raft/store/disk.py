"""The two files of a node, `wal` and `snapshot`. Each line of them is a record: a checksum, a space and JSON."""

import json
import os
import zlib
from typing import Any


def encode(record: Any) -> bytes:
    text = json.dumps(record, separators=(",", ":")).encode()
    return b"%08x %s\n" % (zlib.crc32(text), text)


def decode(line: bytes) -> Any:
    return json.loads(line[9:])


def is_intact(line: bytes) -> bool:
    return line.endswith(b"\n") and line[:8] == b"%08x" % zlib.crc32(line[9:-1])


class Disk:
    def __init__(self, folder: str) -> None:
        self.folder = folder
        self.wal_descriptor = -1

    def read(self, name: str) -> bytes:
        try:
            with open(f"{self.folder}/{name}", "rb") as file:
                return file.read()
        except FileNotFoundError:
            return b""

    def append_to_wal(self, data: bytes) -> None:
        while data:
            data = data[os.write(self.wal_descriptor, data):]

    def sync_wal(self) -> None:
        os.fdatasync(self.wal_descriptor)

    def replace(self, name: str, data: bytes) -> None:
        """After a power loss, the file has either its old content or all of the new one."""
        path = f"{self.folder}/{name}"
        with open(path + ".new", "wb") as file:
            file.write(data)
            file.flush()
            os.fsync(file.fileno())
        os.rename(path + ".new", path)
        folder = os.open(self.folder, os.O_RDONLY)
        os.fsync(folder)
        os.close(folder)
        if name == "wal":
            if self.wal_descriptor >= 0:
                os.close(self.wal_descriptor)
            self.wal_descriptor = os.open(path, os.O_WRONLY | os.O_APPEND)
