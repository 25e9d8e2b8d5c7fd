//! A Rust program runs a request through the library.

use crate::support::program::{example, without_python};
use std::path::Path;
use std::time::Duration;
use workloads::report::{Conclusion, Results};
use workloads::request::{Failure, Nodes, Request};

/// Each node of the program has data of its own.
fn request(nodes: usize) -> Request {
    let mut request = Request::default();
    request.store.program = Some(example("single_node.py").into());
    request.hosts.nodes = Some(Nodes::Count(nodes));
    request.load.workload = Some("lin-kv".into());
    request.load.time_limit = Some(Duration::from_secs(2));
    request.load.deadline = Some(Duration::from_secs(20));
    request.faults.names = Some("none".into());
    request.seed = Some(1);
    request
}

fn run(request: &Request, out: &Path) -> Result<Results, Failure> {
    request.run(Path::new(env!("CARGO_BIN_EXE_assay")), out)
}

#[test]
fn request_gets_the_verdict_of_its_store() {
    if without_python() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let sound = run(&request(1), &folder.path().join("sound")).unwrap();
    assert_eq!(sound.verdict, Conclusion::Valid, "{:?}", sound.reasons);
    assert_eq!(run(&request(2), &folder.path().join("broken")).unwrap().verdict, Conclusion::Anomaly);
    let again = run(&request(2), &folder.path().join("sound")).unwrap_err();
    assert!(again.to_string().contains("not empty"), "{again}");
}

#[test]
fn request_reaches_a_child_that_moves_into_namespaces() {
    let mut request = Request::default();
    request.load.workload = Some("register".into());
    request.load.time_limit = Some(Duration::from_secs(1));
    request.faults.names = Some("none".into());
    let results = run(&request, &tempfile::tempdir().unwrap().path().join("out")).unwrap();
    assert!(results.workloads.iter().any(|workload| workload.name == "register"), "{:?}", results.reasons);
}

#[test]
fn wrong_request_is_refused_as_its_flags_would_be() {
    type Change = fn(&mut Request);
    let cases: [(Change, &str); 4] = [
        (|request| request.network.loss = 101, "--loss"),
        (|request| request.store.system_file = Some("store.toml".into()), "cannot be used with"),
        (|request| request.server.auth = true, "--auth does not apply"),
        (|request| request.load.workload = Some("echo,lin-kv".into()), "name one workload"),
    ];
    for (change, reason) in cases {
        let mut request = request(1);
        change(&mut request);
        let refusal = run(&request, &tempfile::tempdir().unwrap().path().join("out"));
        assert!(
            matches!(&refusal, Err(Failure::Usage(text)) if text.contains(reason)),
            "{reason}: {refusal:?}"
        );
    }
}
