//! A simulated store with a sound or a broken backup, under concurrent clients with timeouts.

use std::collections::BTreeMap;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::history::event::{Event, Header, OpError, What};
use crate::history::restores::Mark;
use crate::{AnomalyKind, CheckReport, History, Options, check};

const KEYS: u64 = 8;
const CLIENTS: usize = 4;
const SEEDS: u64 = 4;

/// The values that each key has had. A register has the last one.
type State = BTreeMap<u64, Vec<u64>>;

#[derive(Clone, Copy, Debug, PartialEq)]
enum Backup {
    Sound,
    KeyByKey,
    Stale,
    /// The restore changes nothing.
    Ignored,
}

struct Request {
    process: u64,
    /// The keys, each with the value that is written; `None` for a read.
    steps: Vec<(u64, Option<u64>)>,
    /// Set once the store has executed it.
    answer: Option<Value>,
}

struct Simulation {
    workload: &'static str,
    rng: ChaCha8Rng,
    state: State,
    open: [Option<Request>; CLIENTS],
    /// Writes whose clients have given up, and that the store may still execute.
    delayed: Vec<Request>,
    events: Vec<What>,
    newest: u64,
}

impl Simulation {
    fn call(&self, request: &Request) -> (String, Option<String>, Value) {
        let (key, written) = request.steps[0];
        let step = |&(key, written): &(u64, Option<u64>)| {
            json!([if written.is_some() { "append" } else { "r" }, key.to_string(), written])
        };
        let f = match (self.workload, written) {
            ("append", _) => return ("txn".into(), None, request.steps.iter().map(step).collect()),
            (_, None) => "read",
            ("register", Some(_)) => "write",
            (_, Some(_)) => "add",
        };
        (f.into(), Some(key.to_string()), json!(written))
    }

    fn invoke(&mut self, steps: Vec<(u64, Option<u64>)>) -> Request {
        let request = Request { process: self.events.len() as u64, steps, answer: None };
        let (f, key, value) = self.call(&request);
        self.events.push(What::Invoke { p: request.process, node: None, f, key, value: value.into() });
        request
    }

    fn execute(&mut self, request: &Request) -> Value {
        let mut results = Vec::new();
        for &(key, written) in &request.steps {
            let values = self.state.entry(key).or_default();
            values.extend(written);
            results.push(match (self.workload, written) {
                ("append", Some(value)) => json!(["append", key.to_string(), value]),
                ("append", None) => json!(["r", key.to_string(), values]),
                (_, Some(_)) => Value::Null,
                ("register", None) => json!(values.last()),
                (_, None) => json!(values),
            });
        }
        if self.workload == "append" { results.into() } else { results.remove(0) }
    }

    fn complete(&mut self, request: &Request, answer: Option<Value>) {
        let (f, key, _) = self.call(request);
        let p = request.process;
        self.events.push(match answer {
            Some(value) => What::Ok { p, f, key, value: value.into(), rev: None },
            None => What::Info { p, f, key, error: OpError { kind: "deadline".into(), text: String::new() } },
        });
    }

    fn run(&mut self, turns: usize) {
        for _ in 0..turns {
            let client = self.rng.random_range(0..CLIENTS);
            let gives_up = self.rng.random_ratio(1, 40);
            match self.open[client].take() {
                None => {
                    let count = if self.workload == "append" { 2 } else { 1 };
                    let first = self.rng.random_range(0..KEYS);
                    let writes = self.rng.random_ratio(2, 3);
                    self.newest += 1;
                    let steps = (0..count).map(|step| ((first + step) % KEYS, writes.then_some(self.newest)));
                    self.open[client] = Some(self.invoke(steps.collect()));
                }
                Some(request) if gives_up => {
                    self.complete(&request, None);
                    self.delayed.extend(request.answer.is_none().then_some(request));
                }
                Some(request) if request.answer.is_some() => self.complete(&request, request.answer.clone()),
                Some(request) => {
                    self.open[client] = Some(Request { answer: Some(self.execute(&request)), ..request })
                }
            }
            if self.rng.random_ratio(1, 100)
                && let Some(request) = self.delayed.pop()
            {
                self.execute(&request);
            }
        }
    }

    fn read_all(&mut self) {
        for key in 0..KEYS {
            let request = self.invoke(vec![(key, None)]);
            let answer = self.execute(&request);
            self.complete(&request, Some(answer));
        }
    }

    fn back_up_and_restore(&mut self, backup: Backup) {
        let mut saved = self.state.clone();
        self.run(150);
        self.events.push(Mark::BackupBegins.event("n1"));
        let instant = self.rng.random_range(0..KEYS);
        for key in 0..KEYS {
            self.run(25);
            match backup {
                Backup::Sound if key == instant => saved = self.state.clone(),
                Backup::KeyByKey => {
                    drop(saved.insert(key, self.state.get(&key).cloned().unwrap_or_default()))
                }
                Backup::Sound | Backup::Stale | Backup::Ignored => {}
            }
        }
        self.events.push(Mark::BackupEnds.event("n1"));
        self.run(100);
        self.events.push(Mark::RestoreBegins.event("n1"));
        self.run(5);
        if backup != Backup::Ignored {
            self.state = saved;
        }
        self.run(5);
        self.events.push(Mark::RestoreEnds.event("n1"));
        self.read_all();
    }
}

/// Two backups, each with its restore.
fn simulate(workload: &'static str, backup: Backup, seed: u64) -> Vec<What> {
    let mut simulation = Simulation {
        workload,
        rng: ChaCha8Rng::seed_from_u64(seed),
        state: State::new(),
        open: Default::default(),
        delayed: Vec::new(),
        events: Vec::new(),
        newest: 0,
    };
    simulation.run(100);
    simulation.back_up_and_restore(backup);
    simulation.back_up_and_restore(backup);
    simulation.events.push(What::Phase { f: "final".into() });
    simulation.read_all();
    simulation.events
}

fn judge(workload: &str, level: Option<&'static str>, events: Vec<What>) -> CheckReport {
    let events = (0..).zip(events).map(|(i, what)| Event { i, t: i * 1_000_000, what });
    check(
        &History::new(Header::new(workload, "any"), events),
        &Options { model: level, threads: 1, ..Options::default() },
    )
}

const STRICT: [&str; 3] = ["register", "set", "append"];
const WEAK: [(&str, Option<&str>); 5] = [
    ("g-set", None),
    ("set", Some("session-guarantees")),
    ("register", Some("read-after-write")),
    ("append", Some("serializable")),
    ("append", Some("read-committed")),
];

#[test]
fn sound_backup_is_valid_at_every_level() {
    for (workload, level) in STRICT.map(|workload| (workload, None)).into_iter().chain(WEAK) {
        for seed in 0..SEEDS {
            let report = judge(workload, level, simulate(workload, Backup::Sound, seed));
            assert!(report.verdict.is_valid(), "{workload} {level:?}, seed {seed}: {:?}", report.verdict);
        }
    }
}

#[test]
fn broken_backup_is_named() {
    for (backup, kind) in [
        (Backup::KeyByKey, AnomalyKind::TornBackup),
        (Backup::Stale, AnomalyKind::StaleBackup),
        (Backup::Ignored, AnomalyKind::IncompleteRestore),
    ] {
        for workload in STRICT {
            for seed in 0..3 {
                let report = judge(workload, None, simulate(workload, backup, seed));
                let first = report.verdict.anomalies().first();
                assert_eq!(
                    first.map(|anomaly| anomaly.kind),
                    Some(kind),
                    "{workload}, seed {seed}: {first:?}"
                );
                assert!(first.is_some_and(|anomaly| !anomaly.witness.culprits.is_empty()));
            }
        }
    }
}

#[test]
fn old_backup_neither_accuses_nor_passes_a_weak_store_with_current_reads() {
    for (workload, level) in WEAK {
        let report = judge(workload, level, simulate(workload, Backup::Stale, 1));
        assert_eq!(report.verdict.name(), "unknown", "{workload} {level:?}: {:?}", report.verdict);
    }
}

#[test]
fn half_of_a_transaction_is_torn_at_a_weak_level() {
    let report = judge("append", Some("read-committed"), simulate("append", Backup::KeyByKey, 1));
    let first = report.verdict.anomalies().first().expect("an anomaly");
    assert!(first.kind == AnomalyKind::TornBackup && first.sentence.contains("only a part"), "{first:?}");
}

#[test]
fn restore_without_end_or_backup_is_unknown() {
    for missing in [Mark::RestoreEnds, Mark::BackupEnds] {
        let mut events = simulate("register", Backup::Stale, 1);
        events.retain(|what| *what != missing.event("n1"));
        assert_eq!(judge("register", None, events).verdict.name(), "unknown", "{missing:?}");
    }
}

#[test]
fn other_workload_is_not_judged_across_a_restore() {
    let report = judge("g-counter", None, simulate("set", Backup::Sound, 1));
    assert_eq!(report.verdict.name(), "unknown");
}
