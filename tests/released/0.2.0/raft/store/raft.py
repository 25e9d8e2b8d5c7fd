"""One Raft node. It changes between the roles, applies committed entries, and hands each event to one of its parts."""

import random
from collections.abc import Callable
from typing import Literal

from clients import Clients
from common import HEARTBEAT_SECONDS, OK, Body, Request, Result, note
from disk import Disk
from election import Election
from follower import Follower
from leader import Leader
from log import Log
from machine import Machine

ENTRIES_PER_SNAPSHOT = 64


class Raft:
    def __init__(self, name: str, nodes: list[str], disk: Disk, send: Callable[[str, str, Body], None],
                 rng: random.Random, now: float) -> None:
        self.name = name
        self.peers = [node for node in nodes if node != name]
        self.majority = len(nodes) // 2 + 1
        self.send = send
        self.now = now
        self.next_heartbeat = now
        self.role: Literal["follower", "candidate", "leader"] = "follower"
        self.known_leader: str | None = None
        # The requests that this node has appended as leader and not yet answered, by their index in the log.
        self.proposed: dict[int, Request] = {}
        self.outbox: list[tuple[str, Body]] = []

        self.machine = Machine()
        self.log = Log(disk, self.machine)
        self.log.recover()
        self.clients = Clients(self, rng.getrandbits(32))
        self.election = Election(self, rng)
        self.leader = Leader(self)
        self.follower = Follower(self)
        self.handlers: dict[str, Callable[[str, Body], None]] = {
            "read": self.clients.on_request,
            "write": self.clients.on_request,
            "cas": self.clients.on_request,
            "answer": self.clients.on_answer,
            "ask_vote": self.election.on_ask_vote,
            "vote": self.election.on_vote,
            "forward": self.leader.on_forward,
            "appended": self.leader.on_appended,
            "append": self.follower.on_append,
            "install": self.follower.on_install,
            # This message only carries a term, which `handle` adopts.
            "newer": lambda _src, _body: None,
        }

    def handle(self, src: str, body: Body, now: float) -> None:
        self.now = now
        if body.get("term", 0) > self.log.term:
            self.become_follower(body["term"])
        self.handlers[body["type"]](src, body)

    def next_timer(self) -> float:
        return self.next_heartbeat if self.role == "leader" else min(self.next_heartbeat, self.election.deadline)

    def tick(self, now: float) -> None:
        self.now = now
        if self.role != "leader" and now >= self.election.deadline:
            self.election.campaign()
        if now >= self.next_heartbeat:
            self.next_heartbeat = now + HEARTBEAT_SECONDS
            self.leader.needs_round = True
            if self.role == "candidate":
                self.election.ask_for_votes()
            self.clients.retry_or_give_up()

    def flush(self) -> None:
        """Ends a batch of events. Its messages promise that its changes are durable, so they leave last."""
        if self.role == "leader":
            self.leader.work()
        self.leader.needs_round = False
        self.log.write()
        self.send_outbox()
        if self.log.applied - self.log.base >= ENTRIES_PER_SNAPSHOT:
            self.log.compact()

    def post(self, dest: str, body: Body) -> None:
        if dest == self.name:
            self.handle(dest, body, self.now)
        else:
            self.outbox.append((dest, body))

    def send_outbox(self) -> None:
        for dest, body in self.outbox:
            self.send(self.name, dest, body)
        self.outbox = []

    def become_follower(self, term: int) -> None:
        if self.role == "leader":
            self.election.reset_timer()
        if term > self.log.term:
            self.log.set_vote(term, None)
            self.known_leader = None
        self.role = "follower"
        self.leader.reads = []

    def become_leader(self) -> None:
        self.role = "leader"
        self.leader.begin_term()
        note(f"became leader in term {self.log.term}")
        self.learn_leader(self.name)

    def learn_leader(self, leader: str) -> None:
        if leader != self.known_leader:
            self.known_leader = leader
            self.clients.forward_all()

    def apply_committed(self) -> None:
        log = self.log
        while log.applied < min(log.committed, log.last()):
            log.applied += 1
            request = log.entry_at(log.applied).request
            result = self.machine.apply(request) if request else {"code": OK}
            proposed = self.proposed.pop(log.applied, None)
            if proposed and proposed == request:
                self.answer(proposed, result)

    def answer(self, request: Request, result: Result) -> None:
        """Sends a result to the node at which the client waits."""
        self.post(request["origin"], {"type": "answer", "session": request["session"], "seq": request["seq"], "result": result})
