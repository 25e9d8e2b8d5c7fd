//! Read-after-write and the session guarantees, compared with their definitions. For registers, those try every order of the writes.

use checker::quorum_levels::ALL;
use checker::{CheckReport, History, Options, check, render};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::imported_histories::{calls, load};
use crate::support::random_histories::{rounds, seeds};
use crate::support::script::{Script, options};

const NEVER: usize = usize::MAX;
const WRITES_MAX: usize = 4;

#[derive(Default)]
struct Op {
    process: u64,
    /// Writes are numbered from 0.
    wrote: Option<usize>,
    /// A register shows at most one write.
    found: Vec<usize>,
    invoked: usize,
    returned: usize,
    has_failed: bool,
    is_final: bool,
}

fn report(history: &History, level: &'static str) -> CheckReport {
    check(history, &Options { model: Some(level), ..options() })
}

/// Draws overlapping calls of three clients, and two final reads. Reads mostly show the newest writes.
fn draw(rng: &mut ChaCha8Rng, is_set: bool) -> (Vec<Op>, History) {
    let mut script = Script::new(if is_set { "set" } else { "register" });
    let mut ops: Vec<Op> = Vec::new();
    let mut processes = [0, 1, 2];
    let mut open: [Option<usize>; 3] = [None; 3];
    let mut writes = 0;
    let load = rng.random_range(8..24);
    for step in 0..load + 7 {
        let is_final = step >= load + 3;
        let client = match step {
            _ if step < load => rng.random_range(0..3),
            _ if is_final => (step - load - 3) / 2,
            _ => step - load,
        };
        if step == load + 3 {
            script.phase("final");
        }
        let process = processes[client];
        let Some(op) = open[client].take().map(|at| &mut ops[at]) else {
            if step < load || is_final {
                let wrote =
                    (step == 0 || !is_final && writes < WRITES_MAX && rng.random_bool(0.4)).then_some(writes);
                writes += usize::from(wrote.is_some());
                script.invoke(process, if wrote.is_some() { "write" } else { "read" }, "k", json!(wrote));
                open[client] = Some(ops.len());
                ops.push(Op { process, wrote, invoked: step, returned: NEVER, is_final, ..Op::default() });
            }
            continue;
        };
        if op.wrote.is_some() && rng.random_bool(0.2) {
            script.info(process);
            processes[client] += 3;
        } else if op.wrote > Some(0) && rng.random_bool(0.05) {
            script.fail(process);
            op.has_failed = true;
        } else {
            op.returned = step;
            let shown = if op.wrote.is_some() { 0 } else { writes + usize::from(rng.random_bool(0.01)) };
            op.found = (0..shown).collect();
            op.found.retain(|_| rng.random_bool(if is_set && is_final { 0.97 } else { 0.75 }));
            if !is_set {
                op.found = Vec::from_iter(op.found.pop());
            }
            script.ok(process, if is_set { json!(op.found) } else { json!(op.found.first()) }, 0);
        }
    }
    ops.retain(|op| !op.has_failed);
    (ops, script.history())
}

fn source(ops: &[Op], value: usize) -> Option<&Op> {
    ops.iter().find(|op| op.wrote == Some(value))
}

/// Returns each write that the level wants an operation to show or to follow, with that operation.
fn demands<'a>(ops: &'a [Op], level: &str, is_set: bool) -> Vec<(usize, &'a Op)> {
    let has = |name| level == name || level == "session-guarantees";
    let mut all = Vec::new();
    for first in ops {
        for then in ops.iter().filter(|then| first.returned < then.invoked) {
            let is_own = first.process == then.process;
            let is_demanded = match (first.wrote, then.wrote) {
                (Some(_), None) => {
                    then.is_final
                        || is_own && has("read-your-writes")
                        || is_set && level == "read-after-write"
                }
                (Some(_), Some(_)) => is_own && (has("monotonic-writes") || !is_set),
                (None, None) => is_own && has("monotonic-reads"),
                (None, Some(_)) => is_own && has("writes-follow-reads"),
            };
            if is_demanded {
                all.extend(first.wrote.iter().chain(&first.found).map(|value| (*value, then)));
            }
        }
    }
    all
}

fn set_holds(ops: &[Op], level: &str) -> bool {
    demands(ops, level, true).iter().all(|(value, then)| match then.wrote {
        Some(later) => ops.iter().all(|read| !read.found.contains(&later) || read.found.contains(value)),
        None => then.found.contains(value),
    })
}

fn register_holds(ops: &[Op], level: &str) -> bool {
    let is_stale = |read: &Op| {
        let shown = read.found.first().and_then(|value| source(ops, *value));
        let mut before = ops.iter().filter(|write| write.wrote.is_some() && write.returned < read.invoked);
        read.wrote.is_none() && before.any(|write| shown.is_none_or(|shown| shown.returned < write.invoked))
    };
    let demands = demands(ops, level, false);
    // Each digit of `order` is the rank of a write.
    let is_met = |order: usize| {
        let rank = |value: usize| (order / WRITES_MAX.pow(value as u32) % WRITES_MAX, value);
        demands
            .iter()
            .all(|(value, then)| Some(rank(*value)) <= then.wrote.or(then.found.first().copied()).map(rank))
    };
    !(level == "read-after-write" && ops.iter().any(is_stale))
        && (0..WRITES_MAX.pow(WRITES_MAX as u32)).any(is_met)
}

#[test]
fn verdicts_agree_with_the_definitions() {
    let rounds = rounds(1200);
    for (level, is_set) in ALL.iter().flat_map(|level| [(level.name, false), (level.name, true)]) {
        let mut verdicts = Vec::new();
        for seed in seeds(rounds) {
            let (ops, history) = draw(&mut ChaCha8Rng::seed_from_u64(seed), is_set);
            let is_written = |read: &Op| {
                read.found
                    .iter()
                    .all(|value| source(&ops, *value).is_some_and(|write| write.invoked < read.returned))
            };
            let holds = ops.iter().all(is_written)
                && if is_set { set_holds(&ops, level) } else { register_holds(&ops, level) };
            let report = report(&history, level);
            assert_eq!(
                report.verdict.anomalies().is_empty(),
                holds,
                "{level}, seed {seed}:\n{}",
                render::report(&report)
            );
            // The other results are about the members, of which these histories have no observations.
            verdicts.push(report.results[0].verdict.name());
        }
        let percent =
            |name| verdicts.iter().filter(|verdict| **verdict == name).count() * 100 / verdicts.len();
        assert!(
            percent("valid") > 15 && percent("anomaly") > 15 && percent("unknown") < 10,
            "{level}: {verdicts:?}"
        );
    }
}

/// Three nodes that each take a write, and then show only that, or nothing.
fn useless_store(spec: &str, keeps_own: bool, has_finals: bool) -> History {
    let mut script = Script::new(spec);
    for node in 0..3 {
        script.did(node, "write", "k", json!(node), Value::Null, 0);
    }
    if has_finals {
        script.phase("final");
    }
    for node in 0..3 {
        let own = if spec == "set" { json!([node]) } else { json!(node) };
        script.did(node + 3, "read", "k", Value::Null, json!(keeps_own.then_some(own)), 0);
    }
    script.history()
}

#[test]
fn stores_that_keep_or_share_nothing_are_never_valid() {
    for level in ALL {
        for (spec, keeps_own) in [("register", false), ("register", true), ("set", false), ("set", true)] {
            let verdict =
                |has_finals| report(&useless_store(spec, keeps_own, has_finals), level.name).verdict.name();
            assert_eq!(verdict(true), "anomaly", "{spec} at {}", level.name);
            assert_ne!(verdict(false), "valid", "{spec} at {}", level.name);
        }
    }
}

#[test]
fn examples_violate_their_levels() {
    for level in ALL {
        assert_eq!(
            report(&load(&level.history()).unwrap(), level.name).verdict.name(),
            "anomaly",
            "{}",
            level.name
        );
    }
}

#[test]
fn repeated_values_deletions_swaps_and_initial_values_are_handled() {
    let write = |value| ("0", "write", value, value);
    let read = |value| ("1", "read", "nil", value);
    let cas = |values| ("2", "cas", values, values);
    let delete = ("0", "delete", "nil", "nil");
    for (all, want) in [
        ([write("1"), write("2"), write("1"), read("1")], ["valid", "unknown"]),
        ([write("1"), read("1"), delete, read("nil")], ["valid", "unknown"]),
        ([write("1"), read("1"), delete, read("1")], ["anomaly", "valid"]),
        ([write("1"), write("2"), cas("[1 3]"), read("3")], ["anomaly", "valid"]),
        ([read("0"), write("1"), read("1"), write("0")], ["unknown", "unknown"]),
    ] {
        let history = load(&calls(&all)).unwrap();
        assert_eq!(
            ["read-after-write", "session-guarantees"].map(|level| report(&history, level).verdict.name()),
            want,
            "{all:?}"
        );
    }
}

/// Returns the verdicts at read-after-write and at the session guarantees, without those about the members.
fn verdicts(script: &Script) -> [&'static str; 2] {
    ["read-after-write", "session-guarantees"]
        .map(|level| report(&script.history(), level).results[0].verdict.name())
}

/// Runs calls that do not overlap, each in its own process: function, argument and answer. A final read finds `last`.
fn in_turn(all: &[(&str, Value, Value)], last: Value) -> Script {
    let mut script = Script::new("register");
    for (process, (f, argument, answer)) in (0..).zip(all) {
        script.did(process, f, "k", argument.clone(), answer.clone(), 0);
    }
    script.phase("final").did(9, "read", "k", Value::Null, last, 0);
    script
}

#[test]
fn swap_does_not_read_its_own_write() {
    let write = |value: i64| ("write", json!(value), Value::Null);
    let getset = |found: i64| ("getset", json!(2), json!(found));
    assert_eq!(verdicts(&in_turn(&[write(1), getset(1)], json!(2))), ["valid", "valid"]);
    assert_eq!(verdicts(&in_turn(&[write(1), getset(2)], json!(2))), ["anomaly", "anomaly"]);
    assert_eq!(verdicts(&in_turn(&[write(2), write(1), getset(2)], json!(2)))[0], "anomaly");
}

#[test]
fn refused_cas_and_successful_delete_need_another_value() {
    let write = |value: i64| ("write", json!(value), Value::Null);
    let refused = |old: Value| ("cas", json!([old, 7]), json!(false));
    let deleted = || ("delete", Value::Null, json!(true));
    for (all, want) in [
        ([write(1), refused(json!(2)), write(3)], ["valid", "valid"]),
        ([write(1), refused(json!(1)), write(3)], ["anomaly", "valid"]),
        ([refused(Value::Null), write(1), write(3)], ["anomaly", "anomaly"]),
        ([write(1), deleted(), write(3)], ["valid", "valid"]),
        ([deleted(), write(1), write(3)], ["anomaly", "anomaly"]),
    ] {
        assert_eq!(verdicts(&in_turn(&all, json!(3))), want, "{all:?}");
    }
}

#[test]
fn final_reads_of_a_repeated_value_must_agree() {
    for (last, want) in [(1, "valid"), (2, "anomaly")] {
        let mut script = Script::new("register");
        script.did(0, "write", "k", json!(1), Value::Null, 0);
        script.invoke(0, "write", "k", json!(1));
        script.did(1, "write", "k", json!(2), Value::Null, 0).ok(0, Value::Null, 0).phase("final");
        script.did(2, "read", "k", Value::Null, json!(1), 0).did(3, "read", "k", Value::Null, json!(last), 0);
        assert_eq!(verdicts(&script)[0], want);
    }
}

#[test]
fn unanswered_write_may_differ_in_the_end_only_if_it_is_the_newest() {
    for (is_newest, verdict) in [(true, "valid"), (false, "unknown")] {
        let mut script = Script::new("register");
        script.did(0, "write", "k", json!(1), Value::Null, 0).invoke(1, "write", "k", json!(2)).info(1);
        if !is_newest {
            script.did(0, "write", "k", json!(3), Value::Null, 0);
        }
        script.phase("final").did(2, "read", "k", Value::Null, json!(2), 0);
        script.did(3, "read", "k", Value::Null, json!(if is_newest { 1 } else { 3 }), 0);
        assert_eq!(report(&script.history(), "read-after-write").results[0].verdict.name(), verdict);
    }
}

#[test]
fn strict_level_forbids_an_addition_that_shows_and_vanishes() {
    for (spec, shown, vanished) in
        [("counter", json!(5), json!(0)), ("g-counter", json!(5), json!(0)), ("g-set", json!([5]), json!([]))]
    {
        let mut script = Script::new(spec);
        script.invoke(0, "add", "k", json!(5));
        script.did(1, "read", "k", Value::Null, shown.clone(), 0).did(
            1,
            "read",
            "k",
            Value::Null,
            vanished,
            0,
        );
        script.ok(0, Value::Null, 0).phase("final").did(1, "read", "k", Value::Null, shown, 0);
        assert!(script.report().verdict.anomalies().is_empty(), "{spec}");
        assert_eq!(report(&script.history(), "strict-serializable").verdict.name(), "anomaly", "{spec}");
    }
}

#[test]
fn session_outlasts_a_read_without_an_answer() {
    let event = |kind: &str, call: &str| format!("{{:process 0 :type :{kind} {call}}}\n");
    let register = [("write", "1", "1"), ("write", "2", "2"), ("read", "nil", "1")];
    let set = [("add", "1", "1"), ("add", "2", "2"), ("read", "nil", "[1]")];
    let list = [
        ("txn", "[[:append :x 1]]", "[[:append :x 1]]"),
        ("txn", "[[:append :x 2]]", "[[:append :x 2]]"),
        ("txn", "[[:r :x nil]]", "[[:r :x [1]]]"),
    ];
    for (all, level) in
        [(register, "read-your-writes"), (set, "read-your-writes"), (list, "strong-session-serializable")]
    {
        let [first, second, stale] = all.map(|(f, asked, answered)| calls(&[("0", f, asked, answered)]));
        let read = format!(":f :{} :value {}", all[2].0, all[2].1);
        for end in [event("info", &read), String::new()] {
            let text = format!("{first}{second}{}{end}{stale}", event("invoke", &read));
            assert_eq!(report(&load(&text).unwrap(), level).verdict.name(), "anomaly", "{text}");
        }
    }
}
