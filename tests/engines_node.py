#!/usr/bin/env python3
"""A grow-only set on one node, in the storage engine $ENGINE. With SYNC=no, the engine's syncs are switched off."""

import json
import os
import sqlite3
import sys
from collections.abc import Callable, Iterable

FOLDER = os.environ["ASSAY_DATA_DIR"]
SYNCS = os.environ["SYNC"] == "yes"
# Adds an element, and lists all.
Engine = tuple[Callable[[bytes], object], Callable[[], Iterable[bytes]]]


def sqlite() -> Engine:
    database = sqlite3.connect(f"{FOLDER}/db", isolation_level=None)
    database.execute("pragma journal_mode=wal")
    database.execute("create table if not exists elements(element)")
    database.execute(f"pragma synchronous={'full' if SYNCS else 'off'}")
    return (
        lambda element: database.execute("insert into elements values(?)", [element]),
        lambda: (row[0] for row in database.execute("select distinct element from elements")),
    )


def lmdb(writes_through_memory: bool) -> Engine:
    import lmdb

    is_new = not os.listdir(FOLDER)
    environment = lmdb.open(FOLDER, sync=SYNCS, writemap=writes_through_memory)
    if is_new:
        environment.sync(True)

    def add(element: bytes) -> None:
        with environment.begin(write=True) as transaction:
            transaction.put(element, b"")

    def elements() -> list[bytes]:
        with environment.begin() as transaction:
            return [key for key, _ in transaction.cursor()]

    return add, elements


def rocksdb() -> Engine:
    from rocksdict import Options, Rdict, WriteOptions

    database = Rdict(FOLDER, Options(raw_mode=True))
    options = WriteOptions()
    options.sync = SYNCS
    return lambda element: database.put(element, b"", options), database.keys


ENGINES = {"sqlite": sqlite, "lmdb": lambda: lmdb(False), "lmdb-writemap": lambda: lmdb(True), "rocksdb": rocksdb}
add, elements = ENGINES[os.environ["ENGINE"]]()
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "add":
        add(b"%d" % body["element"])
    elif body["type"] == "read":
        answer["value"] = [int(element) for element in elements()]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
