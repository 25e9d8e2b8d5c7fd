//! Holds a server at a call to its disk, at a send, or at a connection to a peer.

use super::DiskCall;
use super::passed::{Passed, Sort};
use crate::linux::subnet::address;
use crate::testbed::{SENDS, Testbed};
use crate::{Armed, ClusterError, NodeIndex};
use futures_util::future::{join_all, select_all};
use std::future::pending;
use std::path::PathBuf;
use supervisor::{Action, Failpoint};

const CONNECT: &str = "connect";
/// The name of a socket in /proc, without its inode.
const SOCKET: &str = "socket";

/// The calls at which a server is held.
#[derive(Clone, Copy)]
pub(super) enum Calls<'a> {
    /// `file` is a shell pattern for the end of the path.
    Disk {
        call: DiskCall,
        file: Option<&'a str>,
    },
    /// To any socket.
    Send,
    SendTo {
        peers: &'a [NodeIndex],
    },
    Connect {
        peers: &'a [NodeIndex],
    },
}

/// A failpoint on each of some nodes.
pub(super) struct Tracers(Vec<(NodeIndex, Armed)>);

impl Tracers {
    pub(super) async fn attach(
        testbed: &Testbed,
        nodes: &[NodeIndex],
        calls: Calls<'_>,
        is_after: bool,
        nth: u32,
    ) -> Result<Tracers, ClusterError> {
        let sends = || SENDS.split(',').map(str::to_owned).collect();
        let mut tracers = Vec::new();
        for &node in nodes {
            let mut failpoint = Failpoint {
                host: address(node),
                calls: Vec::new(),
                files: Vec::new(),
                pattern: None,
                is_by_peer: false,
                except: Vec::new(),
                reported: Vec::new(),
                when: Some(nth),
                action: if is_after { Action::HoldAfter } else { Action::HoldBefore },
            };
            match calls {
                Calls::Disk { call, file } => {
                    failpoint.calls = call.names().collect();
                    failpoint.files = vec![testbed.traced_data_folder(node)];
                    failpoint.pattern = file.map(str::to_owned);
                    failpoint.reported = DiskCall::ALL.into_iter().flat_map(DiskCall::names).collect();
                }
                Calls::Send => {
                    failpoint.calls = sends();
                    failpoint.pattern = Some(format!("{SOCKET}:*"));
                }
                Calls::SendTo { peers } | Calls::Connect { peers } => {
                    let is_send = matches!(calls, Calls::SendTo { .. });
                    failpoint.calls = if is_send { sends() } else { vec![CONNECT.to_owned()] };
                    failpoint.reported.clone_from(&failpoint.calls);
                    failpoint.is_by_peer = true;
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

    /// Waits for the first hit. Returns its node, its report, and the failpoint that holds it.
    pub(super) async fn wait(&mut self) -> (NodeIndex, String, Armed) {
        if self.0.is_empty() {
            return pending().await;
        }
        let (hit, at, _) = select_all(self.0.iter().map(|(_, armed)| Box::pin(armed.first_effect()))).await;
        let (node, armed) = self.0.remove(at);
        (node, hit, armed)
    }

    /// Disarms all failpoints, and returns the calls that they have let pass.
    pub(super) async fn detach(mut self, testbed: &Testbed) -> Vec<Passed> {
        // A tracer that does not answer has reported nothing.
        join_all(self.0.iter_mut().map(|(_, armed)| armed.detach())).await;
        let mut passed = Vec::new();
        for (node, armed) in self.0 {
            passed.extend(armed.seen().into_iter().map(|seen| Passed {
                node,
                sort: sort_of(testbed, node, &seen.call),
                first_at: seen.first_at,
                count: seen.count,
            }));
        }
        passed
    }
}

fn address_of(testbed: &Testbed, node: NodeIndex) -> PathBuf {
    testbed.hosts().address(node).to_string().into()
}

/// Reads the report of a tracer, such as `fdatasync(/data/wal)` or `write(10.99.0.12)`.
pub(super) fn sort_of(testbed: &Testbed, node: NodeIndex, report: &str) -> Sort {
    if let Some((call, file)) = DiskCall::of_report(report)
        && let Ok(below) = file.strip_prefix(testbed.traced_data_folder(node))
    {
        let is_folder = below.as_os_str().is_empty();
        let file = if is_folder { Failpoint::FOLDER_ITSELF.to_owned() } else { below.display().to_string() };
        return Sort::Disk { call, file };
    }
    let is_peer = |peer: &NodeIndex| report.ends_with(&format!("({})", address_of(testbed, *peer).display()));
    let to = testbed.indexes().find(is_peer);
    if report.starts_with(CONNECT) { Sort::Connect { to } } else { Sort::Send { to } }
}
