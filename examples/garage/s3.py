"""A client of one bucket that sends each request once."""

import hashlib
import hmac
import http.client
import os
import time
from urllib.parse import quote, urlencode
from xml.etree import ElementTree

HOST = f"{os.environ['IP']}:{os.environ['PORT']}"
# S3 allows no underscore in the name of a bucket.
BUCKET = os.environ["NAMESPACE"].replace("_", "-")
KEY_ID = os.environ["LOGIN"]
SECRET = os.environ["PASSWORD"]


class Failure(Exception):
    """Its arguments are an error code of the protocol, and a text."""


def signed_headers(method: str, path: str, query: str, body: bytes) -> dict[str, str]:
    """Implements AWS Signature Version 4."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    digest = hashlib.sha256(body).hexdigest()
    headers = {"host": HOST, "x-amz-content-sha256": digest, "x-amz-date": now}
    names = ";".join(headers)
    canonical = "\n".join([method, path, query, *(f"{name}:{value}" for name, value in headers.items()), "", names, digest])
    scope = f"{now[:8]}/garage/s3/aws4_request"
    key = f"AWS4{SECRET}".encode()
    for part in scope.split("/"):
        key = hmac.digest(key, part.encode(), "sha256")
    text = f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{hashlib.sha256(canonical.encode()).hexdigest()}"
    signature = hmac.digest(key, text.encode(), "sha256").hex()
    return {**headers, "authorization": f"AWS4-HMAC-SHA256 Credential={KEY_ID}/{scope}, SignedHeaders={names}, Signature={signature}"}


def send(method: str, name: str = "", body: bytes = b"", query: str = "") -> bytes:
    """Without the name of an object, the request is for the bucket."""
    path = f"/{BUCKET}/{name}"
    connection = http.client.HTTPConnection(HOST, timeout=5)
    try:
        connection.connect()
    except OSError as error:
        raise Failure(11, f"nothing was sent: {error}") from error
    try:
        connection.request(method, f"{path}?{query}", body, signed_headers(method, path, query, body))
        answer = connection.getresponse()
        content = answer.read()
    finally:
        connection.close()
    if answer.status >= 300:
        # A write that missed its quorum may have reached one replica.
        raise Failure(20 if b"<Code>NoSuchKey<" in content else 13, f"{answer.status} {content.decode(errors='replace')}")
    return content


def list_names(prefix: str) -> list[str]:
    names: list[str] = []
    parameters = {"list-type": "2", "prefix": prefix}
    while True:
        page = ElementTree.fromstring(send("GET", query=urlencode(sorted(parameters.items()), quote_via=quote)))
        names += [key.text or "" for key in page.findall("{*}Contents/{*}Key")]
        token = page.findtext("{*}NextContinuationToken")
        if not token:
            return names
        parameters["continuation-token"] = token
