//! The program's command line: what it refuses, with which message and exit status.

use crate::support::folder::Folder;
use std::os::unix::process::CommandExt;
use std::process::Command;

#[test]
fn usage_errors_exit_with_2_and_leave_no_files() {
    let dir = Folder::new();
    for (args, say) in [
        ("frobnicate", "unrecognized subcommand"),
        ("run --frobnicate", "--frobnicate"),
        ("run --workload banks", "`assay list`"),
        ("run --faults meteor", "known are all, none"),
        ("run --store oracle", "possible values: assay, etcd"),
        ("run --store assay --env A=1", "--env does not apply"),
        ("run --store etcd", "--etcd-bin PATH"),
        ("run --cluster local --store etcd --etcd-bin /nonexistent", "/nonexistent/etcd"),
        ("run --overlap 0", "1 to 8 faults"),
        ("run --settings speed=9", "snapshot-count"),
        ("run --replay /nonexistent", "/nonexistent/faults.jsonl"),
        ("shrink /nonexistent", "/nonexistent"),
        ("gallery", "--etcd-root"),
        ("gallery --store redis --bug none", "the gallery has redis/"),
        ("run --store redsi", "similar value exists: 'redis'"),
        ("run --store redis --env APENDFSYNC=no", "did you mean `APPENDFSYNC`?"),
        ("run --store redis --program p", "cannot be used with"),
        ("init --store redis --language go", "--language is for the example"),
        ("gallery --etcd-root /nonexistent", "/nonexistent/3.5.16/etcd"),
        ("gallery --etcd-root . --bug 1", "18667"),
        ("run --cluster moon", "possible values: auto, netns, local"),
        ("run --nodes 0", "1 to 99"),
        ("run --rate 0", "1 or more"),
        ("run --time-limit soon", "write 60s"),
        ("run --time-limit 0s", "longer than 0"),
        ("run --endpoints https://127.0.0.1:1", "http://"),
        ("run --endpoints 127.0.0.1:1 --faults kill", "no faults"),
        ("run --endpoints 127.0.0.1:1 --nodes 5", "cannot be used with"),
        ("check nothing.jsonl", "nothing.jsonl"),
        ("report .", "results.json"),
        ("run --scenario calmer", "`assay list`"),
        ("run --scenario calm --faults kill", "cannot be used with"),
        ("run --profile sauna", "possible values: smoke, regression, soak"),
        ("run --baseline nowhere", "--baseline nowhere"),
        ("run --baseline-tolerance 5", "--baseline <DIR>"),
        ("model --validate /nonexistent", "/nonexistent"),
        ("run --store etcd --etcd-bin /nonexistent --trace", "--trace"),
        ("merge", "<FILES>"),
        ("merge /nonexistent", "/nonexistent"),
        ("sim --shard 3/2", "I from 1 to N"),
        ("model --replay /nonexistent", "/nonexistent"),
        ("serve nowhere", "name the folder that holds runs"),
        ("serve --listen everywhere", "--listen"),
    ] {
        assert!(dir.run(args).refuses(say).stdout.is_empty(), "{args:?} prints to stdout");
    }
    let left: Vec<_> = walk(&dir.join(""));
    assert!(left.is_empty(), "left behind: {left:?}");
}

/// All files and links below a folder, without the folders themselves.
fn walk(dir: &std::path::Path) -> Vec<std::path::PathBuf> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        let metadata = std::fs::symlink_metadata(&path).unwrap();
        if metadata.is_dir() { found.extend(walk(&path)) } else { found.push(path) }
    }
    found
}

#[cfg(not(feature = "plant"))]
#[test]
fn bugs_cannot_be_planted_in_an_ordinary_build() {
    Folder::new().run("run --plant local-read").refuses("--features plant");
}

/// Without a terminal, the help has 100 columns.
#[test]
fn every_short_help_fits_one_screen() {
    let mut pending = ["assay", "assay-server", "assay-server snapshot"].map(String::from).to_vec();
    let mut count = 0;
    while let Some(line) = pending.pop() {
        let mut words = line.split(' ');
        let mut command = Command::new(env!("CARGO_BIN_EXE_assay"));
        let output = command.arg0(words.next().unwrap()).args(words).arg("-h").env_clear().output().unwrap();
        let help = String::from_utf8(output.stdout).unwrap();
        // The three main commands fit the smallest usual terminal.
        let is_main = ["assay run", "assay search", "assay bench"].contains(&line.as_str());
        let lines_max = if is_main { 24 } else { 40 };
        assert!(help.lines().count() <= lines_max && help.contains("Examples:"), "{line}:\n{help}");
        assert!(help.lines().all(|row| row.chars().count() <= 100), "{line}:\n{help}");
        let rows = help.lines().skip_while(|row| *row != "Commands:").take_while(|row| *row != "Options:");
        let names = rows.filter_map(|row| row.strip_prefix("  ")?.split(' ').next());
        pending
            .extend(names.filter(|name| !["", "help"].contains(name)).map(|name| format!("{line} {name}")));
        count += 1;
    }
    assert!(count > 20, "only {count} commands");
}

#[test]
fn help_and_lists_end_in_0() {
    let dir = Folder::new();
    for (args, say) in [
        ("--help", "Commands:"),
        ("run --help", "--time-limit"),
        ("--version", "assay "),
        ("list", "partition-one-way"),
        ("list", "lost-leader"),
        ("list --format json", "\"kill-leader\","),
    ] {
        dir.run(args).exits(0).prints(say);
    }
}

/// If the store does not answer, there is no verdict, and the report says so.
#[test]
fn a_store_that_is_not_there_is_unknown_and_reported() {
    let dir = Folder::new();
    // Port 9 is outside the ephemeral range, and nothing listens on it here.
    let run = dir.run("run --endpoints 127.0.0.1:9 --workload set --time-limit 1s --out out");
    let stdout = run.exits(3).prints("no member answers a linearizable read").stdout;
    let last = stdout.lines().last().unwrap_or_default();
    assert!(last.starts_with("repeat ") && last.contains("--endpoints 127.0.0.1:9"), "{last}");
    let results = dir.read("out/results.json");
    assert!(results.contains("\"verdict\": \"unknown\""), "{results}");
    let page = dir.read("out/report.html");
    assert!(page.contains("<h1>? unknown</h1>"), "{page}");
    // The report can be rebuilt.
    std::fs::remove_file(dir.join("out/report.html")).unwrap();
    dir.run("report out --format json").exits(0);
    assert_eq!(dir.read("out/report.html"), page);
}

/// Two transactions on registers, without times. The second one sees only half of the first one's writes.
const FRACTURED: &str = "w 1 1\nw 2 1\n=====\nw 1 2\nw 2 2\n-----\nr 1 1\nr 2 2\n";
/// A register that is read after it was written.
const VALID: &str = "{:process 0 :type :invoke :f :write :value 1} {:process 0 :type :ok :f :write :value 1}
    {:process 0 :type :invoke :f :read} {:process 0 :type :ok :f :read :value 1}";

#[test]
fn unreadable_file_does_not_hide_other_results() {
    let dir = Folder::new();
    dir.write("a.edn", VALID);
    dir.write("b.edn", "{:process 0 :type");
    // A single unreadable file is a usage error. Among other files, it only makes the overall verdict unknown.
    dir.run("check b.edn").refuses("b.edn:1: the file ends in the middle of an element");
    let both = dir.run("check .").exits(3).prints("unreadable").prints("b.edn:1: the file ends");
    both.prints("2 histories in ").prints("1 valid, 0 anomaly, 1 unknown");
    // The worst verdict is the overall one.
    dir.write("c.txt", FRACTURED);
    dir.run("check .").exits(1);
}

#[test]
fn a_level_is_asked_for_by_name() {
    let dir = Folder::new();
    dir.write("h.txt", FRACTURED);
    dir.write("r.edn", VALID);
    for (args, status, say) in [
        ("check h.txt", 1, "fractured-read"),
        ("check --level read-atomic h.txt", 1, "fractured read: "),
        ("check --level read-committed h.txt", 0, "valid"),
        ("check --level strict-serializable h.txt", 1, "fractured-read"),
        ("check --level causal r.edn", 3, "not of register"),
        ("check --explain causal", 0, "sees all that its writer had seen"),
    ] {
        dir.run(args).exits(status).prints(say);
    }
    dir.run("check --level eventual h.txt").refuses("strong-session-causal");
}

#[test]
fn a_verdict_is_printed_in_every_format() {
    let dir = Folder::new();
    dir.write("h.txt", FRACTURED);
    let print = |format: &str| dir.run(&format!("check --format {format} h.txt")).exits(1).stdout;
    let json: serde_json::Value = serde_json::from_str(&print("json")).expect("one JSON document");
    assert_eq!((&json["verdict"], &json["name"]), (&"anomaly".into(), &"rw-register".into()));
    let junit = print("junit");
    assert!(junit.starts_with("<?xml") && junit.contains("fractured-read"), "{junit}");
    let page = print("html");
    assert!(page.contains("<html") && page.contains("fractured-read"), "{page}");
    assert!(page.contains("data:image/svg+xml,"), "the witness is drawn: {page}");
    assert!(print("text").contains("fractured-read"));
}

#[test]
fn logs_of_clients_without_dates_accuse_only_with_a_shared_clock() {
    let dir = Folder::new();
    let log = |rows: &str| format!("client,op,value,start,end\n{rows}");
    dir.write("ann.csv", &log("ann,write,1,7.1,7.2\nann,write,2,7.5,7.6\n"));
    dir.write("bob.csv", &log("bob,read,1,7.3,7.4\nbob,read,2,7.7,7.8\n"));
    dir.run("check --initial null ann.csv bob.csv").exits(0).prints("so they are one history");
    dir.write("bob.csv", &log("bob,read,2,7.3,7.4\nbob,read,1,7.7,7.8\n"));
    dir.run("check --initial null ann.csv bob.csv").exits(3).prints("whether the files share a clock");
    dir.run("check --initial null --map doubts=none ann.csv bob.csv").exits(1);
}
