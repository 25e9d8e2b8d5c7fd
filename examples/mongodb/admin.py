"""Forms the replica set and creates the collections."""

import json
import os
from contextlib import suppress

from pymongo import MongoClient
from pymongo.collection import Collection
from pymongo.errors import AutoReconnect, WriteConcernError

PORT = int(os.environ["PORT"])
local: MongoClient = MongoClient(os.environ["IP"], PORT, directConnection=True, serverSelectionTimeoutMS=3000)


def create(collection: Collection) -> None:
    """On a busy machine, the first primary may step down meanwhile. An index creates its collection, and can be asked for again."""
    while True:
        with suppress(AutoReconnect, WriteConcernError):
            collection.create_index("_id")
            return


def setup() -> None:
    hosts = [f"{ip}:{PORT}" for ip in os.environ["IPS"].split()]
    local.admin.command("replSetInitiate", {
        "_id": "assay",
        "members": [{"_id": number, "host": host} for number, host in enumerate(hosts)],
        "writeConcernMajorityJournalDefault": json.loads(os.environ["JOURNAL"]),
        "settings": {"electionTimeoutMillis": 1000, "heartbeatIntervalMillis": 200},
    })
    # Waiting for all members ends their initial sync before the first fault.
    client: MongoClient = MongoClient(hosts, replicaSet="assay", w=len(hosts), heartbeatFrequencyMS=500)
    for name in ("registers", "elements", "lists"):
        create(client.assay[name])


setup()
