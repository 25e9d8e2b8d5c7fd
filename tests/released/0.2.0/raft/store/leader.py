"""The leader's work: it accepts requests, copies entries to the followers, commits them, and serves reads."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from common import Body, Entry, Request

if TYPE_CHECKING:
    from raft import Raft

ENTRIES_PER_MESSAGE = 16


class Read(NamedTuple):
    """A read waits until a majority has answered `round`, and until the entry at `log_index` is applied."""

    round: int
    log_index: int
    request: Request


class Leader:
    def __init__(self, node: Raft) -> None:
        self.node = node
        self.log = node.log
        # A round is one message to every follower. An answer to it proves that the follower knew no newer leader.
        self.round = 0
        self.needs_round = False
        self.answered_round: dict[str, int] = {}
        self.next_index: dict[str, int] = {}
        self.match_index: dict[str, int] = {}
        self.first_index_of_term = 0
        self.reads: list[Read] = []

    def begin_term(self) -> None:
        self.next_index = dict.fromkeys(self.node.peers, self.log.last() + 1)
        self.match_index = dict.fromkeys(self.node.peers, 0)
        self.answered_round = dict.fromkeys(self.node.peers, 0)
        # A new leader knows what is committed only when it has committed an entry of its own.
        self.log.append(Entry(self.log.term, None))
        self.first_index_of_term = self.log.last()
        self.needs_round = True

    def on_forward(self, _origin: str, body: Body) -> None:
        if self.node.role != "leader":
            return
        request = body["request"]
        if request["op"]["type"] == "read":
            index = max(self.log.committed, self.first_index_of_term)
            self.reads.append(Read(self.round + 1, index, request))
        elif earlier := self.node.machine.earlier_result(request):
            self.node.answer(request, earlier)
            return
        else:
            self.log.append(Entry(self.log.term, request))
            self.node.proposed[self.log.last()] = request
        self.needs_round = True

    def work(self) -> None:
        """Runs after each batch of events, so that one round serves all requests of the batch."""
        if self.needs_round:
            self.round += 1
            for peer in self.node.peers:
                self.replicate(peer)
        self.commit()
        self.serve_reads()

    def replicate(self, peer: str) -> None:
        log = self.log
        previous = self.next_index[peer] - 1
        body: Body
        if previous < log.base:
            self.next_index[peer] = log.base + 1
            body = {"type": "install", "last": [log.base_term, log.base], "data": log.snapshot}
        else:
            start = previous - log.base
            entries = log.entries[start:start + ENTRIES_PER_MESSAGE]
            self.next_index[peer] += len(entries)
            body = {"type": "append", "previous": [log.term_at(previous), previous], "entries": entries, "commit": log.committed}
        self.node.post(peer, {**body, "term": log.term, "round": self.round})

    def on_appended(self, peer: str, body: Body) -> None:
        if self.node.role != "leader" or body["term"] < self.log.term:
            return
        self.answered_round[peer] = max(self.answered_round[peer], body["round"])
        if body["ok"]:
            index = min(body["index"], self.log.last())
            self.match_index[peer] = max(self.match_index[peer], index)
            self.next_index[peer] = max(self.next_index[peer], index + 1)
        else:
            self.next_index[peer] = max(1, min(self.next_index[peer], body["index"]))
        if self.next_index[peer] <= self.log.last():
            self.replicate(peer)

    def reached_by_majority(self, own: int, of_peers: dict[str, int]) -> int:
        return sorted([own, *of_peers.values()])[-self.node.majority]

    def commit(self) -> None:
        index = self.reached_by_majority(self.log.last(), self.match_index)
        if index > self.log.committed and self.log.term_at(index) == self.log.term:
            self.log.committed = index
            self.node.apply_committed()

    def serve_reads(self) -> None:
        confirmed = self.reached_by_majority(self.round, self.answered_round)
        while self.reads and self.reads[0].round <= confirmed and self.reads[0].log_index <= self.log.applied:
            self.serve(self.reads.pop(0).request)

    def serve(self, read: Request) -> None:
        self.node.answer(read, self.node.machine.execute(read["op"]))
