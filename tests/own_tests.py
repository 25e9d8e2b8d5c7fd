"""Installs the packages for users' tests from this repository's last commit, and tries tests with people's mistakes on them.

    ASSAY=target/debug/assay python3 tests/own_tests.py [Python] [Go] [Rust]
"""

import os
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
ASSAY = shutil.which(os.environ.get("ASSAY", "assay"))
GO_MODULE = "assay.test/assay.git/workloads/packages/go"


class Project(unittest.TestCase):
    """A folder with the example of `assay init --tests`, but without its copy of the library."""

    def begin(self, language, library):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.variables = {"ASSAY": os.path.abspath(ASSAY), "BUG": "no"}
        self.succeeds(self.variables["ASSAY"], "init", "--tests", "--language", language)
        (self.folder / library).unlink()

    def execute(self, *command, **variables):
        done = subprocess.run(command, cwd=self.folder, env=os.environ | self.variables | variables, text=True, timeout=600,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, check=False)
        return done.returncode, done.stdout

    def succeeds(self, *command, **variables):
        status, output = self.execute(*command, **variables)
        self.assertEqual(status, 0, output)
        return output

    def fails(self, words, *command, **variables):
        status, output = self.execute(*command, **variables)
        self.assertNotEqual(status, 0, output)
        for word in words:
            self.assertIn(word, output)

    def edit(self, name, *replacements):
        text = (self.folder / name).read_text()
        for old, new in replacements:
            self.assertIn(old, text)
            text = text.replace(old, new)
        (self.folder / name).write_text(text)


PYTHON_TESTS = """
import threading

import assay_model
import maelstrom
import pytest
from test_store import ask, read, write


@pytest.fixture
def cluster(start_cluster):
    return start_cluster("--system-file", "store.toml", "--own-client", "--env", "BUG=yes", unknown=(ConnectionError,))


def test_without_a_verdict(cluster):
    write(cluster, "n1", "x", 1)
    cluster.do({"isolate": "n2"})
    write(cluster, "n1", "x", 2)
    read(cluster, "n2", "x")


def test_that_drops_the_verdict(cluster):
    test_without_a_verdict(cluster)
    cluster.verdict()


def test_that_closes_after_a_dropped_verdict(cluster):
    with pytest.raises(AssertionError, match="has not looked"), cluster:
        test_that_drops_the_verdict(cluster)


def test_that_asserts_the_verdict(cluster):
    test_without_a_verdict(cluster)
    assert cluster.verdict()


def test_that_expects_an_anomaly(cluster):
    test_without_a_verdict(cluster)
    verdict, _, _ = cluster.verdict()
    assert verdict == "anomaly"


def test_that_names_all_errors(start_cluster):
    def call():
        raise AssertionError("my own check")

    start_cluster("--system-file", "store.toml", "--own-client", unknown=(Exception,)).record("read", "x", None, "n1", call)


def test_with_a_mistake_in_a_thread(cluster):
    write(cluster, "n1", "x", 1)
    thread = threading.Thread(target=cluster.record, args=("read", "x", None, "n1", lambda: {}["typo"]))
    thread.start()
    thread.join()
    read(cluster, "n1", "x")


def test_with_a_wrong_step_in_a_thread(cluster):
    write(cluster, "n1", "x", 1)
    thread = threading.Thread(target=cluster.do, args=({"kill": "leeder"},))
    thread.start()
    thread.join()
    read(cluster, "n1", "x")


def test_with_a_thread_during_a_step(cluster):
    write(cluster, "n1", "x", 1)
    # The step lasts until the nodes have logged a line, which none does, and so outlasts the requests.
    step = threading.Thread(target=cluster.do, args=({"wait": "log", "text": "never", "within": "5s", "optional": True},))
    step.start()
    for number in range(2, 20):
        write(cluster, "n1", "x", number)
    read(cluster, "n1", "x")
    assert step.is_alive()
    step.join()


def test_with_bytes(cluster):
    cluster.record("write", b"x", b"1", "n1", lambda: ask(cluster, "n1", "write x 1"))
    cluster.record("read", "x", None, "n1", lambda: str(ask(cluster, "n1", "read x")).encode())


def test_with_bytes_that_are_no_text(cluster):
    cluster.record("write", "x", bytes([255]), "n1", lambda: None)


def test_with_a_call_that_is_not_awaited(cluster):
    async def put():
        pass

    cluster.record("write", "x", 1, "n1", put)


def test_with_a_timeout_among_the_errors_without_effect(start_cluster):
    cluster = start_cluster("--system-file", "store.toml", "--own-client", unknown=(TimeoutError,), no_effect=(OSError,))

    def time_out():
        ask(cluster, "n1", "write x 2")
        raise TimeoutError

    cluster.record("write", "x", 1, "n1", lambda: ask(cluster, "n1", "write x 1"))
    cluster.record("write", "x", 2, "n1", time_out)
    cluster.record("read", "x", None, "n1", lambda: ask(cluster, "n1", "read x"))
"""


class Python(Project):
    def test_package(self):
        self.begin("python", "assay_cluster.py")
        self.succeeds(os.environ.get("ASSAY_PYTHON", sys.executable), "-m", "venv", "venv")
        self.succeeds("venv/bin/pip", "install", "pytest", f"git+file://{ROOT}#subdirectory=workloads/packages/python")
        (self.folder / "test_more.py").write_text(PYTHON_TESTS)
        pytest = ["venv/bin/pytest", "--show-capture=no"]
        self.succeeds(*pytest, "test_store.py", "test_more.py::test_with_a_thread_during_a_step", "test_more.py::test_with_bytes")
        self.succeeds(*pytest, "test_more.py::test_that_expects_an_anomaly", "test_more.py::test_with_a_timeout_among_the_errors_without_effect")
        self.succeeds(*pytest, "test_more.py::test_that_closes_after_a_dropped_verdict")
        for name, words in [
            ("test_that_drops_the_verdict", ["has not looked at this verdict", "stale read"]),
            ("test_that_asserts_the_verdict", ["1 failed in", "anomaly"]),
            ("test_that_names_all_errors", ["AssertionError: my own check"]),
            ("test_without_a_verdict", ["1 failed in", "stale read", "report.html"]),
            ("test_with_a_mistake_in_a_thread", ["1 failed", "KeyError('typo')"]),
            ("test_with_a_wrong_step_in_a_thread", ["1 failed", "leeder"]),
            ("test_with_a_call_that_is_not_awaited", ["1 failed", "wait for its result"]),
            ("test_with_bytes_that_are_no_text", ["1 failed in", "no text in UTF-8"]),
        ]:
            with self.subTest(name):
                self.fails(words, *pytest, f"test_more.py::{name}")


class Go(Project):
    def test_module(self):
        self.begin("go", "assay_cluster.go")
        self.variables |= {
            "GOPRIVATE": "assay.test", "GOFLAGS": "-modcacherw", "GOMODCACHE": str(self.folder / "_modules"),
            "GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": f"url.file://{ROOT}.insteadOf", "GIT_CONFIG_VALUE_0": "https://assay.test/assay",
        }
        self.edit("store_test.go", ('\t"time"\n', f'\t"time"\n\n\t. "{GO_MODULE}"\n'), ("\tcluster.AssertValid()\n", ""))
        self.succeeds("go", "get", f"{GO_MODULE}@HEAD")
        # Go caches no result that depends on a new file anyway.
        for file in self.folder.iterdir():
            os.utime(file, (0, 0))
        for _ in range(2):
            self.assertNotIn("(cached)", self.succeeds("go", "test", "./..."))
        self.fails(["stale read", "report.html"], "go", "test", "./...", BUG="yes")
        in_goroutine = """done := make(chan bool)
            go func() { cluster.Record("read", "x", nil, "n1", func() (any, error) { return nil, os.ErrInvalid }); done <- true }()
            <-done"""
        self.edit("store_test.go", ('cluster.Do(Step{"isolate": "n2"})', in_goroutine))
        self.fails(["wrap ErrUnknownOutcome"], "go", "test", "./...")


class Rust(Project):
    def test_crate(self):
        self.begin("rust", "assay_cluster.rs")
        self.succeeds("cargo", "add", "--dev", "assay-test", "--git", f"file://{ROOT}")
        self.edit("store_test.rs", ("mod assay_cluster;", ""), ("assay_cluster::", "assay_test::"), ("cluster.assert_valid();", ""))
        self.succeeds("cargo", "test")
        self.fails(["stale read", "The report is"], "cargo", "test", BUG="yes")


if __name__ == "__main__":
    unittest.main()
