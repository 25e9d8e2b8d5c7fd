"""Keeps each key in a node of ZooKeeper. All requests go to the server on the same node."""

import os
import sys

from kazoo.client import KazooClient
from kazoo.exceptions import BadVersionError, NodeExistsError, NoNodeError
from maelstrom import Node, stored

if os.environ["SYNC"] not in ("no", "yes", "write"):
    raise SystemExit(f"SYNC is `{os.environ['SYNC']}`; use `no`, `yes` or `write`")
# By default, the pause between attempts to connect doubles up to a minute. No request is sent twice.
RECONNECT = {"max_tries": -1, "max_delay": 0.5}
ROOT = f"/{os.environ['NAMESPACE']}"
LOGIN = [("digest", f"{os.environ['LOGIN']}:{os.environ['PASSWORD']}")] if os.environ["LOGIN"] else []
# Takes the writes before reads. A write to "/" would make the servers log that their digests differ.
BARRIER = f"{ROOT}/barrier"

node = Node()
# A session answers in order, so reads would otherwise wait for writes that a partition holds up.
reader, writer = (
    KazooClient(hosts=f"{os.environ['IP']}:{os.environ['PORT']}", connection_retry=RECONNECT, auth_data=LOGIN) for _ in range(2))


def start():
    reader.start(timeout=15)
    writer.start(timeout=15)
    writer.retry(writer.ensure_path, BARRIER)


def path(request):
    return f"{ROOT}/{request['body']['key']}"


def catch_up(session: KazooClient) -> None:
    """Waits until the server has the leader's data. Only a write proves that this leader has not been deposed."""
    if os.environ["SYNC"] == "write":
        session.set(BARRIER, b"")
    else:
        session.sync("/")


@node.on("read")
def read(request):
    try:
        if os.environ["SYNC"] != "no":
            catch_up(reader)
        value, _ = reader.get(path(request))
    except NoNodeError:
        return node.error(request, 20, "the key does not exist")
    node.reply(request, {"type": "read_ok", "value": stored(value)})


@node.on("write")
def write(request):
    value = str(request["body"]["value"]).encode()
    try:
        writer.set(path(request), value)
    except NoNodeError:
        try:
            writer.create(path(request), value)
        except NodeExistsError:
            writer.set(path(request), value)
    node.reply(request, {"type": "write_ok"})


@node.on("cas")
def cas(request):
    try:
        # An old value would make the errors below untrue.
        catch_up(writer)
        value, stat = writer.get(path(request))
        if stored(value) != request["body"]["from"]:
            return node.error(request, 22, f"the value is {stored(value)}")
        writer.set(path(request), str(request["body"]["to"]).encode(), version=stat.version)
    except NoNodeError:
        return node.error(request, 20, "the key does not exist")
    except BadVersionError:
        return node.error(request, 30, "the key has been written since")
    node.reply(request, {"type": "cas_ok"})


if sys.argv[1:] == ["create"]:
    start()
    print(reader.command(b"srvr").partition(",")[0])
elif sys.argv[1:] == ["remove"]:
    writer.start(timeout=15)
    writer.sync(ROOT)
    writer.delete(ROOT, recursive=True)
else:
    node.run(start, threads=20)
