"""Types, error codes and times that all parts share."""

import os
from typing import Any, NamedTuple

# The body of a message.
Body = dict[str, Any]
# A client's operation `op`, with the node that received it (`origin`) and its identity (`session` and `seq`).
Request = dict[str, Any]
# A `code`, and for a successful read a `value`.
Result = dict[str, Any]

# The error codes are those of Maelstrom's protocol.
OK = 0
NO_EFFECT = 11
MAYBE_APPLIED = 13
NO_SUCH_KEY = 20
OTHER_VALUE = 22

HEARTBEAT_SECONDS = 0.1
# A node waits between one and two times as long for a leader.
ELECTION_SECONDS = 0.4


class Entry(NamedTuple):
    term: int
    # None in the entry with which a leader begins its term.
    request: Request | None


def note(line: str) -> None:
    """Writes to standard error, which Assay saves as the node's log."""
    os.write(2, line.encode() + b"\n")
