//! Text for a shell, and from a terminal.

use std::borrow::Cow;

/// Quotes a word for a POSIX shell, if it needs that.
pub fn shell_word(word: &str) -> String {
    // Lists and assignments stay bare: a comma is special only within braces, and `=` only at the start of a command.
    let bare = word.replace([',', '='], "_");
    let quoter = shlex::Quoter::new().allow_nul(true);
    let quoted = |word: &str| quoter.quote(word).expect("only a zero byte can be refused").into_owned();
    if quoted(&bare) == bare { word.to_owned() } else { quoted(word) }
}

/// Removes escape sequences, such as colours and links. One without an end does not swallow the following lines.
pub fn without_colours(text: &str) -> Cow<'_, str> {
    if !text.contains('\x1b') {
        return text.into();
    }
    let lines = text.split('\n').map(|line| anstream::adapter::strip_str(line).collect::<String>());
    lines.collect::<Vec<_>>().join("\n").into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_quoted_only_if_a_shell_would_change_them() {
        let words = ["kill,pause", "A=1", "{a,b}", "a b", "", "$A"].map(shell_word);
        assert_eq!(words.join(" "), "kill,pause A=1 '{a,b}' 'a b' '' '$A'");
    }

    #[test]
    fn only_the_text_stays() {
        for (coloured, plain) in [
            ("\x1b[2m12:00\x1b[0m\t\x1b[1;38;5;10mINFO\x1b(B\x1b[m é[0m", "12:00\tINFO é[0m"),
            ("\x1b]8;;file://a\x1b\\a.rs\x1b]8;;\x07 failed", "a.rs failed"),
            ("\x1b]0;title\nnext\x1b[\nlast\x1b", "\nnext\nlast"),
            ("a\x1b[31mb\x1b[\u{7b52}0mc", "abc"),
        ] {
            assert_eq!(without_colours(coloured), plain);
        }
    }
}
