#!/usr/bin/env python3
"""Passes requests of lin-kv, lock, bank and queue on to etcd, through its JSON gateway."""

import base64
import json
import os
import sys
import time
import urllib.error
import urllib.request

from maelstrom import Node, stored

node = Node()
# `urlopen` would send the requests to the proxy in $http_proxy.
without_proxies = urllib.request.build_opener(urllib.request.ProxyHandler({}))
# The header with the token of a login. A member forgets its tokens when it restarts.
login: dict[str, str] = {}


def post(path, body, headers):
    url = f"http://{os.environ['IP']}:{os.environ.get('PORT', '2379')}/v3/{path}"
    with without_proxies.open(urllib.request.Request(url, json.dumps(body).encode(), headers), timeout=20) as answer:
        return json.load(answer)


def ask(path, body):
    name, password = os.environ.get("LOGIN"), os.environ.get("PASSWORD")
    if name and password and not login:
        login["Authorization"] = post("auth/authenticate", {"name": name, "password": password}, {})["token"]
    try:
        return post(f"kv/{path}", body, dict(login))
    except urllib.error.HTTPError as error:
        if error.code == 401:
            login.clear()
        raise


def coded(value):
    return base64.b64encode(json.dumps(value).encode()).decode()


def value_of(found):
    return stored(base64.b64decode(found["kvs"][0].get("value", ""))) if "kvs" in found else None


def get(*keys):
    """Reads keys at one revision. An absent key is None."""
    answer = ask("txn", {"success": [{"requestRange": {"key": coded(key)}} for key in keys]})
    return [value_of(found["response_range"]) for found in answer["responses"]]


def swap(request, code, *changes, **result):
    """Applies changes (key, old, new) at once, or answers with the error code if a key has another value."""
    compare, success = [], []
    for key, old, new in changes:
        guard = {"target": "VERSION", "version": 0} if old is None else {"target": "VALUE", "value": coded(old)}
        compare.append({"key": coded(key), **guard})
        put = {"requestPut": {"key": coded(key), "value": coded(new)}}
        success.append({"requestDeleteRange": {"key": coded(key)}} if new is None else put)
    if not ask("txn", {"compare": compare, "success": success}).get("succeeded"):
        return node.error(request, code, "the value is another one")
    node.reply(request, {"type": request["body"]["type"] + "_ok", **result})


@node.on("read")
def read(request):
    [value] = get(request["body"]["key"])
    if value is None:
        return node.error(request, 20, "the key does not exist")
    node.reply(request, {"type": "read_ok", "value": value})


@node.on("write")
def write(request):
    ask("put", {"key": coded(request["body"]["key"]), "value": coded(request["body"]["value"])})
    node.reply(request, {"type": "write_ok"})


@node.on("cas")
def cas(request):
    swap(request, 22, [request["body"][name] for name in ("key", "from", "to")])


@node.on("acquire")
def acquire(request):
    swap(request, 22, (request["body"]["key"], None, request["body"]["holder"]))


@node.on("release")
def release(request):
    swap(request, 22, (request["body"]["key"], request["body"]["holder"], None))


@node.on("balances")
def balances(request):
    body = request["body"]
    found = [body["initial"] if balance is None else balance for balance in get(*body["accounts"])]
    node.reply(request, {"type": "balances_ok", "balances": found})


@node.on("transfer")
def transfer(request):
    body = request["body"]
    old = get(body["from"], body["to"])
    source, target = (body["initial"] if balance is None else balance for balance in old)
    if source < body["amount"]:
        return node.error(request, 22, "the balance is too low")
    swap(request, 30, (body["from"], old[0], source - body["amount"]), (body["to"], old[1], target + body["amount"]))


@node.on("enqueue")
def enqueue(request):
    [old] = get(request["body"]["key"])
    swap(request, 30, (request["body"]["key"], old, (old or []) + [request["body"]["element"]]))


@node.on("dequeue")
def dequeue(request):
    [old] = get(request["body"]["key"])
    if not old:
        return node.reply(request, {"type": "dequeue_ok", "element": None})
    swap(request, 30, (request["body"]["key"], old, old[1:]), element=old[0])


def wait():
    """Answers `init` only when the store serves."""
    while True:
        try:
            return ask("range", {"key": coded("x")})
        except (OSError, ValueError):
            time.sleep(0.1)


if sys.argv[1:] == ["read"]:
    get("x")
else:
    node.run(wait, threads=20)
