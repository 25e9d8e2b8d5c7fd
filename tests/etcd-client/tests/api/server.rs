//! Starts servers for tests.

use crate::held_port::HeldPort;
use etcd_client::{Client, ConnectOptions, Error};
use std::{
    env,
    fs::File,
    os::unix::process::CommandExt,
    path::PathBuf,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};
use tempfile::TempDir;

/// Environment variable with the path of the server's program.
const PROGRAM: &str = "ASSAY_SERVER_BIN";
/// Timeout for operations that do not depend on the clock.
pub const HANG: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_millis(20);

/// A cluster. Its processes end when this is dropped.
pub struct Cluster {
    processes: Vec<Child>,
    folder: TempDir,
    _ports: Vec<HeldPort>,
    pub endpoints: Vec<String>,
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for process in &mut self.processes {
            // Errors are ignored, because the process may have ended by itself.
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

fn program() -> PathBuf {
    let program = env::var_os(PROGRAM).map(PathBuf::from);
    program
        .unwrap_or_else(|| panic!("{PROGRAM} does not name a server's program, such as target/release/assay"))
}

impl Cluster {
    /// Starts this number of members, and waits until each answers.
    pub async fn start(members: usize) -> Cluster {
        let ports: Vec<HeldPort> = (0..2 * members).map(|_| HeldPort::any().expect("a free port")).collect();
        let urls: Vec<String> = ports.iter().map(|port| format!("http://{}", port.address())).collect();
        let (clients, peers) = urls.split_at(members);
        let named: Vec<String> = peers.iter().enumerate().map(|(n, url)| format!("m{n}={url}")).collect();
        let mut cluster = Cluster {
            processes: Vec::new(),
            folder: TempDir::new().expect("a temporary folder"),
            endpoints: clients.to_vec(),
            _ports: ports,
        };
        for (n, (client, peer)) in clients.iter().zip(peers).enumerate() {
            let place = |what: &str| cluster.folder.path().join(format!("m{n}.{what}"));
            let log = || File::create(place("log")).expect("a log file");
            // Under this name, `assay` runs as the server.
            let process = Command::new(program())
                .arg0("assay-server")
                .args(["--name", &format!("m{n}"), "--data-dir"])
                .arg(place("data"))
                .args(["--listen-client-urls", client, "--advertise-client-urls", client])
                .args(["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer])
                .args(["--initial-cluster", &named.join(","), "--initial-cluster-state", "new"])
                .env_clear()
                .stdout(Stdio::null())
                .stderr(log())
                .spawn();
            cluster.processes.push(process.expect("the server's program starts"));
        }
        for at in 0..members {
            let mut client = cluster.client(at).await;
            // A linearizable read succeeds once there is a leader.
            await_some("a leader", async || client.get("health", None).await.ok()).await;
        }
        cluster
    }

    pub async fn client(&self, at: usize) -> Client {
        let endpoint = &self.endpoints[at];
        await_some("a server that takes connections", async || Client::connect([endpoint], None).await.ok())
            .await
    }

    /// Creates a client of the first member that is logged in as this user.
    pub async fn client_as(&self, user: &str, password: &str) -> Result<Client, Error> {
        Client::connect(&self.endpoints[..1], Some(ConnectOptions::new().with_user(user, password))).await
    }
}

/// Starts a single member, with a client of it.
pub async fn one() -> (Cluster, Client) {
    let cluster = Cluster::start(1).await;
    let client = cluster.client(0).await;
    (cluster, client)
}

/// Repeats `ask` until it returns a value.
pub async fn await_some<T>(what: &str, mut ask: impl AsyncFnMut() -> Option<T>) -> T {
    let start = Instant::now();
    loop {
        if let Some(found) = ask().await {
            return found;
        }
        assert!(start.elapsed() < HANG, "{what} did not come");
        tokio::time::sleep(POLL).await;
    }
}

/// The gRPC error message of a failed call.
pub fn refusal<T: std::fmt::Debug>(outcome: Result<T, Error>) -> String {
    match outcome {
        Err(Error::GRpcStatus(status)) => status.message().to_owned(),
        other => panic!("a gRPC status was expected: {other:?}"),
    }
}
