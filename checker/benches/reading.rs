//! Measures the way from a file to its verdict, for each format: `cargo bench -p assay-checker --bench reading`.
//!
//! Paths after `--` are measured instead of generated files. Each file gets a process of its own, as with `assay check`.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::Path;
use std::process::Command;
use std::time::Instant;

use checker::Options;
use checker::history::import::file;
use cpu_time::ProcessTime;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

const OPERATIONS: u64 = 1_000_000;
const CLIENTS: usize = 10;
const HEADER: &str =
    r#"{"v":1,"seed":1,"scenario":"register","system":"none","nodes":0,"clock":"monotonic_ns"}"#;

type Call = (&'static str, Value, Value);

struct Event {
    index: u64,
    time: u64,
    kind: &'static str,
    process: usize,
    f: &'static str,
    value: Value,
}

/// Reads and writes of registers, as `[key, value]`.
fn registers(uses_per_key: u64) -> impl FnMut(u64, &mut ChaCha8Rng) -> Call {
    let mut values = BTreeMap::new();
    move |number, rng| {
        let key = number / uses_per_key;
        if rng.random() {
            return ("read", json!([key, null]), json!([key, values.get(&key)]));
        }
        values.insert(key, number);
        ("write", json!([key, number]), json!([key, number]))
    }
}

/// Transactions of four steps on lists of up to about a hundred elements.
fn lists() -> impl FnMut(u64, &mut ChaCha8Rng) -> Call {
    let mut lists: BTreeMap<u64, Vec<usize>> = BTreeMap::new();
    move |number, rng| {
        let step = |_| {
            let key = number / 50 + rng.random_range(0..10);
            let list = lists.entry(key).or_default();
            if rng.random() {
                return (json!([":r", key, null]), json!([":r", key, list]));
            }
            list.push(list.len() + 1);
            (json!([":append", key, list.len()]), json!([":append", key, list.len()]))
        };
        let (asked, answered): (Vec<_>, Vec<_>) = (0..4).map(step).unzip();
        ("txn", asked.into(), answered.into())
    }
}

fn edn_value(value: &Value) -> String {
    value.to_string().replace(',', " ").replace('"', "").replace("null", "nil")
}

fn edn(Event { index, time, kind, process, f, value }: Event) -> String {
    let value = edn_value(&value);
    format!("{{:index {index}, :time {time}, :type :{kind}, :process {process}, :f :{f}, :value {value}}}")
}

fn json(Event { index, time, kind, process, f, value }: Event) -> String {
    format!(
        r#"{{"index":{index},"time":{time},"type":"{kind}","process":{process},"f":"{f}","value":{value}}}"#
    )
}

fn own(Event { index, time, kind, process, f, value }: Event) -> String {
    let header = if index == 0 { format!("{HEADER}\n") } else { String::new() };
    let (key, value) = (&value[0], &value[1]);
    format!(
        r#"{header}{{"i":{index},"t":{time},"type":"{kind}","p":{process},"f":"{f}","key":"k{key}","value":{value}}}"#
    )
}

fn log(Event { kind, process, f, value, .. }: Event) -> String {
    format!("INFO  jepsen.util - {process}\t:{kind}\t:{f}\t{}", edn_value(&value[1]))
}

/// Writes a valid history, in which each operation takes effect at its invocation, and measures it.
fn case(name: &str, mut next: impl FnMut(u64, &mut ChaCha8Rng) -> Call, line: fn(Event) -> String) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join(name);
    let mut file = BufWriter::new(File::create(&path).expect("a file"));
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let mut open = vec![None; CLIENTS];
    let (mut number, mut time) = (0, 0);
    for index in 0..2 * OPERATIONS {
        let process = rng.random_range(0..CLIENTS);
        time += rng.random_range(1..100_000);
        let (kind, f, value) = open[process].take().unwrap_or_else(|| {
            let (f, asked, answered) = next(number, &mut rng);
            (number, open[process]) = (number + 1, Some(("ok", f, answered)));
            ("invoke", f, asked)
        });
        writeln!(file, "{}", line(Event { index, time, kind, process, f, value })).expect("room on the disk");
    }
    file.flush().expect("room on the disk");
    measure_apart(&path);
}

fn measure_apart(path: &Path) {
    let status = Command::new(std::env::current_exe().expect("a program")).arg("--row").arg(path).status();
    assert!(status.is_ok_and(|status| status.success()), "{}", path.display());
}

/// Returns a field of `/proc/self/status` in MiB.
fn memory(name: &str) -> u64 {
    let status = fs::read_to_string("/proc/self/status").expect("Linux");
    let line = status.lines().find(|line| line.starts_with(name)).expect(name);
    line.split_whitespace().nth(1).and_then(|kib| kib.parse::<u64>().ok()).expect("a number") / 1024
}

fn measure(path: &Path) {
    let began = Instant::now();
    let started = ProcessTime::now();
    let (_, history) = file::read(path).expect("a history");
    let (read_s, kept) = (started.elapsed().as_secs_f64(), memory("VmRSS"));
    let is_valid = checker::check(&history, &Options::default()).verdict.is_valid();
    let megabytes = fs::metadata(path).expect("a file").len() as f64 / 1e6;
    println!(
        "| {} | {} | {megabytes:.0} | {:.0} | {:.2} | {:.2} | {kept} | {} | {is_valid} |",
        path.file_name().unwrap_or_default().display(),
        history.operations().len(),
        megabytes / read_s,
        started.elapsed().as_secs_f64(),
        began.elapsed().as_secs_f64(),
        memory("VmHWM"),
    );
}

fn main() {
    let arguments: Vec<String> = std::env::args().skip(1).filter(|word| word != "--bench").collect();
    if let [flag, path] = &arguments[..]
        && flag == "--row"
    {
        return measure(Path::new(path));
    }
    println!(
        "| file | operations | MB | read, MB per CPU s | to the verdict, CPU s | elapsed s | history, MiB | peak, MiB | valid |"
    );
    println!("|---|--:|--:|--:|--:|--:|--:|--:|---|");
    println!("| aim | | | 150 | 3 for registers | 3 on two cores | | twice the history | |");
    if !arguments.is_empty() {
        return arguments.iter().for_each(|path| measure_apart(Path::new(path)));
    }
    case("registers.edn", registers(1000), edn);
    case("registers.json", registers(1000), json);
    case("history.jsonl", registers(1000), own);
    case("porcupine.log", registers(u64::MAX), log);
    case("list-append.edn", lists(), edn);
}
