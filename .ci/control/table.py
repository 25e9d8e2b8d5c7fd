"""The runs of the control experiment."""

from dataclasses import dataclass

HOSTS = ["program", "local", "netns", "containers", "ssh", "pods", "statefulset", "virtual-program", "virtual-netns"]
SERVERS = "local netns containers ssh pods"
LINKED = "netns containers ssh pods"
# Only a store with etcd's API gets these, and each proof is an answer of the store itself.
WITHOUT_ROW = {"admin"}


def real(hosts: str) -> str:
    return hosts.removeprefix("virtual-")


@dataclass(frozen=True)
class Row:
    fault: str
    nodes: int
    hosts: str
    # The variant of the store that the fault cannot reach, and words of the first reason for its `unknown`.
    twin: str
    reason: str
    # The hosts that can have no such twin: every answer of a program comes from the process that is hit, and no process
    # leaves a container. `delete` never takes all pods.
    no_twin: str = ""
    # A fault of another family, which the flawed store survives.
    harmless: str = "stop-one"
    # The variant that the fault reaches, but does not break.
    sound: str = "sound"

    @property
    def family(self) -> str:
        return self.fault.split("-")[0]

    def runs_on(self, hosts: str) -> bool:
        """Virtual time must give the verdicts of real time. It has no duplicates of packets."""
        return real(hosts) in self.hosts.split() and (hosts == real(hosts) or self.family != "packet")


UNNOTICED = "no server of this run could answer"
TABLE = [
    Row("kill-one", 1, f"program {SERVERS} statefulset", "bypass", UNNOTICED, "program"),
    Row("stop-one", 1, f"program {SERVERS}", "bypass", UNNOTICED, "program", "kill-one"),
    Row("pause-one", 1, f"program {SERVERS} statefulset", "bypass", UNNOTICED, "program"),
    Row("vanish-one", 2, f"program {LINKED}", "bypass", UNNOTICED, "program", "partition-one"),
    Row("partition-one", 2, f"program {LINKED} statefulset", "bypass", "sent nothing over the cut links"),
    Row("client-one", 1, f"program {LINKED}", "bypass", "its port was blocked", "program"),
    Row("packet-duplicate", 2, "netns ssh", "bypass", "sent nothing over the disturbed links"),
    Row("message-repeat", 2, "program", "bypass", "no message between the nodes"),
    Row("syscall-failed-sync", 1, "program local netns", "bypass", "no such call"),
    Row("disk-power-loss-all", 1, "program netns containers ssh", "elsewhere", "changed no data file", "", "kill-one"),
    Row("file-flip", 3, f"program {SERVERS}", "elsewhere", "changed no data file"),
    Row("cpu-one", 1, f"program {SERVERS}", "detached", "none of its own", "program containers"),
    Row("memory-one", 1, f"program {SERVERS}", "detached", "none of its own", "program containers", "kill-one", "growing"),
    Row("memory-one", 1, "program netns", "frugal", "the memory that it had", "", "pause-one", "growing"),
    # No server escapes the clock of a virtual host.
    Row("clock-forward", 1, "local netns", "inert", "tells a time", "virtual-netns"),
    Row("clock-monotonic", 1, "program", "", "", "program"),
    Row("member-replace", 3, SERVERS, "inert", "`leave` failed"),
    Row("upgrade-rolling", 1, SERVERS, "inert", "the same version"),
    Row("backup-restore", 1, SERVERS, "inert", "must write the backup"),
    Row("custom-switch", 1, SERVERS, "inert", "`prove` failed"),
    Row("delete-one", 2, "statefulset", "", "", "statefulset", "kill-one"),
]


@dataclass(frozen=True)
class Run:
    row: Row
    hosts: str
    variant: str
    fault: str
    nodes: int
    verdict: str


def runs(row: Row, hosts: str) -> list[Run]:
    found = [
        Run(row, hosts, row.family, row.fault, row.nodes, "anomaly"),
        Run(row, hosts, row.sound, row.fault, row.nodes, "valid"),
    ]
    if not {hosts, real(hosts)} & set(row.no_twin.split()):
        # With a second node, the clients could have used that one.
        found.append(Run(row, hosts, row.twin, row.fault, 1 if row.reason == UNNOTICED else row.nodes, "unknown"))
    if real(hosts) == row.hosts.split()[0]:
        found.append(Run(row, hosts, row.family, row.harmless, row.nodes, "valid"))
    return found
