//! The lines that announce the next stage of a search, or of shrinking.

use std::io::Write;
use std::task::Poll;
use std::time::{Duration, Instant};

use report::{StatusLine, inert_line};
use run::trial::{Ended, Order, Pool};

const QUIET_MAX: Duration = Duration::from_secs(16);

/// As [`Pool::next`], and says what the search is `doing` if that takes long.
pub(super) fn next_aloud<T>(
    pool: &mut Pool<T>,
    doing: &str,
    mut source: impl FnMut() -> Option<Order<T>>,
) -> Option<Ended<T>> {
    let start = Instant::now();
    loop {
        match pool.next_within(QUIET_MAX, &mut source) {
            Poll::Pending => announce(&format!("still {doing}, for {} s", start.elapsed().as_secs())),
            Poll::Ready(ended) => return ended,
        }
    }
}

/// Prints a line in place of the progress line. There is no way to report a failure to print.
pub(super) fn announce(line: &str) {
    StatusLine::clear();
    let _ = writeln!(secrets::stderr(), "{}", inert_line(line));
}
