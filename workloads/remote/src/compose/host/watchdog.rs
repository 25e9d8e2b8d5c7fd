//! Monitors the front process. If it is killed, the watchdog stops the faults and removes the whole project.
//!
//! Links reopen without the watchdog as soon as the harness has ended, since the agents end with it.

use super::docker::docker;
use super::project::Project;
use cluster::ClusterError;
use std::env;
use std::io::{Read, Write};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Name of the hidden subcommand.
pub const SUBCOMMAND: &str = "compose-watchdog";

/// Sent by the front process when the watchdog is no longer needed.
const DISMISSED: u8 = b'.';

/// Time limit for a stopped harness to write its results.
const HARNESS_TIMEOUT: Duration = Duration::from_secs(40);

/// Time in which the daemon completes the requests of a killed compose.
const IN_FLIGHT: Duration = Duration::from_secs(2);

/// The front's handle for its watchdog. Dropping it removes the project.
#[derive(Debug)]
pub(in super::super) struct Watchdog(Child);

impl Watchdog {
    /// Starts a watchdog for a project.
    pub(in super::super) fn post(project: &Project) -> Result<Watchdog, ClusterError> {
        let mut command = Command::new("/proc/self/exe");
        command
            .arg0(env::args_os().next().unwrap_or_else(|| "assay".into()))
            .arg(SUBCOMMAND)
            .args(project.words());
        // The process group protects it from the terminal's signals. It does not inherit the front's output, because a
        // caller may wait until that is closed.
        command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let child = command.spawn().map_err(ClusterError::io("starting the watchdog"))?;
        if let Err(error) = project.claim().and_then(|()| project.record_watchdog(child.id())) {
            tracing::warn!(%error, "`assay clean` may not find this run's containers");
        }
        Ok(Watchdog(child))
    }

    /// Stops the watchdog.
    pub(in super::super) fn dismiss(mut self) {
        if let Some(stdin) = &mut self.0.stdin {
            // An error means that the watchdog has already ended.
            let _ = stdin.write_all(&[DISMISSED]);
        }
    }
}

impl Drop for Watchdog {
    fn drop(&mut self) {
        // This closes its input first. After an error there is no process to wait for.
        let _ = self.0.wait();
    }
}

/// Waits until the front process has ended. Unless it dismissed the watchdog before, stops the harness and removes the
/// project.
///
/// # Errors
/// If a part of the project cannot be removed, or the arguments name no project.
pub async fn watch(compose: &str, project: &str) -> Result<(), ClusterError> {
    let Some(project) = Project::from_words(compose, project) else {
        return Err(ClusterError::Spec(format!("{SUBCOMMAND} is started by a run, not by hand")));
    };
    let mut said = Vec::new();
    // An error has the same meaning as the end of the input.
    let _ = std::io::stdin().read_to_end(&mut said);
    if said == [DISMISSED] {
        return Ok(());
    }
    project.stop_compose();
    let harness = project.harness();
    // The harness then heals the cluster, stops its servers, and writes its results. An error means that it does not
    // run.
    if docker(["kill", "--signal", "INT", &harness]).await.is_ok() {
        let _ = timeout(HARNESS_TIMEOUT, docker(["wait", &harness])).await;
    }
    // The second removal gets what was still being created during the first, and reports the errors.
    let _ = project.remove().await;
    sleep(IN_FLIGHT).await;
    project.remove().await
}
