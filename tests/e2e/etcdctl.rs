//! Compares real etcd with our server by means of the original etcdctl and curl. The responses must be equal.

use crate::pair::{Outcome, Pair, complaint, curl, mask_json, mask_words};

#[derive(Clone, Copy)]
enum By {
    Text,
    /// As JSON documents, with store-specific values masked.
    Json,
    /// Word by word, with numbers masked.
    Words,
}

use By::{Json, Text, Words};

/// Commands in order of execution: arguments, standard input, and how the outputs are compared.
const KV: &[(&[&str], &str, By)] = &[
    (&["put", "a", "1"], "", Text),
    (&["put", "a", "2", "--prev-kv"], "", Text),
    (&["put", "b"], "from stdin", Text),
    (&["put", "r/1", "x"], "", Text),
    (&["put", "r/2", "y", "-w", "json"], "", Json),
    (&["put", "r/3", "z", "-w", "fields"], "", Words),
    (&["put", "r/1", "again"], "", Text),
    (&["put", "", "empty key"], "", Text),
    (&["put", "a", "--ignore-value"], "", Text),
    (&["put", "missing", "--ignore-value"], "", Text),
    (&["put", "missing", "v", "--ignore-lease"], "", Text),
    (&["put", "a", "v", "--lease=7b"], "", Text),
    (&["get", "a"], "", Text),
    (&["get", "missing"], "", Text),
    (&["get", ""], "", Text),
    (&["get", "--prefix", "r/"], "", Text),
    (&["get", "--prefix", ""], "", Text),
    (&["get", "r/2", "--from-key"], "", Text),
    (&["get", "a", "r/2"], "", Text),
    (&["get", "r/2", "a"], "", Text),
    (&["get", "--prefix", "r/", "--limit=2"], "", Text),
    (&["get", "--prefix", "r/", "--limit=2", "-w", "json"], "", Json),
    (&["get", "--prefix", "r/", "--limit=2", "-w", "fields"], "", Words),
    (&["get", "--prefix", "r/", "--count-only", "-w", "fields"], "", Words),
    (&["get", "--prefix", "r/", "--count-only", "-w", "json"], "", Json),
    (&["get", "--prefix", "r/", "--keys-only"], "", Text),
    (&["get", "--prefix", "r/", "--print-value-only"], "", Text),
    (&["get", "--prefix", "r/", "--order=DESCEND"], "", Text),
    (&["get", "--prefix", "r/", "--sort-by=CREATE", "--order=DESCEND", "--limit=1"], "", Text),
    (&["get", "--prefix", "r/", "--sort-by=MODIFY", "--order=ASCEND"], "", Text),
    (&["get", "--prefix", "r/", "--sort-by=VERSION", "--order=DESCEND"], "", Text),
    (&["get", "--prefix", "r/", "--sort-by=VALUE", "--order=ASCEND"], "", Text),
    (&["get", "--prefix", "r/", "--sort-by=VALUE"], "", Text),
    (&["get", "a", "--rev=2"], "", Text),
    (&["get", "--prefix", "", "--rev=4", "-w", "json"], "", Json),
    (&["get", "a", "--rev=999"], "", Text),
    (&["get", "a", "--consistency=s", "-w", "json"], "", Json),
    (&["get", "a", "--hex"], "", Text),
    (&["get", "a", "-w", "protobuf", "--rev=999"], "", Text),
    (&["del", "missing"], "", Text),
    (&["del", "b", "--prev-kv"], "", Text),
    (&["get", "b", "-w", "json"], "", Json),
    (&["put", "b", "reborn"], "", Text),
    (&["get", "b", "-w", "json"], "", Json),
    (&["del", "--prefix", "r/", "-w", "json"], "", Json),
    (&["del", ""], "", Text),
];

const TXN: &[(&[&str], &str, By)] = &[
    (&["put", "k", "old"], "", Text),
    (&["txn"], "value(\"k\") = \"old\"\n\nput k new\nget k\n\nget k\n\n", Text),
    (&["txn"], "value(\"k\") = \"old\"\n\nput k new\n\nget k\n\n", Text),
    (&["txn", "--interactive"], "mod(\"k\") > \"0\"\n\nput n 1\nget n\ndel n\n\n\n", Text),
    (&["txn", "-w", "json"], "version(\"k\") = \"2\"\n\nput k v3\ndel nope\n\n\n", Json),
    (&["txn", "-w", "fields"], "create(\"none\") = \"0\"\n\nget k\n\n\n", Words),
    (&["txn"], "\n\nput d 1\nput d 2\n\n\n", Text),
    (&["txn"], "\nput d 1\nput d 2\n\n\n", Text),
    (&["txn"], "\nput d 1\ndel d\n\n\n", Text),
    (&["txn"], "\ndel d\nput d 1\n\n\n", Text),
    (&["txn"], "\nput d 1\ndel c e\n\n\n", Text),
    (&["txn"], "\nput d 1\ndel c --from-key\n\n\n", Text),
    (&["txn"], "\nput d2 1 --lease=1234\n\n\n", Text),
    (&["txn"], "\nget k --rev=999\nput d3 1\n\n\n", Text),
    (&["txn"], "\nget d3\nput x 1 --prev-kv\n\n\n", Text),
    (&["txn"], "\nnonsense\n\n\n", Text),
    (&["get", "--prefix", "", "-w", "json"], "", Json),
];

const COMPACTION: &[(&[&str], &str, By)] = &[
    (&["put", "c", "1"], "", Text),
    (&["put", "c", "2"], "", Text),
    (&["put", "c", "3"], "", Text),
    (&["del", "c"], "", Text),
    (&["put", "c", "4"], "", Text),
    (&["compaction", "3"], "", Text),
    (&["compaction", "3"], "", Text),
    (&["compaction", "0"], "", Text),
    (&["compaction", "999"], "", Text),
    (&["compaction", "nonsense"], "", Text),
    (&["compaction", "4", "--physical"], "", Text),
    (&["get", "c", "--rev=3"], "", Text),
    (&["get", "c", "--rev=4"], "", Text),
    (&["get", "c", "--rev=5"], "", Text),
    (&["endpoint", "hashkv", "-w", "json"], "", Json),
    (&["endpoint", "hashkv", "--rev=999"], "", Text),
];

const CLUSTER: &[(&[&str], &str, By)] = &[
    (&["put", "a", "1"], "", Text),
    (&["endpoint", "status"], "", Words),
    (&["endpoint", "status", "-w", "table"], "", Words),
    (&["endpoint", "status", "-w", "json"], "", Json),
    (&["endpoint", "status", "-w", "fields"], "", Words),
    (&["endpoint", "health"], "", Words),
    (&["endpoint", "health", "-w", "json"], "", Json),
    (&["endpoint", "health", "-w", "table"], "", Words),
    (&["endpoint", "hashkv"], "", Words),
    (&["endpoint", "hashkv", "-w", "table"], "", Words),
    (&["member", "list"], "", Words),
    (&["member", "list", "-w", "table"], "", Words),
    (&["member", "list", "-w", "json"], "", Json),
    (&["member", "list", "-w", "fields"], "", Words),
    (&["alarm", "list"], "", Text),
    (&["defrag"], "", Words),
    (&["move-leader", "1"], "", Words),
    (&["move-leader", "nonsense"], "", Text),
    (&["version"], "", Text),
];

/// Membership changes on a single member, whose new peers are never started: which requests are rejected, and how.
const MEMBERS: &[(&[&str], &str, By)] = &[
    (&["member", "add"], "", Text),
    (&["member", "add", "x"], "", Text),
    (&["member", "add", "x", "--peer-urls=nonsense"], "", Text),
    (&["member", "promote", "1234"], "", Text),
    (&["member", "update", "1234", "--peer-urls=http://127.0.0.1:9003"], "", Text),
    (&["member", "remove", "1234"], "", Text),
    (&["member", "remove", "zz"], "", Text),
    (&["member", "add", "x", "--peer-urls=http://127.0.0.1:9001", "--learner"], "", Words),
    (&["member", "add", "y", "--peer-urls=http://127.0.0.1:9001"], "", Text),
    (&["member", "add", "y", "--peer-urls=http://127.0.0.1:9002", "--learner"], "", Text),
    (&["alarm", "list"], "", Text),
    (&["alarm", "disarm"], "", Text),
];

const AUTH: &[(&[&str], &str, By)] = &[
    (&["auth", "status"], "", Text),
    (&["auth", "enable"], "", Text),
    (&["user", "add", "root:pw"], "", Text),
    (&["user", "add", "root:pw"], "", Text),
    (&["user", "add", "u:pw"], "", Text),
    (&["user", "add", "np", "--no-password"], "", Text),
    (&["user", "list"], "", Text),
    (&["user", "get", "nobody"], "", Text),
    (&["role", "add", "root"], "", Text),
    (&["role", "add", "r"], "", Text),
    (&["role", "add", "r"], "", Text),
    (&["role", "list"], "", Text),
    (&["role", "grant-permission", "r", "read", "foo"], "", Text),
    (&["role", "grant-permission", "r", "readwrite", "a", "b"], "", Text),
    (&["role", "grant-permission", "r", "write", "p", "--prefix"], "", Text),
    (&["role", "grant-permission", "r", "write", "fk", "--from-key"], "", Text),
    (&["role", "grant-permission", "none", "read", "foo"], "", Text),
    (&["role", "get", "r"], "", Text),
    (&["role", "get", "none"], "", Text),
    (&["role", "get", "root"], "", Text),
    (&["role", "revoke-permission", "r", "foo"], "", Text),
    (&["role", "revoke-permission", "r", "foo"], "", Text),
    (&["user", "grant-role", "u", "r"], "", Text),
    (&["user", "grant-role", "u", "none"], "", Text),
    (&["user", "grant-role", "none", "r"], "", Text),
    (&["user", "get", "u", "--detail"], "", Text),
    (&["auth", "enable"], "", Text),
    (&["user", "grant-role", "root", "root"], "", Text),
    (&["auth", "enable"], "", Text),
    (&["get", "k"], "", Text),
    (&["--user=root:pw", "get", "k"], "", Text),
    (&["--user=root:bad", "get", "k"], "", Text),
    (&["--user=u:pw", "get", "k"], "", Text),
    (&["--user=u:pw", "put", "p1", "x"], "", Text),
    (&["--user=u:pw", "put", "a", "x"], "", Text),
    (&["--user=u:pw", "get", "a", "b"], "", Text),
    (&["--user=u:pw", "get", "a", "c"], "", Text),
    (&["--user=u:pw", "del", "fz"], "", Text),
    (&["--user=u:pw", "txn"], "\nput a 1\nput z 1\n\nget k\n\n", Text),
    (&["--user=u:pw", "txn"], "\nput a 1\n\n\n", Text),
    (&["--user=u:pw", "alarm", "list"], "", Text),
    (&["--user=u:pw", "user", "get", "u"], "", Text),
    (&["--user=u:pw", "user", "list"], "", Text),
    (&["--user=u:pw", "role", "get", "r"], "", Text),
    (&["--user=root:pw", "user", "delete", "root"], "", Text),
    (&["--user=root:pw", "role", "delete", "root"], "", Text),
    (&["--user=root:pw", "user", "revoke-role", "root", "root"], "", Text),
    (&["--user=root:pw", "user", "revoke-role", "u", "r"], "", Text),
    (&["--user=u:pw", "get", "a"], "", Text),
    (&["--user=root:pw", "role", "delete", "r"], "", Text),
    (&["--user=root:pw", "user", "delete", "u"], "", Text),
    (&["--user=u:pw", "get", "a"], "", Text),
    (&["--user=root:pw", "auth", "disable"], "", Text),
    (&["auth", "status"], "", Text),
];

/// etcd 3.4 lets every user compact, and thereby delete history that other users may still read.
const COMPACTION_BY_USERS: &[(&[&str], &str, By)] = &[
    (&["user", "add", "root:pw"], "", Text),
    (&["user", "grant-role", "root", "root"], "", Text),
    (&["user", "add", "u:pw"], "", Text),
    (&["put", "a", "1"], "", Text),
    (&["auth", "enable"], "", Text),
    (&["--user=u:pw", "compaction", "2"], "", Text),
    (&["--user=root:pw", "compaction", "2"], "", Text),
];

fn compare(test: &str, cases: &[(&[&str], &str, By)]) {
    let Some(pair) = Pair::start(test) else { return };
    let mut differences = Vec::new();
    for &(args, stdin, by) in cases {
        let say = |endpoint: &str| {
            let Outcome { ok, stdout, stderr } = pair.etcdctl(endpoint, args, stdin);
            let hide =
                |text: &str| text.replace(endpoint, "#").replace(endpoint.trim_start_matches("http://"), "#");
            // etcd computes the id of a new member from its URLs and the current second. The same URLs are rejected
            // because of the id within the same second, and because of the URLs later.
            let complaint = complaint(&stderr).replace("member ID already exist", "Peer URLs already exists");
            let (stdout, stderr) = (hide(&stdout), hide(&complaint));
            match by {
                Text => Outcome { ok, stdout, stderr },
                Json => Outcome { ok, stdout: mask_json(&stdout), stderr },
                Words => Outcome { ok, stdout: mask_words(&stdout), stderr: mask_words(&stderr) },
            }
        };
        let (theirs, ours) = (say(&pair.etcd.endpoint), say(&pair.ours.endpoint));
        if theirs != ours {
            differences.push(format!("etcdctl {}\n  etcd: {theirs:?}\n  ours: {ours:?}", args.join(" ")));
        }
    }
    assert!(differences.is_empty(), "{} differences:\n{}", differences.len(), differences.join("\n"));
}

#[test]
fn keys_and_values() {
    compare("keys_and_values", KV);
}

#[test]
fn transactions() {
    compare("transactions", TXN);
}

#[test]
fn compaction() {
    compare("compaction", COMPACTION);
}

#[test]
fn cluster_and_maintenance() {
    compare("cluster_and_maintenance", CLUSTER);
}

#[test]
fn members() {
    compare("members", MEMBERS);
}

#[test]
fn users_and_roles() {
    compare("users_and_roles", AUTH);
}

#[test]
fn only_root_compacts() {
    let test = "only_root_compacts";
    if Pair::is_3_4() {
        crate::skip(&format!("{test}: etcd 3.4 lets every user compact"));
        return;
    }
    compare(test, COMPACTION_BY_USERS);
}

#[test]
fn large_requests() {
    let Some(pair) = Pair::start("large_requests") else { return };
    // A size that is allowed, one that is not, and one that the gRPC library rejects. The size between the first two is
    // allowed or not, depending on whether etcd's request id takes nine or ten bytes.
    for bytes in [1_572_839, 1_572_841, 2_097_153] {
        let value = "x".repeat(bytes);
        let say = |endpoint| {
            let Outcome { ok, stdout, stderr } = pair.etcdctl(endpoint, &["put", "a"], &value);
            Outcome { ok, stdout, stderr: complaint(&stderr) }
        };
        assert_eq!(say(&pair.ours.endpoint), say(&pair.etcd.endpoint), "a value of {bytes} bytes");
    }
}

/// Path and body. `Zm9v` is foo, `YmFy` bar, `Yg==` b.
const GATEWAY: &[(&str, &str)] = &[
    ("/v3/kv/put", r#"{"key":"Zm9v","value":"YmFy"}"#),
    ("/v3/kv/put", r#"{"key":"Zm9v","value":"YmFyMg==","prev_kv":true}"#),
    ("/v3/kv/put", r#"{"key":"Zm9v","value":"YmFyMw==","prevKv":true}"#),
    ("/v3/kv/put", r#"{"key":"YQ==","value":"MQ==","lease":"-4"}"#),
    ("/v3/kv/put", r#"{"key":"YQ==","value":"MQ==","ignore_value":true}"#),
    ("/v3/kv/range", r#"{"key":"Zm9v"}"#),
    (
        "/v3/kv/range",
        r#"{"key":"Zm9v","range_end":"Zm9w","limit":"1","sort_order":"DESCEND","sort_target":"MOD"}"#,
    ),
    ("/v3/kv/range", r#"{"key":"Zm9v","sort_order":2,"limit":1,"count_only":true}"#),
    ("/v3/kv/range", r#"{"key":"bm9wZQ=="}"#),
    ("/v3/kv/range", r#"{"key":"Zm9v","revision":"9999"}"#),
    ("/v3/kv/range", r#"{"key":"Zm9v","revision":2}"#),
    ("/v3/kv/range", r#"{"key":"Zm9v","limit":null,"serializable":null}"#),
    ("/v3/kv/range", r#"{"key":"Zm9v"} tail"#),
    ("/v3/kv/range", r#"{"key":"_-8="}"#),
    ("/v3/kv/range", "{}"),
    ("/v3/kv/range", ""),
    ("/v3/kv/range", r#"{"keyx":"Zm9v"}"#),
    ("/v3/kv/range", r#"{"key":"#),
    ("/v3beta/kv/range", r#"{"key":"Zm9v"}"#),
    ("/v3alpha/kv/range", r#"{"key":"Zm9v"}"#),
    ("/v3/kv/rag", "{}"),
    ("/v3/kv/range/", "{}"),
    (
        "/v3/kv/txn",
        r#"{"compare":[{"key":"Zm9v","target":"VALUE","result":"EQUAL","value":"YmFyMw=="}],
            "success":[{"requestPut":{"key":"azI=","value":"djI="}}],"failure":[{"request_range":{"key":"Zm9v"}}]}"#,
    ),
    (
        "/v3/kv/txn",
        r#"{"compare":[{"key":"Zm9v","target":"MOD","result":"GREATER","mod_revision":"99"}],
            "failure":[{"request_range":{"key":"Zm9v"}},{"request_delete_range":{"key":"azI=","prev_kv":true}}]}"#,
    ),
    ("/v3/kv/txn", r#"{"success":[{"requestPut":{"key":"YQ=="}},{"requestPut":{"key":"YQ=="}}]}"#),
    ("/v3/kv/txn", r#"{"success":[{"request_txn":{"success":[{"request_put":{"key":"Yg=="}}]}}]}"#),
    ("/v3/kv/txn", r#"{"success":[{}]}"#),
    ("/v3/kv/txn", r#"{"compare":[{}]}"#),
    ("/v3/kv/txn", "{}"),
    ("/v3/kv/txn", r#"{"success":[{"request_range":{"key":"Zm9v","serializable":true}}]}"#),
    (
        "/v3/kv/txn",
        r#"{"success":[{"request_put":{"key":"Yg=="}},{"request_delete_range":{"key":"YQ==","range_end":"AA=="}}]}"#,
    ),
    (
        "/v3/kv/txn",
        r#"{"success":[{"request_put":{"key":"Yg=="}},{"request_delete_range":{"key":"YQ==","range_end":"Yw=="}}]}"#,
    ),
    (
        "/v3/kv/txn",
        r#"{"success":[{"request_txn":{"success":[{"request_put":{"key":"Yg=="}}]}},
            {"request_txn":{"success":[{"request_delete_range":{"key":"Yg=="}}]}}]}"#,
    ),
    (
        "/v3/kv/txn",
        r#"{"success":[{"request_txn":{"success":[{"request_delete_range":{"key":"Yg=="}}]}},
            {"request_txn":{"success":[{"request_put":{"key":"Yg=="}}]}}]}"#,
    ),
    ("/v3/kv/deleterange", r#"{"key":"azI=","prev_kv":true}"#),
    ("/v3/kv/deleterange", r#"{"key":"AA==","range_end":"AA=="}"#),
    ("/v3/kv/compaction", r#"{"revision":"3"}"#),
    ("/v3/kv/compaction", r#"{"revision":"3"}"#),
    ("/v3/kv/compaction", r#"{"revision":"99"}"#),
    ("/v3/kv/compaction", r#"{"revision":"-1"}"#),
    ("/v3/kv/compaction", r#"{"revision":4,"physical":true}"#),
    ("/v3/kv/range", r#"{"key":"Zm9v","revision":"2"}"#),
    ("/v3/cluster/member/list", ""),
    ("/v3/cluster/member/list", r#"{"linearizable":true}"#),
    ("/v3/maintenance/status", ""),
    ("/v3/maintenance/alarm", r#"{"action":"GET"}"#),
    ("/v3/maintenance/hash", ""),
    ("/v3/maintenance/hashkv", "{}"),
    ("/v3/maintenance/hashkv", r#"{"revision":"2"}"#),
    ("/v3/maintenance/defragment", ""),
    ("/v3/maintenance/transfer-leadership", r#"{"targetID":"1"}"#),
];

#[test]
fn gateway() {
    let Some(pair) = Pair::start("gateway") else { return };
    if pair.etcd_version().starts_with("etcd Version: 3.4.") {
        crate::skip("gateway: that of etcd 3.4 words errors differently and lacks some paths");
        return;
    }
    let mut differences = Vec::new();
    let mut check = |args: &[&str], path: &str, body: &str| {
        let say = |endpoint: &str| {
            let url = format!("{endpoint}{path}");
            let answer = curl(&[args, &[&url]].concat(), body).stdout;
            let (body, code) = answer.rsplit_once('\n').expect("curl prints the code last");
            (mask_json(body), code.to_string())
        };
        let (theirs, ours) = (say(&pair.etcd.endpoint), say(&pair.ours.endpoint));
        if theirs != ours {
            differences.push(format!("{path} {body}\n  etcd: {theirs:?}\n  ours: {ours:?}"));
        }
    };
    for (path, body) in GATEWAY {
        check(&["-X", "POST", "-d", "@-"], path, body);
    }
    for (method, path) in [
        ("GET", "/v3/kv/range"),
        ("PUT", "/v3/kv/range"),
        ("OPTIONS", "/v3/kv/range"),
        ("OPTIONS", "/nope"),
        ("GET", "/"),
        ("GET", "/nope"),
        ("GET", "/v2/keys"),
        ("GET", "/health"),
        ("PUT", "/health"),
        ("GET", "/health?serializable=true"),
        ("GET", "/version"),
        ("POST", "/version"),
        ("GET", "/livez"),
        ("GET", "/livez?verbose"),
        ("GET", "/livez?verbose&exclude=serializable_read"),
        ("GET", "/livez/serializable_read"),
        ("GET", "/livez/nope"),
        ("GET", "/readyz"),
        ("GET", "/readyz/linearizable_read"),
        ("POST", "/readyz"),
    ] {
        check(&["-X", method], path, "");
    }
    assert!(differences.is_empty(), "{} differences:\n{}", differences.len(), differences.join("\n"));
}
