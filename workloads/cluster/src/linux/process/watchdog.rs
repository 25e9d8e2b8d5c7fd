//! Ends the descendants of all servers and adapters if the harness is killed.
//!
//! The kernel kills only the direct children of the harness, unless the run has a pid namespace. So a shell waits for the
//! end of a pipe from the harness, and then kills the process groups that it was told of, and every marked process.

use nix::unistd::Pid;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::time::{SystemTime, UNIX_EPOCH};

/// Variable that marks a process and everything that it starts.
pub(super) const MARK: &str = "ASSAY_PROCESS";

/// Each line of its input lists all process groups. `$0` is the start of the marks.
const SCRIPT: &str = r#"
trap '' HUP INT TERM
groups=
while read -r line; do groups=$line; done
for group in $groups; do kill -s KILL -- "-$group"; done
for file in $(grep -lsz "^$0" /proc/[0-9]*/environ); do file=${file#/proc/}; kill -s KILL "${file%/*}"; done
"#;

struct Watchdog {
    shell: Option<Child>,
    groups: BTreeSet<Pid>,
}

static WATCHDOG: LazyLock<Mutex<Watchdog>> = LazyLock::new(|| {
    let mut command = Command::new("sh");
    command.args(["-c", SCRIPT, &format!("{MARK}={}", mark_prefix())]).env_remove(MARK).current_dir("/");
    // It does not inherit our output, because a caller may wait until that is closed.
    command.process_group(0).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
    let shell = command.spawn().inspect_err(|error| tracing::warn!(%error, "there is no watchdog"));
    Mutex::new(Watchdog { shell: shell.ok(), groups: BTreeSet::new() })
});

/// The start of all marks of this harness. The process id alone is the same in every pid namespace.
pub fn mark_prefix() -> &'static str {
    static PREFIX: LazyLock<String> = LazyLock::new(|| {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        format!("{}-{:x}-", std::process::id(), now.as_nanos())
    });
    &PREFIX
}

pub(super) fn watch(group: Pid) {
    change(|groups| groups.insert(group));
}

/// Must be called before the group's leader is reaped, since its id may then be used again.
pub(super) fn forget(group: Pid) {
    change(|groups| groups.remove(&group));
}

fn change(changes: impl FnOnce(&mut BTreeSet<Pid>) -> bool) {
    let Watchdog { shell, groups } = &mut *WATCHDOG.lock();
    if changes(groups)
        && let Some(input) = shell.as_mut().and_then(|shell| shell.stdin.as_mut())
    {
        let line = groups.iter().map(Pid::to_string).collect::<Vec<_>>().join(" ") + "\n";
        // If the shell was killed, the run goes on without it.
        let _ = input.write_all(line.as_bytes());
    }
}
