//! Tests the server before it is ready to serve.

use super::*;
use crate::cli::Flags;
use crate::held_port::HeldPort;
use crate::net::{ImageSink, Network, Party, Receiver, Settings};
use crate::replica::PeerMessage;
use bytes::Bytes;
use clap::Parser as _;
use raft::types::{NodeId, SnapshotMeta};
use std::net::TcpListener;
use std::sync::mpsc;
use std::time::Duration;

/// Timeout that no correct run reaches.
const PATIENCE: Duration = Duration::from_secs(20);

/// A peer that does not answer questions until the test allows it.
struct Slow {
    asked: tokio::sync::mpsc::UnboundedSender<()>,
    answer: parking_lot::Mutex<mpsc::Receiver<()>>,
}

impl Receiver for Slow {
    fn messages(&self, _: NodeId, messages: &mut Vec<PeerMessage>) {
        messages.clear();
    }

    fn reachable(&self, _: NodeId) {}

    fn unreachable(&self, _: NodeId) {}

    fn image(&self, _: NodeId, _: SnapshotMeta) -> io::Result<Box<dyn ImageSink>> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn is_removed(&self, _: NodeId) -> bool {
        false
    }

    fn removed(&self, _: NodeId) {}

    fn question(&self, _: Option<NodeId>, _: Bytes) -> Bytes {
        self.asked.send(()).expect("the test waits");
        // An error means that the test is over.
        let _ = self.answer.lock().recv();
        Bytes::new()
    }

    fn image_sent(&self, _: NodeId, _: bool) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn server_can_be_stopped_before_it_is_ready() {
    let held = [(); 3].map(|()| HeldPort::any().expect("a free port"));
    let [client, peer, other] = held.each_ref().map(|port| format!("http://{}", port.address()));
    let listener = TcpListener::bind(held[2].address()).expect("a held port");
    let dir = tempfile::tempdir().expect("a folder");
    let flags = [
        "assay-server".to_string(),
        "--name=n1".into(),
        format!("--data-dir={}", dir.path().join("data").display()),
        format!("--listen-client-urls={client}"),
        format!("--listen-peer-urls={peer}"),
        format!("--initial-cluster=n1={peer},n2={other}"),
        "--initial-corrupt-check".into(),
    ];
    let config = Config::from_flags(&Flags::parse_from(flags)).expect("good flags");
    let roster = config.cluster.roster.clone();
    let node = *roster.members.keys().find(|id| **id != config.cluster.id).expect("two members");
    let (asked, mut was_asked) = tokio::sync::mpsc::unbounded_channel();
    let (answer, answers) = mpsc::channel();
    let own = Party { cluster: roster.cluster_id(), node };
    let (heartbeat, election) = (config.heartbeat, config.election);
    let slow = Arc::new(Slow { asked, answer: parking_lot::Mutex::new(answers) });
    let settings =
        Settings { own, heartbeat, election, tls: None, metrics: Arc::default(), connections_max: 256 };
    let network = Network::start(settings, vec![listener.into()], slow).expect("it starts");
    let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
    let running = tokio::spawn(run(config, async { stopped.await.unwrap_or_default() }));
    tokio::time::timeout(PATIENCE, was_asked.recv()).await.expect("it asks").expect("the peer lives");
    drop(stop);
    let ended = tokio::time::timeout(PATIENCE, running).await.expect("it stops at once").expect("no panic");
    assert!(ended.is_ok(), "in good order: {ended:?}");
    // Lets the thread of the question end.
    drop(answer);
    drop(network);
}
