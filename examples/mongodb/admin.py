"""Forms the replica set and creates the collections."""

import json
import os

from pymongo import MongoClient

PORT = int(os.environ["PORT"])
local: MongoClient = MongoClient(os.environ["IP"], PORT, directConnection=True, serverSelectionTimeoutMS=3000)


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
        client.assay.create_collection(name)


setup()
