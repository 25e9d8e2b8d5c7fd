//! Holds a server at a call to its disk, at a send, or at a connection to a peer.

use super::Kinds;
use super::names::patterns;
use crate::linux::subnet::address;
use crate::testbed::{CREATIONS, RENAMES, SENDS, SYNCS, TRUNCATIONS, Testbed, UNLINKS, WRITES};
use crate::{Armed, ClusterError, NodeIndex};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use supervisor::{Action, Failpoint};
use tokio::time::sleep;

/// The thread is held meanwhile, so this only bounds how long the other threads of its server go on.
const POLL: Duration = Duration::from_millis(5);
const CONNECT: &str = "connect";
/// The name of a socket in /proc, without its inode.
const SOCKET: &str = "socket";

/// A kind of system calls that change a file in a node's data folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DiskCall {
    pub name: &'static str,
    calls: &'static str,
}

impl DiskCall {
    pub const ALL: [DiskCall; 6] = [
        DiskCall { name: "write", calls: WRITES },
        DiskCall { name: "sync", calls: SYNCS },
        DiskCall { name: "rename", calls: RENAMES },
        DiskCall { name: "unlink", calls: UNLINKS },
        DiskCall { name: "truncate", calls: TRUNCATIONS },
        DiskCall { name: "create", calls: CREATIONS },
    ];

    /// Splits the report of a tracer, such as `fdatasync(/data/wal)`, into the kind of the call and its file.
    pub fn of_report(report: &str) -> Option<(DiskCall, &Path)> {
        let (call, file) = report.strip_suffix(')')?.split_once('(')?;
        let kind = DiskCall::ALL.into_iter().find(|kind| kind.calls.split(',').any(|name| name == call))?;
        Some((kind, Path::new(file)))
    }

    pub(crate) fn names(self) -> impl Iterator<Item = String> {
        self.calls.split(',').map(str::to_owned)
    }
}

/// The calls at which a server is held.
pub(super) enum Calls<'a> {
    /// `file` is a shell pattern for the end of the path.
    Disk {
        call: DiskCall,
        file: Option<&'a str>,
    },
    Send,
    Connect {
        peers: &'a [NodeIndex],
    },
}

/// A tracer on each of some nodes.
pub(super) struct Tracers(Vec<(NodeIndex, Armed)>);

impl Tracers {
    pub(super) async fn attach(
        testbed: &Testbed,
        nodes: &[NodeIndex],
        calls: Calls<'_>,
        is_after: bool,
        nth: u32,
    ) -> Result<Tracers, ClusterError> {
        let mut tracers = Vec::new();
        for &node in nodes {
            if !testbed.hosts().has_virtual_time() && testbed.pids(node).await.is_empty() {
                continue;
            }
            let mut failpoint = Failpoint {
                host: address(node),
                calls: vec![CONNECT.to_owned()],
                files: Vec::new(),
                pattern: None,
                except: Vec::new(),
                reported: vec![CONNECT.to_owned()],
                when: Some(nth),
                action: if is_after { Action::HoldAfter } else { Action::HoldBefore },
            };
            match calls {
                Calls::Disk { call, file } => {
                    failpoint.calls = call.names().collect();
                    failpoint.files = vec![testbed.real_data_folder(node)];
                    failpoint.pattern = file.map(|file| format!("**/{file}"));
                    failpoint.reported = DiskCall::ALL.into_iter().flat_map(DiskCall::names).collect();
                }
                Calls::Send => {
                    failpoint.calls = SENDS.split(',').map(str::to_owned).collect();
                    failpoint.pattern = Some(format!("{SOCKET}:*"));
                    failpoint.reported.clear();
                }
                Calls::Connect { peers } => {
                    let others = peers.iter().filter(|peer| **peer != node);
                    failpoint.files = others.map(|peer| address_of(testbed, *peer)).collect();
                    // A failpoint without files would take every address.
                    if failpoint.files.is_empty() {
                        continue;
                    }
                }
            }
            tracers.push((node, testbed.arm_own_tracer(node, failpoint).await?));
        }
        Ok(Tracers(tracers))
    }

    /// Waits for the first hit. Returns its node, its report, and the tracer that holds it.
    pub(super) async fn wait(&mut self) -> (NodeIndex, String, Armed) {
        loop {
            for at in 0..self.0.len() {
                let reports = self.0[at].1.effects();
                if let Some(hit) = reports.into_iter().find(|line| !line.starts_with(Failpoint::UNAFFECTED)) {
                    let (node, armed) = self.0.remove(at);
                    return (node, hit, armed);
                }
            }
            sleep(POLL).await;
        }
    }

    /// Detaches all tracers, and returns the calls that they have let pass.
    pub(super) async fn detach(self, testbed: &Testbed) -> Kinds {
        let mut calls = BTreeSet::new();
        for (node, mut armed) in self.0 {
            // A tracer that does not end is killed when it is dropped.
            let _ = armed.detach().await;
            for line in armed.effects() {
                let report = line.strip_prefix(Failpoint::UNAFFECTED).unwrap_or(&line);
                calls.insert(describe(testbed, node, report).0);
            }
        }
        let mut kinds = Kinds::default();
        patterns(&calls).iter().for_each(|pattern| kinds.add(pattern, 0));
        kinds
    }
}

fn address_of(testbed: &Testbed, node: NodeIndex) -> PathBuf {
    testbed.hosts().address(node).to_string().into()
}

/// A call in the words of a scenario, and the peer if it is a connection.
pub(super) fn describe(testbed: &Testbed, node: NodeIndex, report: &str) -> (String, Option<NodeIndex>) {
    if report.ends_with(&format!("({SOCKET})")) {
        return ("send".to_owned(), None);
    }
    if let Some((call, file)) = DiskCall::of_report(report) {
        let inner = file.strip_prefix(testbed.real_data_folder(node)).unwrap_or(file);
        let name = if inner.as_os_str().is_empty() { Path::new("(the data folder)") } else { inner };
        return (format!("{} {}", call.name, name.display()), None);
    }
    let is_peer = |peer: &NodeIndex| report == format!("{CONNECT}({})", address_of(testbed, *peer).display());
    (CONNECT.to_owned(), testbed.indexes().find(is_peer))
}
