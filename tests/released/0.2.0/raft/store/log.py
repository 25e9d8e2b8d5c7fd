"""All that must survive a crash: the term, the vote, the entries, and the snapshot that replaces old entries."""

import json

from common import Entry, note
from disk import Disk, decode, encode, is_intact
from machine import Machine


class Log:
    def __init__(self, disk: Disk, machine: Machine) -> None:
        self.disk = disk
        self.machine = machine
        self.term = 0
        self.vote: str | None = None
        self.snapshot = ""
        # Index and term of the last entry that the snapshot replaces.
        self.base = 0
        self.base_term = 0
        # The entries from index `base + 1` on.
        self.entries: list[Entry] = []
        self.committed = 0
        self.applied = 0
        self.unwritten: list[bytes] = []

    def last(self) -> int:
        return self.base + len(self.entries)

    def entry_at(self, index: int) -> Entry:
        return self.entries[index - self.base - 1]

    def term_at(self, index: int) -> int:
        """-1 if the log lacks this index."""
        if index == self.base:
            return self.base_term
        return self.entry_at(index).term if self.base < index <= self.last() else -1

    def position(self) -> list[int]:
        """The log with the greater position is more up to date."""
        return [self.term_at(self.last()), self.last()]

    def set_vote(self, term: int, vote: str | None) -> None:
        self.term = term
        self.vote = vote
        self.unwritten.append(self.vote_record())

    def vote_record(self) -> bytes:
        return encode(["state", self.term, self.vote])

    def append(self, entry: Entry) -> None:
        self.entries.append(entry)
        self.unwritten.append(encode(["entry", self.last(), entry]))

    def remove_from(self, index: int) -> None:
        """This needs no record: on recovery, an entry replaces all entries from its index on."""
        del self.entries[index - self.base - 1:]

    def write(self) -> None:
        """Makes all changes durable."""
        if self.unwritten:
            self.disk.append_to_wal(b"".join(self.unwritten))
            self.disk.sync_wal()
            self.unwritten = []

    def rewrite(self) -> None:
        records = [encode(["entry", index, entry]) for index, entry in enumerate(self.entries, self.base + 1)]
        self.disk.replace("wal", self.vote_record() + b"".join(records))
        self.unwritten = []

    def compact(self) -> None:
        """Replaces the applied entries by a snapshot."""
        term = self.term_at(self.applied)
        self.snapshot = json.dumps([self.applied, term, self.machine.values, self.machine.sessions])
        del self.entries[:self.applied - self.base]
        self.base, self.base_term = self.applied, term
        self.disk.replace("snapshot", encode(self.snapshot))
        self.rewrite()

    def install(self, snapshot: str, term: int, index: int) -> None:
        """Takes over the leader's snapshot, which ends with the entry of this term and index."""
        self.entries = self.entries[index - self.base:] if self.term_at(index) == term else []
        self.restore(snapshot)
        # The stored term and entries must not lag behind the stored snapshot.
        self.disk.append_to_wal(b"".join(self.unwritten))
        self.disk.sync_wal()
        self.disk.replace("snapshot", encode(snapshot))
        self.rewrite()
        note(f"installed a snapshot up to entry {index}")

    def restore(self, snapshot: str) -> None:
        self.snapshot = snapshot
        self.base, self.base_term, self.machine.values, self.machine.sessions = json.loads(snapshot)
        self.committed = self.applied = self.base

    def recover(self) -> None:
        if line := self.disk.read("snapshot"):
            if not is_intact(line):
                raise SystemExit("fatal: the snapshot is damaged")
            self.restore(decode(line))
        continues_snapshot = True
        for line in self.disk.read("wal").splitlines(keepends=True):
            if not is_intact(line):
                break
            kind, *fields = decode(line)
            if kind == "state":
                self.term, self.vote = fields
                continue
            index, entry = fields[0], Entry(*fields[1])
            if index > self.last() + 1:
                raise SystemExit(f"fatal: the log has a gap before entry {index}")
            del self.entries[max(0, index - self.base - 1):]
            if index > self.base:
                self.entries.append(entry)
            else:
                continues_snapshot = index < self.base or entry.term == self.base_term
        # A crash during `install` can leave entries that the snapshot has overruled.
        if not continues_snapshot:
            self.entries = []
        self.rewrite()
        note(f"started in term {self.term} with vote {self.vote} and last entry {self.last()}")
