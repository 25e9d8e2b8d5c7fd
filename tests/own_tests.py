"""Installs the packages for users' tests from this repository's last commit, and tries tests with people's mistakes on them.

    ASSAY=target/debug/assay python3 tests/own_tests.py [Python] [Go] [Rust] [PythonForms] [ScriptForms] [ReleasedCopies] [GoForms] [RustForms]

The classes for forms and copies take the libraries from the working tree. The forms run on a stand-in for Assay, or with REAL_CLUSTERS=1 on
real clusters. $PYTESTS replaces the versions of pytest: requirements for pip, with `;` between the environments.
"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path
from xml.etree import ElementTree

import own_tests_forms as forms

ROOT = Path(__file__).resolve().parent.parent
ASSAY = shutil.which(os.environ.get("ASSAY", "assay"))
GO_MODULE = "assay.test/assay.git/workloads/packages/go"
TEMPLATES = ROOT / "workloads/adapters/tests"
# Those of Debian 12, and the newest.
PYTESTS = os.environ.get("PYTESTS", "pytest==7.2.1 pluggy==1.0.0;pytest").split(";")
MODULE = "workloads/adapters/tests/assay_cluster.py"
# The commit of the last release, 0.2.0.
RELEASE = "243b86c4"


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
        self.edit("store_test.go", ('cluster.Do(Step{"kill": "n2"})', in_goroutine))
        self.fails(["wrap ErrUnknownOutcome"], "go", "test", "./...")


class Rust(Project):
    def test_crate(self):
        self.begin("rust", "assay_cluster.rs")
        self.succeeds("cargo", "add", "--dev", "assay-test", "--git", f"file://{ROOT}")
        self.edit("store_test.rs", ("mod assay_cluster;", ""), ("assay_cluster::", "assay_test::"), ("cluster.assert_valid();", ""))
        self.succeeds("cargo", "test")
        self.fails(["stale read", "The report is"], "cargo", "test", BUG="yes")


class Forms(Project):
    """A folder with the example store, and with a copy of the library."""

    def begin_with(self, *files):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        program = os.path.abspath(ASSAY) if os.environ.get("REAL_CLUSTERS") else ROOT / "tests/own_tests_stand_in.py"
        self.variables = {"ASSAY": str(program), "MODE": "sound"}
        for name in ["store.toml", "server.py", *files]:
            shutil.copy(TEMPLATES / name, self.folder / name.removesuffix(".in"))

    def write(self, name, text):
        (self.folder / name).parent.mkdir(exist_ok=True)
        (self.folder / name).write_text(text)

    def fails_once(self, *command, **variables):
        """The test's own error is not followed by a verdict."""
        status, output = self.execute(*command, **variables)
        self.assertNotEqual(status, 0, output)
        self.assertIn("my own check", output)
        self.assertNotIn("The report is", output)


_environments = {}
# Lets a run ignore the installed package's plugin.
WITHOUT_PACKAGE = ["-p", "no:assay_pytest"]


def pytest_with_package(requirements):
    """The Python of an environment with this pytest and the package. All tests share it."""
    if requirements not in _environments:
        folder = tempfile.TemporaryDirectory()
        # The build writes into its source.
        source = shutil.copytree(ROOT / "workloads/packages/python", f"{folder.name}/source")
        subprocess.run([os.environ.get("ASSAY_PYTHON", sys.executable), "-m", "venv", folder.name], check=True)
        subprocess.run([f"{folder.name}/bin/pip", "install", "--quiet", "--disable-pip-version-check", *requirements.split(), "pytest-xdist", source],
                       check=True)
        _environments[requirements] = folder
    return Path(_environments[requirements].name, "bin")


def tearDownModule():
    for folder in _environments.values():
        folder.cleanup()


class PytestForms(Forms):
    def for_each_pytest(self, check):
        for requirements in PYTESTS:
            with self.subTest(requirements):
                self.begin_with("assay_cluster.py")
                self.write("helper.py", forms.PYTHON_HELPER)
                self.pytest = [pytest_with_package(requirements) / "pytest", "-q", "--show-capture=no"]
                check()

    def assert_ends(self, last_line, *arguments, **variables):
        status, output = self.execute(*self.pytest, *arguments, **variables)
        counts = re.sub(r", \d+ (subtests passed|warnings?)| in \d.*", "", output.splitlines()[-1])
        self.assertEqual((counts, status), (last_line, int(bool(re.search(r"\bfailed|error", last_line)))), output)


class PythonForms(PytestForms):
    def assert_forms_end_as_their_mode(self, tests, *flags, modes=("sound", "stale", "skip", "fail")):
        self.write("conftest.py", forms.CONFTEST)
        # These clusters end with the last test, so its report names them.
        late = {name for name in tests if name == "module_level" or (name.endswith(("_package", "_session")) and name != "factory_session")}
        for name, text in tests.items():
            self.write(f"test_{name}.py", forms.python_file(re.sub(r"\bc\b", f"c_{name}", text)))
        for mode in modes:
            status, output = self.execute(*self.pytest, *flags, "--junit-xml=junit.xml", MODE=mode)
            self.assertEqual(status, int(mode in ("stale", "fail")), output)
            outcomes, shared_failures = {}, ""
            for case in ElementTree.parse(self.folder / "junit.xml").iter("testcase"):
                outcomes.setdefault(case.get("classname").split(".")[0].removeprefix("test_"), []).extend(case)
                shared_failures += "".join(result.text or "" for result in case)
            self.assertEqual(outcomes.keys(), tests.keys())
            for name, results in outcomes.items():
                with self.subTest(name, mode=mode):
                    messages = [result.get("message") for result in results]
                    if mode == "stale" and name in late:
                        owner = "the session" if name == "module_level" else f"the fixture c_{name}"
                        self.assertIn(f"the shared cluster of {owner} has failed", shared_failures)
                    elif mode == "stale":
                        self.assertIn("stale read", "".join(result.text for result in results))
                    else:
                        expected = {"sound": [], "skip": ["no client"], "fail": ["my own check"]}[mode]
                        self.assertEqual(len(messages), len(expected), messages)
                        for words, message in zip(expected, messages):
                            self.assertIn(words, message)

    def test_forms_with_the_module_alone(self):
        self.for_each_pytest(lambda: self.assert_forms_end_as_their_mode(forms.PYTHON, *WITHOUT_PACKAGE))

    def test_forms_with_the_package_alone(self):
        def check():
            (self.folder / "assay_cluster.py").unlink()
            self.assert_forms_end_as_their_mode(forms.PYTHON | forms.START_CLUSTER)

        self.for_each_pytest(check)

    def test_forms_with_both_in_workers_of_xdist(self):
        self.for_each_pytest(lambda: self.assert_forms_end_as_their_mode(forms.PYTHON | forms.START_CLUSTER, "-n2", modes=("sound", "stale")))

    def test_runs_of_several_tests(self):
        def check():
            for name, (text, flags, last_line) in forms.PYTHON_RUNS.items():
                with self.subTest(name):
                    self.write(f"test_{name}.py", forms.python_file(text))
                    self.assert_ends(last_line, f"test_{name}.py", *flags.split(), *WITHOUT_PACKAGE)

        self.for_each_pytest(check)

    def test_module_is_first_imported_within_a_test(self):
        def check():
            self.write("test_late.py", "def test():\n    import helper\n    helper.stale(helper.start())\n")
            self.assert_ends("1 failed", *WITHOUT_PACKAGE)

        self.for_each_pytest(check)

    def test_cluster_is_started_while_conftest_is_imported(self):
        def check():
            self.write("conftest.py", forms.python_file("shared = start()\n@pytest.fixture\ndef c(): return shared"))
            self.write("test_early.py", forms.python_file(forms.TEST))
            for flags in [[], ["-n2"]]:
                self.assert_ends("1 passed", *flags, *WITHOUT_PACKAGE)
                self.assert_ends("1 passed, 1 error", *flags, *WITHOUT_PACKAGE, MODE="stale")

        self.for_each_pytest(check)

    def test_run_without_assay_is_undisturbed(self):
        def check():
            self.write("assay_cluster.py", "running = 1")
            self.write("test_other.py", "import sys\ndef test_a(): assert 'assay_cluster' not in sys.modules\ndef test_b(): import assay_cluster\n")
            self.assert_ends("2 passed", "-Werror")

        self.for_each_pytest(check)


class ReleasedCopies(PytestForms):
    def unpack(self, folder, *paths):
        for path in paths:
            text = subprocess.check_output(["git", "show", f"{RELEASE}:{path}"], cwd=ROOT, text=True)
            self.write(f"{folder}/{Path(path).name}", text)

    def test_released_example_keeps_its_verdicts(self):
        def check():
            self.unpack(".", MODULE, *(f"workloads/adapters/tests/{name}" for name in ["test_store.py", "server.py", "store.toml"]))
            for flags in [WITHOUT_PACKAGE, [], ["--import-mode=append"]]:
                with self.subTest(flags=flags):
                    self.assert_ends("1 passed", *flags, ASSAY=os.path.abspath(ASSAY), BUG="no")
            self.assert_ends("1 failed", ASSAY=os.path.abspath(ASSAY), BUG="yes")

        self.for_each_pytest(check)

    def test_copy_is_imported_in_every_mode(self):
        def check():
            (self.folder / "assay_cluster.py").unlink()
            self.unpack("old", MODULE, "examples/models/assay_model.py", "examples/program/maelstrom.py")
            self.write("old/test_old.py", "import assay_cluster as a, assay_model as b, maelstrom as c\n"
                                          "def test(): assert all('/old/' in module.__file__ for module in (a, b, c))\n")
            for mode in ["prepend", "append", "importlib"]:
                with self.subTest(mode):
                    self.assert_ends("1 passed", "old", f"--import-mode={mode}")

        self.for_each_pytest(check)


class ScriptForms(Forms):
    def test_ignored_verdict_fails_without_pytest(self):
        self.begin_with("assay_cluster.py")
        start = """from assay_cluster import Cluster
c = Cluster("--system-file", "store.toml", "--own-client")
c.record("write", "x", 1, "n1", lambda: None)
c.record("read", "x", None, "n1", lambda: 2)
"""
        self.succeeds(sys.executable, "-c", f"{start}assert c.verdict().verdict == 'anomaly'")
        self.fails(["has not looked"], sys.executable, "-c", f"{start}kept = c.verdict()")


class GoForms(Forms):
    def test_forms(self):
        self.begin_with("go.mod")
        self.write("assay_cluster.go", (ROOT / "workloads/packages/go/cluster.go").read_text().replace("package assay", "package store"))
        self.write("store_test.go", forms.go_file())
        self.succeeds("go", "test", "-c", "-o", "forms")
        for name in forms.GO:
            with self.subTest(name):
                self.variables["FORM"] = name
                command = ["./forms", f"-test.run=^Test{name}$"]
                self.succeeds(*command)
                self.succeeds(*command, MODE="skip")
                self.fails(["stale read"], *command, MODE="stale")
                self.fails_once(*command, MODE="fail")
                self.fails_once(*command, MODE="panic")
        self.variables["FORM"] = ""
        self.succeeds("./forms", "-test.run=ExpectsAnomaly", MODE="stale")
        self.fails(['expects the verdict "anomaly"'], "./forms", "-test.run=ExpectsAnomaly")
        self.succeeds("./forms", "-test.run=^TestSubtests$/none")
        self.fails(["has ended with TestFirstOwner"], "./forms", "-test.run=FirstOwner|LaterUser")
        # Go caches no result that depends on a new file anyway.
        for file in self.folder.iterdir():
            os.utime(file, (0, 0))
        for _ in range(2):
            self.assertNotIn("(cached)", self.succeeds("go", "test", "-run=^TestOfMain$", ".", FORM="OfMain"))


class RustForms(Forms):
    def test_forms(self):
        self.begin_with("assay_cluster.rs", "Cargo.toml.in")
        self.write("store_test.rs", forms.rust_file())
        program = re.search(r"Executable .*\((.*)\)", self.succeeds("cargo", "test", "--no-run", "--color=never"))[1]
        for name in forms.RUST:
            with self.subTest(name):
                self.succeeds(program, "--exact", name)
                self.fails(["stale read"], program, "--exact", name, MODE="stale")
        for name in ["own_panic", "own_error"]:
            self.fails_once(program, "--exact", name)
        self.fails(["Cluster::run_test"], program, "--exact", "bare_error")
        self.assertIn("4 passed", self.succeeds(program, "--exact", "skips", "unused_static", "expects_panic", "expects_anomaly", MODE="stale"))


if __name__ == "__main__":
    unittest.main()
