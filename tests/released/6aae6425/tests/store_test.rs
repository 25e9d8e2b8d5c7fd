mod assay_cluster;

use assay_cluster::Cluster;
use serde_json::{Value, json};
use std::io::{self, BufRead, BufReader, Write};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

fn ask(address: SocketAddr, request: &str) -> io::Result<Value> {
    let mut connection = TcpStream::connect(address)?;
    connection.set_read_timeout(Some(Duration::from_secs(5)))?;
    writeln!(connection, "{request}")?;
    let mut line = String::new();
    BufReader::new(connection).read_line(&mut line)?;
    let value = line.strip_prefix("ok").ok_or_else(|| io::Error::other(format!("the answer is {line:?}")))?;
    Ok(value.trim().parse::<u64>().ok().into())
}

#[test]
fn isolated_replica_gives_no_stale_read() {
    let bug = format!("BUG={}", std::env::var("BUG").unwrap_or_default());
    let cluster = Cluster::start(&["--system-file", "store.toml", "--own-client", "--env", &bug]);
    // The history has the errors.
    let write = |node, key, value: u64| {
        let call = || ask(cluster.address(node), &format!("write {key} {value}"));
        let _ = cluster.record("write", Some(key), value.into(), node, call);
    };
    let read = |node, key| {
        let call = || ask(cluster.address(node), &format!("read {key}"));
        let _ = cluster.record("read", Some(key), Value::Null, node, call);
    };

    write("n1", "x", 1);
    cluster.perform(json!({"isolate": "n2"}));
    write("n1", "x", 2);
    read("n2", "x");
    cluster.perform(json!({"heal": "all"}));
    read("n3", "x");
    cluster.assert_valid();
}
