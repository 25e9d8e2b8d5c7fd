"""Prepares the store of one run on each kind of hosts."""

import json
import os
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from table import Run, real

HERE = Path(__file__).resolve().parent
# The same as in store.toml.
PORT = 24680


@contextmanager
def prepared(run: Run, folder: Path, lane: int) -> Iterator[tuple[list[str], dict[str, str]]]:
    """Yields the flags and the variables of `assay run`. Runs at the same time have different lanes."""
    shared = folder / "shared"
    shared.mkdir()
    source = folder / "source"
    source.mkdir()
    store = str(shutil.copy(HERE / "store.py", source))
    variables = {"VARIANT": run.variant, "SHARED": str(shared)}
    nodes = ["--nodes", str(run.nodes)]
    if run.hosts != real(run.hosts):
        nodes.append("--virtual-time")
    if real(run.hosts) == "program":
        yield ["--program", store, *nodes], {**variables, "ROLE": "program"}
        return
    if run.hosts == "statefulset":
        with stateful_set(run, f"control-{os.getpid()}-{folder.name}") as flags:
            # The pods do not know each other's addresses.
            yield [*flags, "--adapter", store], {**variables, "ROLE": "adapter", "PORT": str(PORT), "INTRODUCES": "1"}
        return
    image = f'image = "{os.environ["IMAGE"]}"\n' if run.hosts in ("containers", "pods") else ""
    text = (HERE / "store.toml").read_text()
    # The stores that cheat write to the shared folder, which is root's.
    user = 'user = "root"\n' if run.hosts == "ssh" else ""
    (source / "store.toml").write_text(image + user + text)
    flags = ["--system-file", str(source / "store.toml"), *nodes, *(f"--env={name}={value}" for name, value in variables.items())]
    if run.hosts == "ssh":
        names = ",".join(f"h{3 * lane + node + 1}" for node in range(run.nodes))
        flags += ["--ssh-config", os.environ["SSH_CONFIG"], "--hosts", names]
    elif run.hosts == "pods":
        flags += ["--cluster", "kubernetes", "--context", os.environ["KUBE_CONTEXT"], "--image", os.environ["IMAGE"]]
    elif run.hosts != "containers":
        flags += ["--cluster", real(run.hosts)]
    yield flags, {}


@contextmanager
def stateful_set(run: Run, namespace: str) -> Iterator[list[str]]:
    place = ["--context", os.environ["KUBE_CONTEXT"], "--namespace", namespace]

    def kubectl(*words: str, text: str = "") -> str:
        return subprocess.run(["kubectl", *place, *words], input=text, text=True, check=True, stdout=subprocess.PIPE).stdout

    values = {"VARIANT": run.variant, "PORT": str(PORT), "DATA": "/data"}
    fields = {"IP": "status.podIP", "NODE": "metadata.name"}
    container = {
        "name": "store",
        "image": os.environ["IMAGE"],
        "command": ["python3", "-c", (HERE / "store.py").read_text(), "server"],
        "env": [
            *({"name": name, "value": value} for name, value in values.items()),
            *({"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}} for name, path in fields.items()),
        ],
        "ports": [{"containerPort": PORT}],
        "readinessProbe": {"tcpSocket": {"port": PORT}, "periodSeconds": 1},
        "volumeMounts": [{"name": "data", "mountPath": "/data", "subPathExpr": "$(NODE)"}],
    }
    lasting = {"hostPath": {"path": f"/run/{namespace}", "type": "DirectoryOrCreate"}}
    pod = {
        "nodeName": kubectl("get", "nodes", "-o", "jsonpath={.items[0].metadata.name}"),
        "containers": [container],
        "volumes": [{"name": "data", **({"emptyDir": {}} if run.variant == "delete" else lasting)}],
    }
    labels = {"app": "store"}
    spec = {"replicas": run.nodes, "selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": pod}}
    manifest = {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "store"}, "spec": spec}
    kubectl("create", "namespace", namespace)
    try:
        kubectl("create", "-f", "-", text=json.dumps(manifest))
        kubectl("rollout", "status", "statefulset/store", "--timeout", "180s")
        yield [*place, "--statefulset", "store", "--image", os.environ["IMAGE"]]
    finally:
        kubectl("delete", "namespace", namespace, "--wait=false")
