"""Merges the user's configuration into the file of Patroni that the argument names."""

import os
import sys
from pathlib import Path
from typing import Any

import yaml  # type: ignore[import-untyped]


def merge(default: Any, own: Any) -> Any:
    if isinstance(default, dict) and isinstance(own, dict):
        return default | {name: merge(default.get(name), value) for name, value in own.items()}
    return default if own is None else own


path = Path(sys.argv[1])
defaults = yaml.safe_load(path.read_text())
own = yaml.safe_load(os.environ["CONFIG_TEXT"])
if not isinstance(own, dict):
    sys.exit("CONFIG must be Patroni's YAML file; put PostgreSQL's settings below `postgresql: parameters:`")
# Patroni silently ignores these outside of `bootstrap.dcs`, where `patronictl show-config` prints them.
if misplaced := own.keys() & defaults["bootstrap"]["dcs"].keys() - {"postgresql"}:
    sys.exit(f"CONFIG: move {', '.join(sorted(misplaced))} below `bootstrap: dcs:`")
# A node's parameters override those of the cluster.
for name in merge(defaults, own)["bootstrap"]["dcs"]["postgresql"].get("parameters") or {}:
    defaults["postgresql"]["parameters"].pop(name, None)
path.write_text(yaml.safe_dump(merge(defaults, own)))
