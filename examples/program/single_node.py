#!/usr/bin/env python3
"""Answers the requests of every workload from its own memory. Correct as long as it is the only node."""

from maelstrom import Node

node = Node()
elements, registers, logs, committed = [], {}, {}, {}
total, last_id = 0, 0


@node.on("echo")
def echo(request):
    node.reply(request, {"type": "echo_ok", "echo": request["body"]["echo"]})


@node.on("generate")
def generate(request):
    global last_id
    last_id += 1
    node.reply(request, {"type": "generate_ok", "id": last_id})


@node.on("topology")
def topology(request):
    node.reply(request, {"type": "topology_ok"})


@node.on("broadcast")
def broadcast(request):
    elements.append(request["body"]["message"])
    node.reply(request, {"type": "broadcast_ok"})


@node.on("add")
def add(request):
    """Adds an element to the set, or a number to the counter."""
    global total
    if "element" in request["body"]:
        elements.append(request["body"]["element"])
    else:
        total += request["body"]["delta"]
    node.reply(request, {"type": "add_ok"})


@node.on("read")
def read(request):
    """Reads a register, or the set and the counter, whose answers have the same type."""
    key = request["body"].get("key")
    if key is None:
        node.reply(request, {"type": "read_ok", "messages": elements, "value": elements or total})
    elif key in registers:
        node.reply(request, {"type": "read_ok", "value": registers[key]})
    else:
        node.error(request, 20, "the key does not exist")


@node.on("write")
def write(request):
    registers[request["body"]["key"]] = request["body"]["value"]
    node.reply(request, {"type": "write_ok"})


@node.on("cas")
def cas(request):
    body = request["body"]
    if registers.get(body["key"]) != body["from"]:
        node.error(request, 22, "the value is another one")
    else:
        registers[body["key"]] = body["to"]
        node.reply(request, {"type": "cas_ok"})


@node.on("txn")
def txn(request):
    answer = []
    for step, key, value in request["body"]["txn"]:
        if step == "r":
            value = registers.get(key)
        elif step == "append":
            registers[key] = registers.get(key, []) + [value]
        else:
            registers[key] = value
        answer.append([step, key, value])
    node.reply(request, {"type": "txn_ok", "txn": answer})


@node.on("send")
def send(request):
    log = logs.setdefault(request["body"]["key"], [])
    log.append(request["body"]["msg"])
    node.reply(request, {"type": "send_ok", "offset": len(log) - 1})


@node.on("poll")
def poll(request):
    """Returns at most ten messages of each log."""
    answer = {}
    for key, offset in request["body"]["offsets"].items():
        messages = logs.get(key, [])[offset:offset + 10]
        answer[key] = [[offset + n, message] for n, message in enumerate(messages)]
    node.reply(request, {"type": "poll_ok", "msgs": answer})


@node.on("commit_offsets")
def commit_offsets(request):
    committed.update(request["body"]["offsets"])
    node.reply(request, {"type": "commit_offsets_ok"})


@node.on("list_committed_offsets")
def list_committed_offsets(request):
    offsets = {key: committed[key] for key in request["body"]["keys"] if key in committed}
    node.reply(request, {"type": "list_committed_offsets_ok", "offsets": offsets})


@node.on("enqueue")
def enqueue(request):
    logs.setdefault(request["body"]["key"], []).append(request["body"]["element"])
    node.reply(request, {"type": "enqueue_ok"})


@node.on("dequeue")
def dequeue(request):
    queue = logs.get(request["body"]["key"])
    node.reply(request, {"type": "dequeue_ok", "element": queue.pop(0) if queue else None})


@node.on("transfer")
def transfer(request):
    body = request["body"]
    source, target = (registers.get(body[side], body["initial"]) for side in ("from", "to"))
    if source < body["amount"]:
        return node.error(request, 22, "the balance is too low")
    registers[body["from"]], registers[body["to"]] = source - body["amount"], target + body["amount"]
    node.reply(request, {"type": "transfer_ok"})


@node.on("balances")
def balances(request):
    found = [registers.get(account, request["body"]["initial"]) for account in request["body"]["accounts"]]
    node.reply(request, {"type": "balances_ok", "balances": found})


@node.on("acquire")
def acquire(request):
    if request["body"]["key"] in registers:
        return node.error(request, 22, "the lock is held")
    registers[request["body"]["key"]] = request["body"]["holder"]
    node.reply(request, {"type": "acquire_ok"})


@node.on("release")
def release(request):
    if registers.get(request["body"]["key"]) != request["body"]["holder"]:
        return node.error(request, 22, "the lock has another holder")
    del registers[request["body"]["key"]]
    node.reply(request, {"type": "release_ok"})


node.run()
