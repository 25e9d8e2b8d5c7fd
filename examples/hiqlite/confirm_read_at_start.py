"""A leader that restarts after a kill answers consistent reads before it has applied its log again."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

from local_cluster import Cluster, ask, write


def read_for_seconds(number: int) -> list[int]:
    answers, end = [], time.monotonic() + 8
    while time.monotonic() < end:
        answers.append(ask(number, "read", key="x"))
        time.sleep(0.005)
    return [answer["value"] for answer in answers if "value" in answer]


with Cluster(SNAPSHOT_ENTRIES="100") as cluster, ThreadPoolExecutor(8) as pool:
    cluster.form()
    for value in range(1, 181):
        write(1, "x", value)
    reads = pool.map(read_for_seconds, [2, 3] * 4)
    cluster.kill(1)
    time.sleep(0.8)
    cluster.start(1)
    values = {value for values in reads for value in values}
    print("Consistent reads after the write of 180:", sorted(values))
    sys.exit(bool(values - {180}))
