"""Shows bugs of MinIO without Assay, on four servers. Needs `minio` on $PATH, and botocore. The drives are below $TMPDIR.

Usage: confirm_objects.py aborted-put|stale-listing|false-404
"""

import os
import random
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

from botocore.config import Config
from botocore.exceptions import ClientError
from botocore.session import Session

os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull)
with ExitStack() as listeners:
    PORTS = [listeners.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(4)]
LOGIN, PASSWORD = "confirm", os.urandom(16).hex()
clients = [
    Session().create_client(
        "s3", "us-east-1", endpoint_url=f"http://127.0.0.1:{port}", aws_access_key_id=LOGIN, aws_secret_access_key=PASSWORD,
        config=Config(retries={"total_max_attempts": 1}, proxies={}, signature_version="s3v4"))
    for port in PORTS]
servers: dict[int, subprocess.Popen[bytes]] = {}


def start(*numbers: int) -> None:
    drives = [f"http://127.0.0.1:{port}{data}/{port}" for port in PORTS]
    environment = {"PATH": os.environ["PATH"], "HOME": data, "MINIO_ROOT_USER": LOGIN, "MINIO_ROOT_PASSWORD": PASSWORD,
                   "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CI_CD": "on"}
    for n in numbers:
        # In a container, a server does not find itself among loopback addresses.
        environment["_MINIO_SERVER_LOCAL"] = f"127.0.0.1:{PORTS[n]}"
        command = ["minio", "server", "--address", f"127.0.0.1:{PORTS[n]}", *drives]
        servers[n] = subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    for n in numbers:
        while not is_healthy(n):
            assert servers[n].poll() is None, "a server did not start"
            time.sleep(0.5)


def is_healthy(n: int) -> bool:
    with suppress(OSError), closing(HTTPConnection("127.0.0.1", PORTS[n])) as connection:
        connection.request("GET", "/minio/health/cluster")
        return connection.getresponse().status == 200
    return False


def kill(*numbers: int) -> None:
    for n in numbers:
        servers[n].kill()
        servers[n].wait()


def get(key: str, n: int = 0) -> str:
    try:
        return clients[n].get_object(Bucket="test", Key=key)["Body"].read().decode()
    except ClientError as error:
        return error.response["Error"]["Code"]


def put(key: str, value: str) -> None:
    clients[0].put_object(Bucket="test", Key=key, Body=value.encode())


def aborted_put() -> None:
    """No server fails. The client overwrites each object once, with a timeout that is about as long as a put."""
    keys = [str(n) for n in range(200)]
    for key in keys:
        began = time.monotonic()
        put(key, "old")
        timeout = (time.monotonic() - began) * random.uniform(0.2, 1)
        url = urlsplit(clients[0].generate_presigned_url("put_object", {"Bucket": "test", "Key": key}))
        with closing(HTTPConnection(url.netloc)) as connection:
            connection.request("PUT", f"{url.path}?{url.query}", "new")
            time.sleep(timeout)
    time.sleep(30)
    lost = [key for key in keys if all(get(key, n) not in ("old", "new") for n in range(4))]
    print(f"{len(lost)} of {len(keys)} objects have neither the old nor the new value")
    for key in lost:
        print(f"{key}: {get(key)}, on {len(list(Path(data).glob(f'*/test/{key}/xl.meta')))} of 4 drives")


def miss_writes() -> list[str]:
    """The last server is down during 20 puts, and returns. The first one, which would repair it, goes down before."""
    keys = [str(n) for n in range(20)]
    kill(3)
    for key in keys:
        put(key, "new")
    kill(0)
    start(3)
    return keys


def stale_listing() -> None:
    put("before", "old")
    keys = miss_writes()
    kill(1, 2)
    time.sleep(3)
    listed = {entry["Key"] for entry in clients[3].list_objects_v2(Bucket="test").get("Contents", [])}
    print(f"a successful listing without a quorum lacks {len(set(keys) - listed)} of {len(keys)} objects")


def false_404() -> None:
    keys = miss_writes()
    kill(1)
    time.sleep(3)
    print(f"two servers answer NoSuchKey for {sum(get(key, 3) == 'NoSuchKey' for key in keys)} of {len(keys)} objects")
    start(0, 1)
    print(f"four servers have {sum(get(key) == 'new' for key in keys)} of them")


case = {"aborted-put": aborted_put, "stale-listing": stale_listing, "false-404": false_404}.get("".join(sys.argv[1:]))
if not case:
    sys.exit(__doc__)
with tempfile.TemporaryDirectory() as data:
    try:
        start(0, 1, 2, 3)
        # A server is healthy with three drives, and looks for the fourth every 15 s.
        time.sleep(20)
        clients[0].create_bucket(Bucket="test")
        case()
    finally:
        kill(*servers)
