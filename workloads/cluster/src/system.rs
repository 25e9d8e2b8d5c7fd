//! The systems under test: their programs, and how to start them.

use super::{ClusterError, Node, Tuning};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use std::{fmt, thread};

/// Time limit for a program to print its version.
const VERSION_TIMEOUT: Duration = Duration::from_secs(10);
const CATCH_UP_FLAG: &str = "snapshot-catchup-entries";
/// The first version of etcd without flags that begin with `experimental-` (etcd's pull request 19959). Version 3.6 accepts
/// the names with and without that prefix.
const WITHOUT_EXPERIMENTAL: [u32; 2] = [3, 7];

/// A system under test.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum System {
    /// Our own server.
    Assay {
        /// Path of `assay-server`, or of `assay`, which behaves like it if called by that name.
        program: PathBuf,
        /// Name of a bug to activate deliberately.
        plant: Option<String>,
    },
    /// Real etcd.
    Etcd {
        /// Folder with the program `etcd`.
        dir: PathBuf,
    },
}

/// Name by which `assay` must be called to run as the server.
pub const SERVER_ARGV0: &str = "assay-server";

impl fmt::Display for System {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            System::Assay { .. } => "assay",
            System::Etcd { .. } => "etcd",
        })
    }
}

impl System {
    /// The program that a node runs.
    pub fn program(&self) -> PathBuf {
        match self {
            System::Assay { program, .. } => program.clone(),
            System::Etcd { dir } => dir.join("etcd"),
        }
    }

    /// Asks the program for its version, such as `3.5.30`. Blocks until the program answers, for at most ten seconds.
    ///
    /// # Errors
    /// [`ClusterError::Program`] if it is missing, cannot be run, or prints something else.
    pub fn version(&self) -> Result<String, ClusterError> {
        self.version_after(&[])
    }

    /// Whether the program accepts [`Tuning::catch_up`]; etcd before 3.5.14 does not. Blocks like
    /// [`version`](Self::version).
    pub fn accepts_catch_up(&self) -> bool {
        match self {
            System::Assay { .. } => true,
            // etcd parses all flags before it prints its version.
            System::Etcd { .. } => self.version().is_ok_and(|version| {
                self.version_after(&[&format!("--{}{CATCH_UP_FLAG}=1", self.flag_prefix(&version))]).is_ok()
            }),
        }
    }

    /// The prefix that this version gives the flags that were experimental in etcd 3.5.
    fn flag_prefix(&self, version: &str) -> &'static str {
        let numbers = version.split('.').map_while(|number| number.parse::<u32>().ok());
        match self {
            System::Etcd { .. } if numbers.ge(WITHOUT_EXPERIMENTAL) => "",
            System::Etcd { .. } | System::Assay { .. } => "experimental-",
        }
    }

    fn version_after(&self, flags: &[&str]) -> Result<String, ClusterError> {
        let fault = |message: String| ClusterError::Program {
            program: self.program(),
            message,
            remedy: self.remedy(),
        };
        let mut command = self.command();
        command
            .args(flags)
            .arg("--version")
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut child = command.spawn().map_err(|e| fault(format!("cannot be run: {e}")))?;
        let start = Instant::now();
        while let Ok(None) = child.try_wait() {
            if start.elapsed() > VERSION_TIMEOUT {
                // An error means that it has just ended by itself.
                let _ = child.kill();
                let _ = child.wait();
                return Err(fault(format!("--version takes longer than {} s", VERSION_TIMEOUT.as_secs())));
            }
            thread::sleep(Duration::from_millis(2));
        }
        let output = child.wait_with_output().map_err(|e| fault(format!("--version cannot be read: {e}")))?;
        if !output.status.success() {
            let said = String::from_utf8_lossy(&output.stderr);
            return Err(fault(format!("--version ended with {}: {}", output.status, said.trim())));
        }
        let text = String::from_utf8_lossy(&output.stdout);
        version_in(&text)
            .ok_or_else(|| fault(format!("--version says {:?} instead of a version", text.trim())))
    }

    fn remedy(&self) -> String {
        match self {
            System::Assay { .. } => "give the path of a program built from this repository".to_owned(),
            System::Etcd { dir } => format!(
                "put a release of etcd that runs on this machine into {}, or name another folder",
                dir.display()
            ),
        }
    }

    /// The program's command, without the caller's settings in its environment.
    fn command(&self) -> Command {
        let mut command = Command::new(self.program());
        match self {
            System::Assay { .. } => {
                use std::os::unix::process::CommandExt;
                command.arg0(SERVER_ARGV0);
            }
            System::Etcd { .. } => {}
        }
        // Both systems read ETCD_* variables, which would silently change their configuration.
        for (name, _) in std::env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"ETCD"))
        {
            command.env_remove(name);
        }
        command
    }

    /// The command that runs `node` as a member of the cluster `token` with the members `nodes`. An existing data
    /// directory takes precedence over these.
    ///
    /// If `joins` is set, the cluster already exists, and the node has been added to it.
    ///
    /// Blocks like [`version`](Self::version) if `tuning` needs a flag of etcd whose name depends on the version.
    pub fn node_command(
        &self,
        node: &Node,
        nodes: &[Node],
        token: &str,
        tuning: &Tuning,
        joins: bool,
    ) -> Command {
        let depends = matches!(self, System::Etcd { .. })
            && (tuning.catch_up.is_some()
                || tuning.progress_interval.is_some()
                || tuning.compaction_batch.is_some());
        // A program that cannot tell its version fails at its start, with a better message.
        let version = if depends { self.version().unwrap_or_default() } else { String::new() };
        self.node_command_for(&version, node, nodes, token, tuning, joins)
    }

    /// Like [`node_command`](Self::node_command), for a program whose version is known.
    pub fn node_command_for(
        &self,
        version: &str,
        node: &Node,
        nodes: &[Node],
        token: &str,
        tuning: &Tuning,
        joins: bool,
    ) -> Command {
        let renamed = |name: &str| format!("{}{name}", self.flag_prefix(version));
        let members: Vec<String> = nodes.iter().map(|n| format!("{}={}", n.name, n.peer_url)).collect();
        let mut command = self.command();
        // etcd would reach its peers through a proxy. Go takes `*` for all hosts, also within a list.
        command.envs(crate::proxies::bypass(&["*".to_owned()]));
        let mut flag = |name: &str, value: &str| {
            command.arg(format!("--{name}={value}"));
        };
        flag("name", &node.name);
        flag("listen-client-urls", &node.client_url);
        flag("advertise-client-urls", &node.client_url);
        flag("listen-peer-urls", &node.peer_listen_url);
        flag("initial-advertise-peer-urls", &node.peer_url);
        flag("initial-cluster", &members.join(","));
        flag("initial-cluster-state", if joins { "existing" } else { "new" });
        flag("initial-cluster-token", token);
        flag("heartbeat-interval", &tuning.heartbeat.as_millis().to_string());
        flag("election-timeout", &tuning.election.as_millis().to_string());
        if let Some(count) = tuning.snapshot_count {
            flag("snapshot-count", &count.to_string());
        }
        if let Some(entries) = tuning.catch_up {
            flag(&renamed(CATCH_UP_FLAG), &entries.to_string());
        }
        if let Some(interval) = tuning.progress_interval {
            let interval = format!("{}ms", interval.as_millis());
            flag(&renamed("watch-progress-notify-interval"), &interval);
        }
        if let Some(cost) = tuning.bcrypt_cost {
            flag("bcrypt-cost", &cost.to_string());
        }
        match self {
            System::Assay { plant, .. } => {
                if let Some(plant) = plant {
                    flag("plant", plant);
                }
                if tuning.trace {
                    flag("trace", &node.log.with_extension("trace").display().to_string());
                }
            }
            System::Etcd { .. } => {
                // These settings determine how many applied changes wait in memory until the backend writes them.
                if let Some(interval) = tuning.batch_interval {
                    flag("backend-batch-interval", &format!("{}ms", interval.as_millis()));
                }
                if let Some(limit) = tuning.batch_limit {
                    flag("backend-batch-limit", &limit.to_string());
                }
                if let Some(batch) = tuning.compaction_batch {
                    flag(&renamed("compaction-batch-limit"), &batch.to_string());
                }
                if let Some(pre_vote) = tuning.pre_vote {
                    flag("pre-vote", &pre_vote.to_string());
                }
            }
        }
        command.arg("--data-dir").arg(&node.data);
        command
    }
}

/// Extracts the version from the output of `--version`, such as `etcd Version: 3.5.30`. It is the first word that
/// starts with a digit. For our own server, it is in a separate line, because the first line is the etcd version that
/// it emulates.
pub fn version_in(text: &str) -> Option<String> {
    let own = text.lines().find(|line| line.starts_with(SERVER_ARGV0));
    let mut words = own.or(text.lines().next())?.split_whitespace();
    words.find(|word| word.starts_with(|c: char| c.is_ascii_digit())).map(str::to_owned)
}

/// The folder of etcd's programs, given either this folder or the path of the program `etcd`.
pub fn etcd_dir(path: &Path) -> PathBuf {
    match path.file_name() {
        Some(name) if name == "etcd" && path.is_file() => {
            path.parent().unwrap_or(Path::new(".")).to_path_buf()
        }
        _ => path.to_path_buf(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::NodeIndex;

    #[test]
    fn a_version_is_found_in_what_programs_print() {
        for (text, version) in [
            ("etcd Version: 3.5.30\nGit SHA: 1\nGo Version: go1.22\n", Some("3.5.30")),
            ("etcd Version: 3.5.30\nassay-server Version: 0.1.0\n", Some("0.1.0")),
            ("assay-server 0.1.0\n", Some("0.1.0")),
            ("Git SHA: none\n3.5.30", None),
            ("", None),
        ] {
            assert_eq!(version_in(text).as_deref(), version, "{text:?}");
        }
    }

    fn node(number: usize) -> Node {
        let name = format!("n{number}");
        Node {
            index: NodeIndex(number - 1),
            client_url: format!("http://127.0.0.1:{number}"),
            peer_url: format!("http://127.0.0.1:1{number}"),
            peer_listen_url: format!("http://127.0.0.1:2{number}"),
            log: PathBuf::from(format!("{name}.log")),
            data: PathBuf::from(format!("{name}.data")),
            name,
        }
    }

    #[test]
    fn etcd_has_no_experimental_flags_from_3_7_on() {
        let (etcd, nodes) = (System::Etcd { dir: "bin".into() }, [node(1)]);
        let progress_interval = Some(Duration::from_secs(1));
        let tuning =
            Tuning { catch_up: Some(7), compaction_batch: Some(9), progress_interval, ..Tuning::default() };
        for (version, want) in
            [("3.4.0", 3), ("3.6.11", 3), ("3.7.0-alpha.0", 0), ("3.10.1", 0), ("4.0.0", 0)]
        {
            let command = etcd.node_command_for(version, &nodes[0], &nodes, "token", &tuning, false);
            let old = command.get_args().filter(|word| word.to_string_lossy().starts_with("--experimental-"));
            assert_eq!(old.count(), want, "{version}");
        }
    }

    #[test]
    fn members_know_the_same_peer_addresses() {
        let nodes = [node(1), node(2)];
        let assay = System::Assay { program: "assay".into(), plant: Some("stale-read".to_owned()) };
        let tuning = Tuning { snapshot_count: Some(50), catch_up: Some(7), ..Tuning::default() };
        let command = assay.node_command(&nodes[1], &nodes, "token", &tuning, false);
        let words: Vec<_> = command.get_args().map(|word| word.to_string_lossy().into_owned()).collect();
        for word in [
            "--name=n2",
            "--listen-peer-urls=http://127.0.0.1:22",
            "--initial-advertise-peer-urls=http://127.0.0.1:12",
            "--initial-cluster=n1=http://127.0.0.1:11,n2=http://127.0.0.1:12",
            "--initial-cluster-token=token",
            "--heartbeat-interval=100",
            "--election-timeout=1000",
            "--snapshot-count=50",
            "--experimental-snapshot-catchup-entries=7",
            "--plant=stale-read",
            "n2.data",
        ] {
            assert!(words.iter().any(|given| given == word), "no {word} in {words:?}");
        }
        let etcd = System::Etcd { dir: "bin".into() };
        let command = etcd.node_command(&nodes[0], &nodes, "token", &Tuning::default(), true);
        assert_eq!(command.get_program(), "bin/etcd");
        assert!(!command.get_args().any(|word| word.to_string_lossy().starts_with("--plant")));
    }
}
