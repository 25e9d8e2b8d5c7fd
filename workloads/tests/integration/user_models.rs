//! `--model`: the verdicts of models in Python, and of broken ones.

use crate::support::folder::Folder;
use crate::support::program::without_python;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::fs;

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
fn write_model(dir: &Folder, method: &str) {
    dir.write("m.py", &format!("{MODEL}class Own(Base):\n    {method}\nOwn().run()\n"));
}

const RUN: &str = "run --model m.py --faults none --time-limit 1s --seed 1 --program @single_node.py";

#[test]
fn broken_model_gives_no_verdict() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    write_model(&dir, "pass");
    dir.run(&format!("{RUN} --nodes 1 --out run")).exits(0).says("--model m.py").says("/m.py (sha256:");
    dir.run("check run").exits(3).says("name it with --model");
    dir.run("check run --model m.py").exits(0).says("judged by the model m.py");
    dir.run("check run --model absent.py").exits(2).says("no such file");
    dir.run("check run --model /bin/cat").exits(2).says("neither `step` nor `judge`");
    for (step, part) in [
        ("return 1 / 0", "ZeroDivisionError('division by zero') for the operation {"),
        ("print('last words', flush=True); os._exit(7)", "last words"),
        ("os.write(1, b'nonsense\\n'); return []", "nonsense"),
        ("return state", "must return a list"),
        ("return [state]", "refuses an answer"),
        ("return [op.f]", "changed the state"),
        ("return [state if op.f == 'read' else random.random()]", "in two ways"),
    ] {
        write_model(&dir, &format!("def step(self, state, op): {step}"));
        dir.run("check run --model m.py").exits(3).says(part);
    }
    write_model(&dir, "def step(self, state, op): time.sleep(1000)");
    dir.run("check run --model m.py --time 3s").exits(3).says("did not answer within 3s");
    write_model(&dir, "def judge(self, history): yield Anomaly('<b>\\x1b[31m', history[-1])");
    assert!(!dir.run("check run --model m.py").exits(1).says("<b>").text.contains('\x1b'));
    dir.run("check run --model m.py --format html").exits(1).says("&lt;b&gt;");
}

#[test]
fn workload_of_a_model_is_judged_in_runs_and_benchmarks() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    write_model(&dir, "pass");
    // Each node has data of its own.
    dir.run(&format!("{RUN} --nodes 2 --out run")).exits(1).says("not-linearizable");
    assert!(dir.join("run/model/witness-1.svg").is_file());
    let bench = "bench --model m.py --check all --program @single_node.py --rate 200 --time-limit 1s --warmup 0s --nodes 2";
    dir.run(bench).exits(1).says("not-linearizable in model");
    for (method, part) in [
        ("def init(self): return 7", "refuses its first answers"),
        ("def final_reads(self): return []", "no final reads"),
        ("def learn(self, op): 1 / 0", "ZeroDivisionError"),
    ] {
        write_model(&dir, method);
        dir.run(&format!("{RUN} --nodes 2 --must-recover")).exits(3).says(part);
    }
}

#[test]
fn bank_with_debt_may_overdraw_but_keeps_its_total() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.write("w.toml", "[bank-with-debt]");
    let run =
        "run --nodes 1 --faults none --time-limit 2s --final-reads 10s --seed 1 --program @broken_node.py";
    for (flags, status, part) in [
        ("--workload-file w.toml --out run -- transfer-overdraws", 0, "--workload bank-with-debt"),
        ("-w bank-with-debt -- transfer-only-debits", 1, "wrong-total in bank-with-debt"),
    ] {
        dir.run(&format!("{run} {flags}")).exits(status).says(part);
    }
    dir.run("check run --spec bank").exits(1).says("overdrawn account");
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
    let dir = Folder::new();
    for seed in 0..20 * std::env::var("ASSAY_ROUNDS").map_or(1, |rounds| rounds.parse().unwrap()) {
        fs::write(dir.join(&format!("seed-{seed}.jsonl")), small_history(seed)).unwrap();
    }
    let [of_spec, of_model] =
        ["--spec register --initial nil", "--model @../models/register.py"].map(|flags| {
            let all: Vec<Value> =
                serde_json::from_str(&dir.run(&format!("check . --format json {flags}")).text).unwrap();
            Vec::from_iter(all.iter().map(|result| {
                // Only a spec knows which calls are writes, and it asks for their receipts only after it has found an order.
                let lacks_receipts =
                    result["verdict"] == "unknown" && result.to_string().contains("whether writes were kept");
                let verdict = if lacks_receipts { json!("valid") } else { result["verdict"].clone() };
                format!("{verdict} {}", result["history"])
            }))
        });
    assert_eq!(of_spec.len(), of_model.len());
    of_spec.iter().zip(&of_model).for_each(|(spec, model)| assert_eq!(spec, model));
    for verdict in ["valid", "anomaly"] {
        let count = of_spec.iter().filter(|line| line.contains(verdict)).count();
        println!("{verdict}: {count}");
        assert!(count > 0, "no history is {verdict}");
    }
}

#[test]
fn replaced_checks_are_named_and_can_be_kept() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    let write_judge = |findings: &str| {
        let class = format!("class Own(Model):\n    def judge(self, history): return [{findings}]");
        dir.write("m.py", &format!("from assay_model import Anomaly, Model\n{class}\nOwn().run()\n"));
    };
    write_judge("");
    // Each node has data of its own, which only the built-in check minds.
    let run = "run -w lin-kv --faults none --time-limit 1s --seed 1 --program @single_node.py --nodes 2";
    let replaced = "the usual checks of lin-kv, which the model m.py replaces";
    dir.run(&format!("{run} --model m.py --out alone")).exits(0).says(replaced);
    for file in ["results.json", "junit.xml", "summary.md", "report.html"] {
        assert!(fs::read_to_string(dir.join("alone").join(file)).unwrap().contains(replaced), "{file}");
    }
    dir.run("check alone --model m.py").exits(0).says("m.py alone");
    dir.run("check alone --model m.py --keep-checks --spec lin-kv").exits(1);
    dir.run("run --replay alone --keep-checks --out both").exits(1).says("m.py and the usual checks");
    assert!(fs::read_to_string(dir.join("both/results.json")).unwrap().contains(" --keep-checks "));

    write_judge("Anomaly('the model objects', history[-1])");
    dir.write("w.toml", "[lin-kv]\nmodel = 'm.py'\nkeep-checks = true");
    dir.run(&format!("{run} --workload-file w.toml -v"))
        .exits(1)
        .says("the model objects")
        .says("found by linearizable");
}
