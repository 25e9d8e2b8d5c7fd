//! The lines in which a search says what it begins.

use crate::report::{StatusLine, inert_line};
use std::io::{self, Write};

/// Prints a line in place of the progress line. There is no way to report a failure to print.
pub(super) fn say(line: &str) {
    StatusLine::clear();
    let _ = writeln!(io::stderr(), "{}", inert_line(line));
}
