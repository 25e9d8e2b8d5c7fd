"""A planted bug: copies the keys one after the other, while clients go on writing."""

import json
import os
import socket
import time
from pathlib import Path

# The time for which the copy of a key keeps a real disk or network busy.
PAUSE_S = 0.002

lines = (Path(os.environ["DATA"]) / "log").read_text().splitlines(keepends=True)
keys = {json.loads(line)[0] for line in lines if line.endswith("\n")}
with socket.create_connection((os.environ["IP"], int(os.environ["PORT"]))) as connection, connection.makefile("rw") as stream:
    for key in sorted(keys):
        print(json.dumps({"key": key}), file=stream, flush=True)
        print(json.dumps([key, json.loads(stream.readline())]))
        time.sleep(PAUSE_S)
