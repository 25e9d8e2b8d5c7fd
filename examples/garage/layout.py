"""Connects the nodes, puts each into a zone of its own, and creates the adapters' key. Exports the peers and the key."""

import json
import os
import time
import urllib.request
from typing import Any

IPS = os.environ["IPS"].split()
PORT = int(os.environ["PORT"])
without_proxies = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def call(name: str, body: object = None, ip: str = IPS[0]) -> Any:
    """Repeats a request to the admin API until it succeeds. The time limit of `setup` ends the loop."""
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"http://{ip}:{PORT + 3}/v2/{name}", data, {"Authorization": "Bearer assay"})
    while True:
        try:
            return json.load(without_proxies.open(request))
        except OSError as error:
            print(name, error, flush=True)
            time.sleep(0.2)


ids = {ip: next(iter(call("GetNodeInfo?node=self", ip=ip)["success"])) for ip in IPS}
peers = {ip: f"{ids[ip]}@{ip}:{PORT + 1}" for ip in IPS}
for ip in IPS:
    call("ConnectClusterNodes", [peers[other] for other in IPS if other != ip], ip)
call("UpdateClusterLayout", {"roles": [{"id": ids[ip], "zone": ip, "capacity": 10**9, "tags": []} for ip in IPS]})
call("ApplyClusterLayout", {"version": 1})
key = call("CreateKey", {"name": "assay"})
call(f"UpdateKey?id={key['accessKeyId']}", {"allow": {"createBucket": True}})

print(f"assay-export PEERS={json.dumps(list(peers.values()))}")
print(f"assay-export LOGIN={key['accessKeyId']}")
print(f"assay-export PASSWORD={key['secretAccessKey']}")
