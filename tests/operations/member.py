"""A small Raft server with two versions and changes of its members. $BUG plants one mistake; see store.toml.

It speaks the protocol of examples/hashicorp-raft/adapter.py. Reads go through the log, and members change one at a time (Raft thesis,
section 4.1). There are no snapshots.
"""

import asyncio
import json
import os
import random
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import Any

Json = dict[str, Any]

IP, PORT, VERSION, BUG = os.environ["IP"], int(os.environ["PORT"]), int(sys.argv[1]), os.environ["BUG"]
# All in seconds.
HEARTBEAT, ELECTION, CALL_LIMIT, COMMIT_LIMIT = 0.15, 0.6, 0.5, 1.0
BATCH_MAX = 200
LINE_BYTES_MAX = 1 << 24
REFUSED, UNKNOWN, NO_KEY, DIFFERS = 11, 13, 20, 22


class Journal:
    """The term, the vote and the log. The file has a line for each change."""

    def __init__(self, path: Path) -> None:
        self.term = 0
        self.vote: str | None = None
        # The entry at index 0 has the first members, or none for a node that joins.
        self.log: list[Json] = [{"term": 0, "members": [] if os.environ["JOINS"] == "yes" else os.environ["IPS"].split()}]
        self.file = path.open("a+")
        self.file.seek(0)
        for line in self.file:
            with suppress(ValueError):
                self.replay(json.loads(line))

    def replay(self, record: Json) -> None:
        if "vote" in record:
            self.term, self.vote = record["term"], record["vote"]
        elif "packed" in record:
            # Version 1 cannot unpack it, and takes the entries for empty ones.
            self.log[record["at"] :] = record["packed"] if VERSION > 1 else [{"term": entry["term"]} for entry in record["packed"]]
        else:
            self.log[record["at"] :] = record["entries"]

    def write(self, record: Json) -> None:
        # The first newline ends a line that a kill has torn.
        self.file.write(f"\n{json.dumps(record)}\n")
        self.file.flush()
        self.replay(record)

    def put(self, at: int, entries: list[Json]) -> None:
        self.write({"at": at, "packed" if BUG == "format" and VERSION > 1 else "entries": entries})


class Peer:
    def __init__(self, ip: str) -> None:
        self.ip = ip
        self.idle: list[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = []

    async def call(self, request: Json) -> Json | None:
        writer = None
        try:
            async with asyncio.timeout(CALL_LIMIT):
                reader, writer = self.idle.pop() if self.idle else await asyncio.open_connection(self.ip, PORT, local_addr=(IP, 0))
                writer.write(json.dumps(request).encode() + b"\n")
                answer: Json = json.loads(await reader.readline())
        except (OSError, ValueError):
            if writer:
                writer.close()
            return None
        self.idle.append((reader, writer))
        return answer


class Server:
    def __init__(self) -> None:
        self.journal = Journal(Path(os.environ["DATA"]) / "journal")
        self.log = self.journal.log
        self.members: list[str] = []
        self.members_at = 0
        self.find_members(0)
        self.first_size = len(self.members)
        self.leader: str | None = None
        self.heard = time.monotonic()
        self.applied = 0
        self.values: dict[str, Any] = {}
        self.peers: dict[str, Peer] = {}
        self.matched: dict[str, int] = {}
        self.senders: dict[str, asyncio.Task[None]] = {}
        self.waiting: dict[tuple[int, int], asyncio.Future[Json]] = {}
        self.has_news = asyncio.Event()

    def find_members(self, changed_from: int) -> None:
        """The last members in the log count, even before their entry is committed."""
        first = 0 if changed_from <= self.members_at else changed_from
        for index in range(first, len(self.log)):
            if "members" in self.log[index]:
                self.members, self.members_at = self.log[index]["members"], index

    def is_quorum(self, nodes: set[str]) -> bool:
        size = self.first_size if BUG == "quorum" and self.first_size else len(self.members)
        return 2 * len(nodes & set(self.members)) > min(size, len(self.members))

    def observe(self, term: int) -> None:
        if term > self.journal.term:
            self.journal.write({"term": term, "vote": None})
            self.leader = None

    async def call(self, ip: str, request: Json) -> Json | None:
        answer = await self.peers.setdefault(ip, Peer(ip)).call(request)
        self.observe(answer["term"] if answer else 0)
        return answer

    async def keep_time(self) -> None:
        while True:
            timeout = ELECTION * random.uniform(1, 2)
            await asyncio.sleep(timeout / 3)
            # A node whose removal is not committed may still be needed as the leader.
            may_lead = IP in self.members or self.members_at > self.applied
            if self.leader != IP and may_lead and time.monotonic() - self.heard > timeout:
                self.leader = None
                await self.campaign()

    async def poll(self, term: int, is_trial: bool) -> bool:
        request = {"type": "vote", "term": term, "from": IP, "last": [self.log[-1]["term"], len(self.log)], "is_trial": is_trial}
        voters = {IP}

        async def ask(ip: str) -> None:
            if (await self.call(ip, request) or {}).get("ok"):
                voters.add(ip)

        for asked in asyncio.as_completed([ask(ip) for ip in self.members if ip != IP]):
            await asked
            if self.is_quorum(voters):
                break
        return self.is_quorum(voters) and self.leader is None

    async def campaign(self) -> None:
        term = self.journal.term + 1
        if not await self.poll(term, is_trial=True) or self.journal.term >= term:
            return
        self.journal.write({"term": term, "vote": IP})
        self.heard = time.monotonic()
        if await self.poll(term, is_trial=False) and self.journal.term == term:
            print(f"became leader in term {term}", flush=True)
            for sender in self.senders.values():
                sender.cancel()
            self.leader, self.matched, self.senders = IP, {}, {}
            self.propose({})

    def on_vote(self, request: Json) -> bool:
        is_current = request["last"] >= [self.log[-1]["term"], len(self.log)]
        if request["is_trial"]:
            return is_current and self.leader != IP and time.monotonic() - self.heard > ELECTION
        self.observe(request["term"])
        if not is_current or request["term"] < self.journal.term or self.journal.vote not in (None, request["from"]):
            return False
        self.journal.write({"term": request["term"], "vote": request["from"]})
        self.heard = time.monotonic()
        return True

    def on_append(self, request: Json) -> bool:
        self.observe(request["term"])
        if request["term"] < self.journal.term:
            return False
        self.leader, self.heard = request["from"], time.monotonic()
        at, entries = request["at"], request["entries"]
        if at > len(self.log) or self.log[at - 1]["term"] != request["term_before"]:
            return False
        for index, entry in enumerate(entries, at):
            if index >= len(self.log) or self.log[index]["term"] != entry["term"]:
                self.journal.put(index, entries[index - at :])
                self.find_members(index)
                break
        self.apply(min(request["commit"], at + len(entries) - 1))
        return True

    def propose(self, entry: Json) -> None:
        self.journal.put(len(self.log), [{**entry, "term": self.journal.term}])
        self.find_members(len(self.log) - 1)
        for ip in self.members:
            if ip != IP and (ip not in self.senders or self.senders[ip].done()):
                self.senders[ip] = asyncio.create_task(self.replicate(ip, self.journal.term))
        self.has_news.set()
        self.has_news.clear()
        self.commit()

    async def replicate(self, ip: str, term: int) -> None:
        at, self.matched[ip] = len(self.log) - 1, 0
        while self.leader == IP and self.journal.term == term and ip in self.members:
            entries = self.log[at : at + BATCH_MAX]
            request = {"at": at, "term_before": self.log[at - 1]["term"], "entries": entries, "commit": self.applied}
            answer = await self.call(ip, {"type": "append", "term": term, "from": IP, **request})
            if answer is None:
                await asyncio.sleep(HEARTBEAT)
            elif not answer["ok"]:
                at = max(1, at - BATCH_MAX)
            elif self.leader == IP and self.journal.term == term:
                at += len(entries)
                self.matched[ip] = at - 1
                self.commit()
                if at == len(self.log):
                    with suppress(TimeoutError):
                        await asyncio.wait_for(self.has_news.wait(), HEARTBEAT)

    def commit(self) -> None:
        matched = {**self.matched, IP: len(self.log) - 1}
        for index in sorted(matched.values(), reverse=True):
            if self.log[index]["term"] == self.journal.term and self.is_quorum({ip for ip in matched if matched[ip] >= index}):
                self.apply(index)
        if IP not in self.members and self.applied >= self.members_at:
            self.leader = None

    def apply(self, until: int) -> None:
        while self.applied < until:
            self.applied += 1
            entry = self.log[self.applied]
            answer = self.execute(entry["request"]) if "request" in entry else {}
            if (client := self.waiting.get((self.applied, entry["term"]))) and not client.done():
                client.set_result(answer)

    def execute(self, request: Json) -> Json:
        key = json.dumps(request["key"])
        if request["type"] == "write":
            self.values[key] = request["value"]
        elif key not in self.values:
            return {"code": NO_KEY}
        elif request["type"] == "read":
            return {"value": self.values[key]}
        elif self.values[key] != request["from"]:
            return {"code": DIFFERS}
        else:
            self.values[key] = request["to"]
        return {}

    async def replicated(self, entry: Json) -> Json:
        place = (len(self.log), self.journal.term)
        self.waiting[place] = asyncio.get_running_loop().create_future()
        self.propose(entry)
        try:
            return await asyncio.wait_for(self.waiting[place], COMMIT_LIMIT)
        except TimeoutError:
            return {"code": UNKNOWN, "text": "no quorum has answered"}
        finally:
            del self.waiting[place]

    async def handle(self, request: Json) -> Json:
        match request["type"]:
            case "vote":
                return {"ok": self.on_vote(request), "term": self.journal.term}
            case "append":
                return {"ok": self.on_append(request), "term": self.journal.term}
            case _ if self.leader != IP:
                return {"code": REFUSED, "text": "not the leader", "leader": self.leader}
            case "leader":
                return {}
            case "join" | "leave" if self.members_at > self.applied or self.log[self.applied]["term"] != self.journal.term:
                return {"code": REFUSED, "text": "another change may be in progress"}
            case "join":
                return await self.replicated({"members": sorted({*self.members, request["ip"]})})
            case "leave":
                return await self.replicated({"members": sorted({*self.members} - {request["ip"]})})
            case _:
                return await self.replicated({"request": request})

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with suppress(OSError, ValueError):
            while line := await reader.readline():
                writer.write(json.dumps(await self.handle(json.loads(line))).encode() + b"\n")
        writer.close()


async def main() -> None:
    server = Server()
    async with await asyncio.start_server(server.serve, IP, PORT, limit=LINE_BYTES_MAX):
        await server.keep_time()


asyncio.run(main())
