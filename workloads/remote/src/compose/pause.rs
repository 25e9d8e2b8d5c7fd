//! Stops and continues the server in a container, with signals to the first process and its descendants.
//!
//! `docker pause` is not safe. If it meets the start of a `docker exec`, such as a health check, it freezes `runc init` too, and
//! Docker 20.10 then never answers for that container again. The processes of `docker exec` do not descend from the first one, so
//! these signals miss them.

use super::daemon;
use super::engine::{Engine, EngineError};
use cluster::ClusterError;
use cluster::linux::process::{last_lines, pause_with_descendants};
use std::time::Duration;
use tokio::io::AsyncReadExt;
use tokio::time::{Instant, sleep, timeout};

/// Time limit for the signals to take effect.
const SIGNAL_TIMEOUT: Duration = Duration::from_secs(20);
/// Time between two looks at the processes.
const POLL: Duration = Duration::from_millis(50);

/// Defines `stop` and `resume` for the descendants of a process, with builtins of `sh` only. As in [`pause_with_descendants`],
/// parents stop first, and continue last.
const FUNCTIONS: &str = r#"
children() { for list in /proc/$1/task/*/children; do pids=; read -r pids <"$list"; echo $pids; done; }
stop() { for pid in $(children $1); do kill -s STOP $pid; stop $pid; done; }
resume() { for pid in $(children $1); do (resume $pid); kill -s CONT $pid; done; }
"#;

/// Stops or continues the processes, and waits for the effect. `first` is the id of the first one on the engine's machine.
pub(super) async fn set(
    engine: &Engine,
    container: &str,
    first: u32,
    pause: bool,
) -> Result<(), ClusterError> {
    let doing = format!("{} the container {container}", if pause { "pausing" } else { "resuming" });
    if daemon::can_signal() {
        return pause_with_descendants(first, pause).await.map_err(ClusterError::io(doing));
    }
    match through_engine(engine, container, first, pause).await {
        Ok(None) => Ok(()),
        Ok(Some(message)) => {
            let remedy = "run as root beside the docker daemon, or leave `pause` and `cpu` out of --faults";
            Err(ClusterError::Docker { doing, message, remedy: remedy.to_owned() })
        }
        Err(error) => Err(error.during(doing)),
    }
}

/// The engine signals the first process, and a script in the container the others. Returns why that had no effect.
async fn through_engine(
    engine: &Engine,
    container: &str,
    first: u32,
    pause: bool,
) -> Result<Option<String>, EngineError> {
    let look = async || Ok(states(&engine.processes(container, "pid,ppid,stat").await?, first));
    if pause {
        engine.kill(container, "STOP").await?;
    }
    let mut states = look().await?;
    let mut output = String::new();
    if states.len() > 1 {
        output = signal_descendants(engine, container, if pause { "stop" } else { "resume" }).await?;
    }
    if !pause {
        engine.kill(container, "CONT").await?;
    }
    // A process that waits for its disk stops when that call returns.
    let fits = |state: &char| if pause { "TtDZX".contains(*state) } else { *state != 'T' };
    let begun = Instant::now();
    while !states.iter().all(fits) {
        if begun.elapsed() > SIGNAL_TIMEOUT {
            return Ok(Some(format!("the signal did not reach all its processes: {}", last_lines(&output))));
        }
        states = look().await?;
        if !states.iter().all(fits) {
            sleep(POLL).await;
        }
    }
    Ok(None)
}

/// Calls one of [`FUNCTIONS`], and returns its output.
async fn signal_descendants(engine: &Engine, container: &str, function: &str) -> Result<String, EngineError> {
    if !engine.inspect(container).await?.host_config.pid_mode.is_empty() {
        return Ok("with `pid` in the compose file, process 1 is not the container's own".to_owned());
    }
    let (mut stream, _input) = engine.exec(container, &format!("{FUNCTIONS}{function} 1")).await?;
    let mut output = Vec::new();
    // The states of the processes show whether the script has worked.
    let _ = timeout(SIGNAL_TIMEOUT, stream.read_to_end(&mut output)).await;
    Ok(String::from_utf8_lossy(&output).into_owned())
}

/// The states of `first` and its descendants, from rows with id, parent and state.
fn states(rows: &[Vec<String>], first: u32) -> Vec<char> {
    let rows = || rows.iter().filter_map(|row| row.first_chunk::<3>());
    let first = first.to_string();
    let mut family: Vec<&[String; 3]> = rows().filter(|[pid, ..]| *pid == first).collect();
    let mut at = 0;
    while let Some(&[parent, ..]) = family.get(at) {
        family.extend(rows().filter(|[_, ppid, _]| ppid == parent));
        at += 1;
    }
    family.iter().filter_map(|[.., state]| state.chars().next()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn processes_of_an_exec_are_not_the_servers() {
        let rows = ["12 11 Sl", "10 5 Ts", "20 5 Rs", "21 20 R", "11 10 D"];
        let rows = rows.map(|row| row.split(' ').map(str::to_owned).collect());
        assert_eq!(states(&rows, 10), ['T', 'D', 'S']);
    }
}
