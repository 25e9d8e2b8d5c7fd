"""Passes the requests of this node's clients on to the leader, repeats them, and returns the answers."""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from common import MAYBE_APPLIED, NO_EFFECT, OK, Body, Request, Result

if TYPE_CHECKING:
    from raft import Raft

RETRY_SECONDS = 0.3
GIVE_UP_SECONDS = 2.0


@dataclass
class Waiting:
    client: str
    msg_id: int
    request: Request
    give_up_at: float
    retry_at: float = 0.0
    was_sent: bool = False


class Clients:
    def __init__(self, node: Raft, boot_id: int) -> None:
        self.node = node
        # `seq` begins anew after a restart, so each start needs new names for its sessions.
        self.boot_id = boot_id
        self.seq = 0
        self.waiting: dict[int, Waiting] = {}

    def on_request(self, client: str, body: Body) -> None:
        self.seq += 1
        op = {name: value for name, value in body.items() if name != "msg_id"}
        request = {"origin": self.node.name, "session": f"{self.boot_id:x}/{client}", "seq": self.seq, "op": op}
        self.waiting[self.seq] = Waiting(client, body["msg_id"], request, self.node.now + GIVE_UP_SECONDS)
        self.forward(self.waiting[self.seq])

    def forward(self, waiting: Waiting) -> None:
        if leader := self.node.known_leader:
            waiting.was_sent = True
            waiting.retry_at = self.node.now + RETRY_SECONDS
            self.node.post(leader, {"type": "forward", "request": waiting.request})

    def forward_all(self) -> None:
        for waiting in list(self.waiting.values()):
            self.forward(waiting)

    def retry_or_give_up(self) -> None:
        for seq, waiting in list(self.waiting.items()):
            if self.node.now >= waiting.give_up_at:
                self.reply(seq, {"code": MAYBE_APPLIED if waiting.was_sent else NO_EFFECT})
            elif self.node.now >= waiting.retry_at:
                self.forward(waiting)

    def on_answer(self, _leader: str, body: Body) -> None:
        waiting = self.waiting.get(body["seq"])
        if waiting and waiting.request["session"] == body["session"]:
            self.reply(body["seq"], body["result"])

    def reply(self, seq: int, result: Result) -> None:
        waiting = self.waiting.pop(seq)
        if result["code"] == OK:
            body = {"type": waiting.request["op"]["type"] + "_ok", **result}
            del body["code"]
        else:
            body = {"type": "error", "code": result["code"], "text": "refused or undecided"}
        self.node.post(waiting.client, {**body, "in_reply_to": waiting.msg_id})
