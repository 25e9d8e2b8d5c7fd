"""After a kill of all nodes, the leader answers consistent reads while it still replays its log."""

from concurrent.futures import ThreadPoolExecutor

from local_cluster import IPS, Cluster, ask, wait, write

WRITES = 300
answers: set[str] = set()


def is_current(number: int) -> bool:
    answer = ask(number, "read", key="x")
    if "value" in answer or answer.get("code") == 20:
        answers.add(str(answer.get("value", "absent")))
    return answer.get("value") == WRITES


with Cluster() as cluster:
    cluster.form()
    for value in range(1, WRITES + 1):
        write(1, "x", value)
    cluster.kill(*IPS)
    for node in IPS:
        cluster.start(node)
    with ThreadPoolExecutor(12) as pool:
        list(pool.map(lambda number: wait(lambda: is_current(number)), [*IPS] * 4))
    print(f"The last acknowledged value is {WRITES}. Consistent reads after the restart: {sorted(answers)}")
    raise SystemExit(len(answers) > 1)
