//! Command lines that people copy into a shell.

use checker::render::{shell_word, visible};
use secrets::Part;
use std::fmt;

/// The words of a command line.
#[derive(Clone, Debug)]
pub struct Words(Vec<String>);

impl Words {
    /// Starts with a program and its subcommand.
    pub fn new(program: &str, subcommand: &str) -> Words {
        Words(vec![program.to_owned(), subcommand.to_owned()])
    }

    /// Adds `--name value`.
    pub fn flag(&mut self, name: &str, value: &str) {
        self.0.extend([format!("--{name}"), value.to_owned()]);
    }

    /// Adds a word.
    pub fn word(&mut self, word: &str) {
        self.0.push(word.to_owned());
    }
}

impl fmt::Display for Words {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let words: Vec<String> = secrets::conceal(&self.0).iter().map(|word| quote(word)).collect();
        f.write_str(&words.join(" "))
    }
}

/// Quotes a word for a command that people copy into a shell. A reference to a secret stays one.
pub fn quote(word: &str) -> String {
    let quoted = |part| match part {
        Part::Text(text) => quote_text(text),
        Part::Reference { written, .. } => format!("\"{written}\""),
    };
    if word.is_empty() { shell_word(word) } else { secrets::parts(word).into_iter().map(quoted).collect() }
}

/// Reports escape control characters, which would change a value within quotes. So the shell computes such a value.
fn quote_text(text: &str) -> String {
    if secrets::inert_line(&shell_word(text)) == shell_word(text) {
        return shell_word(text);
    }
    let escaped = |letter: char| match letter.to_string() {
        letter if letter == "\n" => r"\n".to_owned(),
        letter if letter == "\\" || letter == "[" || visible(&letter) != letter => {
            letter.bytes().map(|byte| format!(r"\0{byte:03o}")).collect()
        }
        letter => letter,
    };
    // A substitution drops the line breaks at its end.
    let body = text.trim_end_matches('\n');
    let breaks = r"$'\n'".repeat(text.len() - body.len());
    format!("\"$(printf %b {})\"{breaks}", shell_word(&String::from_iter(body.chars().map(escaped))))
}

/// Splits a line as a shell does, without expansions. A line with an open quote has no words.
pub fn unquote(line: &str) -> Vec<String> {
    shlex::split(line).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn shell_gets_the_original_values_from_a_report() {
        let plain =
            ["a b", "it's", "", "\\", "--x=1", "{a,b}", "~", "#", "$A `b` !c *", "U=a b:${WORD:?unset}@h"];
        assert_eq!(unquote(&plain.map(quote).join(" ")), plain);
        let words = [&plain[..], &["a\tb\\n\x1b[1m%s'\"", "-\n\n", "##[group]", "é\u{202e}"]].concat();
        let line = words.iter().map(|word| quote(word)).collect::<Vec<_>>().join(" ");
        let script = format!(r"printf '%s\0' {}", secrets::inert_line(&line));
        let printed = Command::new("bash").args(["-c", &script]).env("WORD", "x 'y").output().unwrap().stdout;
        let want = words.join("\0").replace("${WORD:?unset}", "x 'y") + "\0";
        assert_eq!(String::from_utf8(printed).unwrap(), want, "{script}");
    }
}
