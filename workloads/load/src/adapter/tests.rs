//! Tests of loads through pipes, against nodes that are threads.

use super::{Adapters, Nodes, Pipes};
use crate::{Interval, Load, Plan, Size, Trace, Workload};
use checker::history::event::Header;
use checker::history::recorder::Recorder;
use checker::{History, Verdict};
use serde_json::{Value, json};
use std::assert_matches;
use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::net::UnixStream;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::Duration;

/// Returns the bodies that answer a request; `None` ends the node's process.
type Handler = dyn FnMut(&Value) -> Option<Vec<Value>> + Send;

/// Two nodes with one handler. Each `open` starts a process.
struct Mock(Arc<Mutex<Box<Handler>>>);

impl Nodes for Mock {
    fn names(&self) -> Vec<String> {
        vec!["n1".to_owned(), "n2".to_owned()]
    }

    fn open(&self, _: usize) -> Option<Box<dyn Pipes>> {
        let ((ours, theirs), handler) = (UnixStream::pair().unwrap(), Arc::clone(&self.0));
        thread::spawn(move || {
            for line in BufReader::new(&theirs).lines() {
                let message: Value = serde_json::from_str(&line.ok()?).unwrap();
                let bodies = handler.lock().unwrap()(&message["body"])?;
                for mut body in bodies {
                    let id = message["body"]["msg_id"].clone();
                    body.as_object_mut().unwrap().entry("in_reply_to").or_insert(id);
                    let answer = json!({ "src": message["dest"], "dest": message["src"], "body": body });
                    (&theirs).write_all(format!("{answer}\n").as_bytes()).ok()?;
                }
            }
            Some(())
        });
        Some(Box::new(Stream(ours, Vec::new())))
    }

    fn pid(&self, _: &str) -> Option<u32> {
        None
    }
}

struct Stream(UnixStream, Vec<u8>);

impl Pipes for Stream {
    fn output(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }

    fn receive(&mut self, take: &mut dyn FnMut(&[u8]) -> bool) -> bool {
        let mut buffer = [0; 4096];
        let length = self.0.read(&mut buffer).unwrap_or(0);
        self.1.extend(&buffer[..length]);
        while let Some(end) = self.1.iter().position(|byte| *byte == b'\n') {
            assert!(take(&self.1[..end]));
            self.1.drain(..=end);
        }
        length > 0
    }

    fn is_ready(&self) -> bool {
        true
    }

    fn send(&mut self, lines: &[u8]) {
        // The node may have ended, which the next read shows.
        let _ = self.0.write_all(lines);
    }

    fn buffered_bytes(&self) -> usize {
        0
    }

    fn unread_bytes(&self) -> usize {
        0
    }
}

fn adapters(handler: impl FnMut(&Value) -> Option<Vec<Value>> + Send + 'static) -> Adapters {
    Adapters::new(Arc::new(Mock(Arc::new(Mutex::new(Box::new(handler))))), None)
}

/// A `lin-kv` store that logs its requests, and acknowledges writes after the first `writes` without storing them.
fn store(mut writes: usize) -> (Adapters, Arc<Mutex<Vec<Value>>>) {
    let mut values = BTreeMap::new();
    let log = Arc::<Mutex<Vec<Value>>>::default();
    let requests = Arc::clone(&log);
    let handler = move |request: &Value| {
        requests.lock().unwrap().push(request.clone());
        let key = request["key"].as_u64().unwrap();
        let answer = match (request["type"].as_str().unwrap(), values.get(&key)) {
            ("read" | "cas", None) => json!({ "type": "error", "code": 20 }),
            ("read", Some(value)) => json!({ "type": "read_ok", "value": value }),
            ("cas", Some(value)) if *value != request["from"] => json!({ "type": "error", "code": 22 }),
            (kind, _) => {
                if writes > 0 {
                    writes -= 1;
                    values.insert(key, request[if kind == "cas" { "to" } else { "value" }].clone());
                }
                json!({ "type": format!("{kind}_ok") })
            }
        };
        Some(vec![answer])
    };
    (adapters(handler), log)
}

fn plan(mix: &str, values: Size, clients: usize, operations: u64) -> Plan {
    let workload =
        Workload { mix: mix.parse().unwrap(), values, key_count: 3, ..Workload::named("mix").unwrap() };
    let load = Load::Closed { clients, operations_max: Some(operations) };
    Plan::new(Vec::new(), workload, load, Duration::from_secs(60))
}

fn run(adapters: &Adapters, plan: &Plan) -> Interval {
    let mut sum = Interval::new(0, plan.workload.mix.0.len());
    adapters.drive(plan, &AtomicBool::new(false), &mut |interval| sum.add_serial(&interval));
    sum
}

fn errors(sum: &Interval) -> Vec<(String, u64)> {
    sum.all().errors.iter().map(|(failure, count)| (failure.kind(), *count)).collect()
}

#[test]
fn open_loop_sends_each_due_operation_once_with_its_value_size() {
    let (adapters, log) = store(usize::MAX);
    let mut plan = plan("put", Size::Constant(100), 0, 0);
    plan.load = Load::Open { shape: "2000".parse().unwrap(), arrivals: Default::default() };
    plan.duration = Duration::from_millis(100);
    let sum = run(&adapters, &plan);
    assert_eq!((sum.ok(), sum.failed(), sum.lag.len()), (200, 0, 200));
    let log = log.lock().unwrap();
    assert_eq!(log.len(), 200);
    assert!(log.iter().all(|request| request["value"].as_str().unwrap().len() == 100), "{}", log[0]);
}

#[test]
fn operations_of_several_calls_count_once() {
    let calls = |mix, clients| {
        let (adapters, log) = store(usize::MAX);
        let sum = run(&adapters, &plan(mix, Size::Constant(8), clients, 100));
        assert_eq!((sum.ok(), errors(&sum)), (100, vec![]), "{mix}");
        let log = log.lock().unwrap();
        ["read", "write", "cas"].map(|kind| log.iter().filter(|request| request["type"] == kind).count())
    };
    assert_eq!(calls("rmw", 4), [100, 100, 0]);
    assert_eq!(calls("stm", 1), [100, 3, 97], "each key is created by a write");
    let [reads, writes, swaps] = calls("stm", 8);
    assert!(reads > 100 && reads == writes + swaps, "conflicts are retried: {reads} {writes} {swaps}");
}

#[test]
fn wrong_answers_errors_silence_and_ends_are_counted_by_kind() {
    let mut script = [
        Some(vec![json!({ "type": "error", "code": 11, "text": "no leader" })]),
        Some(vec![json!({ "type": "error", "code": 1234 })]),
        Some(vec![json!({ "type": "read_ok" })]),
        Some(vec![json!({ "type": "write_ok", "in_reply_to": 99 })]),
        None,
        Some(vec![json!({ "type": "write_ok" }), json!({ "type": "write_ok" })]),
    ]
    .into_iter();
    let adapters = adapters(move |_| script.next().unwrap());
    let plan = Plan { deadline: Duration::from_secs(1), ..plan("put", Size::Constant(8), 1, 6) };
    let sum = run(&adapters, &plan);
    let kinds = ["unavailable", "code-1234", "malformed", "connection-lost", "client-deadline"];
    assert_eq!((sum.ok(), errors(&sum)), (1, kinds.map(|kind| (kind.to_owned(), 1)).to_vec()));
    assert!(sum.error.as_ref().unwrap().contains("unavailable \"no leader\""), "{:?}", sum.error);
    let doubts = adapters.doubts(&Default::default());
    assert!(doubts[0].starts_with("1 answers") && doubts[0].contains(":99"), "{doubts:?}");
}

#[test]
fn recorded_history_shows_lost_writes() {
    for (values, writes) in [(8, usize::MAX), (40, usize::MAX), (8, 20), (40, 20)] {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("history.jsonl");
        let header = Header::new("register", "mock");
        let mut plan = plan("get,put,rmw", Size::Constant(values), 4, 300);
        plan.trace =
            Some(Arc::new(Trace::without_revisions(Arc::new(Recorder::create(&path, &header).unwrap()), 2)));
        let (adapters, _) = store(writes);
        run(&adapters, &plan);
        adapters.read_final_values(&plan, &AtomicBool::new(false)).unwrap();
        drop(plan);
        let verdict = checker::check(&History::load(&path).unwrap(), &checker::Options::default()).verdict;
        match writes {
            20 => assert_matches!(verdict, Verdict::Anomaly(_)),
            _ => assert_matches!(verdict, Verdict::Valid),
        }
    }
}

#[test]
fn read_that_misses_a_written_key_fails() {
    for (mix, is_preloaded) in [("get", true), ("rmw", true), ("stm", true), ("get,put", false)] {
        let (adapters, _) = store(0);
        let sum = run(&adapters, &Plan { is_preloaded, ..plan(mix, Size::Constant(8), 1, 100) });
        let missing = sum.all().errors.get(&crate::http2::Failure::Missing).copied().unwrap_or(0);
        assert!(
            missing > 30 && sum.all().misses >= missing && sum.all().hits == 0,
            "{mix}: {:?}",
            errors(&sum)
        );
    }
}

#[test]
fn loads_that_need_the_api_of_etcd_are_refused() {
    let fits = |name: &&str| Adapters::check(&Workload::named(name).unwrap(), false).is_ok();
    let fitting: Vec<&str> = Workload::NAMES.iter().map(|(name, _)| *name).filter(fits).collect();
    assert_eq!(fitting.join(" "), "put range stm ycsb-a ycsb-b ycsb-c ycsb-d ycsb-f mix");
    let error = Adapters::check(&Workload::named("ycsb-e").unwrap(), false).unwrap_err();
    assert!(error.contains("`scan`") && error.contains("put, insert, get"), "{error}");
}

#[test]
fn preload_repeats_only_the_refused_writes() {
    let written = Arc::<Mutex<Vec<u64>>>::default();
    let log = Arc::clone(&written);
    let mut count = 0;
    let adapters = adapters(move |request| {
        count += 1;
        if count % 3 == 0 {
            return Some(vec![json!({ "type": "error", "code": 11 })]);
        }
        log.lock().unwrap().push(request["key"].as_u64().unwrap());
        Some(vec![json!({ "type": "write_ok" })])
    });
    let mut plan = plan("get", Size::Constant(8), 1, 1);
    Arc::make_mut(&mut plan.workload).key_count = 40;
    crate::preload::preload(&plan, Some(&adapters), crate::Part::WHOLE, &AtomicBool::new(false)).unwrap();
    // The first write only shows that the store serves.
    let mut keys = written.lock().unwrap().split_off(1);
    keys.sort_unstable();
    assert!(keys.iter().copied().eq(0..40), "{keys:?}");
}
