#!/usr/bin/env python3
"""Challenge 2. An id has the name of its node in it, so nodes need no messages and stay available in a partition."""

import itertools

from maelstrom import Json, Node

node = Node()
numbers = itertools.count()


@node.on("generate")
def generate(request: Json) -> None:
    # Without the hyphen, id 11 of n1 would be id 1 of n11.
    node.reply(request, {"type": "generate_ok", "id": f"{node.id}-{next(numbers)}"})


node.run()
