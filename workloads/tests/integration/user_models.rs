//! `--model`: the verdicts of models in Python, and of broken ones.

use crate::program::{example, without_python};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::{fs, path::Path, process::Command};

/// A model and a workload for the requests of `lin-kv`.
const MODEL: &str = r#"
import os, random, sys, time
from assay_model import Anomaly, Model
class Base(Model):
    reads = {"read"}
    def part(self, op): return op.key
    def step(self, state, op):
        if op.f == "write": return [op.input["value"]]
        return [state] if (op.output or {}).get("value") == state else []
    def generate(self):
        key = self.random.randrange(3)
        return self.random.choice([{"type": "read", "key": key}, {"type": "write", "key": key, "value": self.random.randrange(999)}])
    def final_reads(self): return [{"type": "read", "key": key} for key in range(4)]
"#;

/// Writes `m.py` with one method replaced.
fn write_model(dir: &Path, method: &str) {
    fs::write(dir.join("m.py"), format!("{MODEL}class Own(Base):\n    {method}\nOwn().run()\n")).unwrap();
}

/// The exit status, and all output. `@` stands for the folder of the example programs.
fn assay(dir: &Path, line: &str) -> (i32, String) {
    let words = line.split(' ').map(|word| word.strip_prefix('@').map_or(word.to_owned(), example));
    let output = Command::new(env!("CARGO_BIN_EXE_assay")).args(words).current_dir(dir).output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

fn expect(dir: &Path, line: &str, status: i32, part: &str) -> String {
    let (found, text) = assay(dir, line);
    assert!(
        found == status && text.contains(part),
        "{line}: wanted {status} and `{part}`, got {found}: {text}"
    );
    text
}

const RUN: &str = "run --model m.py --time-limit 1s --seed 1 --program @single_node.py";

#[test]
fn broken_model_gives_no_verdict() {
    if without_python() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    write_model(dir, "pass");
    let text = expect(dir, &format!("{RUN} --nodes 1 --out run"), 0, "--model m.py");
    assert!(text.contains("/m.py (sha256:"), "{text}");
    expect(dir, "check run", 3, "name it with --model");
    expect(dir, "check run --model m.py", 0, "judged by the model m.py");
    expect(dir, "check run --model absent.py", 2, "no such file");
    expect(dir, "check run --model /bin/cat", 2, "neither `step` nor `judge`");
    for (step, part) in [
        ("return 1 / 0", "ZeroDivisionError('division by zero') for the operation {"),
        ("print('last words', flush=True); os._exit(7)", "last words"),
        ("os.write(1, b'nonsense\\n'); return []", "nonsense"),
        ("return state", "must return a list"),
        ("return [state]", "refuses an answer"),
        ("return [op.f]", "changed the state"),
        ("return [state if op.f == 'read' else random.random()]", "in two ways"),
    ] {
        write_model(dir, &format!("def step(self, state, op): {step}"));
        expect(dir, "check run --model m.py", 3, part);
    }
    write_model(dir, "def step(self, state, op): time.sleep(1000)");
    expect(dir, "check run --model m.py --time 3s", 3, "did not answer within 3s");
    write_model(dir, "def judge(self, history): yield Anomaly('<b>\\x1b[31m', history[-1])");
    assert!(!expect(dir, "check run --model m.py", 1, "<b>").contains('\x1b'));
    expect(dir, "check run --model m.py --format html", 1, "&lt;b&gt;");
}

#[test]
fn workload_of_a_model_is_judged_in_runs_and_benchmarks() {
    if without_python() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    let dir = dir.path();
    write_model(dir, "pass");
    // Each node has data of its own.
    expect(dir, &format!("{RUN} --nodes 2 --out run"), 1, "not-linearizable");
    assert!(dir.join("run/model/witness-1.svg").is_file());
    let bench = "bench --model m.py --check all --program @single_node.py --rate 200 --time-limit 1s --warmup 0s --nodes 2";
    expect(dir, bench, 1, "model: linearizable");
    for (method, part) in [
        ("def init(self): return 7", "refuses its first answers"),
        ("def final_reads(self): return []", "no final reads"),
        ("def learn(self, op): 1 / 0", "ZeroDivisionError"),
    ] {
        write_model(dir, method);
        expect(dir, &format!("{RUN} --nodes 2 --must-recover"), 3, part);
    }
}

#[test]
fn bank_with_debt_may_overdraw_but_keeps_its_total() {
    if without_python() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("w.toml"), "[bank-with-debt]").unwrap();
    let run = "run --nodes 1 --time-limit 2s --seed 1 --program @broken_node.py";
    for (flags, status, part) in [
        ("--workload-file w.toml --out run -- transfer-overdraws", 0, "--workload bank-with-debt"),
        ("-w bank-with-debt -- transfer-only-debits", 1, "wrong-total in bank-with-debt"),
    ] {
        expect(dir.path(), &format!("{run} {flags}"), status, part);
    }
    expect(dir.path(), "check run --spec bank", 1, "overdrawn account");
}

/// Overlapping calls on a register with values below 3, after a write and a read. Some reads are wrong.
fn small_history(seed: u64) -> String {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut state = 0;
    let mut events = Vec::new();
    for process in 0..10_u64 {
        let [old, new] = [(); 2].map(|()| rng.random_range(0..3));
        let is_first = process < 2;
        let f = ["write", "read", "cas", "read"]
            [if is_first { process as usize } else { rng.random_range(0..4) }];
        let (input, output, next) = match f {
            "write" => (json!(new), json!(new), new),
            "cas" => (json!([old, new]), json!([old, new]), if old == state { new } else { state }),
            _ => (Value::Null, json!(if !is_first && rng.random_ratio(1, 2) { old } else { state }), state),
        };
        let is_lost = !is_first && rng.random_ratio(1, 6);
        let end = if is_lost {
            "info"
        } else if f == "cas" && old != state {
            "fail"
        } else {
            "ok"
        };
        state = if is_lost && rng.random() { state } else { next };
        let [before, after] = [(); 2].map(|()| if is_first { 1 } else { rng.random_range(1..15) });
        events.push((
            20 + 10 * process - before,
            json!({ "process": process, "type": "invoke", "f": f, "value": input }),
        ));
        events.push((
            20 + 10 * process + after,
            json!({ "process": process, "type": end, "f": f, "value": output }),
        ));
    }
    events.sort_by_key(|(at, _)| *at);
    Vec::from_iter(events.iter().map(|(_, event)| event.to_string())).join("\n") + "\n"
}

/// `ASSAY_ROUNDS=100` compares 2,000 histories.
#[test]
fn register_in_python_agrees_with_the_spec() {
    if without_python() {
        return;
    }
    let dir = tempfile::tempdir().unwrap();
    for seed in 0..20 * std::env::var("ASSAY_ROUNDS").map_or(1, |rounds| rounds.parse().unwrap()) {
        fs::write(dir.path().join(format!("seed-{seed}.jsonl")), small_history(seed)).unwrap();
    }
    let [of_spec, of_model] =
        ["--spec register --initial nil", "--model @../models/register.py"].map(|flags| {
            let all: Vec<Value> =
                serde_json::from_str(&assay(dir.path(), &format!("check . --format json {flags}")).1)
                    .unwrap();
            Vec::from_iter(all.iter().map(|result| format!("{} {}", result["verdict"], result["history"])))
        });
    assert_eq!(of_spec.len(), of_model.len());
    of_spec.iter().zip(&of_model).for_each(|(spec, model)| assert_eq!(spec, model));
    for verdict in ["valid", "anomaly"] {
        let count = of_spec.iter().filter(|line| line.contains(verdict)).count();
        println!("{verdict}: {count}");
        assert!(count > 0, "no history is {verdict}");
    }
}
