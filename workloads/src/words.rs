//! Words of messages, and of command lines with shell quoting.

use std::fmt;

/// The words of a command line.
#[derive(Clone, Debug)]
pub(crate) struct Words(Vec<String>);

impl Words {
    /// Starts with a program and its subcommand.
    pub(crate) fn new(program: &str, subcommand: &str) -> Words {
        Words(vec![program.to_owned(), subcommand.to_owned()])
    }

    /// Adds `--name value`.
    pub(crate) fn flag(&mut self, name: &str, value: &str) {
        self.0.extend([format!("--{name}"), value.to_owned()]);
    }

    /// Adds a word.
    pub(crate) fn word(&mut self, word: &str) {
        self.0.push(word.to_owned());
    }
}

impl fmt::Display for Words {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words: Vec<String> = self.0.iter().map(|word| quote(word)).collect();
        f.write_str(&words.join(" "))
    }
}

/// A number with its noun, such as `1 run` and `2 runs`.
pub(crate) fn counted(number: impl fmt::Display, noun: &str) -> String {
    let number = number.to_string();
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}

/// Cuts `text` to at most `chars` characters, and marks the cut with an ellipsis.
pub(crate) fn cut(text: &str, chars: usize) -> String {
    match text.char_indices().nth(chars) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text.to_string(),
    }
}

/// Quotes a word for a shell.
pub(crate) fn quote(word: &str) -> String {
    let plain = |c: char| c.is_ascii_alphanumeric() || "-_./:,=+@%".contains(c);
    if !word.is_empty() && word.chars().all(plain) {
        word.to_string()
    } else {
        format!("'{}'", word.replace('\'', "'\\''"))
    }
}

/// Splits a line whose words were quoted by [`quote`].
pub(crate) fn unquote(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word = None::<String>;
    let mut quoted = false;
    let mut escaped = false;
    for letter in line.chars() {
        match letter {
            _ if escaped => {
                escaped = false;
                word.get_or_insert_default().push(letter);
            }
            '\\' if !quoted => escaped = true,
            '\'' => {
                quoted = !quoted;
                word.get_or_insert_default();
            }
            ' ' if !quoted => words.extend(word.take()),
            _ => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_is_cut_between_characters() {
        assert_eq!([cut("üüü", 3), cut("üüü", 2)], ["üüü", "üü…"]);
    }

    #[test]
    fn a_command_survives_the_shell() {
        assert_eq!(quote("--seed"), "--seed");
        assert_eq!(quote("a b"), "'a b'");
        assert_eq!(quote("it's"), "'it'\\''s'");
        assert_eq!(quote(""), "''");
        let words = ["assay", "a b", "it's", "", "\\", "--x=1"];
        assert_eq!(unquote(&words.map(quote).join(" ")), words);
    }
}
