//! The one way to standard output and standard error. It masks secrets, and escapes text that would act instead of being shown.

use crate::json;
use crate::known::{KNOWN, masked};
use checker::render::visible;
use std::fmt::{self, Write as _};
use std::io::{self, IsTerminal, Write};

/// The only escape sequences that pass, and only to a terminal: the colours of verdicts.
const COLOURS: [&str; 6] = ["\x1b[0m", "\x1b[1m", "\x1b[31m", "\x1b[1;31m", "\x1b[1;32m", "\x1b[1;33m"];

/// Each write is masked by itself, so it must not end within a secret. `write!` is one write.
pub struct Terminal<W>(W);

pub fn stdout() -> Terminal<io::Stdout> {
    Terminal(io::stdout())
}

pub fn stderr() -> Terminal<io::Stderr> {
    Terminal(io::stderr())
}

impl<W: Write + IsTerminal> Write for Terminal<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = masked(&String::from_utf8_lossy(bytes));
        let has_colours = text.contains('\x1b') && self.0.is_terminal();
        self.0.write_all(inert(&text, has_colours).as_bytes()).map(|()| bytes.len())
    }

    fn write_fmt(&mut self, arguments: fmt::Arguments<'_>) -> io::Result<()> {
        self.write_all(fmt::format(arguments).as_bytes())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Sends a sequence that moves the cursor or erases, if standard error is a terminal. It must hold no text of others.
pub fn control(sequence: &str) {
    if io::stderr().is_terminal() {
        let _ = io::stderr().write_all(sequence.as_bytes());
    }
}

/// Prints a JSON document and a line break. Its strings are escaped in the way of JSON, so a parser gets them unchanged.
///
/// # Errors
/// If standard output cannot be written.
pub fn print_json(document: &str) -> io::Result<()> {
    let mut bytes = document.trim_end().as_bytes().to_vec();
    json::mask(&KNOWN.read(), &mut bytes);
    let text = inert_json(&String::from_utf8_lossy(&bytes)) + "\n";
    io::stdout().write_all(text.as_bytes()).and_then(|()| io::stdout().flush())
}

fn inert_json(document: &str) -> String {
    let mut text = String::with_capacity(document.len());
    for letter in document.chars() {
        // JSON has escaped the controls of ASCII, but for the last one.
        if letter > '~' && visible(letter.encode_utf8(&mut [0; 4])).is_ascii() {
            let _ = write!(text, "\\u{:04x}", u32::from(letter));
        } else {
            text.push(letter);
        }
    }
    text.replace("##[", r"##\u005b")
}

/// Line breaks and tabs stay.
fn inert(text: &str, has_colours: bool) -> String {
    let line = |line: &str| {
        let mut shown = String::with_capacity(line.len());
        let mut rest = line;
        while let Some(at) = rest.find(['\t', '\x1b']) {
            let colour = COLOURS.into_iter().find(|colour| has_colours && rest[at..].starts_with(colour));
            let kept = colour.unwrap_or(if rest[at..].starts_with('\t') { "\t" } else { "" });
            let end = at + kept.len().max(1);
            shown += &visible(&rest[..end - kept.len()]);
            shown += kept;
            rest = &rest[end..];
        }
        without_commands(&(shown + &visible(rest)))
    };
    text.split('\n').map(line).collect::<Vec<_>>().join("\n")
}

/// One line that cannot control a terminal, break a file, or be a command to a CI runner.
pub fn inert_line(text: &str) -> String {
    without_commands(&visible(text))
}

/// For a line that has our own colours. GitHub's runner obeys a line that begins with `::`, and `##[` anywhere.
pub fn without_commands(line: &str) -> String {
    let text = line.replace("##[", r"##\[");
    if text.trim_start().starts_with("::") { text.replacen("::", r"\::", 1) } else { text }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_own_colours_act_and_only_on_a_terminal() {
        let text = "\x1b[1ma\x1b[0m\t\x1b]0;b\x07\r\n::error::c";
        assert_eq!(inert(text, true), "\x1b[1ma\x1b[0m\t\\u{1b}]0;b\\u{7}\\r\n\\::error::c");
        assert!(!inert(text, false).contains('\x1b'));
    }

    #[test]
    fn json_keeps_its_meaning() {
        let value = serde_json::json!(["é\u{9b}2J\u{202e}\x1b\x7f ##[group]"]);
        let shown = inert_json(&value.to_string());
        assert_eq!(shown, inert_line(&shown));
        assert_eq!(serde_json::from_str::<serde_json::Value>(&shown).unwrap(), value);
    }
}
