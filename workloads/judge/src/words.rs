//! Words of messages.

use std::fmt;

/// A number with its noun, such as `1 run` and `2 runs`.
pub fn counted(number: impl fmt::Display, noun: &str) -> String {
    let number = number.to_string();
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}

/// Cuts `text` to at most `chars` characters, and marks the cut with an ellipsis.
pub fn cut(text: &str, chars: usize) -> String {
    match text.char_indices().nth(chars) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_cut_between_characters() {
        assert_eq!([cut("üüü", 3), cut("üüü", 2)], ["üüü", "üü…"]);
    }
}
