//! The forms in which a known secret can stand in a text, and the search for them.

use crate::escapes::Unescaped;
use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// A shorter text would match by chance within other words.
pub const CHARS_MIN: usize = 4;
/// Layers of escapes, as of a URL in JSON in a quoted field of a log.
const LAYERS_MAX: usize = 3;
/// From this length on, the start of a secret is found where a message has cut it short.
const CUT_CHARS_MIN: usize = 5;
/// No shorter text is cut without a mark.
const CUT_TEXT_CHARS_MIN: usize = 40;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Extent {
    Anywhere,
    WholeWord,
    /// The match grows to the whole encoded text, since its neighbours hold bits of the secret.
    Base64,
}

#[derive(Default)]
pub struct Forms {
    /// By their first two bytes, so that a search takes one pass for all secrets.
    by_start: BTreeMap<[u8; 2], BTreeSet<(String, Extent)>>,
    /// For each pair of bytes, whether it is a key of the map. Whole histories are searched, and this lookup is much faster.
    is_start: Vec<bool>,
}

impl Forms {
    pub fn add(&mut self, secret: &str) {
        let extent = if secret.len() < CHARS_MIN { Extent::WholeWord } else { Extent::Anywhere };
        self.insert(secret.to_owned(), extent);
        // As forms of HTML, shells, SQL, CSV and compose write it.
        for (sign, written) in
            [(' ', "+"), ('\'', r"'\''"), ('\'', r#"'"'"'"#), ('\'', "''"), ('"', "\"\""), ('$', "$$")]
        {
            self.insert(secret.replace(sign, written), extent);
        }
        let hex: Vec<String> = secret.bytes().map(|byte| format!("{byte:02x}")).collect();
        for separator in ["", " ", ":"] {
            self.insert(hex.join(separator), extent);
            self.insert(hex.join(separator).to_uppercase(), extent);
        }
        // As Go and Rust print bytes.
        let decimal: Vec<String> = secret.bytes().map(|byte| byte.to_string()).collect();
        for separator in [" ", ", "] {
            self.insert(decimal.join(separator), extent);
        }
        self.add_base64(secret);
        if extent == Extent::WholeWord {
            self.insert(STANDARD_NO_PAD.encode(secret), extent);
            // As the end of USER:PASSWORD, it may be long enough.
            self.add_base64(&format!(":{secret}"));
        }
    }

    /// Within a longer text, the secret may begin at each byte of a group of three. A character has six bits.
    fn add_base64(&mut self, secret: &str) {
        for engine in [STANDARD_NO_PAD, URL_SAFE_NO_PAD] {
            for before in 0..3 {
                let encoded = engine.encode(" ".repeat(before) + secret);
                let own = &encoded[(before * 8).div_ceil(6)..(before + secret.len()) * 8 / 6];
                if own.len() >= CHARS_MIN {
                    self.insert(own.to_owned(), Extent::Base64);
                }
            }
        }
    }

    fn insert(&mut self, form: String, extent: Extent) {
        if let Some(&start) = form.as_bytes().first_chunk() {
            self.is_start.resize(1 << 16, false);
            self.is_start[usize::from(u16::from_be_bytes(start))] = true;
            self.by_start.entry(start).or_default().insert((form, extent));
        }
    }

    /// Replaces the matches that are not `is_spared`. Matches that overlap get one replacement together.
    pub fn replace(&self, text: &str, replacement: &str, is_spared: &dyn Fn(&str) -> bool) -> String {
        let mut is_secret = vec![false; text.len()];
        for found in self.find(text.as_bytes()) {
            if !text.get(found.clone()).is_some_and(is_spared) {
                is_secret[found].fill(true);
            }
        }
        let mut replaced = String::new();
        for (at, letter) in text.char_indices() {
            if !is_secret[at] {
                replaced.push(letter);
            } else if at == 0 || !is_secret[at - 1] {
                replaced.push_str(replacement);
            }
        }
        replaced
    }

    pub(crate) fn find(&self, text: &[u8]) -> Vec<Range<usize>> {
        if self.by_start.is_empty() { Vec::new() } else { self.find_in_layers(text, LAYERS_MAX) }
    }

    fn find_in_layers(&self, text: &[u8], layers: usize) -> Vec<Range<usize>> {
        let mut found = Vec::new();
        for at in 0..text.len().saturating_sub(1) {
            let start = [text[at], text[at + 1]];
            if !self.is_start[usize::from(u16::from_be_bytes(start))] {
                continue;
            }
            for (form, extent) in &self.by_start[&start] {
                let same = form.bytes().zip(&text[at..]).take_while(|(one, other)| one == *other).count();
                if same < form.len() && !is_cut(text, at..at + same) {
                    continue;
                }
                let part = at..at + same;
                match extent {
                    Extent::WholeWord if grow(text, &part, b"-_") != part => {}
                    Extent::WholeWord | Extent::Anywhere => found.push(part),
                    Extent::Base64 => found.push(grow(text, &part, b"+/-_")),
                }
            }
        }
        if layers > 0 {
            for plain in Unescaped::all(text) {
                found.extend(
                    self.find_in_layers(&plain.bytes, layers - 1).into_iter().map(|part| plain.origin(part)),
                );
            }
        }
        found
    }
}

/// Whether the start of a secret ends where a text was cut. Without a mark, a plain word or a number stands there by chance.
fn is_cut(text: &[u8], part: Range<usize>) -> bool {
    if part.len() < CUT_CHARS_MIN {
        return false;
    }
    let rest = &text[part.end..];
    let is_end = part.end >= CUT_TEXT_CHARS_MIN && rest.first().is_none_or(|byte| *byte == b'"');
    let is_all =
        |class: fn(&u8) -> bool| text[part.clone()].iter().all(|byte| class(byte) || b" -".contains(byte));
    ["...", " ...", "…"].iter().any(|dots| rest.starts_with(dots.as_bytes()))
        || is_end && !is_all(u8::is_ascii_lowercase) && !is_all(u8::is_ascii_digit)
}

/// Extends a part over the letters, digits and `signs` on both sides.
fn grow(text: &[u8], part: &Range<usize>, signs: &[u8]) -> Range<usize> {
    let belongs = |byte: &&u8| byte.is_ascii_alphanumeric() || signs.contains(byte);
    let before = text[..part.start].iter().rev().take_while(belongs).count();
    let after = text[part.end..].iter().take_while(belongs).count();
    part.start - before..part.end + after
}

#[cfg(test)]
mod tests {
    use super::*;

    fn replace(secret: &str, text: &str) -> String {
        let mut forms = Forms::default();
        forms.add(secret);
        forms.replace(text, "*", &|_| false)
    }

    #[test]
    fn escaped_secrets_are_found() {
        for form in [
            "a%20b%27%2F%26%C3%A9",
            "a+b'/%26%c3%a9",
            "a%2520b%2527%252F%2526%25C3%25A9",
            r"a b'\/\u0026\u00e9",
            r"a b\\'/&\\xc3\\xa9",
            r"a b'/&\u{e9}",
            r"a\ b\'/\&\303\251",
            r"a b'\''/&é",
            "a b&#x27;/&amp;&#233;",
            "612062272F26C3A9",
            "97 32 98 39 47 38 195 169",
        ] {
            assert_eq!(replace("a b'/&é", &format!(r"é %41 {form} &; \u")), r"é %41 * &; \u", "{form}");
        }
        assert_eq!(replace("%41🔑", r"%41\ud83d\udd11"), "*");
    }

    #[test]
    fn base64_is_found_at_every_alignment() {
        for engine in [STANDARD_NO_PAD, URL_SAFE_NO_PAD] {
            for user in ["a", "ab", "abc"] {
                for secret in ["p???>>>w", "x7!"] {
                    let text = format!("login={}.", engine.encode(format!("{user}:{secret}\n")));
                    assert_eq!(replace(secret, &text), "login=*.", "{text}");
                }
            }
        }
    }

    #[test]
    fn short_secret_is_found_only_as_a_word() {
        assert_eq!(replace("ead", "leader reads ead, u%3Aead, ZWFk"), "leader reads *, u%3A*, *");
    }
}
