//! Progress on standard error: one line that updates itself on a terminal, and a few lines elsewhere.

use std::io::{self, IsTerminal, Write};
use std::time::{Duration, Instant};

/// The pause between two lines in a log doubles from the first value to the second. Some CI services end a job that has been
/// silent for ten minutes.
const PAUSES: [Duration; 2] = [Duration::from_secs(5), Duration::from_secs(300)];
const STEADY_PAUSE: Duration = Duration::from_secs(15);
/// Width if the terminal does not report one, in columns.
const WIDTH_DEFAULT: usize = 100;

/// A failure to print progress must not end a run, so it is ignored.
#[derive(Debug, Default)]
pub struct StatusLine {
    /// When a log got its last line, and the pause that follows it.
    printed: Option<(Instant, Duration)>,
}

impl StatusLine {
    pub fn show(&mut self, line: &str) {
        self.show_within(line, PAUSES[1]);
    }

    /// For work that a person waits for in the log of a job.
    pub fn show_steadily(&mut self, line: &str) {
        self.show_within(line, STEADY_PAUSE);
    }

    fn show_within(&mut self, line: &str, pause_max: Duration) {
        if io::stderr().is_terminal() {
            // A line that wraps could not be cleared.
            let width =
                terminal_size::terminal_size_of(io::stderr()).map_or(WIDTH_DEFAULT, |(w, _)| w.0.into());
            let line: String = secrets::masked(line).chars().take(width.saturating_sub(1)).collect();
            StatusLine::clear();
            let _ = write!(secrets::stderr(), "{line}");
        } else if self.is_due(Instant::now(), pause_max) {
            let _ = writeln!(secrets::stderr(), "{line}");
        }
    }

    /// Makes room on a terminal for other output.
    pub fn clear() {
        secrets::control("\r\x1b[K");
    }

    fn is_due(&mut self, now: Instant, pause_max: Duration) -> bool {
        let pause = match self.printed {
            None => PAUSES[0],
            Some((at, pause)) if now >= at + pause => pause_max.min(pause * 2),
            Some(_) => return false,
        };
        self.printed = Some((now, pause));
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_gets_ever_fewer_lines() {
        let mut status = StatusLine::default();
        let start = Instant::now();
        let printed: Vec<u64> =
            (0..1000).filter(|s| status.is_due(start + Duration::from_secs(*s), PAUSES[1])).collect();
        assert_eq!(printed, [0, 5, 15, 35, 75, 155, 315, 615, 915]);
    }
}
