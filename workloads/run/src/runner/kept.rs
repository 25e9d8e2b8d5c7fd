//! `--keep-cluster`: a healed cluster that stays up after its run, for the store's own client.

use super::stop::Stop;
use checker::render::visible;
use cluster::testbed::Testbed;
use cluster::{ProcessState, netns};
use evidence::duration;
use report::shell::quote;
use std::any::Any;
use std::fs;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

pub struct Kept {
    pub testbed: Arc<Testbed>,
    /// The command of a client for each member; empty if the store names none.
    pub clients: Vec<String>,
    /// Has the tasks and proxies that the servers need.
    pub _owner: Arc<dyn Any + Send + Sync>,
}

impl Kept {
    /// Prints how to reach the nodes, and ends them after `time` or an interruption.
    pub async fn hold(self, time: Duration, stop: &Stop) {
        let outer = netns::outer_pid();
        let mut lines =
            vec![String::new(), format!("the cluster stays up for {}, healed:", duration::format(time))];
        let mut scripts = Vec::new();
        for node in self.testbed.nodes() {
            let entry = match (outer, self.testbed.pids(node.index).await.first()) {
                (Some(outer), Some(server)) => enter(outer, *server),
                _ => String::new(),
            };
            let way = match (self.testbed.state(node.index).await, self.clients.get(node.index.0)) {
                (ProcessState::Exited { .. }, _) => format!("has ended; see {}", node.log.display()),
                (_, Some(client)) if secrets::masked(client) != *client => match private_script(client) {
                    Ok(script) => {
                        let way = format!("{entry}sh {}", quote(&script.path().to_string_lossy()));
                        scripts.push(script);
                        way
                    }
                    Err(error) => format!("{entry}sh  # no script with the client's password: {error}"),
                },
                (_, Some(client)) if client.contains([';', '|', '&', '$']) => {
                    format!("{entry}sh -c {}", quote(client))
                }
                (_, Some(client)) => format!("{entry}{client}"),
                (_, None) => format!("{entry}sh  # the server is at {}", node.client_url),
            };
            lines.push(format!("  {}  {way}", node.name));
        }
        lines.push(format!("end it with Ctrl-C, or: kill {}", outer.unwrap_or(std::process::id())));
        print(&lines);
        let _ = tokio::time::timeout(time, stop.stopped()).await;
        print(&self.testbed.stop().await);
    }
}

/// A command that holds a password cannot be shown. Only its owner can read this file, which ends with the cluster.
fn private_script(command: &str) -> std::io::Result<tempfile::NamedTempFile> {
    let mut file = tempfile::NamedTempFile::new()?;
    writeln!(file, "{command}").map(|()| file)
}

/// Standard output may be JSON.
fn print(lines: &[String]) {
    for line in lines {
        let _ = writeln!(secrets::stderr(), "{}", visible(line));
    }
}

/// The start of a command that sees what a server sees. The outer process shares the run's mounts, which include the nodes' disks
/// and the `/proc` of the run's processes. The command must be one of these processes, or it would find no `/proc/self`.
fn enter(outer: u32, server: u32) -> String {
    // Only the machine's own user namespace maps more than one id.
    let has_own_users =
        fs::read_to_string("/proc/self/uid_map").is_ok_and(|map| map.trim_end().ends_with(" 1"));
    let user = if has_own_users { "-U --preserve-credentials " } else { "" };
    let spaces = format!("/proc/{outer}/root/proc/{server}/ns");
    format!("nsenter -t {outer} {user}-m -w --pid={spaces}/pid --net={spaces}/net ")
}
