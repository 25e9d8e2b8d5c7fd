"""Keeps each log and each register in a subject of one stream. As in a bucket, a register's value is its last message."""

import asyncio
import json
import os
import threading
import traceback
from collections.abc import Callable, Coroutine
from typing import Any

from maelstrom import Json, Node, stored
from nats import NATS
from nats.js import JetStreamContext
from nats.js.errors import APIError, NoStreamResponseError, NotFoundError

STREAM = os.environ["NAMESPACE"]
READ = os.environ["READ"]
if READ not in ("direct", "leader", "confirmed"):
    raise SystemExit(f"READ is `{READ}`; use `direct`, `leader` or `confirmed`")
MESSAGE_IDS = os.environ["MESSAGE_IDS"]
if MESSAGE_IDS not in ("yes", "no"):
    raise SystemExit(f"MESSAGE_IDS is `{MESSAGE_IDS}`; use `yes` or `no`")
# The server's error codes. Since 2.11 it has a second one for a conflict with a write that is still in flight.
NO_MESSAGE, WRONG_SEQUENCE = 10037, (10071, 10164)
# Most messages of one key in the answer to a poll; each takes a request.
POLL_LIMIT = 10

Handler = Callable[[JetStreamContext, Json], Coroutine[Any, Any, Json]]
node = Node()
# The library is asynchronous and gives each request its own reply subject, so all requests share one connection.
loop = asyncio.new_event_loop()
connection, connecting = NATS(), asyncio.Lock()
# Further requests stay in the pipe, where `assay bench` sees that the adapter is busy.
room = threading.Semaphore(20)


class Refused(Exception):
    """The request had no effect. The arguments are the protocol's error code and a text."""


async def connect() -> JetStreamContext:
    global connection
    if not connection.is_connected:
        if connecting.locked():
            raise Refused(11, "not connected")
        async with connecting:
            connection = NATS()
            try:
                # A reconnecting client would move to another node.
                await connection.connect(
                    f"nats://{os.environ['IP']}:{os.environ['PORT']}", allow_reconnect=False, connect_timeout=1,
                    user=os.environ["LOGIN"] or None, password=os.environ["PASSWORD"] or None)
            except Exception as error:
                raise Refused(11, repr(error)) from error
    return connection.jetstream(timeout=1)


def answers(handler: Handler) -> Handler:
    """Decorator: the coroutine answers the requests that have its name as their type."""
    async def serve(request: Json) -> None:
        try:
            fields = await handler(await connect(), request["body"])
            node.reply(request, {"type": f"{handler.__name__}_ok", **fields})
        except Refused as refused:
            node.error(request, *refused.args)
        except NoStreamResponseError:
            node.error(request, 11, "no server listens for the stream")
        except Exception as error:  # noqa: BLE001 (any other error leaves the outcome open)
            traceback.print_exc()
            node.error(request, 13, repr(error))
        finally:
            room.release()

    def begin(request: Json) -> None:
        room.acquire()
        asyncio.run_coroutine_threadsafe(serve(request), loop)

    node.on(handler.__name__)(begin)
    return handler


async def get(stream: JetStreamContext, subject: str, direct: bool, start: int | None = None) -> tuple[int, str]:
    """Sequence number and text of the subject's last message, or of its first one from `start` on. (0, "") if there is none."""
    try:
        message = await stream.get_msg(STREAM, start, subject, direct=direct, next=start is not None)
    except NotFoundError as error:
        # A missing stream is "not found" too. The answer to a direct request has no code.
        if direct or error.err_code == NO_MESSAGE:
            return 0, ""
        raise
    return message.seq, (message.data or b"").decode()


async def append(stream: JetStreamContext, subject: str, value: object) -> int:
    headers = {"Nats-Msg-Id": os.urandom(16).hex()} if MESSAGE_IDS == "yes" else None
    return (await stream.publish(subject, json.dumps(value).encode(), headers=headers)).seq


async def replace(stream: JetStreamContext, subject: str, sequence: int, text: str) -> None:
    try:
        await stream.publish(subject, text.encode(), headers={"Nats-Expected-Last-Subject-Sequence": str(sequence)})
    except APIError as error:
        if error.err_code in WRONG_SEQUENCE:
            raise Refused(30, "the key has a newer message") from error
        raise


@answers
async def read(stream: JetStreamContext, body: Json) -> Json:
    subject = f"{STREAM}.key.{body['key']}"
    sequence, text = await get(stream, subject, READ == "direct")
    if READ == "confirmed":
        await replace(stream, subject, sequence, text)
    if not text:
        raise Refused(20, "the key does not exist")
    return {"value": stored(text)}


@answers
async def write(stream: JetStreamContext, body: Json) -> Json:
    await append(stream, f"{STREAM}.key.{body['key']}", body["value"])
    return {}


@answers
async def cas(stream: JetStreamContext, body: Json) -> Json:
    subject = f"{STREAM}.key.{body['key']}"
    sequence, text = await get(stream, subject, direct=False)
    matches = text == json.dumps(body["from"])
    # A deposed leader may have answered, so the errors below are only true after a write.
    await replace(stream, subject, sequence, json.dumps(body["to"]) if matches else text)
    if not matches:
        raise Refused(22, f"the value is {text}") if text else Refused(20, "the key does not exist")
    return {}


@answers
async def send(stream: JetStreamContext, body: Json) -> Json:
    return {"offset": await append(stream, f"{STREAM}.log.{body['key']}", body["msg"])}


@answers
async def poll(stream: JetStreamContext, body: Json) -> Json:
    logs: dict[str, list[Any]] = {key: [] for key in body["offsets"]}
    for key, start in body["offsets"].items():
        for _ in range(POLL_LIMIT):
            sequence, text = await get(stream, f"{STREAM}.log.{key}", READ == "direct", start=max(start, 1))
            if not sequence:
                break
            logs[key].append([sequence, stored(text)])
            start = sequence + 1
    return {"msgs": logs}


threading.Thread(target=loop.run_forever, daemon=True).start()
node.run()
