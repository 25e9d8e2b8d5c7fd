//! Joins the lines of one log entry. Erlang, Java and others write a header with the level and the time, and the text below it.

/// The rest of a long entry, such as a stack trace, counts as further entries.
const LINES_MAX: usize = 6;
/// A logger writes an entry at once, so a later line is another entry. In s.
const DELAY_MAX_S: f64 = 0.25;

/// Takes the lines of a log in their order, and returns each entry once it is complete.
#[derive(Default)]
pub(super) struct Entries {
    /// The time in s and the lines of the latest entry.
    at: f64,
    lines: Vec<String>,
}

impl Entries {
    /// Returns the entry that this line ends.
    pub(super) fn add(&mut self, at: f64, line: &str) -> Option<(f64, String)> {
        let line = line.trim_end();
        if self.is_continued_by(at, line) {
            self.lines.push(line.trim_start().to_owned());
            return None;
        }
        let complete = self.take();
        self.at = at;
        self.lines.extend((!line.is_empty()).then(|| line.to_owned()));
        complete
    }

    /// The latest entry, on one line.
    pub(super) fn take(&mut self) -> Option<(f64, String)> {
        (!self.lines.is_empty()).then(|| (self.at, std::mem::take(&mut self.lines).join(" ")))
    }

    fn is_continued_by(&self, at: f64, line: &str) -> bool {
        let Some(header) = self.lines.first() else { return false };
        // JSON and the harness's own marks are whole entries.
        let stands_alone = |line: &str| line.starts_with('{') || line.starts_with("--- ");
        let is_text = !line.is_empty() && !has_time(line) && !stands_alone(line) && !stands_alone(header);
        let follows = has_time(header) || header.ends_with(':') || line.starts_with(char::is_whitespace);
        is_text && follows && self.lines.len() < LINES_MAX && at - self.at <= DELAY_MAX_S
    }
}

/// Whether the line has a time of day, such as `09:15:00`.
fn has_time(line: &str) -> bool {
    let fits = |(byte, form): (&u8, &u8)| if *form == b':' { byte == form } else { byte.is_ascii_digit() };
    line.as_bytes().windows(8).any(|part| part.iter().zip(b"00:00:00").all(fits))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn header_gets_its_text_and_other_lines_stay_apart() {
        for (log, expected) in [
            (
                "=ERROR==== 9-Jan::05:45:32 ===\n** Node b\n** is down\n\nup",
                "=ERROR==== 9-Jan::05:45:32 === ** Node b ** is down|up",
            ),
            ("09:15:00 a\n09:15:00 b\n{\"c\": 1}\nd\ne", "09:15:00 a|09:15:00 b|{\"c\": 1}|d|e"),
            ("panicked at a.rs:1:2:\nno slot", "panicked at a.rs:1:2: no slot"),
            ("error\n  a\n  b\n  c\n  d\n  e\n  f", "error a b c d e|  f"),
        ] {
            let mut entries = Entries::default();
            let mut all: Vec<_> = log.lines().filter_map(|line| entries.add(0.0, line)).collect();
            all.extend(entries.take());
            assert_eq!(all.into_iter().map(|(_, text)| text).collect::<Vec<_>>().join("|"), expected);
        }
    }
}
