//! The secrets that this process has met, and where they stand in a text.

use crate::forms::Forms;
use crate::recognise::{is_name_of_password, spellings};
use parking_lot::RwLock;
use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::LazyLock;

pub(crate) const MASK: u8 = b'*';
/// Shorter values, plain words and numbers stand in texts by chance.
const STRONG_CHARS_MIN: usize = 6;
const STRONG_WORD_CHARS_MIN: usize = 9;
const STRONG_NUMBER_CHARS_MIN: usize = 10;

pub(crate) static KNOWN: LazyLock<RwLock<Known>> = LazyLock::new(RwLock::default);

#[derive(Default)]
pub(crate) struct Known {
    values: BTreeSet<String>,
    /// The names of their variables.
    names: BTreeSet<String>,
    /// The words of commands that hold no secret, such as paths. They must stay readable.
    public: BTreeSet<String>,
    /// The names and values of variables that the user has listed as choices.
    settings: BTreeSet<(String, String)>,
    /// Masked wherever they stand, also if they are encoded.
    strong: Forms,
    /// Masked only in the place of a password. Anywhere else, asterisks for `1` or `root` would damage the text and give them away.
    weak: BTreeSet<String>,
}

impl Known {
    pub(crate) fn add(&mut self, secret: &str) {
        let is_setting = self.settings.iter().any(|(_, value)| value == secret);
        if !secret.is_empty() && !is_setting && self.values.insert(secret.to_owned()) {
            self.index(secret);
        }
    }

    pub(crate) fn add_name(&mut self, name: &str) {
        self.names.insert(name.to_owned());
    }

    pub(crate) fn add_setting(&mut self, name: &str, value: &str) {
        self.settings.insert((name.to_owned(), value.to_owned()));
        if self.values.remove(value) {
            self.weak.clear();
            self.reindex();
        }
    }

    pub(crate) fn add_public(&mut self, word: &str) {
        if self.public.insert(word.to_owned()) && !self.strong.find(word.as_bytes()).is_empty() {
            self.reindex();
        }
    }

    fn reindex(&mut self) {
        self.strong = Forms::default();
        self.values.clone().iter().for_each(|secret| self.index(secret));
    }

    pub(crate) fn count(&self) -> usize {
        self.values.len()
    }

    fn index(&mut self, secret: &str) {
        let mut all = spellings(secret);
        all.extend((!secret.contains('\n')).then(|| secret.to_owned()));
        for text in all {
            if is_weak(&text) || self.public.iter().any(|word| word.contains(&text)) {
                self.weak.insert(text);
            } else {
                self.strong.add(&text);
            }
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.values.is_empty()
    }

    /// The strong secrets that stand in a text as they were given.
    pub(crate) fn find_verbatim(&self, text: &str) -> Vec<Range<usize>> {
        let mut found = self.strong.find(text.as_bytes());
        found.retain(|part| text.get(part.clone()).is_some_and(|part| self.values.contains(part)));
        found
    }

    pub(crate) fn find(&self, text: &[u8]) -> Vec<Range<usize>> {
        let mut found = self.strong.find(text);
        for secret in self.weak.iter().map(String::as_bytes) {
            let starts =
                (0..text.len()).filter(|at| text[*at] == secret[0] && text[*at..].starts_with(secret));
            found.extend(starts.map(|at| at..at + secret.len()).filter(|part| self.is_password(text, part)));
        }
        found
    }

    /// Whether a part of a text follows the name of a secret, or is the password of a URL.
    fn is_password(&self, text: &[u8], part: &Range<usize>) -> bool {
        let is_of_word = |byte: &u8| byte.is_ascii_alphanumeric() || b"_-".contains(byte);
        let before = &text[..part.start];
        let after = text.get(part.end);
        let gap = before.iter().rev().take_while(|byte| b" =:\"'\\".contains(byte)).count();
        if gap == 0 || after.is_some_and(is_of_word) {
            return false;
        }
        let (before, gap) = before.split_at(before.len() - gap);
        let length = before.iter().rev().take_while(|byte| is_of_word(byte)).count();
        let name = String::from_utf8_lossy(&before[before.len() - length..]);
        gap == b":" && after == Some(&b'@')
            || gap.contains(&b'=') && self.names.contains(&*name)
            // In prose, any word may follow "pass".
            || is_name_of_password(&name) && (gap != b" " || name != "pass")
    }

    /// The text keeps its length, and stays UTF-8 if it was.
    pub(crate) fn mask(&self, text: &mut [u8]) {
        if !self.is_empty() {
            for line in text.split_mut(|byte| *byte == b'\n') {
                self.find(line).into_iter().for_each(|part| line[part].fill(MASK));
            }
        }
    }
}

pub(crate) fn is_weak(secret: &str) -> bool {
    let is_word = secret.bytes().all(|byte| byte.is_ascii_lowercase() || b" -".contains(&byte));
    let is_number = secret.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    secret.len() < STRONG_CHARS_MIN
        || !secret.contains(char::is_alphanumeric)
        || is_word && secret.len() < STRONG_WORD_CHARS_MIN
        || is_number && secret.len() < STRONG_NUMBER_CHARS_MIN
}

/// Whether [`learn_setting`](crate::learn_setting) has declared this value of a variable.
pub fn is_setting(name: &str, value: &str) -> bool {
    KNOWN.read().settings.contains(&(name.to_owned(), value.to_owned()))
}

/// A text with asterisks in the place of the secrets.
pub fn masked(text: &str) -> String {
    let mut bytes = text.as_bytes().to_vec();
    KNOWN.read().mask(&mut bytes);
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mask(known: &Known, text: &str) -> String {
        let mut bytes = text.as_bytes().to_vec();
        known.mask(&mut bytes);
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn weak_secret_is_masked_only_in_the_place_of_a_password() {
        let mut known = Known::default();
        ["1", "root", "valid"].into_iter().for_each(|secret| known.add(secret));
        let own = "valid: 1 of 1 checks pass 1 by 1; n1 needs root, token 1, password=10";
        assert_eq!(mask(&known, own), own);
        assert_eq!(
            mask(&known, "DB_PASSWORD=1 db://root:root@h with password 'valid'"),
            "DB_PASSWORD=* db://root:****@h with password '*****'"
        );
    }

    #[test]
    fn strong_secret_is_masked_also_if_encoded_or_cut() {
        let mut known = Known::default();
        known.add("Zq81 xLm4é");
        assert_eq!(
            mask(&known, "aZq81 xLm4éb Zq81%20xLm4%C3%A9 Zq81 xL..."),
            "a***********b ***************** *******..."
        );
    }

    #[test]
    fn secret_is_masked_at_the_end_of_a_text_that_was_cut_without_a_mark() {
        let mut known = Known::default();
        ["Zq81xLm4", "password12"].into_iter().for_each(|secret| known.add(secret));
        let long = "word ".repeat(20);
        assert_eq!(
            mask(&known, &format!("{long}Zq81xL\n{long}password")),
            format!("{long}******\n{long}password")
        );
    }

    #[test]
    fn setting_is_no_secret_whenever_it_is_declared() {
        let mut known = Known::default();
        ["LZ4Compressor", "Zq81xLm4"].into_iter().for_each(|secret| known.add(secret));
        known.add_setting("COMPRESSION", "LZ4Compressor");
        known.add("LZ4Compressor");
        assert_eq!(mask(&known, "LZ4Compressor Zq81xLm4"), "LZ4Compressor ********");
    }

    #[test]
    fn path_of_the_command_stays_readable() {
        let mut known = Known::default();
        known.add("cockroach");
        known.add_public("cockroach/store.toml");
        assert_eq!(mask(&known, "cockroach/store.toml PW=cockroach"), "cockroach/store.toml PW=*********");
    }
}
