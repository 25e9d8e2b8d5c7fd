//! The entry of `findings.toml` that would accept a finding.

use super::inert::line;
use judge::Proposal;
use std::io::Write;

/// The entry as TOML that cannot control a terminal.
pub fn entry_text(proposal: &Proposal) -> String {
    proposal.to_string().lines().map(line).collect::<Vec<_>>().join("\n")
}

/// Prints to standard error, since the result has no room on its screen. There is no way to report a failure to print.
pub fn print_entry(proposal: &Proposal) {
    let _ = writeln!(secrets::stderr(), "\n{}", entry_text(proposal));
}
