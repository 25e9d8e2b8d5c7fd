//! A member protects itself and its data without any flag.

use crate::fleet::{Fleet, PATIENCE, serves};
use server::held_port::HeldPort;
use server::proto::etcdserverpb::PutRequest;
use server::proto::etcdserverpb::kv_client::KvClient;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Command;
use std::time::Instant;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

const PROGRAM: &str = env!("CARGO_BIN_EXE_assay-server");

/// A command that runs the server after these commands of a shell.
fn after(setup: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", &format!("{setup} && exec \"$0\" \"$@\""), PROGRAM]);
    command
}

async fn connect(url: &str) -> TcpStream {
    TcpStream::connect(url.trim_start_matches("http://")).await.unwrap()
}

/// The status of `/health`, or `None` if the member closes the connection.
async fn health(socket: &mut TcpStream, headers: &str) -> Option<String> {
    socket.write_all(format!("GET /health HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes()).await.ok()?;
    let mut start = [0; 12];
    socket.read_exact(&mut start).await.ok()?;
    Some(String::from_utf8_lossy(&start[9..]).into())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn floods_on_all_ports_leave_files_for_the_log() {
    const HARD_LIMIT: usize = 150;
    let mut fleet = Fleet::of(1);
    let metrics = HeldPort::any().unwrap();
    let metrics_url = format!("http://{}", metrics.address());
    let flags = [&format!("--listen-metrics-urls={metrics_url}")[..], "--snapshot-count=5"];
    fleet.spawn_by(after(&format!("ulimit -Sn 30 && ulimit -Hn {HARD_LIMIT}")), 0, &flags);
    let first = fleet.channel(0);
    serves(first.clone()).await;

    let mut flood = Vec::new();
    for url in [fleet.client_url(0), &metrics_url] {
        let mut served = 0;
        for _ in 0..HARD_LIMIT {
            let mut socket = connect(url).await;
            served += usize::from(health(&mut socket, "host: localhost").await.is_some());
            flood.push(socket);
        }
        assert!((4..HARD_LIMIT / 2).contains(&served), "{url} served {served} connections");
    }
    for _ in 0..HARD_LIMIT {
        flood.push(connect(fleet.peer_url(0)).await);
    }
    let images =
        || fs::read_dir(fleet.data_dir(0).join("images")).unwrap().map(|file| file.unwrap().path()).max();
    let before = images();
    let begun = Instant::now();
    while images() == before {
        assert!(begun.elapsed() < PATIENCE, "no image is written");
        KvClient::new(first.clone())
            .put(PutRequest { key: "k".into(), ..PutRequest::default() })
            .await
            .unwrap();
    }
    let log = fleet.log(0);
    assert!(log.contains("raise the hard limit") && !log.contains("Too many open files"), "{log}");
    drop(flood);
    serves(fleet.channel(0)).await;
}

#[tokio::test]
async fn limit_without_room_for_clients_is_refused() {
    let mut fleet = Fleet::of(1);
    fleet.spawn_by(after("ulimit -n 40"), 0, &[]);
    assert_eq!(fleet.ends(0).await.code(), Some(1));
    assert!(fleet.log(0).contains("the limit of open files is 40"), "{}", fleet.log(0));
}

#[tokio::test]
async fn backups_and_traces_are_private() {
    let mode = |path: &Path| fs::metadata(path).unwrap().permissions().mode() & 0o777;
    let mut fleet = Fleet::of(1);
    let [trace, backup] = ["trace", "backup.db"].map(|name| fleet.dir().join(name));
    // The second start continues a trace that everybody can read.
    for _ in 0..2 {
        fleet.kill(0);
        fleet.spawn_by(after("umask 0"), 0, &[&format!("--trace={}", trace.display())]);
        serves(fleet.channel(0)).await;
        assert_eq!(mode(&trace), 0o600);
        fs::set_permissions(&trace, Permissions::from_mode(0o644)).unwrap();
    }
    let saved =
        after("umask 0").args(["snapshot", "save", "--endpoints", fleet.client_url(0)]).arg(&backup).output();
    assert!(saved.as_ref().unwrap().status.success(), "{saved:?}");
    assert_eq!(mode(&backup), 0o600);
}

#[tokio::test]
async fn loopback_port_answers_only_known_hosts_and_origins() {
    let mut fleet = Fleet::of(1);
    fleet.spawn_with(0, &["--advertise-client-urls=http://n0.example:1", "--cors=https://app.example"]);
    serves(fleet.channel(0)).await;
    for (headers, want) in [
        ("host: n0.example:1", "200"),
        ("host: other.example:1", "421"),
        ("host: localhost\r\norigin: https://app.example", "200"),
        ("host: localhost\r\norigin: https://other.example", "403"),
    ] {
        let mut socket = connect(fleet.client_url(0)).await;
        let status = tokio::time::timeout(PATIENCE, health(&mut socket, headers)).await.unwrap();
        assert_eq!(status.as_deref(), Some(want), "{headers}");
    }
}
