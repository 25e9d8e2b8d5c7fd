"""One call of sql.DB.ExecContext takes effect twice if the leader steps down meanwhile. No connection breaks.

With --control the server calls sql.Conn.ExecContext, which reports the error. The write then takes effect once.
"""

import signal
import sys
import threading

from cluster import settings, start_cluster

settings["EXEC"] = "conn" if "--control" in sys.argv else "db"
leader, *followers = start_cluster()
leader.insist(type="write", key=0, value=0)
for node in followers:
    node.process.send_signal(signal.SIGSTOP)
    # The leader steps down within two election timeouts of 600 ms.
    threading.Timer(1.5, node.process.send_signal, [signal.SIGCONT]).start()
answer = leader.ask(type="txn", txn=[["append", 1, 7]])
leader.insist(type="write", key=0, value=1)
elements = leader.insist(type="txn", txn=[["r", 1, None]])["txn"][0][2]
print(f"One append of 7 returned `{answer.get('text', 'success')}`. The list is {elements}.")
print("BUG: a statement took effect twice" if elements.count(7) > 1 else "not shown")
