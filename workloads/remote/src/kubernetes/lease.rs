//! Keeps a pod of the run's own alive only while the harness is. A deadline would not do, since the length of a run is open.

use super::Kubectl;
use std::io::{self, Write};
use std::process::Stdio;
use std::sync::mpsc;
use std::sync::mpsc::RecvTimeoutError::Timeout;
use std::thread;
use std::time::Duration;

/// The command of each container. It ends when the lease has not changed for 40 s, or has not begun in 5 minutes. As process 1,
/// the shell also reaps orphans.
pub(super) const IDLE: &str = r#"
trap exit TERM
left=60
while [ $((left -= 1)) -ge 0 ]; do
  sleep 5 & wait $!
  now=$(cat "$TMPDIR/lease" 2>/dev/null)
  [ "$now" = "$last" ] || { last=$now; left=8; }
done"#;

/// Writes in place, which also works on a full volume.
const RENEW: &str = r#"while read -r count; do echo "$count" 1<>"$TMPDIR/lease"; done"#;
const INTERVAL: Duration = Duration::from_secs(4);

/// Renews the lease of a pod until it is dropped.
#[derive(Debug)]
pub(super) struct Lease {
    _holds: mpsc::Sender<()>,
}

impl Lease {
    /// The renewals have their own thread, because no runtime exists between two runs.
    pub(super) fn hold(kubectl: &Kubectl, pod: &str, container: &str) -> io::Result<Lease> {
        let mut command =
            kubectl.command(&["exec", "-i", pod, "-c", container, "--", "sh", "-c", RENEW]).into_std();
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut stream = command.spawn()?;
        let (holds, is_held) = mpsc::channel();
        thread::Builder::new().spawn(move || {
            for count in 0_u64.. {
                let is_open = stream.stdin.as_mut().is_some_and(|input| writeln!(input, "{count}").is_ok());
                if !is_open && let Ok(next) = command.spawn() {
                    // Only reaps the earlier command.
                    let _ = std::mem::replace(&mut stream, next).wait();
                }
                if is_held.recv_timeout(INTERVAL) != Err(Timeout) {
                    break;
                }
            }
            stream.kill().and_then(|()| stream.wait())
        })?;
        Ok(Lease { _holds: holds })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pod_ends_eight_rounds_after_the_last_renewal() {
        let folder = tempfile::tempdir().unwrap();
        let sleep =
            format!("sleep() {{ echo >>rounds; n=$(wc -l <rounds); [ $n -gt 70 ] || echo $n | {RENEW}; }}");
        let mut shell = std::process::Command::new("sh");
        shell.args(["-c", &(sleep + IDLE)]).env("TMPDIR", ".").current_dir(&folder).status().unwrap();
        assert_eq!(std::fs::read(folder.path().join("rounds")).unwrap().len(), 78);
    }
}
