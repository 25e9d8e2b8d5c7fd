//! Parts of test cases that run in a separate process.

use crate::cases;
use crate::setup::{runtime, spec};
use cluster::{Kind, netns};
use etcd_cluster::Cluster;
use std::path::Path;
use std::time::Duration;
use tokio::signal::unix::{SignalKind, signal};

/// Runs a part with the files in `dir`, and returns the exit status.
pub(crate) fn main(part: &str, dir: &Path) -> i32 {
    let kind = if part.ends_with("-local") { Kind::Local } else { Kind::Netns };
    if kind == Kind::Netns
        && let Err(why) = netns::enter()
    {
        eprintln!("{why}");
        return 3;
    }
    runtime().block_on(async {
        match part {
            "faults" => {
                cases::carry_out(
                    kind,
                    &format!("{},client,packet,clock-monotonic", cases::PROCESSES_AND_LINKS),
                    1,
                    dir,
                )
                .await
            }
            "basics" => cases::basics(kind, dir).await,
            "hold" | "hold-local" => return hold(kind, dir).await,
            other => panic!("no part {other}"),
        }
        0
    })
}

/// Keeps a cluster running until an interrupt.
async fn hold(kind: Kind, dir: &Path) -> i32 {
    let cluster = match Cluster::start(spec(kind, 3, dir)).await {
        Ok(cluster) => cluster,
        Err(error) => {
            eprintln!("{error}");
            return 3;
        }
    };
    // The handler must exist before the test learns that it may send a signal.
    let mut interrupts = signal(SignalKind::interrupt()).expect("an interrupt can be waited for");
    println!("holding");
    let interrupted = tokio::time::timeout(Duration::from_secs(60), interrupts.recv()).await;
    cluster.stop().await;
    if interrupted.is_ok() { 42 } else { 4 }
}
