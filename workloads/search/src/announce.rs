//! The lines that announce the next stage of a search, or of shrinking.

use std::io::Write;

use report::{StatusLine, inert_line};

/// Prints a line in place of the progress line. There is no way to report a failure to print.
pub(super) fn announce(line: &str) {
    StatusLine::clear();
    let _ = writeln!(secrets::stderr(), "{}", inert_line(line));
}
