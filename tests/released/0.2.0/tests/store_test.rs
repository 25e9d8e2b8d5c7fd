mod assay_cluster;

use assay_cluster::{Cluster, Failure, Operation};
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

fn ask(address: SocketAddr, request: &str) -> Result<Value, Failure> {
    let mut connection = TcpStream::connect(address).map_err(Failure::no_effect)?;
    connection.set_read_timeout(Some(Duration::from_secs(5))).expect("it is not zero");
    writeln!(connection, "{request}").map_err(Failure::unknown)?;
    let mut line = String::new();
    BufReader::new(connection).read_line(&mut line).map_err(Failure::unknown)?;
    let value = line.strip_prefix("ok").ok_or_else(|| Failure::unknown(format!("the answer is {line:?}")))?;
    Ok(value.split_whitespace().next().map(|number| number.parse::<u64>().expect("a number")).into())
}

#[test]
fn restarted_replica_gives_no_stale_read() {
    let bug = format!("BUG={}", std::env::var("BUG").unwrap_or_default());
    let cluster = Cluster::start(&["--system-file", "store.toml", "--own-client", "--env", &bug]);
    // The history has the failures.
    let write = |node, key, value: u64| {
        let call = || ask(cluster.address(node), &format!("write {key} {value}"));
        let _ = cluster.record(Operation::new("write", node).key(key).value(value), call);
    };
    let read = |node, key| {
        let call = || ask(cluster.address(node), &format!("read {key}"));
        let _ = cluster.record(Operation::new("read", node).key(key), call);
    };

    write("n1", "x", 1);
    cluster.perform(json!({"kill": "n2"}));
    write("n1", "x", 2);
    cluster.perform(json!({"heal": "all"}));
    read("n2", "x");
    read("n3", "x");
    cluster.assert_valid();
}
