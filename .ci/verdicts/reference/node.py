#!/usr/bin/env -S python3 -S
"""A node of the reference store. Its variables name the SWITCH, the WORKLOAD, and a file for its TRACE."""

import os
import sys
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[3] / "examples/program"))

import misbehaviours
import oddities

from server import Server

name = os.environ["SWITCH"].replace("-", "_")
server = Server(os.environ["WORKLOAD"], Path(os.environ["TRACE"]))
try:
    server.run(getattr(misbehaviours, name, None) or getattr(oddities, name))
except BrokenPipeError:
    # The run is over.
    pass
except Exception as error:
    server.trace(f"broken: {error!r}")
    raise
