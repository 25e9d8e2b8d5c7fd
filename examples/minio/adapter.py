"""Keeps each key as an object in an S3 bucket. All requests go to the server on the same node."""

import json
import os
import sys
import time
from contextlib import closing
from http.client import HTTPConnection
from typing import Any

from botocore.config import Config
from botocore.exceptions import ClientError, EndpointConnectionError, ReadTimeoutError
from botocore.session import Session
from maelstrom import Json, Node, stored

THREADS = 40
# S3 allows no underscore in the name of a bucket.
BUCKET = os.environ["NAMESPACE"].replace("_", "-")
MIN_BYTES = int(os.environ["MIN_BYTES"])


def connect() -> Any:
    """The client sends each request once. It ignores the machine's AWS settings, metadata service and proxies."""
    for name in [name for name in os.environ if name.startswith("AWS_")]:
        del os.environ[name]
    os.environ.update(AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)
    config = Config(
        retries={"total_max_attempts": 1}, proxies={}, connect_timeout=5, read_timeout=float(os.environ["TIMEOUT"]),
        max_pool_connections=THREADS, s3={"addressing_style": "path"})
    return Session().create_client(
        "s3", "us-east-1", endpoint_url=f"http://{os.environ['IP']}:{os.environ['PORT']}", config=config,
        aws_access_key_id=os.environ["LOGIN"] or "assay", aws_secret_access_key=os.environ["PASSWORD"] or "assay-test")


node, s3 = Node(), connect()


def path(body: Json) -> str:
    return f"{body['key']}/{body.get('name', 'value')}"


def put(body: Json, value: object, size: int = MIN_BYTES, **condition: str) -> None:
    s3.put_object(Bucket=BUCKET, Key=path(body), Body=json.dumps(value).ljust(size).encode(), **condition)


def get(body: Json) -> tuple[object, str]:
    """Returns the value and its ETag."""
    answer = s3.get_object(Bucket=BUCKET, Key=path(body))
    return stored(answer["Body"].read()), answer["ETag"]


def list_all(operation: str, field: str, prefix: str = "") -> list[Json]:
    return [entry for page in s3.get_paginator(operation).paginate(Bucket=BUCKET, Prefix=prefix) for entry in page.get(field, [])]


def demand_quorum() -> None:
    """Reading an object needs a quorum in MinIO, which a listing does not."""
    if os.environ.get("GUARD_LISTINGS") == "true":
        s3.head_object(Bucket=BUCKET, Key=path({"key": "ready"}))


def execute(body: Json) -> Json:
    match body["type"]:
        case "read" | "get_object":
            return {"value": get(body)[0]}
        case "write":
            put(body, body["value"])
        case "cas":
            value, etag = get(body)
            if value != body["from"]:
                return {"type": "error", "code": 22, "text": "the value is another one"}
            put(body, body["to"], IfMatch=etag)
        case "put_object":
            # A listing has no contents, so the size tells the value too.
            put(body, body["value"], MIN_BYTES + 1 + body["value"])
        case "delete_object":
            s3.delete_object(Bucket=BUCKET, Key=path(body))
        case "list_objects":
            prefix = f"{body['key']}/"
            demand_quorum()
            entries = list_all("list_objects_v2", "Contents", prefix)
            demand_quorum()
            return {"objects": {entry["Key"].removeprefix(prefix): entry["Size"] - MIN_BYTES - 1 for entry in entries}}
    return {}


def serve(request: Json) -> None:
    body = request["body"]
    try:
        node.reply(request, {"type": body["type"] + "_ok", **execute(body)})
    except EndpointConnectionError as error:
        node.error(request, 11, str(error))
    except ClientError as error:
        node.error(request, {"NoSuchKey": 20, "PreconditionFailed": 30}.get(error.response["Error"]["Code"], 13), str(error))


def takes_writes() -> bool:
    """SeaweedFS refuses puts for 15 s after an election. Only the very first one passes (its pull request 9092)."""
    try:
        for _ in range(2):
            put({"key": "ready"}, None)
    except ReadTimeoutError:
        return False
    except ClientError as error:
        if error.response["ResponseMetadata"]["HTTPStatusCode"] < 500:
            raise
        print(error, file=sys.stderr)
        return False
    return True


def break_off_put(key: str, content_type: str) -> None:
    url = s3.generate_presigned_url("put_object", {"Bucket": BUCKET, "Key": key, "ContentType": content_type})
    with closing(HTTPConnection(os.environ["IP"], int(os.environ["PORT"]), timeout=10)) as connection:
        connection.request("PUT", url, headers={"Content-Length": "5", "Content-Type": content_type, "Expect": "100-continue"})
        if b"100 Continue" not in (answer := connection.sock.recv(1000)):
            sys.exit(f"the server did not ask for the body: {answer!r}")


def create_bucket() -> None:
    """A gateway may answer before its masters have a leader. The time limit of `setup` ends the loop."""
    while True:
        try:
            print(s3.create_bucket(Bucket=BUCKET)["ResponseMetadata"]["HTTPHeaders"].get("server", ""))
            return
        except ClientError as error:
            if error.response["ResponseMetadata"]["HTTPStatusCode"] < 500:
                raise
            print(error, file=sys.stderr)
            time.sleep(0.5)


if sys.argv[1:] == ["create"]:
    create_bucket()
    if os.environ["VERSIONING"]:
        s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": os.environ["VERSIONING"]})
    # The time limit of `setup` ends the loop.
    while not takes_writes():
        time.sleep(0.5)
elif sys.argv[1:2] == ["break-off-puts"]:
    for entry in list_all("list_objects_v2", "Contents"):
        break_off_put(entry["Key"], sys.argv[2])
elif sys.argv[1:] == ["remove"]:
    for version in list_all("list_object_versions", "Versions") + list_all("list_object_versions", "DeleteMarkers"):
        s3.delete_object(Bucket=BUCKET, Key=version["Key"], VersionId=version["VersionId"])
    s3.delete_bucket(Bucket=BUCKET)
else:
    for kind in ("read", "write", "cas", "put_object", "get_object", "delete_object", "list_objects"):
        node.on(kind)(serve)
    node.run(threads=THREADS)
