//! Many servers colour their output even if it goes to no terminal.

use std::borrow::Cow;

/// Removes the escape sequences of ECMA-48, such as colours and links. The text between them stays.
pub fn without_colours(text: &str) -> Cow<'_, str> {
    let mut parts = text.split('\x1b');
    match parts.next() {
        Some(first) if first.len() < text.len() => {
            std::iter::once(first).chain(parts.map(after_sequence)).collect()
        }
        Some(_) | None => text.into(),
    }
}

/// `text` follows an escape character.
fn after_sequence(text: &str) -> &str {
    if let Some(command) = text.strip_prefix(']') {
        // It ends at a bell, or at the next escape character. One without an end must not swallow the following lines.
        let rest = command.trim_start_matches(|letter| !matches!(letter, '\x07' | '\n'));
        return rest.strip_prefix('\x07').unwrap_or(rest);
    }
    let rest = match text.strip_prefix('[') {
        Some(parameters) => parameters.trim_start_matches(|letter| matches!(letter, ' '..='?')),
        None => text.trim_start_matches(|letter| matches!(letter, ' '..='/')),
    };
    rest.strip_prefix(|letter| matches!(letter, '0'..='~')).unwrap_or(rest)
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_text_stays() {
        for (coloured, plain) in [
            ("\x1b[2m12:00\x1b[0m \x1b[1;38;5;10mINFO\x1b(B\x1b[m é[0m", "12:00 INFO é[0m"),
            ("\x1b]8;;file://a\x1b\\a.rs\x1b]8;;\x07 failed", "a.rs failed"),
            ("\x1b]0;title\nnext\x1b[\nlast\x1b", "\nnext\nlast"),
        ] {
            assert_eq!(super::without_colours(coloured), plain);
        }
    }
}
