//! `assay run --program`: verdicts, exit status, the folder of the run, and flags that do not apply.

use crate::support::folder::Folder;
use crate::support::program::without_python;
use std::fs;

#[test]
fn runs_of_programs_have_verdicts_and_reports() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    for (name, workload, faults, status, verdict) in [
        ("echo.py", "echo", "pause", 0, "valid"),
        ("lin_kv_stale.py", "lin-kv", "partition", 1, "anomaly"),
        ("echo.py", "unique-ids", "none", 3, "unknown"),
    ] {
        // The check during the load could end the run before its fault, and the replay would then have none.
        let flags = format!(
            "--workload {workload} --faults {faults} --time-limit 3s --rate 100 --seed 1 --no-online"
        );
        let run = dir.run(&format!("run --program @{name} {flags}"));
        let run = run.exits(status).prints(verdict).prints("--program");
        let out = dir.join("assay-results/latest");
        for file in ["results.json", "report.html", "junit.xml", "summary.md", "nodes/n1.log"] {
            assert!(out.join(file).is_file(), "{file}");
        }
        if status != 3 {
            dir.run(&format!("check assay-results/latest/{workload}/history.jsonl")).exits(status);
        }
        if status == 1 {
            let again = dir.run("run --replay assay-results/latest").exits(status);
            assert_eq!(again.stdout.lines().last(), run.stdout.lines().last(), "the same run");
        }
    }
}

#[test]
fn several_workloads_end_with_the_worst_verdict() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.write("w.toml", "[unique-ids]\nrate = 70\n[lock]\nrate = 90");
    dir.run("run --program @single_node.py --workload-file w.toml --faults none --time-limit 2s --out out")
        .exits(1);
    for (workload, rate) in [("unique-ids", "--rate 70"), ("lock", "--rate 90")] {
        let results = fs::read_to_string(dir.join("out").join(workload).join("results.json")).unwrap();
        assert!(results.contains(rate) && results.contains("--workload-file w.toml"), "{results}");
    }
}

#[test]
fn flags_that_do_not_apply_to_programs_are_refused() {
    let dir = Folder::new();
    for (args, text) in [
        ("--program /bin/cat", "--program needs --workload, one of echo"),
        ("--program /bin/cat --workload kv", "there are echo"),
        ("--program /missing --workload echo", "name an existing program"),
        ("--program /bin/cat --workload echo --cluster local", "--cluster does not apply"),
        ("--program /bin/cat --workload echo --faults member-shrink", "describe the store in a system file"),
        ("--program /bin/cat --workload echo --nodes 1 --faults partition", "needs 2 nodes"),
        ("--loss 5", "--program"),
        ("--program /bin/cat --workload echo --latency n1/n2=5ms", "groups are for servers"),
        ("--cluster local --latency 5ms", "need network namespaces"),
    ] {
        dir.run(&format!("run {args}")).refuses(text);
    }
    assert!(fs::read_dir(dir.join("")).unwrap().next().is_none(), "nothing is written");
}

#[test]
fn unsupported_workload_ends_the_run_at_once() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.run("run --program @echo.py -w g-set --faults kill --time-limit 100s --out out").exits(3);
    let results = report::read(&dir.join("out")).unwrap();
    assert!(results.reasons[0].contains("does not support"), "{:?}", results.reasons);
    assert!(results.run.duration_s < 100.0 && results.faults.is_empty(), "{results:?}");
}

#[test]
fn workloads_run_side_by_side_on_their_own_keys() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    let flags = "--nodes 1 --faults none --time-limit 2s --rate 600 --seed 1 --out run";
    dir.run(&format!("run --program @single_node.py -w register+append+set+bank {flags}")).exits(0);
    assert!(dir.read("run/bank/history.jsonl").contains("300000000"));
}

/// After each addition, every second read goes to a replica that lacks the largest element, until that has caught up.
const TWO_REPLICAS: &str = r#"#!/usr/bin/env python3
import json, sys
elements, reads = set(), 0
for message in map(json.loads, sys.stdin):
    body = message["body"]
    answer = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "add":
        elements.add(body["element"])
        reads = 0
    elif body["type"] == "read":
        reads += 1
        answer["value"] = sorted(elements)[:-1 if reads in (2, 4, 6) else None]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": answer}), flush=True)
"#;

#[test]
fn lucky_read_does_not_end_the_wait_for_a_lagging_replica() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.write_program("node.py", TWO_REPLICAS);
    dir.run("run --program ./node.py -w g-set --nodes 1 --faults none --time-limit 2s --seed 1 --out run")
        .exits(0);
}

/// Each node numbers its writes by the clock, and passes on all but the first few. The latest write of a key wins.
const GAPPED_REPLICA: &str = r#"#!/usr/bin/env python3
import json, sys, time
data, unsent = {}, int(sys.argv[1])
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    send = lambda dest, **fields: print(json.dumps({"src": message["dest"], "dest": dest, "body": fields}), flush=True)
    stamp = body.get("stamp", time.monotonic_ns())
    for step in body.get("txn", []):
        if step[0] == "r":
            step[2] = data.get(step[1], (0, None))[1]
        elif stamp >= data.get(step[1], (0, None))[0]:
            data[step[1]] = (stamp, step[2])
    if body["type"] == "txn" and (unsent := unsent - 1) < 0:
        send("n2" if message["dest"] == "n1" else "n1", type="copy", txn=body["txn"], stamp=stamp)
    if body["type"] != "copy":
        send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], txn=body.get("txn"))
"#;

#[test]
fn nodes_must_agree_at_a_weak_level() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    dir.write_program("node.py", GAPPED_REPLICA);
    let run = "run --program ./node.py -w txn --level read-committed --nodes 2 --load uses-per-key=10 --rate 100 \
               --faults none --time-limit 3s --deadline 20s --final-reads 10s --seed 1";
    dir.run(&format!("{run} --out whole -- 0")).exits(0);
    let gapped = dir.run(&format!("{run} --out gapped -- 40"));
    gapped.exits(3).says("n1 and n2 do not agree after healing").says("read different values of key");
}

/// The adapter has no connection between two requests, and the store behind it might be anybody's.
#[test]
fn adapter_that_connects_for_each_request_gets_a_bound_on_its_writes() {
    if without_python() {
        return;
    }
    let dir = Folder::new();
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || listener.incoming().for_each(drop));
    let adapter = format!(
        "#!/usr/bin/env python3
import json, socket, sys
for message in map(json.loads, sys.stdin):
    body = dict(type=message['body']['type'] + '_ok', in_reply_to=message['body']['msg_id'])
    with socket.create_connection(('127.0.0.1', {port})) as store:
        store.recv(1)
    if body['type'] == 'read_ok':
        body.update(type='error', code=20)
    print(json.dumps(dict(src=message['dest'], dest=message['src'], body=body)), flush=True)
"
    );
    dir.write_program("adapter.py", &adapter);
    let bench = "bench --program ./adapter.py --nodes 1 --workload ycsb-a --keys 1000 --value-size 10000 --time-limit 2s";
    dir.run(bench).exits(3).says("at most 2.0 MB");
}
