//! Makes text from a store safe to show.

use std::borrow::Cow;

/// Escapes the characters that would act instead of being shown: controls and line breaks, marks that change the direction of
/// text, and those that XML forbids.
pub fn visible(text: &str) -> Cow<'_, str> {
    if !text.contains(is_unsafe) {
        return text.into();
    }
    let mut shown = String::with_capacity(text.len());
    for letter in text.chars() {
        if is_unsafe(letter) { shown.extend(letter.escape_default()) } else { shown.push(letter) }
    }
    shown.into()
}

fn is_unsafe(letter: char) -> bool {
    letter.is_control()
        || matches!(letter, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_are_shown_and_other_text_stays() {
        assert_eq!(visible("\x1b[31m\n\u{ffff}\u{202e}é"), r"\u{1b}[31m\n\u{ffff}\u{202e}é");
        assert_eq!(visible(r#"a "b" \ ü"#), r#"a "b" \ ü"#);
    }
}
