"""Shows without Assay that a quorum queue does not survive a kill soon after its declaration.

Needs `rabbitmq-server` in the PATH, pika and root. The server runs in a network namespace of its own. With --control, the kill comes 3 s later.
"""

import ctypes
import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pika

CLONE_NEWNET = 0x40000000
PORT = 5782
MESSAGES = 10
PATIENCE_S = 60


def connect() -> Any:
    deadline = time.monotonic() + PATIENCE_S
    while True:
        try:
            return pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1", PORT)).channel()
        except pika.exceptions.AMQPError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)


@contextmanager
def server(folder: str) -> Iterator[Any]:
    """Gives a channel, and kills the server afterwards."""
    Path(folder, "plugins").write_text("[].")
    settings = {"NODENAME": "rabbit@localhost", "NODE_PORT": str(PORT), "MNESIA_BASE": folder, "LOG_BASE": folder,
                "CONFIG_FILE": f"{folder}/rabbitmq.conf", "ENABLED_PLUGINS_FILE": f"{folder}/plugins"}
    environment = {f"RABBITMQ_{name}": value for name, value in settings.items()}
    environment |= {"PATH": os.environ["PATH"], "HOME": folder, "ERL_EPMD_PORT": str(PORT + 1)}
    command = ["sh", "-c", "epmd & exec rabbitmq-server"]
    with subprocess.Popen(command, env=environment, cwd=folder, stdout=subprocess.DEVNULL, start_new_session=True) as process:
        try:
            yield connect()
        finally:
            os.killpg(process.pid, signal.SIGKILL)


def confirms(channel: Any) -> bool:
    channel.confirm_delivery()
    deadline = time.monotonic() + PATIENCE_S
    while time.monotonic() < deadline:
        try:
            channel.basic_publish("", "test", "last", mandatory=True)
            return True
        except pika.exceptions.NackError:
            time.sleep(0.5)
    return False


if ctypes.CDLL(None).unshare(CLONE_NEWNET) != 0:
    sys.exit("the namespace cannot be created; run this script as root")
subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
with tempfile.TemporaryDirectory() as data:
    with server(data) as channel:
        channel.confirm_delivery()
        channel.queue_declare("test", durable=True, arguments={"x-queue-type": "quorum"})
        for number in range(MESSAGES):
            channel.basic_publish("", "test", str(number), pika.BasicProperties(delivery_mode=2), mandatory=True)
        if "--control" in sys.argv:
            time.sleep(3)
    with server(data) as channel:
        if not confirms(channel):
            print(f"BUG: the queue has refused all messages for {PATIENCE_S} s after the restart")
            sys.exit()
        kept = 0
        while channel.basic_get("test", auto_ack=True)[2] not in (b"last", None):
            kept += 1
print("not shown" if kept == MESSAGES else f"BUG: the queue has {kept} of {MESSAGES} confirmed messages")
