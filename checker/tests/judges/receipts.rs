//! Which acknowledged writes a later answer confirms, and what follows for the others.

use checker::history::event::What;
use checker::{CheckReport, Options, render};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::support::script::{self, Script, error};

/// Builds a history from steps that commas and spaces separate:
///
/// - `NODE F KEY ARGUMENT ANSWER` is a call. `-` is no key; the answer `?` is a timeout, and `!KIND` a refusal.
/// - `+FAMILY NODE` begins a fault, and `heal` ends it. `final` begins the final reads, and `down BOOL` is an observation.
pub(crate) fn script(spec: &str, steps: &str) -> Script {
    let mut script = Script::without_members(spec);
    let mut fault = 0;
    for (number, step) in (0..).zip(steps.split(", ")) {
        let value = |text: &str| serde_json::from_str::<Value>(text).expect(step);
        match step.split(' ').collect::<Vec<_>>()[..] {
            ["final"] => script.phase("final"),
            ["down", are_down] => script.observe("n1", checker::history::ALL_DOWN, value(are_down)),
            ["heal"] => script.push(What::NemesisEnd { f: String::new(), fault, proof: Value::Null }),
            [family, node] => {
                fault += 1;
                let (f, value) = (family[1..].to_owned(), json!({"nodes": [node]}));
                script.push(What::NemesisStart { f, fault, value, proof: Value::Null })
            }
            [node, f, key, argument, answer] => {
                let process = 3 * number + node[1..].parse::<u64>().expect(step) - 1;
                script.invoke(process, f, key.trim_matches('-'), value(argument));
                match answer.strip_prefix('!') {
                    Some(kind) => script.fail_with(process, error(kind)),
                    None if answer == "?" => script.info(process),
                    None => script.ok(process, value(answer), 0),
                }
            }
            _ => panic!("`{step}` is no step"),
        };
    }
    script
}

fn report(script: &Script, level: Option<&'static str>) -> CheckReport {
    checker::check(&script.history(), &Options { model: level, ..script::options() })
}

/// The number of writes without a receipt, and that of all writes.
fn unread(report: &CheckReport) -> Option<(u64, u64)> {
    let counts = &report.results.first()?.counts;
    Some((*counts.get("writes not read back")?, counts["acknowledged writes"]))
}

#[test]
fn writes_that_no_request_asked_for_are_counted() {
    let register = r#"n1 write x 1 null, n2 read x null {"value":1}"#;
    let set = "n1 add - 1 null, n2 read - null [1]";
    let counter = "n1 add - 1 null, n2 read - null 1";
    let queue = "n1 enqueue - 1 null, n1 dequeue - null 1";
    let list = r#"n1 txn - [["append","x",1]] [["append","x",1]], n2 txn - [["r","x",null]] [["r","x",[1]]]"#;
    let old_list = r#"n3 txn - [["r","x",null]] [["r","x",[]]]"#;
    let bank = r#"n1 read - null {"a":5,"b":5}, n1 transfer - {"from":"a","to":"b","amount":1} null, n1 read - null {"a":4,"b":6}"#;
    for (spec, level, start, rest, right) in [
        ("register", None, register, "n1 cas x [7,8] false", None),
        ("register", None, register, "n1 write x 2 ?", None),
        ("register", None, register, "n1 write y 2 null", Some((1, 2))),
        ("register", None, register, "n1 write x 2 null, n1 write x 3 null", Some((1, 3))),
        ("register", None, register, "+kill n1, heal", Some((1, 1))),
        ("register", None, register, r#"+kill n1, n2 read x null {"value":1}, heal"#, Some((1, 1))),
        ("register", None, register, r#"+kill n1, heal, n2 read x null {"value":1}"#, None),
        ("set", None, set, "n1 add - 2 null, n1 add - 3 null", Some((2, 3))),
        ("g-set", None, set, "n1 add - 2 null, n1 read - null [1,2]", None),
        ("g-set", None, set, "+kill n1, heal", Some((1, 1))),
        ("members", None, set, "n1 add - 2 null, n1 add - 3 null, n1 contains - 3 true", Some((1, 3))),
        ("counter", None, counter, "n1 add - 0 null", None),
        ("counter", None, counter, "n1 add - 2 null", Some((1, 2))),
        ("linearizable-counter", None, "n1 add - 2 2", "n1 add - 2 4", Some((1, 2))),
        ("queue", None, queue, "+kill n1, heal", None),
        ("queue", None, queue, "n1 enqueue - 2 null", Some((1, 2))),
        (
            "queue",
            None,
            queue,
            "n1 enqueue - 2 null, n1 dequeue - null ?, final, n1 drain - null []",
            Some((1, 2)),
        ),
        ("append", None, list, "+kill n1, heal", Some((1, 1))),
        ("append", Some("serializable"), list, "n1 txn - [[\"r\",\"y\",null]] [[\"r\",\"y\",[]]]", None),
        ("append", Some("serializable"), list, old_list, Some((1, 1))),
        ("log", None, "n1 append - 7 0, n1 read - 0 7", "n1 append - 8 1", Some((1, 2))),
        ("bank", None, bank, "+kill n1, heal", Some((1, 1))),
    ] {
        let report = report(&script(spec, &format!("{start}, {rest}")), level);
        let text = render::report(&report);
        assert_eq!((report.verdict.name(), unread(&report)), ("valid", right), "{spec}: {rest}\n{text}");
    }
}

#[test]
fn receipt_that_was_due_must_come() {
    let register = r#"n1 write x 1 null, n2 read x null {"value":1}"#;
    let set = "n1 add x 1 null, n2 read x null [1]";
    for (spec, start, rest, reason) in [
        ("register", register, "final, n1 read x null ?", "the final read #2 has no answer"),
        (
            "queue",
            "n1 enqueue - 1 null, n1 dequeue - null 1",
            "n1 enqueue - 2 null, n1 drain - null ?",
            "drain #3",
        ),
        ("set", set, "n1 add y 2 null, final, n1 read y null [2]", "key x has no final read"),
        ("g-set", set, "n1 add x 2 null", "key x has no final read"),
        ("g-set", set, "final", "key x has no final read"),
        ("g-counter", "n1 add - 1 null, n1 read - null 1", "n1 add - 2 null", "no final read follows"),
    ] {
        script(spec, &format!("{start}, {rest}")).assert_unknown(reason);
    }
}

const SPECS: [&str; 5] = ["register", "set", "g-set", "total-queue", "fifo-queue"];
const KEYS: usize = 3;

/// The history of a store that forgets the write of step `lost` at its last fault, if it still holds it. Also returns the
/// steps of the writes that it holds then, and that no later write replaces.
fn forgetful(spec: &str, seed: u64, lost: Option<u64>) -> (Script, Vec<u64>) {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let is_queue = spec.ends_with("queue");
    let mut held: [Vec<u64>; KEYS] = Default::default();
    let (mut steps, mut at_risk) = (Vec::new(), Vec::new());
    let (fault, end) = (rng.random_range(5..15), rng.random_range(15..20));
    let mut step_keys = vec![0; end as usize];
    let has_finals = rng.random_bool(0.5);
    for step in 1..end + KEYS as u64 {
        if step == fault {
            steps.push("+kill n1, heal".to_owned());
            let visible =
                |all: &Vec<u64>| all[if spec == "register" { all.len().max(1) - 1 } else { 0 }..].to_vec();
            at_risk = held.iter().flat_map(visible).collect();
            held.iter_mut().for_each(|all| all.retain(|value| Some(*value) != lost));
        }
        let is_end = step >= end;
        steps.extend((step == end && has_finals).then(|| "final".to_owned()));
        let key = if is_end { (step - end) as usize } else { rng.random_range(0..KEYS) };
        let is_write = !is_end && rng.random_bool(0.6);
        let all = &mut held[key];
        let (f, argument, answer) = match spec {
            _ if is_end && rng.random_bool(0.2) => continue,
            _ if is_write => {
                // A write that replaces the lost one hides the loss.
                at_risk.retain(|value| spec != "register" || step_keys[*value as usize] != key);
                step_keys[step as usize] = key;
                all.push(step);
                let f = if is_queue {
                    "enqueue"
                } else if spec == "register" {
                    "write"
                } else {
                    "add"
                };
                (f, json!(step), Value::Null)
            }
            "register" => ("read", Value::Null, json!(all.last().map(|value| json!({"value": value})))),
            _ if is_queue && is_end => ("drain", Value::Null, json!(std::mem::take(all))),
            _ if is_queue => ("dequeue", Value::Null, json!((!all.is_empty()).then(|| all.remove(0)))),
            _ => ("read", Value::Null, json!(all)),
        };
        steps.push(format!("n1 {f} k{key} {argument} {answer}"));
    }
    (script(spec, &steps.join(", ")), at_risk)
}

#[test]
fn loss_of_a_write_with_a_receipt_is_never_valid() {
    for spec in SPECS {
        let mut tried = 0;
        for seed in 0..300 {
            let (sound, at_risk) = forgetful(spec, seed, None);
            let sound = report(&sound, None);
            assert!(sound.verdict.anomalies().is_empty(), "{spec}, seed {seed}: {}", render::report(&sound));
            if !sound.verdict.is_valid() {
                continue;
            }
            // Only the writes that the result counts may be lost unnoticed.
            let passes =
                |lost: &&u64| report(&forgetful(spec, seed, Some(**lost)).0, None).verdict.is_valid();
            let unnoticed: Vec<_> = at_risk.iter().filter(passes).collect();
            let counted = unread(&sound).map_or(0, |(count, _)| count as usize);
            // A queue delivers another element in place of a lost one, so any of them may be the one that stays.
            let is_covered = unnoticed.len() <= counted || counted > 0 && spec.ends_with("queue");
            assert!(is_covered, "{spec}, seed {seed}: {unnoticed:?} of {counted}");
            tried += at_risk.len() - unnoticed.len();
        }
        assert!(tried >= 30, "{spec}: only {tried} losses were noticed");
    }
}
