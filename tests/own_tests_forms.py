"""The forms in which a user's test can hold a cluster, for own_tests.py.

`work` records a history: a stale read if $MODE is `stale`, and a correct one if it is `sound`. With `skip` and `fail`, it ends the test
after a write, so the verdict would be `unknown`.
"""

PYTHON_HELPER = """
import os, threading, unittest
import pytest
from assay_cluster import AssayError, Cluster

FLAGS = ("--system-file", "store.toml", "--own-client")

def start():
    return Cluster(*FLAGS)

def write(cluster, value):
    cluster.record("write", "x", value, "n1", lambda: None)

def read(cluster, value):
    cluster.record("read", "x", None, "n1", lambda: value)

def begin(cluster):
    write(cluster, 1)
    if os.environ["MODE"] == "skip":
        pytest.skip("no client")
    assert os.environ["MODE"] != "fail", "my own check"
    write(cluster, 2)

def finish(cluster):
    read(cluster, 1 if os.environ["MODE"] == "stale" else 2)

def work(cluster):
    begin(cluster)
    finish(cluster)

def stale(cluster):
    write(cluster, 1)
    write(cluster, 2)
    read(cluster, 1)

def in_thread(function):
    results = []
    thread = threading.Thread(target=lambda: results.append(function()))
    thread.start()
    thread.join()
    return results[0]
"""

FIXTURES = {
    "return": "return start()",
    "yield": "yield start()",
    "with": "with start() as c: yield c",
    "assert": "c = start(); yield c; c.assert_valid()",
    "finalizer": "c = start(); request.addfinalizer(c.close); return c",
}
TEST = "def test(c): work(c)"
METHOD = "    def test(self): work(self.c)"
CASE = "class Test(unittest.TestCase):"

# Each has one test, which must end as $MODE says.
PYTHON = {
    f"{name}_{scope}": f"@pytest.fixture(scope='{scope}')\ndef c(request):\n    {body}\n{TEST}"
    for name, body in FIXTURES.items()
    for scope in ("function", "class", "module", "package", "session")
} | {
    "body": "def test(): work(start())",
    "body_with": "def test():\n    with start() as c: work(c)",
    "body_finalizer": "def test(request):\n    c = start(); request.addfinalizer(lambda: finish(c)); begin(c)",
    "two_clusters": "def test():\n    a, b = start(), start(); write(a, 1); read(a, 1); work(b)",
    "thread": "def test(): work(in_thread(start))",
    "thread_in_fixture": f"@pytest.fixture(scope='module')\ndef c(): return in_thread(start)\n{TEST}",
    "read_in_teardown": "@pytest.fixture\ndef c():\n    c = start(); yield c; finish(c)\ndef test(c): begin(c)",
    "early_finalizer": "@pytest.fixture\ndef c(request):\n    request.addfinalizer(lambda: finish(c)); c = start(); return c\ndef test(c): begin(c)",
    "dependent": "@pytest.fixture\ndef a(): return start()\n@pytest.fixture\ndef c(a):\n    yield a; finish(a)\ndef test(c): begin(c)",
    "factory": "@pytest.fixture\ndef make(): return lambda: start()\ndef test(make): work(make())",
    "factory_session": "@pytest.fixture(scope='session')\ndef make(): return start\ndef test(make): work(make())",
    "factory_with_teardown": (
        "@pytest.fixture\ndef make():\n    made = []\n    yield lambda: made.append(start()) or made[-1]\n"
        "    for c in made: finish(c); c.close()\ndef test(make): begin(make())"
    ),
    "autouse": f"class Test:\n    @pytest.fixture(autouse=True)\n    def up(self): self.c = start()\n{METHOD}",
    "usefixtures": f"@pytest.fixture(scope='class')\ndef up(request): request.cls.c = start()\n@pytest.mark.usefixtures('up')\n{CASE}\n{METHOD}",
    "getfixturevalue": "@pytest.fixture\ndef c(): return start()\ndef test(request): work(request.getfixturevalue('c'))",
    "indirect": f"@pytest.fixture\ndef c(request): return start()\n@pytest.mark.parametrize('c', [1], indirect=True)\n{TEST}",
    "conftest": "def test(of_conftest): work(of_conftest)",
    "module_level": "c = start()\ndef test(): work(c)",
    "setup_method": f"class Test:\n    def setup_method(self): self.c = start()\n{METHOD}",
    "teardown_method": f"class Test:\n    def setup_method(self): self.c = start()\n    def teardown_method(self): self.c.close()\n{METHOD}",
    "setup_class": f"class Test:\n    @classmethod\n    def setup_class(cls): cls.c = start()\n{METHOD}",
    "setup_function": "def setup_function():\n    global c; c = start()\ndef test(): work(c)",
    "setup_module": "def setup_module():\n    global c; c = start()\ndef test(): work(c)",
    "unittest_setup": f"{CASE}\n    def setUp(self): self.c = start()\n{METHOD}",
    "unittest_teardown": f"{CASE}\n    def setUp(self): self.c = start()\n    def tearDown(self): self.c.assert_valid()\n{METHOD}",
    "unittest_cleanup": f"{CASE}\n    def setUp(self): self.c = start(); self.addCleanup(self.c.close)\n{METHOD}",
    "unittest_class": f"{CASE}\n    @classmethod\n    def setUpClass(cls): cls.c = start()\n{METHOD}",
    "unittest_class_cleanup": f"{CASE}\n    @classmethod\n    def setUpClass(cls): cls.c = start(); cls.addClassCleanup(cls.c.close)\n{METHOD}",
    "unittest_module": f"def setUpModule(): Test.c = start()\n{CASE}\n{METHOD}",
}
CONFTEST = "from helper import *\n@pytest.fixture(scope='module')\ndef of_conftest(): return start()"
START_CLUSTER = {
    "start_cluster": "def test(start_cluster): work(start_cluster(*FLAGS))",
    "start_cluster_in_fixture": f"@pytest.fixture\ndef c(start_cluster): return start_cluster(*FLAGS)\n{TEST}",
}

SHARED = "@pytest.fixture(scope='module')\ndef c():\n    with start() as c: yield c\n"
OWN = "@pytest.fixture\ndef c(): return start()\n"
# The tests, the flags of pytest, and its last line. The mode is `sound`.
PYTHON_RUNS = {
    "shared_by_two": (f"{SHARED}def test_a(c): begin(c)\ndef test_b(c): finish(c)", "", "2 passed"),
    "shared_without_last_read": (f"{SHARED}def test_a(c): begin(c)\ndef test_b(c): pytest.skip()", "", "1 passed, 1 skipped, 1 error"),
    "shared_anomaly_and_skip": (f"{SHARED}def test_a(c): stale(c)\ndef test_b(c): write(c, 3); pytest.skip()", "", "1 passed, 1 skipped, 1 error"),
    "shared_sound_and_failure": (f"{SHARED}def test_a(c): work(c)\ndef test_b(c): write(c, 3); assert 0", "", "1 failed, 1 passed"),
    "shared_anomaly_and_xfail": (f"{SHARED}def test_a(c): stale(c)\n@pytest.mark.xfail\ndef test_b(): assert 0", "", "1 passed, 1 xfailed, 1 error"),
    "shared_mistake": (f"{SHARED}def test_a(c): c.record('read', 'x', None, 'n1', lambda: 1 / 0)\ndef test_b(c): work(c)", "", "1 failed, 1 passed"),
    "shared_parametrised": (
        "@pytest.fixture(scope='module', params=[stale, work])\ndef p(request): return request.param, start()\ndef test(p): p[0](p[1])",
        "", "2 passed, 1 error",
    ),
    "exit_first": (f"{SHARED}def test_a(c): begin(c)\ndef test_b(): assert 0\ndef test_c(c): finish(c)", "-x", "1 failed, 1 passed"),
    "deselected": ("c = start()\ndef test_a(): work(c)\ndef test_b(): pass", "-k test_b", "1 passed, 1 deselected"),
    "collect_only": ("c = start()\ndef test(): work(c)", "--collect-only", "1 test collected"),
    "last_test_has_skip_mark": ("c = start()\ndef test_a(): stale(c)\n@pytest.mark.skip\ndef test_b(): pass", "", "1 passed, 1 skipped, 1 error"),
    "setup_error": (f"{OWN}@pytest.fixture\ndef broken(c): assert 0\ndef test(broken): pass", "", "1 error"),
    "builtin_fixture": ("def test(tmp_path): stale(start())", "", "1 failed"),
    "nothing_recorded": (f"{OWN}def test(c): pass", "", "1 passed, 1 error"),
    "dropped_verdict": (f"{OWN}def test(c): stale(c); c.verdict()", "", "1 failed"),
    "expected_anomaly": (f"{OWN}def test(c): stale(c); assert c.verdict().verdict == 'anomaly'", "", "1 passed"),
    "xfail": (f"{OWN}@pytest.mark.xfail(strict=True)\ndef test_a(c): stale(c)\n@pytest.mark.xfail\ndef test_b(): stale(start())", "", "2 xfailed"),
    "xfail_of_mended_store": (f"{OWN}@pytest.mark.xfail(strict=True)\n{TEST}", "", "1 failed"),
    "cached_by_first_test": ("import functools\nget = functools.cache(start)\ndef test_a(): work(get())\ndef test_b(): work(get())", "", "1 failed, 1 passed"),
    "started_in_teardown": ("@pytest.fixture\ndef f():\n    yield; stale(start())\ndef test(f): pass", "", "1 passed, 1 error"),
    "subtests": (
        f"{CASE}\n    def test(self):\n        c = start()\n        for step in begin, finish:\n            with self.subTest(): step(c)",
        "", "1 passed",
    ),
}

GO_HELPER = """
var flags = []string{"--system-file", "store.toml", "--own-client"}

func write(c *Cluster, value int) { c.Record("write", "x", value, "n1", func() (any, error) { return nil, nil }) }
func read(c *Cluster, value int) { c.Record("read", "x", nil, "n1", func() (any, error) { return value, nil }) }

func work(t *testing.T, c *Cluster) {
    mode := os.Getenv("MODE")
    if mode == "skip" { t.Skip() }
    write(c, 1)
    if mode == "fail" { t.Fatal("my own check") }
    if mode == "panic" { panic("my own check") }
    write(c, 2)
    if mode == "stale" { read(c, 1) } else { read(c, 2) }
}

var shared, first *Cluster

func TestMain(m *testing.M) {
    if os.Getenv("FORM") == "OfMain" { RunWithCluster(m, &shared, flags...) } else { m.Run() }
}

func TestFirstOwner(t *testing.T) { first = Start(t, flags...); work(t, first) }
func TestExpectsAnomaly(t *testing.T) { c := Start(t, flags...); work(t, c); c.AssertVerdict("anomaly") }
func TestLaterUser(t *testing.T) { work(t, first) }
"""
GO = {
    "Body": "work(t, Start(t, flags...))",
    "IgnoredVerdict": "c := Start(t, flags...); work(t, c); c.Verdict()",
    "Deferred": "c := Start(t, flags...); defer c.AssertValid(); work(t, c)",
    "Cleanup": "c := Start(t, flags...); t.Cleanup(c.AssertValid); work(t, c)",
    "EarlierCleanup": "var c *Cluster; t.Cleanup(func() { read(c, 2) }); c = Start(t, flags...); work(t, c)",
    "Parallel": "t.Parallel(); work(t, Start(t, flags...))",
    "InSubtest": 't.Run("a", func(t *testing.T) { work(t, Start(t, flags...)) })',
    "Subtests": 'c := Start(t, flags...); t.Run("a", func(t *testing.T) { work(t, c) })',
    "ParallelSubtests": 'c := Start(t, flags...); t.Run("a", func(t *testing.T) { t.Parallel(); work(t, c) })',
    "LeftoverGoroutine": """c := Start(t, flags...); work(t, c)
        go func() { for { c.Record("read", "x", nil, "n1", func() (any, error) { return 2, nil }) } }()""",
    "OfMain": "work(t, shared)",
}

RUST_HELPER = """
mod assay_cluster;
use assay_cluster::{Cluster, Operation};
use std::sync::{Arc, LazyLock, OnceLock};
use std::thread;

fn start() -> Cluster { Cluster::start(&["--system-file", "store.toml", "--own-client"]) }
fn write(c: &Cluster, value: u64) { c.record(Operation::new("write", "n1").key("x").value(value), || Ok(().into())).unwrap(); }

fn work(c: &Cluster) {
    write(c, 1);
    write(c, 2);
    let value = if std::env::var("MODE").unwrap() == "stale" { 1 } else { 2 };
    c.record(Operation::new("read", "n1").key("x"), || Ok(value.into())).unwrap();
}

#[test] fn own_panic() { let c = start(); write(&c, 1); panic!("my own check") }
#[test] fn own_error() -> Result<(), &'static str> { start().run_test(|c| { write(c, 1); Err("my own check") }) }
#[test] fn bare_error() -> Result<(), &'static str> { let c = start(); write(&c, 1); Err("my own check") }
#[test] fn skips() { start().abandon() }
#[test] fn unused_static() { static C: LazyLock<Cluster> = LazyLock::new(start); let _ = C.nodes(); }
#[test] #[should_panic(expected = "stale read")] fn expects_panic() { work(&start()) }
#[test] fn expects_anomaly() { let c = start(); work(&c); assert_eq!(c.verdict().verdict, "anomaly") }
"""
RUST = {
    "ignored_verdict": "let c = start(); work(&c); let _ = c.verdict();",
    "dropped": "work(&start())",
    "early_return": "let c = start(); work(&c); if c.nodes().count() > 0 { return } c.assert_valid()",
    "run_test": "start().run_test(|c| Ok::<_, ()>(work(c))).unwrap()",
    "once_lock": "static C: OnceLock<Cluster> = OnceLock::new(); work(C.get_or_init(start))",
    "lazy_lock": "static C: LazyLock<Cluster> = LazyLock::new(start); work(&C)",
    "forgotten": "let c = start(); work(&c); std::mem::forget(c)",
    "leaked": "work(Box::leak(Box::new(start())))",
    "exits": "let c = start(); work(&c); std::process::exit(0)",
    "scoped_thread": "let c = start(); thread::scope(|scope| { scope.spawn(|| work(&c)); })",
    "moved_to_thread": "let c = start(); let _ = thread::spawn(move || work(&c)).join();",
    "started_in_thread": "let _ = thread::spawn(|| work(&start())).join();",
    "panic_in_thread": "let c = start(); let _ = thread::spawn(move || { work(&c); panic!() }).join();",
    "arc_in_parked_thread": "let c = Arc::new(start()); work(&c); let d = c.clone(); thread::spawn(move || loop { thread::park(); let _ = &d; });",
}


def python_file(tests):
    return f"from helper import *\n{tests}\n"


def go_file():
    tests = "".join(f"func Test{name}(t *testing.T) {{ {body} }}\n" for name, body in GO.items())
    return f'package store\nimport ("os"; "testing")\n{GO_HELPER}{tests}'


def rust_file():
    return RUST_HELPER + "".join(f"#[test] fn {name}() {{ {body} }}\n" for name, body in RUST.items())
