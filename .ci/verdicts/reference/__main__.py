"""A node of the reference store. Its arguments are a switch, a workload, and a file for its trace."""

import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[3] / "examples/program"))

import misbehaviours
import oddities
from server import Server

switch, workload, trace = sys.argv[1:]
name = switch.replace("-", "_")
server = Server(workload, Path(trace))
try:
    server.run(getattr(misbehaviours, name, None) or getattr(oddities, name))
except BrokenPipeError:
    # The run is over.
    pass
except Exception as error:
    server.trace(f"broken: {error!r}")
    raise
