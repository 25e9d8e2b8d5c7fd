"""Asks for votes, grants them, and counts them."""

from __future__ import annotations

import random
from typing import TYPE_CHECKING

from common import ELECTION_SECONDS, Body

if TYPE_CHECKING:
    from raft import Raft


class Election:
    def __init__(self, node: Raft, rng: random.Random) -> None:
        self.node = node
        self.log = node.log
        self.rng = rng
        self.votes: list[str] = []
        # The peers that have answered in this term, with or without a vote.
        self.answered: set[str] = set()
        self.reset_timer()

    def reset_timer(self) -> None:
        self.deadline = self.node.now + ELECTION_SECONDS * (1 + self.rng.random())

    def campaign(self) -> None:
        node = self.node
        node.role = "candidate"
        node.known_leader = None
        # The heartbeat sends the requests for votes.
        node.next_heartbeat = node.now
        self.log.set_vote(self.log.term + 1, node.name)
        self.votes = [node.name]
        self.answered = set()
        self.reset_timer()
        self.count_votes()

    def ask_for_votes(self) -> None:
        for peer in self.node.peers:
            if peer not in self.answered:
                self.node.post(peer, {"type": "ask_vote", "term": self.log.term, "last": self.log.position()})

    def on_ask_vote(self, candidate: str, body: Body) -> None:
        is_free = body["term"] == self.log.term and self.log.vote in (None, candidate)
        is_up_to_date = body["last"] >= self.log.position()
        granted = is_free and is_up_to_date
        if granted:
            self.log.set_vote(self.log.term, candidate)
            self.reset_timer()
        self.node.post(candidate, {"type": "vote", "term": self.log.term, "granted": granted})

    def on_vote(self, voter: str, body: Body) -> None:
        if self.node.role != "candidate" or body["term"] < self.log.term:
            return
        self.answered.add(voter)
        if body["granted"] and voter not in self.votes:
            self.votes.append(voter)
            self.count_votes()

    def count_votes(self) -> None:
        if len(self.votes) >= self.node.majority:
            self.node.become_leader()
