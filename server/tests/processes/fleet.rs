//! Servers as local processes, and clients that record acknowledged writes.

use nix::sys::signal::Signal;
use server::held_port::HeldPort;
use server::proto::etcdserverpb::kv_client::KvClient;
use server::proto::etcdserverpb::maintenance_client::MaintenanceClient;
use server::proto::etcdserverpb::{PutRequest, RangeRequest, StatusRequest};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};
use tonic::transport::{Channel, Endpoint};

/// Timeout that no correct run reaches.
pub(crate) const PATIENCE: Duration = Duration::from_secs(60);

struct Process {
    client_url: String,
    peer_url: String,
    child: Option<Child>,
    /// Reserves the ports while the process does not run.
    _ports: [HeldPort; 2],
}

/// Servers named n0, n1, and so on, each with its own data directory and ports.
pub(crate) struct Fleet {
    dir: tempfile::TempDir,
    processes: Vec<Process>,
}

impl Fleet {
    /// Creates `count` servers without starting them.
    pub(crate) fn of(count: usize) -> Fleet {
        let process = |_| {
            let ports = [(); 2].map(|()| HeldPort::any().unwrap());
            let [client_url, peer_url] = ports.each_ref().map(|port| format!("http://{}", port.address()));
            Process { client_url, peer_url, child: None, _ports: ports }
        };
        let processes = (0..count).map(process).collect();
        Fleet { dir: tempfile::tempdir().unwrap(), processes }
    }

    /// Creates `count` servers with https peer URLs, without starting them.
    pub(crate) fn with_encrypted_peers(count: usize) -> Fleet {
        let mut fleet = Fleet::of(count);
        for process in &mut fleet.processes {
            process.peer_url = process.peer_url.replace("http://", "https://");
        }
        fleet
    }

    pub(crate) fn peer_url(&self, at: usize) -> &str {
        &self.processes[at].peer_url
    }

    pub(crate) fn client_url(&self, at: usize) -> &str {
        &self.processes[at].client_url
    }

    pub(crate) fn data_dir(&self, at: usize) -> PathBuf {
        self.dir.path().join(format!("n{at}"))
    }

    pub(crate) fn log(&self, at: usize) -> String {
        std::fs::read_to_string(self.log_file(at)).unwrap_or_default()
    }

    pub(crate) async fn wait_for_log(&self, at: usize, text: &str) {
        let begun = Instant::now();
        while !self.log(at).contains(text) {
            assert!(begun.elapsed() < PATIENCE, "n{at} never says {text:?}");
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }

    /// A directory for files of the test.
    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// Sends SIGTERM to a server, like a supervisor.
    pub(crate) fn terminate(&self, at: usize) {
        self.signal(at, Signal::SIGTERM);
    }

    /// Pauses a server (SIGSTOP): it does not respond, but its connections stay open.
    pub(crate) fn pause(&self, at: usize) {
        self.signal(at, Signal::SIGSTOP);
    }

    pub(crate) fn resume(&self, at: usize) {
        self.signal(at, Signal::SIGCONT);
    }

    fn signal(&self, at: usize, signal: Signal) {
        let child = self.processes[at].child.as_ref().unwrap();
        let pid = nix::unistd::Pid::from_raw(child.id().try_into().unwrap());
        nix::sys::signal::kill(pid, signal).unwrap();
    }

    fn log_file(&self, at: usize) -> PathBuf {
        self.dir.path().join(format!("n{at}.log"))
    }

    /// Starts a server as one of `members`, with additional flags. Its log is appended to.
    pub(crate) fn spawn(&mut self, at: usize, members: &[usize], more: &[&str]) {
        let members: Vec<String> =
            members.iter().map(|n| format!("n{n}={}", self.processes[*n].peer_url)).collect();
        let initial_cluster = format!("--initial-cluster={}", members.join(","));
        let more: Vec<&str> = [&initial_cluster[..]].into_iter().chain(more.iter().copied()).collect();
        self.spawn_with(at, &more);
    }

    /// Starts `members` as a cluster, and waits until each of them serves.
    pub(crate) async fn start_cluster(&mut self, members: &[usize], more: &[&str]) {
        for &at in members {
            self.spawn(at, members, more);
        }
        for &at in members {
            serves(self.channel(at)).await;
        }
    }

    /// Starts a server with its name, directory and URLs. Flags in `more` can override them.
    pub(crate) fn spawn_with(&mut self, at: usize, more: &[&str]) {
        self.spawn_as(Path::new(env!("CARGO_BIN_EXE_assay-server")), at, more);
    }

    /// Like [`spawn_with`](Self::spawn_with), with another program.
    pub(crate) fn spawn_as(&mut self, program: &Path, at: usize, more: &[&str]) {
        self.spawn_by(Command::new(program), at, more);
    }

    /// Like [`spawn_with`](Self::spawn_with), with a command that takes the flags.
    pub(crate) fn spawn_by(&mut self, mut command: Command, at: usize, more: &[&str]) {
        let log = std::fs::File::options().create(true).append(true).open(self.log_file(at)).unwrap();
        let process = &self.processes[at];
        let child = command
            .env_clear()
            .arg(format!("--name=n{at}"))
            .arg(format!("--data-dir={}", self.data_dir(at).display()))
            .arg(format!("--listen-client-urls={}", process.client_url))
            .arg(format!("--advertise-client-urls={}", process.client_url))
            .arg(format!("--listen-peer-urls={}", process.peer_url))
            .args(more)
            .stderr(log)
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        self.processes[at].child = Some(child);
    }

    /// Kills a server with SIGKILL, if it runs.
    pub(crate) fn kill(&mut self, at: usize) {
        if let Some(mut child) = self.processes[at].child.take() {
            child.kill().unwrap();
            child.wait().unwrap();
        }
    }

    /// Waits until a server exits by itself.
    pub(crate) async fn ends(&mut self, at: usize) -> ExitStatus {
        let mut child = self.processes[at].child.take().unwrap();
        let begun = Instant::now();
        loop {
            if let Some(status) = child.try_wait().unwrap() {
                return status;
            }
            if begun.elapsed() > PATIENCE {
                child.kill().unwrap();
                child.wait().unwrap();
                panic!("n{at} did not end\n{}", tail(&self.log_file(at)));
            }
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// A connection to a server, which is established on first use.
    pub(crate) fn channel(&self, at: usize) -> Channel {
        channel(&self.processes[at].client_url)
    }

    pub(crate) async fn leader(&self, among: &[usize]) -> usize {
        let begun = Instant::now();
        loop {
            for at in among {
                let status = MaintenanceClient::new(self.channel(*at)).status(StatusRequest {}).await;
                if let Ok(status) = status.map(tonic::Response::into_inner)
                    && status.leader != 0
                    && status.header.is_some_and(|header| header.member_id == status.leader)
                {
                    return *at;
                }
            }
            assert!(begun.elapsed() < PATIENCE, "nobody leads");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }
}

impl Drop for Fleet {
    fn drop(&mut self) {
        for at in 0..self.processes.len() {
            self.kill(at);
            if std::thread::panicking() {
                eprintln!("--- n{at}\n{}", tail(&self.log_file(at)));
            }
        }
    }
}

fn channel(url: &str) -> Channel {
    Endpoint::from_shared(url.to_string()).unwrap().timeout(Duration::from_secs(2)).connect_lazy()
}

fn tail(path: &Path) -> String {
    let text = std::fs::read_to_string(path).unwrap_or_default();
    let lines: Vec<&str> = text.lines().collect();
    lines[lines.len().saturating_sub(30)..].join("\n")
}

/// Waits until a member serves a linearizable read. Returns the time that this took.
pub(crate) async fn serves(channel: Channel) -> Duration {
    let begun = Instant::now();
    let mut kv = KvClient::new(channel);
    let read = RangeRequest { key: "k".into(), ..RangeRequest::default() };
    while let Err(error) = kv.range(read.clone()).await {
        assert!(begun.elapsed() < PATIENCE, "no linearizable read after {PATIENCE:?}: {error}");
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
    begun.elapsed()
}

/// Clients that write each key once, and record the acknowledged ones.
pub(crate) struct Writers {
    stop: Arc<AtomicBool>,
    urls: Arc<Mutex<Vec<String>>>,
    tasks: Vec<tokio::task::JoinHandle<Vec<String>>>,
}

impl Writers {
    /// Starts to write through the servers at `urls`. After an error, a writer switches to the next one.
    pub(crate) fn start(count: usize, urls: Vec<String>) -> Writers {
        let stop = Arc::new(AtomicBool::new(false));
        let urls = Arc::new(Mutex::new(urls));
        let tasks =
            (0..count).map(|writer| tokio::spawn(write(writer, urls.clone(), stop.clone()))).collect();
        Writers { stop, urls, tasks }
    }

    /// Continues through other servers.
    pub(crate) fn go_through(&self, urls: Vec<String>) {
        *self.urls.lock().unwrap() = urls;
    }

    /// Stops writing. Returns the acknowledged keys.
    pub(crate) async fn stop(self) -> Vec<String> {
        self.stop.store(true, Relaxed);
        let mut acknowledged = Vec::new();
        for task in self.tasks {
            acknowledged.extend(task.await.unwrap());
        }
        acknowledged
    }
}

async fn write(writer: usize, urls: Arc<Mutex<Vec<String>>>, stop: Arc<AtomicBool>) -> Vec<String> {
    let mut turn = writer;
    let mut channels: BTreeMap<String, Channel> = BTreeMap::new();
    let mut acknowledged = Vec::new();
    for n in 0.. {
        if stop.load(Relaxed) {
            break;
        }
        let url = {
            let urls = urls.lock().unwrap();
            urls[turn % urls.len()].clone()
        };
        let to = channels.entry(url).or_insert_with_key(|url| channel(url)).clone();
        let key = format!("w{writer}/{n:08}");
        let put = PutRequest { key: key.clone().into(), value: key.clone().into(), ..PutRequest::default() };
        match KvClient::new(to).put(put).await {
            Ok(_) => acknowledged.push(key),
            Err(_) => {
                turn += 1;
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        }
    }
    acknowledged
}

/// Checks that a server has all acknowledged keys.
pub(crate) async fn has_all(channel: Channel, acknowledged: &[String], who: &str) {
    serves(channel.clone()).await;
    let all = RangeRequest { key: "w".into(), range_end: "x".into(), ..RangeRequest::default() };
    let mut kv = KvClient::new(channel).max_decoding_message_size(1 << 30);
    let found = kv.range(all).await.unwrap().into_inner().kvs;
    let found: BTreeMap<_, _> = found.into_iter().map(|kv| (kv.key, kv.value)).collect();
    for key in acknowledged {
        let value = found.get(key.as_bytes()).map(|value| &value[..]);
        assert_eq!(value, Some(key.as_bytes()), "{who} has lost {key}");
    }
}
