//! Starts a real etcd and our own server, sends the same commands to both, and makes the results comparable.
//!
//! Store-specific values (ids, terms, sizes, times) are masked. Everything else must be equal.

use clap::Parser as _;
use serde_json::Value;
use server::cli::Flags;
use server::config::Config;
use server::held_port::HeldPort;
use std::env;
use std::fs::File;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, ExitCode, Stdio};
use std::sync::mpsc::{self, Receiver};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use tokio::runtime::Runtime;
use tokio::sync::oneshot;

/// Environment variable with the folder of `etcd` and `etcdctl`.
const BIN: &str = "ASSAY_ETCD_BIN";

const START_MAX: Duration = Duration::from_secs(30);

const LINE_MAX: Duration = Duration::from_secs(30);

/// Names of store-specific fields, at any place in a JSON document.
const OWN: &[&str] = &[
    "cluster_id",
    "member_id",
    "raft_term",
    "leader",
    "raftIndex",
    "raftAppliedIndex",
    "raftTerm",
    "dbSize",
    "dbSizeInUse",
    "hash",
    "ID",
    "Endpoint",
    "endpoint",
    "peerURLs",
    "clientURLs",
    "took",
    "etcdserver",
    "etcdcluster",
    "name",
];

/// Both servers, and the folder of the programs.
pub(crate) struct Pair {
    bin: PathBuf,
    pub etcd: Etcd,
    pub ours: Ours,
}

/// A real single-member etcd. It ends when dropped.
pub(crate) struct Etcd {
    process: Child,
    data: TempDir,
    pub endpoint: String,
    _ports: [HeldPort; 2],
}

/// Our own server, with a single member within this process. It stops when dropped.
pub(crate) struct Ours {
    stop: Option<oneshot::Sender<()>>,
    running: Option<JoinHandle<()>>,
    _data: TempDir,
    pub endpoint: String,
    _ports: [HeldPort; 2],
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Outcome {
    pub ok: bool,
    pub stdout: String,
    pub stderr: String,
}

/// A running program whose output is read line by line. It ends when dropped.
pub(crate) struct Held {
    child: Child,
    input: Option<ChildStdin>,
    lines: Receiver<String>,
}

impl Held {
    /// Takes over a program whose input and output are pipes.
    pub(crate) fn of(mut child: Child) -> Held {
        let input = child.stdin.take();
        let output = BufReader::new(child.stdout.take().expect("a pipe"));
        let (sender, lines) = mpsc::channel();
        thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                if sender.send(line).is_err() {
                    break;
                }
            }
        });
        Held { child, input, lines }
    }

    pub(crate) fn line(&self) -> String {
        self.lines.recv_timeout(LINE_MAX).expect("a line in time")
    }

    /// Writes to its standard input.
    pub(crate) fn types(&mut self, text: &str) {
        self.input.as_mut().expect("it listens").write_all(text.as_bytes()).expect("it reads");
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        // An error means that it has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Pair {
    /// Starts both servers. Without a real etcd there is no comparison, so this prints a message and returns `None`.
    pub(crate) fn start(test: &str) -> Option<Pair> {
        Pair::start_with(test, &[])
    }

    /// Like [`Pair::start`], with additional flags for both.
    pub(crate) fn start_with(test: &str, more: &[&str]) -> Option<Pair> {
        let Some(bin) = bin() else {
            crate::skip(&format!("{test}: {BIN} does not name a folder with etcd and etcdctl"));
            return None;
        };
        Some(Pair { etcd: Etcd::start(&bin, more), ours: Ours::start(more), bin })
    }

    pub(crate) fn is_3_4() -> bool {
        bin().is_some_and(|bin| version(&bin).contains("etcd Version: 3.4."))
    }

    pub(crate) fn etcd_version(&self) -> String {
        version(&self.bin)
    }

    pub(crate) fn etcdctl(&self, endpoint: &str, args: &[&str], stdin: &str) -> Outcome {
        run(&mut self.command(endpoint, args), stdin)
    }

    /// Runs a command on files, with etcdutl, or with etcdctl in releases without etcdutl.
    pub(crate) fn offline(&self, args: &[&str]) -> Outcome {
        let program =
            ["etcdutl", "etcdctl"].map(|name| self.bin.join(name)).into_iter().find(|path| path.exists());
        run(Command::new(program.expect("one of them")).env("ETCDCTL_API", "3").args(args), "")
    }

    /// Starts an etcdctl command that runs until it is stopped.
    pub(crate) fn hold(&self, endpoint: &str, args: &[&str]) -> Child {
        let mut command = self.command(endpoint, args);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
        command.spawn().expect("etcdctl starts")
    }

    fn command(&self, endpoint: &str, args: &[&str]) -> Command {
        let mut command = Command::new(self.bin.join("etcdctl"));
        command.env_clear().env("ETCDCTL_API", "3").env("PATH", env::var_os("PATH").unwrap_or_default());
        command.arg(format!("--endpoints={endpoint}")).args(args);
        command
    }
}

fn bin() -> Option<PathBuf> {
    env::var_os(BIN).map(PathBuf::from)
}

pub(crate) fn etcdctl_help() -> Option<String> {
    let mut command = Command::new(bin()?.join("etcdctl"));
    Some(run(command.env("ETCDCTL_API", "3").arg("--help"), "").stdout)
}

fn version(bin: &Path) -> String {
    run(Command::new(bin.join("etcd")).arg("--version"), "").stdout
}

/// The flags of a single member, which are the same for both servers.
fn flags(data: &TempDir, ports: &[HeldPort; 2]) -> ([String; 14], String) {
    let [client, peer] = ports.each_ref().map(|port| format!("http://{}", port.address()));
    let folder = data.path().join("data").display().to_string();
    let cluster = format!("default={peer}");
    let flags = [
        ("--data-dir", &folder),
        ("--listen-client-urls", &client),
        ("--advertise-client-urls", &client),
        ("--listen-peer-urls", &peer),
        ("--initial-advertise-peer-urls", &peer),
        ("--initial-cluster", &cluster),
        // The default of etcd.
        ("--cors", &"*".to_owned()),
    ];
    let mut flags = flags.iter().flat_map(|(flag, value)| [flag.to_string(), value.to_string()]);
    (std::array::from_fn(|_| flags.next().expect("fourteen words")), client)
}

impl Etcd {
    /// Starts a real etcd alone. Returns it with its version, or `None` if it is not installed.
    pub(crate) fn alone() -> Option<(Etcd, String)> {
        let Some(bin) = bin() else {
            crate::skip(&format!("{BIN} does not name a folder with etcd and etcdctl"));
            return None;
        };
        Some((Etcd::start(&bin, &[]), version(&bin)))
    }

    fn start(bin: &Path, more: &[&str]) -> Etcd {
        Etcd::start_after(bin, more, |_| {})
    }

    /// Creates a single-member cluster from a backup, with etcd's own program.
    pub(crate) fn restored(pair: &Pair, backup: &Path) -> Etcd {
        Etcd::start_after(&pair.bin, &[], |flags| {
            let args = restore_args(backup, flags);
            let outcome = pair.offline(&args.iter().map(String::as_str).collect::<Vec<_>>());
            assert!(outcome.ok, "{args:?}: {outcome:?}");
        })
    }

    /// Shuts it down, and returns the content of its database file.
    pub(crate) fn database(&mut self) -> Vec<u8> {
        let told = Command::new("kill").arg(self.process.id().to_string()).status().expect("kill starts");
        assert!(told.success(), "it runs");
        self.process.wait().expect("it ends");
        std::fs::read(self.data.path().join("data/member/snap/db")).expect("its file")
    }

    /// `prepare` is called with the flags before the start.
    fn start_after(bin: &Path, more: &[&str], prepare: impl FnOnce(&[String])) -> Etcd {
        let data = TempDir::new().expect("a temporary folder");
        let ports = held_ports();
        let (flags, endpoint) = flags(&data, &ports);
        prepare(&flags);
        let log = File::create(data.path().join("log")).expect("a log file");
        let mut command = Command::new(bin.join("etcd"));
        command.env_clear().args(flags).args(more).stdout(Stdio::null()).stderr(log);
        let process = command.spawn().expect("etcd starts");
        let etcd = Etcd { process, data, endpoint, _ports: ports };
        await_health(&etcd.endpoint);
        etcd
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        // Errors are ignored, because the process may have ended by itself.
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

impl Ours {
    pub(crate) fn start(more: &[&str]) -> Ours {
        Ours::start_after(more, |_| {})
    }

    /// Creates a single-member cluster from a backup. `more` contains additional flags of the restore command.
    pub(crate) fn restored(backup: &Path, more: &[&str]) -> Ours {
        Ours::start_after(&[], |flags| {
            let args =
                restore_args(backup, flags).into_iter().chain(more.iter().map(|flag| flag.to_string()));
            let ended = server::cli::main(["assay-server".into()].into_iter().chain(args.map(Into::into)));
            assert_eq!(format!("{ended:?}"), format!("{:?}", ExitCode::SUCCESS));
        })
    }

    fn start_after(more: &[&str], prepare: impl FnOnce(&[String])) -> Ours {
        let data = TempDir::new().expect("a temporary folder");
        let ports = held_ports();
        let (flags, endpoint) = flags(&data, &ports);
        prepare(&flags);
        let flags = ["assay-server".to_string()]
            .into_iter()
            .chain(flags)
            .chain(more.iter().map(|flag| flag.to_string()));
        let flags = Flags::try_parse_from(flags);
        let config = Config::from_flags(&flags.expect("flags that parse")).expect("flags that fit");
        let (stop, stopped) = oneshot::channel::<()>();
        let running = thread::spawn(move || {
            // Dropping the sender also stops it.
            let shutdown = async { stopped.await.unwrap_or_default() };
            let runtime = Runtime::new().expect("a runtime");
            runtime.block_on(server::run(config, shutdown)).expect("the server runs until it is stopped");
        });
        let ours = Ours { stop: Some(stop), running: Some(running), _data: data, endpoint, _ports: ports };
        await_health(&ours.endpoint);
        ours
    }
}

impl Drop for Ours {
    fn drop(&mut self) {
        drop(self.stop.take());
        let ended = self.running.take().map(JoinHandle::join);
        if !thread::panicking() {
            ended.expect("dropped once").expect("the server stops in good order");
        }
    }
}

/// Arguments for restoring a backup into the data directory of a member with these flags.
fn restore_args(backup: &Path, flags: &[String]) -> Vec<String> {
    let known = ["--data-dir", "--initial-cluster", "--initial-advertise-peer-urls"];
    let kept = flags.chunks(2).filter(|flag| known.contains(&&flag[0][..])).flatten().cloned();
    ["snapshot".to_string(), "restore".into(), backup.display().to_string()].into_iter().chain(kept).collect()
}

/// Ports for clients and for peers.
fn held_ports() -> [HeldPort; 2] {
    [(); 2].map(|()| HeldPort::any().expect("a free port"))
}

fn await_health(endpoint: &str) {
    let deadline = Instant::now() + START_MAX;
    while !health(endpoint).is_ok_and(|health| health.contains("\"true\"")) {
        assert!(Instant::now() < deadline, "{endpoint} is not healthy after {START_MAX:?}");
        thread::sleep(Duration::from_millis(50));
    }
}

/// Requests the health of a store without an external program.
fn health(endpoint: &str) -> io::Result<String> {
    let mut socket = TcpStream::connect(endpoint.trim_start_matches("http://"))?;
    socket.write_all(b"GET /health HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n")?;
    let mut answer = String::new();
    socket.read_to_string(&mut answer)?;
    Ok(answer)
}

/// Starts a curl command that posts a body, and reads the response until it is stopped.
pub(crate) fn follow(url: &str, body: &str) -> Held {
    let mut command = Command::new("curl");
    command.env_clear().args(["-sN", "-d", body, url]);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null());
    Held::of(command.spawn().expect("curl starts"))
}

/// Runs curl. Its output ends with the HTTP status code.
pub(crate) fn curl(args: &[&str], stdin: &str) -> Outcome {
    let mut command = Command::new("curl");
    command.env_clear().args(["-s", "-m", "10", "-w", "\n%{http_code}"]).args(args);
    run(&mut command, stdin)
}

fn run(command: &mut Command, stdin: &str) -> Outcome {
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap_or_else(|error| panic!("{command:?} does not start: {error}"));
    let mut input = child.stdin.take().expect("a pipe");
    let text = stdin.to_string();
    // Written by a separate thread, because the program may block on its output while it still has input to read. A
    // program that does not read its input is no error.
    let writer = thread::spawn(move || drop(input.write_all(text.as_bytes())));
    let output = child.wait_with_output().expect("the program ends");
    writer.join().expect("the input is written");
    Outcome {
        ok: output.status.success(),
        stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
        stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
    }
}

/// Masks all store-specific values of a JSON document. Missing and empty lists are treated as equal. In an error
/// response, the field that repeats the message is ignored.
pub(crate) fn mask_json(text: &str) -> String {
    let Ok(mut value) = serde_json::from_str::<Value>(text) else { return text.to_string() };
    mask(&mut value);
    value.to_string()
}

fn mask(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            if fields.get("error").is_some() && fields.get("error") == fields.get("message") {
                fields.remove("error");
            }
            // etcd has them since 3.6. The semantics tests cover them.
            for name in ["dbSizeQuota", "downgradeInfo", "storageVersion"] {
                fields.remove(name);
            }
            for (name, field) in fields.iter_mut() {
                // A release number has dots. The version of a key has none, and is not masked.
                let is_release = name == "version" && field.as_str().is_some_and(|text| text.contains('.'));
                if OWN.contains(&name.as_str()) || is_release {
                    *field = Value::from("#");
                } else {
                    mask(field);
                }
            }
        }
        Value::Array(items) => items.iter_mut().for_each(mask),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Masks every word with a digit in a table or list, and normalizes the width of columns.
pub(crate) fn mask_words(text: &str) -> String {
    let mask = |word: &str| {
        let rule = word.chars().all(|c| {
            "-+\u{2500}\u{250c}\u{252c}\u{2510}\u{251c}\u{253c}\u{2524}\u{2514}\u{2534}\u{2518}".contains(c)
        });
        let own = word.chars().any(|c| c.is_ascii_digit())
            || ["kB", "MB", "B"].contains(&word.trim_end_matches(','));
        if rule {
            "-".to_string()
        } else if own {
            "#".to_string()
        } else {
            word.to_string()
        }
    };
    let line = |line: &str| {
        let mut words: Vec<String> = line.split_whitespace().map(mask).collect();
        words.dedup_by(|a, b| a == "#" && b == "#");
        words.join(" ")
    };
    text.lines().map(line).collect::<Vec<_>>().join("\n")
}

/// The error message of a program, without its log output.
pub(crate) fn complaint(stderr: &str) -> String {
    let lines = stderr.lines().filter(|line| !line.starts_with('{') && !line.is_empty());
    lines.collect::<Vec<_>>().join("\n")
}

/// Asserts that the transcripts of etcd and of our server are equal, and longer than `lines_min`.
pub(crate) fn assert_alike(theirs: &[String], ours: &[String], lines_min: usize) {
    let differing = theirs.iter().zip(ours).enumerate().filter(|(_, (theirs, ours))| theirs != ours);
    let shown: String = differing
        .map(|(at, (theirs, ours))| format!("\nline {at}\n  etcd: {theirs}\n  ours: {ours}"))
        .collect();
    assert!(shown.is_empty(), "differences:{shown}");
    assert_eq!(theirs.len(), ours.len(), "the lines of etcd, and ours");
    assert!(theirs.len() > lines_min, "the script ran");
}
