"""A generated program: seeded steps, each of which makes system calls and logs what a program can see of them."""

import os
import random
import threading

from linux import raw


def step(weight):
    def mark(method):
        method.weight = weight
        return method

    return mark


class Program:
    STEPS = 30

    def __init__(self, seed):
        self.seed, self.random, self.lines = seed, random.Random(seed), []

    def pick(self, *choices):
        return self.random.choice(choices)

    def log(self, *words):
        self.lines.append(" ".join(map(str, words)))

    def call(self, name, *arguments):
        """Makes and logs a call. Returns None after an error."""
        result = raw(name, *arguments)
        shown = [+value if isinstance(value, int) else value[:4] if isinstance(value, bytes) else "_" for value in arguments]
        self.log(name, shown, "=", result)
        return result if isinstance(result, int) else None

    def run(self):
        steps = [getattr(self, name) for name, method in vars(type(self)).items() if hasattr(method, "weight")]
        for chosen in self.random.choices(steps, [one.weight for one in steps], k=self.STEPS):
            chosen()


def fork(work):
    """Returns the id of a child that exits with the result of `work`."""
    pid = os.fork()
    if pid == 0:
        try:
            os._exit(work() or 0)
        finally:
            os._exit(99)
    return pid


def exit_code(pid):
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def beside(work):
    """Starts a thread. Returns a function that waits for its result."""
    results = []
    thread = threading.Thread(target=lambda: results.append(work()))
    thread.start()
    return lambda: thread.join() or results[0]
