//! Checks whether iptables can match packets with payload. This needs the kernel module `xt_bpf`, which WSL2 and some
//! containers lack.

use crate::linux::iptables::PAYLOAD;
use std::io::{self, Write};
use std::process::{Command, Stdio};

/// Installs a test rule in an unused chain, and removes the chain.
///
/// # Errors
/// The error of iptables.
pub(crate) fn available() -> io::Result<()> {
    let trial = restore(&format!(
        "*filter\n:ASSAY-TRIAL - [0:0]\n-A ASSAY-TRIAL -p tcp -m bpf --bytecode \"{PAYLOAD}\" -j DROP\nCOMMIT\n"
    ));
    // If the rule was rejected, the chain may not exist either.
    let _ = restore("*filter\n:ASSAY-TRIAL - [0:0]\n-X ASSAY-TRIAL\nCOMMIT\n");
    trial
}

fn restore(rules: &str) -> io::Result<()> {
    let mut command = Command::new("iptables-restore");
    command.args(["-w", "-n"]).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut child = command.spawn()?;
    // If the program ends without reading its input, its output contains the reason.
    let _ = child.stdin.take().expect("its input is a pipe").write_all(rules.as_bytes());
    let output = child.wait_with_output()?;
    if output.status.success() {
        Ok(())
    } else {
        Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().replace('\n', "; ")))
    }
}
