"""Groups of large, slow, stalled and idle clients. Each function opens connections, and yields them to be kept open."""

from collections.abc import Callable, Iterator
from random import Random

from wire import UPLOAD_BYTES_MAX, Connection, Gateway, Grpc, WebSocket, document, field

# The store has this many values of the largest size, under the keys `large/NUMBER`. `live` changes all the time.
LARGE_KEYS = 24
VALUE = b"v" * UPLOAD_BYTES_MAX
RANGE_OF_ALL = field(1, b"large/") + field(2, b"large0")


def grpc_watchers(port: int, rng: Random) -> Iterator[Connection]:
    connections, streams = rng.choice([(1, 1500), (20, 40), (400, 1)])
    create = rng.choice([field(1, b"live"), RANGE_OF_ALL + field(3, 1)])
    for _ in range(connections):
        yield (client := Grpc(port, window=rng.choice([0, 65_535])))
        for _ in range(streams):
            client.send("Watch/Watch", field(1, create))


def grpc_readers(port: int, rng: Random) -> Iterator[Connection]:
    connections, calls, request = rng.choice([(50, 1, RANGE_OF_ALL), (2, 1500, field(1, b"large/0")), (6, 3000, field(1, b"live"))])
    method = rng.choice(["KV/Range", "KV/RangeStream"])
    for _ in range(connections):
        yield (client := Grpc(port))
        for _ in range(calls):
            client.send(method, request)


def json_readers(port: int, rng: Random) -> Iterator[Connection]:
    keys = {"key": b"large/", "range_end": b"large0"}
    route, request = rng.choice([("kv/range", keys), ("watch", {"create_request": {**keys, "start_revision": 1}})])
    for _ in range(30):
        yield (client := rng.choice([Gateway, WebSocket])(port))
        client.send(route, document(request))


def grpc_writers(port: int, rng: Random) -> Iterator[Connection]:
    connections, calls, sent = rng.choice([(40, 15, VALUE), (2, 2000, b"")])
    for _ in range(connections):
        yield (client := Grpc(port))
        for _ in range(calls):
            client.send("KV/Put", sent, missing=UPLOAD_BYTES_MAX)


def json_writers(port: int, rng: Random) -> Iterator[Connection]:
    sent = rng.choice([VALUE, b"{"])
    for _ in range(500):
        yield (client := rng.choice([Gateway, WebSocket])(port))
        client.send("kv/put", sent, missing=7 * UPLOAD_BYTES_MAX)


def idle_watchers(port: int, rng: Random) -> Iterator[Connection]:
    """Each stream reads one large event, and gets no other."""
    for _ in range(8):
        yield (client := Grpc(port))
        for _ in range(100):
            client.send("Watch/Watch", field(1, field(1, b"large/0") + field(3, 1)))
            client.read(len(VALUE))
    for _ in range(100):
        yield (gateway := rng.choice([Gateway, WebSocket])(port))
        gateway.send("watch", document({"create_request": {"key": b"large/0", "start_revision": 1}}))
        gateway.read(len(VALUE) * 4 // 3)


def large_calls(port: int, rng: Random) -> Iterator[Connection]:
    yield (client := Grpc(port))
    for _ in range(rng.randint(1, 8)):
        client.call("KV/Range", RANGE_OF_ALL)
    client.call("KV/Put", field(1, b"other") + field(2, VALUE))
    client.send("Maintenance/Snapshot", b"")


Group = Callable[[int, Random], Iterator[Connection]]
GROUPS: list[Group] = [grpc_watchers, grpc_readers, json_readers, grpc_writers, json_writers, idle_watchers, large_calls]
