//! A worker runs another subcommand of this program.

use super::ledger;
use super::protocol::Report;
pub(super) use run::trial::GRACE;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use run::failure::Failure;
use run::trial::{Interruption, end_with_this_thread};

const POLL: Duration = Duration::from_millis(20);
/// Maximum wait for the last lines. A process that the command has left behind may keep the pipe open.
const LAST_LINES_LIMIT: Duration = Duration::from_secs(2);

/// Runs the command to its end, or interrupts it once `stop` is set. `out` is relative to the worker's `folder`.
pub(super) fn run(
    subcommand: &str,
    folder: &Path,
    out: &Path,
    words: &[String],
    stop: &AtomicBool,
) -> Result<Report, Failure> {
    let mut command = Command::new(std::env::current_exe()?);
    let words = secrets::conceal(words);
    secrets::hand_over(command.args([subcommand, "--out"]).arg(folder.join(out)).args(&words), &words);
    command.env(ledger::VARIABLE, folder.join(ledger::FOLDER));
    // The coordinator writes the one summary.
    command.env_remove("GITHUB_STEP_SUMMARY");
    command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    end_with_this_thread(&mut command);
    let mut child = command.spawn()?;
    let (stderr, (ended_tx, ended)) = (child.stderr.take().expect("it is a pipe"), mpsc::channel::<()>());
    thread::Builder::new().spawn(move || {
        let _dropped_at_the_end = ended_tx;
        for line in BufReader::new(stderr).split(b'\n').map_while(Result::ok) {
            Report::Line(String::from_utf8_lossy(&line).into_owned()).send();
        }
    })?;
    let mut interruption = Interruption::default();
    loop {
        if let Some(status) = child.try_wait()? {
            let _ = ended.recv_timeout(LAST_LINES_LIMIT);
            return Ok(Report::Exited { status: status.code() });
        }
        if stop.load(Relaxed) {
            interruption.signal(child.id());
        }
        thread::sleep(POLL);
    }
}
