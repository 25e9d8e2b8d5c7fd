"""Shows bugs of MinIO without Assay, on four servers. Needs `minio` on $PATH, botocore, mkfs.xfs, fsfreeze, ip, iptables and root.

MinIO promises consistency on XFS, so each drive is an image with that file system. The script moves into mount and network
namespaces of its own, so the machine's mounts and firewall stay as they are.

Usage: confirm_objects.py aborted-put|stale-listing|hidden-put|dirty-listing|false-404
"""

import ctypes
import os
import random
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

from botocore.config import Config
from botocore.exceptions import ClientError
from botocore.session import Session

os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull)
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
# Each server also has its port as its group ID, by which the firewall knows its packets.
PORTS = [19100, 19101, 19102, 19103]
LOGIN, PASSWORD = "confirm", os.urandom(16).hex()
clients = [
    Session().create_client(
        "s3", "us-east-1", endpoint_url=f"http://127.0.0.1:{port}", aws_access_key_id=LOGIN, aws_secret_access_key=PASSWORD,
        config=Config(retries={"total_max_attempts": 1}, proxies={}, signature_version="s3v4"))
    for port in PORTS]
servers: dict[int, subprocess.Popen[bytes]] = {}


def run(command: str, *paths: str) -> None:
    subprocess.run([*command.split(), *paths], check=True)


def start(*numbers: int) -> None:
    drives = [f"http://127.0.0.1:{port}{data}/{port}" for port in PORTS]
    environment = {"PATH": os.environ["PATH"], "HOME": data, "MINIO_ROOT_USER": LOGIN, "MINIO_ROOT_PASSWORD": PASSWORD,
                   "MINIO_UPDATE": "off", "MINIO_BROWSER": "off", "MINIO_CI_CD": "on"}
    for n in numbers:
        # In a container, a server does not find itself among loopback addresses.
        environment["_MINIO_SERVER_LOCAL"] = f"127.0.0.1:{PORTS[n]}"
        command = ["minio", "server", "--address", f"127.0.0.1:{PORTS[n]}", *drives]
        servers[n] = subprocess.Popen(command, env=environment, group=PORTS[n], stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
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


def count_missing(keys: list[str], n: int) -> int:
    return len(set(keys) - {entry["Key"] for entry in clients[n].list_objects_v2(Bucket="test").get("Contents", [])})


def stale_listing() -> None:
    """All servers stay up, and one is cut off. The other three are a quorum for writes, so the cluster stays within its tolerance."""
    before, after = ([f"{name}-{n}" for n in range(20)] for name in ("before", "after"))
    for key in before:
        put(key, "old")
    print(f"control: before the partition, the last server's listing lacks {count_missing(before, 3)} of 20 objects")
    for port in PORTS[:3]:
        for sender, receiver in (port, PORTS[3]), (PORTS[3], port):
            run(f"iptables -A OUTPUT -p tcp -m owner --gid-owner {sender} --dport {receiver} -j REJECT --reject-with tcp-reset")
    while is_healthy(3):
        time.sleep(0.5)
    for key in after:
        put(key, "new")
    print(f"control: a connected server's listing lacks {count_missing(after, 1)} of 20 objects")
    print(f"the server that is cut off answers a listing with success, and lacks {count_missing(after, 3)} of 20 objects")


def is_put_hidden(key: str) -> bool:
    """A conditional put has passed its check, and waits for its body. A plain put comes meanwhile, so it must win."""
    etag = clients[0].put_object(Bucket="test", Key=key, Body=b"old")["ETag"]
    url = urlsplit(clients[1].generate_presigned_url("put_object", {"Bucket": "test", "Key": key, "IfMatch": etag}))
    with closing(HTTPConnection(url.netloc)) as connection, ThreadPoolExecutor() as pool:
        connection.request("PUT", f"{url.path}?{url.query}", headers={"If-Match": etag, "Content-Length": "11"})
        time.sleep(0.5)
        plain = pool.submit(put, key, "plain")
        time.sleep(0.5)
        connection.send(b"conditional")
        has_matched = connection.getresponse().status == 200
        plain.result()
    return has_matched and get(key) != "plain"


def hidden_put() -> None:
    """No server fails."""
    print(f"control: without versioning, {sum(is_put_hidden(f'a{n}') for n in range(10))} of 10 puts are hidden")
    clients[0].put_bucket_versioning(Bucket="test", VersioningConfiguration={"Status": "Enabled"})
    print(f"with versioning, {sum(is_put_hidden(f'b{n}') for n in range(10))} of 10 puts are hidden")


def list_around_put(key: str, gives_up: bool) -> str:
    """One drive stalls during a put, as under overload. The put waits for it, although the other three are a quorum."""
    url = urlsplit(clients[0].generate_presigned_url("put_object", {"Bucket": "test", "Key": key}))
    with closing(HTTPConnection(url.netloc)) as connection:
        run("fsfreeze --freeze", f"{data}/{PORTS[3]}")
        try:
            connection.request("PUT", f"{url.path}?{url.query}", "new")
            time.sleep(2)
            during = "lacks" if count_missing([key], 1) else "has"
            if gives_up:
                connection.close()
            time.sleep(2)
        finally:
            run("fsfreeze --unfreeze", f"{data}/{PORTS[3]}")
        time.sleep(5)
    after = "lacks" if count_missing([key], 1) else "has"
    return f"a listing during the put {during} the object, a later one {after} it, and a read answers {get(key)}"


def dirty_listing() -> None:
    """No server fails, and nothing is deleted."""
    print(f"control: if the client waits, {list_around_put('a', gives_up=False)}")
    print(f"if it gives up, {list_around_put('b', gives_up=True)}")


def false_404() -> None:
    """The last server is down during 20 puts, and returns. The first one, which would repair it, goes down before."""
    keys = [str(n) for n in range(20)]
    kill(3)
    for key in keys:
        put(key, "new")
    kill(0)
    start(3)
    kill(1)
    time.sleep(3)
    print(f"two servers answer NoSuchKey for {sum(get(key, 3) == 'NoSuchKey' for key in keys)} of {len(keys)} objects")
    start(0, 1)
    print(f"four servers have {sum(get(key) == 'new' for key in keys)} of them")


cases = {"aborted-put": aborted_put, "stale-listing": stale_listing, "hidden-put": hidden_put,
         "dirty-listing": dirty_listing, "false-404": false_404}
case = cases.get("".join(sys.argv[1:]))
if not case:
    sys.exit(__doc__)
if ctypes.CDLL(None).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
    sys.exit("the namespaces cannot be created; run this script as root")
run("mount --make-rprivate /")
run("ip link set lo up")
with tempfile.TemporaryDirectory() as data, ExitStack() as mounts:
    for drive in (f"{data}/{port}" for port in PORTS):
        with open(f"{drive}.image", "wb") as image:
            image.truncate(4 << 30)
        run("mkfs.xfs -q", image.name)
        run("mount --mkdir -o loop", image.name, drive)
        mounts.callback(run, "umount", drive)
    try:
        start(0, 1, 2, 3)
        # A server is healthy with three drives, and looks for the fourth every 15 s.
        time.sleep(20)
        clients[0].create_bucket(Bucket="test")
        case()
    finally:
        kill(*servers)
