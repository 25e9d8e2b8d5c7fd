//! Tests clusters and faults with real processes in real networks.
//!
//! The system under test is a fake etcd: this program itself, if it is called `etcd` (see `fake`). If `ASSAY_ETCD_BIN`
//! names a folder with etcd's programs, the real one is used. Cases that need network namespaces are skipped with a
//! message if the machine does not allow them.
//!
//! This is a separate program instead of a set of `#[test]` functions, because it enters namespaces, which must happen
//! before any thread starts. So each case is a process of its own. As in the usual test harness, arguments select cases.
mod cases;
mod fake;
mod inside;
mod outer;
mod setup;
#[path = "../../../tests/skip.rs"]
mod skip;

use skip::skip;
use std::io::{self, Write as _};
use std::path::Path;
use std::process::{Command, exit};
use std::sync::Mutex;
use std::time::Instant;
use std::{env, thread};

/// Argument that runs a single case in this process.
const CASE: &str = "--case=";
/// Number of cases at the same time. Most of their time is waiting.
const LANES: usize = 3;

/// A test case: its name and its function.
type Case = (&'static str, fn());

/// The longest first, so that no lane ends long after the others.
const CASES: &[Case] = &[
    ("local_plan_of_all_faults", cases::local_all_faults),
    ("netns_plan_of_all_faults", outer::netns_all_faults),
    ("netns_plan_of_all_faults_as_nobody", outer::netns_all_faults_as_nobody),
    ("local_plan_of_overlapping_faults", cases::local_overlapping_faults),
    ("local_nodes_are_killed_paused_and_cut", cases::local_basics),
    ("local_clusters_run_side_by_side", cases::side_by_side),
    ("a_stop_undoes_what_is_active", cases::stop_heals),
    ("a_crash_is_told_once", cases::crash),
    ("a_fault_that_cannot_be_proved_is_undone_and_told", cases::unproved),
    ("programs_that_do_not_serve", cases::bad_programs),
    ("local_nodes_die_with_the_harness", outer::local_dies),
    ("netns_rules_are_those_of_all_active_cuts", outer::netns_rules),
    ("netns_vanishes_with_the_outermost_process", outer::netns_dies),
    ("netns_signals_go_in_and_the_exit_status_comes_out", outer::netns_signals),
];

fn main() {
    let mut arguments = env::args();
    let own = arguments.next().unwrap_or_default();
    if Path::new(&own).file_name().is_some_and(|name| name == "etcd") {
        exit(fake::main());
    }
    let arguments: Vec<String> = arguments.collect();
    if let Some(part) = arguments.first().and_then(|first| first.strip_prefix("--part=")) {
        exit(inside::main(part, Path::new(&arguments[1])));
    }
    if arguments.iter().any(|argument| argument == "--list") {
        CASES.iter().for_each(|(name, _)| println!("{name}: test"));
        return;
    }
    if let Some(wanted) = arguments.first().and_then(|first| first.strip_prefix(CASE)) {
        let (_, case) = CASES.iter().find(|(name, _)| *name == wanted).expect("a known case");
        return case();
    }
    let words: Vec<&String> = arguments.iter().filter(|argument| !argument.starts_with('-')).collect();
    let is_selected = |name: &str| words.is_empty() || words.iter().any(|word| name.contains(word.as_str()));
    let selected = Mutex::new(CASES.iter().map(|(name, _)| *name).filter(|name| is_selected(name)));
    let failed = Mutex::new(Vec::new());
    thread::scope(|scope| {
        for _ in 0..LANES {
            scope.spawn(|| {
                loop {
                    let next = selected.lock().expect("no lane panics").next();
                    let Some(name) = next else { return };
                    if !passes(name) {
                        failed.lock().expect("no lane panics").push(name);
                    }
                }
            });
        }
    });
    let failed = failed.into_inner().expect("no lane panics");
    if !failed.is_empty() {
        println!("failed: {failed:?}");
        exit(101);
    }
}

/// Runs a case in a process of its own, and prints its output and result.
fn passes(name: &str) -> bool {
    let start = Instant::now();
    let program = env::current_exe().expect("the path of this program");
    let output = Command::new(program).arg(format!("{CASE}{name}")).output().expect("this program starts");
    let passed = output.status.success();
    let result = if passed { "ok" } else { "FAILED" };
    let mut out = io::stdout().lock();
    let line = format!("test {name} ... {result} ({:.1} s)\n", start.elapsed().as_secs_f64());
    let text = [&output.stdout[..], &output.stderr, line.as_bytes()].concat();
    out.write_all(&text).expect("the output can be printed");
    passed
}
