"""`leave` moves the stream's leader away from this node, and `return` moves it back. `prove` succeeds if another node leads."""

import asyncio
import json
import os
import sys
from contextlib import closing, suppress
from http.client import HTTPConnection
from itertools import cycle

import nats

STREAM, NODE, IP = os.environ["NAMESPACE"], os.environ["NODE"], os.environ["IP"]
PEERS = {f"n{number}": ip for number, ip in enumerate(os.environ["IPS"].split(), 1) if ip != IP}


def leader() -> str | None:
    """Asks this node's monitor, since the stream's info waits for replicas that are cut off."""
    with closing(HTTPConnection(IP, 18222, timeout=2)) as monitor, suppress(OSError, LookupError):
        monitor.request("GET", "/jsz?streams=true")
        return json.load(monitor.getresponse())["account_details"][0]["stream_detail"][0]["cluster"]["leader"]
    return None


async def move(is_return: bool) -> None:
    # The script's time limit ends the loop.
    for peer, ip in cycle(PEERS.items()):
        if leader() in ([NODE] if is_return else PEERS):
            return
        with suppress(nats.errors.Error, OSError):
            async with await nats.connect(f"nats://{ip}:{os.environ['PORT']}", allow_reconnect=False) as connection:
                # Any answer shows that this peer reaches the leader. Otherwise the next request would arrive after the partition.
                await connection.request(f"$JS.API.STREAM.MSG.GET.{STREAM}", b'{"seq": 1}', timeout=0.2)
                request = {"placement": {"preferred": NODE if is_return else peer}}
                await connection.request(f"$JS.API.STREAM.LEADER.STEPDOWN.{STREAM}", json.dumps(request).encode())
        await asyncio.sleep(0.2)


if sys.argv[1] == "prove":
    name = leader()
    print(f"the leader is {name}")
    sys.exit(name not in PEERS)
asyncio.run(move(sys.argv[1] == "return"))
