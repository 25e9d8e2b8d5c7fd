"""The adapter for all servers that we have put in front of a consensus library.

A server listens on $IP:$PORT. It reads a line of JSON from a connection, writes a line as the answer, and then reads the next one.
A request is the body of a workload's message, and the answer has the fields of the reply. Values may be numbers or strings.

    {"type": "write", "key": 1, "value": 2}                    {}
    {"type": "read", "key": 1}                                 {"value": 2}
    {"type": "cas", "key": 1, "from": 3, "to": 4}              {"code": 22, "text": "the value is 2"}
    {"type": "txn", "txn": [["append", 1, 2], ["r", 1, null]]} {"txn": [["append", 1, 2], ["r", 1, [2]]]}

An answer with `code` is an error: 11 if the request will never take effect, 13 if it may, 20 if the key does not exist. Error 11 may
name an IP address in `leader`. The adapter then sends the request there, once.

Scripts run `adapter.py REQUEST [IP]`, which prints the answer and fails after an error. These requests manage the cluster:

    {"type": "leader"}                                         succeeds if this server leads; the adapter follows no redirect
    {"type": "join", "id": 2, "ip": "10.0.0.2"}                adds a member
    {"type": "leave", "id": 2, "ip": "10.0.0.2"}               removes it
"""

import json
import os
import select
import socket
import sys
import threading

from maelstrom import Json, Node

TIMEOUT_S = 5


class Client(threading.local):
    def __init__(self) -> None:
        self.idle: dict[str, socket.socket] = {}

    def connect(self, ip: str) -> socket.socket:
        if connection := self.idle.pop(ip, None):
            # An idle connection is readable only if the server has closed it.
            if not select.select([connection], [], [], 0)[0]:
                return connection
            connection.close()
        return socket.create_connection((ip, int(os.environ["PORT"])), TIMEOUT_S)

    def send(self, ip: str, request: Json) -> Json:
        try:
            connection = self.connect(ip)
        except OSError as error:
            return {"code": 11, "text": f"no connection: {error}"}
        try:
            connection.sendall(json.dumps(request).encode() + b"\n")
            with connection.makefile("rb") as lines:
                answer = json.loads(lines.readline())
        except (OSError, ValueError) as error:
            connection.close()
            return {"code": 13, "text": f"no answer: {error}"}
        self.idle[ip] = connection
        return answer

    def ask(self, request: Json, ip: str = os.environ["IP"]) -> Json:
        answer = self.send(ip, request)
        if answer.get("code") == 11 and answer.get("leader") and request["type"] != "leader":
            return self.send(answer["leader"], request)
        return answer


node, client = Node(), Client()


@node.on("read")
@node.on("write")
@node.on("cas")
@node.on("add")
@node.on("txn")
def forward(message: Json) -> None:
    request = {name: value for name, value in message["body"].items() if name != "msg_id"}
    answer = client.ask(request)
    if "code" in answer:
        return node.error(message, answer["code"], answer.get("text", ""))
    node.reply(message, {**answer, "type": request["type"] + "_ok"})


if sys.argv[1:]:
    result = client.ask(json.loads(sys.argv[1]), *sys.argv[2:])
    print(json.dumps(result))
    sys.exit("code" in result)
node.run(threads=40)
