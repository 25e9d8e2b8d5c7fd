"""Drives a cluster of Assay from a test. `assay` must be on $PATH, or in $ASSAY.

Closing a `Cluster` asks for the verdict, and raises an exception unless it is `valid`. The cluster also ends when this process dies.
"""

from __future__ import annotations

import inspect
import itertools
import json
import os
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, NamedTuple, TypeVar

VERSION = 1
Step = dict[str, Any]
Errors = tuple[type[BaseException], ...]
T = TypeVar("T")

# The clusters that were started and not closed, for the plugin of pytest.
running: list[Cluster] = []
# The same for the descriptions of the verdicts other than `valid` that no test has looked at, by their reports.
unread: dict[str, str] = {}
# The reports of the verdicts that no test can look at any more.
_dropped: set[str] = set()


class AssayError(Exception):
    """The cluster did not start, or a step was wrong or not reached."""


class NoEffect(Exception):
    """A client raises this if its request certainly had no effect."""


class Mismatch(NoEffect):
    """A client raises this if a `cas` found another value."""


class UnknownOutcome(Exception):
    """A client raises this if its request may take effect, now or later."""


class _Fields(NamedTuple):
    # "valid", "anomaly" or "unknown".
    verdict: str
    reasons: list[str]
    report: str


class Verdict(_Fields):
    """True only if it is `valid`."""

    def __iter__(self) -> Iterator[Any]:
        unread.pop(self.report, None)
        return super().__iter__()

    def __getitem__(self, index: Any) -> Any:
        return tuple(self)[index]

    def __getattribute__(self, name: str) -> Any:
        if name in ("verdict", "reasons"):
            unread.pop(self.report, None)
        return super().__getattribute__(name)

    def __del__(self) -> None:
        _dropped.add(self.report)

    def __bool__(self) -> bool:
        return self.verdict == "valid"


class Cluster:
    """All methods may be called from any thread. Operations go on while a step lasts."""

    def __init__(self, *flags: str | os.PathLike[str], unknown: Errors = (), no_effect: Errors = ()) -> None:
        """Starts a cluster with these flags of `assay run`.

        `unknown` and `no_effect` name the client's own exceptions that mean the same as `UnknownOutcome` and `NoEffect`.
        """
        self._unknown: Errors = (UnknownOutcome, *unknown)
        self._no_effect: Errors = (NoEffect, *no_effect)
        self._step_lock = threading.Lock()
        self._lock = threading.Lock()
        self._write_lock = threading.Lock()
        self._tags = itertools.count()
        # The answer to a step has no tag.
        self._waiting: dict[int | None, Future[dict[str, Any]]] = {}
        self._last_line: dict[str, Any] | None = None
        self._has_ended = False
        self._is_judged = False
        self._mistake: BaseException | None = None
        self._owner = threading.current_thread()
        program = os.environ.get("ASSAY", "assay")
        try:
            self.process = subprocess.Popen([program, "run", "--scenario", "-", *flags], stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        except OSError as error:
            raise AssayError(f"{program} cannot be started: {error.strerror}; put `assay` on $PATH, or name it in $ASSAY") from None
        first_line = self._waiting.setdefault(None, Future())
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()
        try:
            greeting = first_line.result()
            if greeting.get("version") != VERSION:
                raise AssayError(f"the cluster did not start with version {VERSION} of the protocol: {greeting}")
        except BaseException:
            self.abandon()
            raise
        self.addresses: dict[str, str | None] = {node["name"]: node["address"] for node in greeting["nodes"]}
        running.append(self)

    def address(self, node: str) -> tuple[str, int]:
        """The host and the client port of a node."""
        if not (address := self.addresses.get(node)):
            raise AssayError(f"{node} has no address; start the cluster with --own-client, and name one of {', '.join(self.addresses)}")
        host, port = address.rsplit(":", 1)
        return host, int(port)

    def do(self, *steps: Step) -> dict[str, Any]:
        """Executes steps as one: no message travels between an event and the actions after it.

        An exception in another thread than the test's is raised again when the cluster is closed.
        """
        try:
            with self._step_lock:
                return _accepted(self._ask(None, steps))
        except BaseException as mistake:
            if threading.current_thread() is not self._owner:
                self._mistake = self._mistake or mistake
            raise

    def record(
        self, f: str, key: str | bytes | int | None, value: object, node: str, call: Callable[[], T], *, session: str | int | None = None
    ) -> T | None:
        """Records an operation around `call`, which returns its result. Returns None if the request failed, or its outcome is unknown.

        Any exception that the test has not named is a mistake of the test. It is raised here, and again when the cluster is closed,
        since a thread's exception fails no test.
        """
        try:
            fields = {"invoke": f, "key": key, "value": value, "to": node, "session": session}
            operation = self._operation({name: field for name, field in fields.items() if field is not None})["id"]
            try:
                result = call()
            except AssertionError:
                # It is the test's own, however wide the named types are.
                raise
            except self._no_effect + self._unknown as error:
                completion = {"outcome": "fail" if self._had_no_effect(error) else "info", "text": repr(error)}
                if isinstance(error, Mismatch):
                    completion["error"] = "precondition_failed"
                self._operation({"complete": operation, **completion})
                return None
            if inspect.isawaitable(result) or isinstance(result, Future):
                raise AssayError(f"the call returned {result!r}; wait for its result within the call")
            # The object that a client returns for a write says nothing to the checks.
            is_receipt = f in ("write", "add") and not isinstance(result, (int, float, str, list, dict))
            self._operation({"complete": operation, "outcome": "ok", "value": None if is_receipt else result})
            return result
        except BaseException as mistake:
            self._mistake = self._mistake or mistake
            raise

    def verdict(self) -> Verdict:
        """Ends all faults and the cluster, and checks the history. The caller must look at the verdict."""
        __tracebackhide__ = True
        self._is_judged = True
        if self._mistake:
            self.abandon()
            raise AssayError(f"a step or an operation of the test raised {self._mistake!r}") from self._mistake
        with self._step_lock:
            try:
                self._ask(None, {"verdict": True})
            except AssayError:
                if not self._last_line:
                    raise
            finally:
                self.abandon()
        assert self._last_line
        if self._last_line["verdict"] != "valid":
            unread[self._last_line["report"]] = _describe(self._last_line)
        return Verdict(self._last_line["verdict"], self._last_line["reasons"], self._last_line["report"])

    def assert_valid(self) -> None:
        __tracebackhide__ = True
        if self.verdict().verdict != "valid":
            raise AssertionError(_describe(self._last_line or {}))

    def close(self) -> None:
        """Demands `valid`, unless the test has asked for the verdict itself."""
        __tracebackhide__ = True
        if not self._is_judged:
            self.assert_valid()
        elif self._last_line and (report := self._last_line["report"]) in unread.keys() & _dropped:
            raise AssertionError(f"the test has not looked at this verdict; compare its field `verdict`\n\n{unread.pop(report)}")

    def abandon(self) -> None:
        """Ends the cluster without a verdict, for a test that has failed already."""
        self._is_judged = True
        with suppress(ValueError):
            running.remove(self)
        assert self.process.stdin
        with self._write_lock, suppress(OSError):
            self.process.stdin.close()
        self._reader.join()

    def __enter__(self) -> Cluster:  # noqa: PYI034 # Python 3.9 has no `Self`.
        return self

    def __exit__(self, error_type: object, *_: object) -> None:
        __tracebackhide__ = True
        if error_type:
            self.abandon()
        else:
            self.close()

    def _had_no_effect(self, error: BaseException) -> bool:
        """The most specific of the named types decides: a `TimeoutError` is also an `OSError`."""
        named = (kind for kind in type(error).__mro__ if kind in self._unknown + self._no_effect)
        return next(named, UnknownOutcome) not in self._unknown

    def _operation(self, fields: Step) -> dict[str, Any]:
        tag = next(self._tags)
        return _accepted(self._ask(tag, {**fields, "tag": tag}))

    def _ask(self, tag: int | None, line: object) -> dict[str, Any]:
        text = json.dumps(line, default=_as_json, allow_nan=False)
        answer: Future[dict[str, Any]] = Future()
        with self._lock:
            if self._has_ended:
                raise self._ending()
            self._waiting[tag] = answer
        assert self.process.stdin
        # If the pipe is closed, the reader soon fails the answer.
        with self._write_lock, suppress(OSError, ValueError):
            self.process.stdin.write(f"{text}\n".encode())
            self.process.stdin.flush()
        return answer.result()

    def _read(self) -> None:
        assert self.process.stdout
        try:
            with self.process.stdout as lines:
                for answer in map(json.loads, lines):
                    if "verdict" in answer:
                        self._last_line = answer
                    else:
                        with self._lock:
                            self._waiting.pop(answer.get("tag")).set_result(answer)
            self.process.wait()
        finally:
            with self._lock:
                self._has_ended = True
                for waiting in self._waiting.values():
                    waiting.set_exception(self._ending())
                self._waiting.clear()

    def _ending(self) -> AssayError:
        if self._last_line:
            return AssayError(f"the run has ended: {_describe(self._last_line)}")
        return AssayError(f"assay has ended with status {self.process.poll()}; its message is on standard error")


def _accepted(answer: dict[str, Any]) -> dict[str, Any]:
    if not answer.get("ok"):
        raise AssayError(answer.get("error", answer))
    return answer


def _describe(last_line: dict[str, Any]) -> str:
    return f"{last_line['summary'].strip()}\n\nThe report is {last_line['report']}"


def _as_json(value: object) -> object:
    if isinstance(value, (set, frozenset)):
        return list(value)
    if not isinstance(value, (bytes, bytearray, memoryview)):
        raise AssayError(f"{value!r} cannot be recorded; convert it to a number, a string or a list")
    try:
        return bytes(value).decode()
    except UnicodeDecodeError:
        raise AssayError(f"{bytes(value)!r} is no text in UTF-8; record an encoding of it, such as `.hex()`") from None
