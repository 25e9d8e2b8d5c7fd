"""The follower's work: it takes entries and snapshots from the leader."""

from __future__ import annotations

from typing import TYPE_CHECKING

from common import Body, Entry

if TYPE_CHECKING:
    from raft import Raft


class Follower:
    def __init__(self, node: Raft) -> None:
        self.node = node
        self.log = node.log

    def accept_leader(self, leader: str, body: Body) -> bool:
        if body["term"] < self.log.term:
            self.node.post(leader, {"type": "newer", "term": self.log.term})
            return False
        self.node.become_follower(self.log.term)
        self.node.election.reset_timer()
        self.node.learn_leader(leader)
        return True

    def acknowledge(self, leader: str, body: Body, ok: bool, index: int) -> None:
        """`index` is the last entry that matches the leader's, or without `ok` the entry that the leader should send next."""
        self.node.post(leader, {"type": "appended", "term": self.log.term, "round": body["round"], "ok": ok, "index": index})

    def on_append(self, leader: str, body: Body) -> None:
        if not self.accept_leader(leader, body):
            return
        log = self.log
        previous_term, previous = body["previous"]
        entries = [Entry(*entry) for entry in body["entries"]]
        if previous >= log.base and log.term_at(previous) != previous_term:
            self.acknowledge(leader, body, False, self.start_of_conflict(previous))
            return
        for index, entry in enumerate(entries, previous + 1):
            if index > log.base and log.term_at(index) != entry.term:
                log.remove_from(index)
                log.append(entry)
        last_compared = previous + len(entries)
        log.committed = max(log.committed, min(body["commit"], last_compared, log.last()))
        self.node.apply_committed()
        self.acknowledge(leader, body, True, last_compared)

    def start_of_conflict(self, index: int) -> int:
        """Skips the whole conflicting term, so that the leader need not go back one entry at a time."""
        log = self.log
        if index > log.last():
            return log.last() + 1
        term = log.term_at(index)
        while index > log.committed + 1 and log.term_at(index - 1) == term:
            index -= 1
        return index

    def on_install(self, leader: str, body: Body) -> None:
        if not self.accept_leader(leader, body):
            return
        term, index = body["last"]
        if index > self.log.committed:
            self.log.install(body["data"], term, index)
            self.node.proposed = {at: request for at, request in self.node.proposed.items() if at > index}
        self.acknowledge(leader, body, True, index)
