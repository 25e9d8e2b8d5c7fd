//! Provokes the errors of etcd that the driver takes as proof that a request had no effect, and looks whether it had one.

use super::pair::{Pair, curl};
use etcd::driver::{Certainty, DriverError};
use serde_json::{Value, json};
use tonic::{Code, Status};

/// Sends a request to the JSON gateway. Returns the response, or the error as the driver would classify it.
fn call(endpoint: &str, token: &str, path: &str, body: &Value) -> Result<Value, DriverError> {
    let url = format!("{endpoint}/v3/{path}");
    let authorization = format!("Authorization: {token}");
    // The body goes through a pipe, since arguments are limited to 128 KiB.
    let output = curl(&[&url, "-H", &authorization, "--data-binary", "@-"], &body.to_string()).stdout;
    let (text, _http_status) = output.rsplit_once('\n').expect("curl adds the status");
    let response: Value = serde_json::from_str(text).unwrap_or_else(|_| panic!("{path}: {text}"));
    match (response["code"].as_i64(), response["message"].as_str()) {
        (Some(code), Some(message)) => {
            let code = Code::from_i32(i32::try_from(code).expect("a gRPC code"));
            Err(DriverError::from_status(&Status::new(code, message)))
        }
        _ => Ok(response),
    }
}

/// Base64 of `text`, as the gateway encodes keys and values.
fn bytes(text: &str) -> String {
    use base64::Engine as _;
    base64::engine::general_purpose::STANDARD.encode(text)
}

/// The number of changes so far, and all keys. Compaction and leases leave both as they are.
fn content(endpoint: &str, token: &str) -> Value {
    let all =
        call(endpoint, token, "kv/range", &json!({"key": "AA==", "range_end": "AA=="})).expect("a read");
    json!([all["header"]["revision"], all["kvs"]])
}

/// Each request must fail with its text, for certain, and leave the store as it was.
fn check(endpoint: &str, reader: &str, rows: Vec<(&str, &str, Value, &str)>) {
    for (token, path, body, text) in rows {
        let before = content(endpoint, reader);
        let error = call(endpoint, token, path, &body).expect_err(text);
        let shown = format!("{endpoint} {path}: {error}");
        assert!(error.to_string().contains(text), "{text:?}: {shown}");
        assert_eq!(error.certainty(), Certainty::Definite, "{shown}");
        assert_eq!(content(endpoint, reader), before, "{shown}");
    }
}

#[test]
fn definite_errors_leave_the_store_as_it_was() {
    let Some(pair) = Pair::start("definite_errors_leave_the_store_as_it_was") else { return };
    for endpoint in [&pair.etcd.endpoint, &pair.ours.endpoint] {
        let accepted = |path: &str, body: Value| call(endpoint, "", path, &body).expect(path);
        let k = bytes("k");
        let new = bytes("new");
        let value = bytes("v");
        for _ in 0..3 {
            accepted("kv/put", json!({"key": k, "value": value}));
        }
        accepted("kv/compaction", json!({"revision": 3}));
        accepted("lease/grant", json!({"ID": 7, "TTL": 1000}));
        let put = |key: &str| json!({"request_put": {"key": key, "value": value}});
        let twice = json!({"success": [put(&new), put(&new)]});
        let many = json!({"success": (0..129).map(|n| put(&bytes(&n.to_string()))).collect::<Vec<_>>()});
        let without_lease = json!({"request_put": {"key": bytes("other"), "value": value, "lease": 99}});
        let put_then_lease = json!({"success": [put(&new), {"request_txn": {"success": [without_lease]}}]});
        let put_then_old = json!({"success": [put(&new), {"request_range": {"key": k, "revision": 1}}]});
        let rows = vec![
            ("", "kv/put", json!({"value": value}), "key is not provided"),
            ("", "kv/put", json!({"key": k, "value": value, "ignore_value": true}), "value is provided"),
            ("", "kv/put", json!({"key": k, "lease": 7, "ignore_lease": true}), "lease is provided"),
            ("", "kv/put", json!({"key": new, "ignore_value": true}), "key not found"),
            ("", "kv/put", json!({"key": new, "lease": 99}), "requested lease not found"),
            (
                "",
                "kv/put",
                json!({"key": new, "value": bytes(&"x".repeat(1_600_000))}),
                "request is too large",
            ),
            ("", "kv/txn", twice, "duplicate key given in txn request"),
            ("", "kv/txn", many, "too many operations in txn request"),
            ("", "kv/txn", put_then_old, "required revision has been compacted"),
            ("", "kv/txn", put_then_lease, "requested lease not found"),
            ("", "kv/range", json!({"key": k, "revision": 1}), "required revision has been compacted"),
            ("", "kv/range", json!({"key": k, "revision": 99}), "required revision is a future revision"),
            ("", "kv/compaction", json!({"revision": 2}), "required revision has been compacted"),
            ("", "kv/compaction", json!({"revision": 99}), "required revision is a future revision"),
            ("", "lease/grant", json!({"ID": 7, "TTL": 5}), "lease already exists"),
            ("", "lease/grant", json!({"TTL": 9_000_000_001_i64}), "too large lease TTL"),
            ("", "lease/revoke", json!({"ID": 99}), "requested lease not found"),
            ("", "cluster/member/remove", json!({"ID": 99}), "member not found"),
            ("", "auth/authenticate", json!({"name": "a", "password": "b"}), "authentication is not enabled"),
            ("", "auth/user/get", json!({"name": "nobody"}), "user name not found"),
            ("", "auth/user/add", json!({"name": "", "password": "b"}), "user name is empty"),
        ];
        check(endpoint, "", rows);
        for name in ["root", "guest"] {
            accepted("auth/user/add", json!({"name": name, "password": "secret"}));
        }
        accepted("auth/role/add", json!({"name": "root"}));
        accepted("auth/user/grant", json!({"user": "root", "role": "root"}));
        accepted("auth/enable", json!({}));
        let log_in = |name: &str| {
            let answer = accepted("auth/authenticate", json!({"name": name, "password": "secret"}));
            answer["token"].as_str().expect("a token").to_owned()
        };
        let (root, guest) = (log_in("root"), log_in("guest"));
        let wrong = json!({"name": "guest", "password": "wrong"});
        let rows = vec![
            ("", "kv/put", json!({"key": new, "value": value}), "user name is empty"),
            (&guest, "kv/put", json!({"key": new, "value": value}), "permission denied"),
            ("made.up", "kv/put", json!({"key": new, "value": value}), "invalid auth token"),
            ("", "auth/authenticate", wrong, "authentication failed, invalid user ID or password"),
        ];
        check(endpoint, &root, rows);
    }
}
