//! Turns the names of files into patterns for their successors, which have other numbers and other random parts.

use std::collections::{BTreeMap, BTreeSet};

/// The shortest random part of a name is that of mkstemp(3).
const RANDOM_CHARS_MIN: usize = 6;
/// Minimum number of names of one shape whose differences count as random. Two may be words of the same length.
const ALIKE_MIN: usize = 3;

/// Python's `tempfile` also draws underscores.
fn is_in_word(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// The words of a name, and the single characters between them.
fn parts(name: &str) -> Vec<String> {
    let letters: Vec<char> = name.chars().collect();
    letters.chunk_by(|one, next| is_in_word(*one) && is_in_word(*next)).map(String::from_iter).collect()
}

/// Whether digits, small letters and capitals alternate more often than in words.
fn looks_random(word: &str) -> bool {
    let class = |letter: u8| (letter.is_ascii_digit(), letter.is_ascii_uppercase());
    let is_change = |pair: &&[u8]| {
        class(pair[0]) != class(pair[1])
            && !pair.contains(&b'_')
            && !(pair[0].is_ascii_uppercase() && pair[1].is_ascii_lowercase())
    };
    word.len() >= RANDOM_CHARS_MIN && word.as_bytes().windows(2).filter(is_change).count() * 3 >= word.len()
}

/// Such as the index in `000000000000007b.snap`. A real word of these letters has no digit.
fn is_hexadecimal(word: &str) -> bool {
    word.len() >= RANDOM_CHARS_MIN
        && word.bytes().all(|letter| letter.is_ascii_hexdigit())
        && word.bytes().any(|letter| letter.is_ascii_digit())
}

/// Replaces each number and each word that looks random by `*`.
pub fn without_numbers(text: &str) -> String {
    let mut pattern = String::new();
    for part in parts(text) {
        let part = if looks_random(&part) || is_hexadecimal(&part) { "*" } else { &part };
        for letter in part.chars() {
            if !letter.is_ascii_digit() && letter != '*' {
                pattern.push(letter);
            } else if !pattern.ends_with('*') {
                pattern.push('*');
            }
        }
    }
    pattern
}

/// The pattern of each of these calls, such as `rename tmp-a8Xk2q`. A random word may look like a real one, so names of one shape are
/// compared.
pub(super) fn patterns(calls: &BTreeSet<String>) -> BTreeMap<&str, String> {
    let mut by_shape: BTreeMap<_, Vec<&str>> = BTreeMap::new();
    for call in calls {
        let (kind, file) = call.split_once(' ').unwrap_or((call, ""));
        by_shape.entry((kind, file.replace(is_in_word, "x"))).or_default().push(call);
    }
    let mut patterns = BTreeMap::new();
    for alike in by_shape.into_values() {
        let each: BTreeSet<String> = alike.iter().map(|call| without_numbers(call)).collect();
        let is_random =
            each.len() >= ALIKE_MIN || each.len() > 1 && alike.iter().any(|call| has_random_word(call));
        let common = is_random.then(|| in_common(&alike));
        for call in alike {
            patterns.insert(call, without_numbers(common.as_deref().unwrap_or(call)).replace('[', "[[]"));
        }
    }
    patterns
}

fn has_random_word(call: &str) -> bool {
    parts(call).iter().any(|part| looks_random(part))
}

/// Keeps the parts in which names of one shape agree.
fn in_common(alike: &[&str]) -> String {
    let all: Vec<Vec<String>> = alike.iter().map(|name| parts(name)).collect();
    let agreed = |(at, part): (usize, &String)| {
        if all.iter().all(|other| other[at] == *part) { part.clone() } else { "*".to_owned() }
    };
    all[0].iter().enumerate().map(agreed).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn random_parts_become_patterns_and_words_stay() {
        for (files, expected) in [
            ("wal-17.log wal-1000.log", "wal-*.log"),
            ("0000000000000002-000000000000007b.snap", "*-*.snap"),
            ("tmp-aB3xK9", "tmp-*"),
            ("part[7]", "part[[]*]"),
            ("tmp-abcdef tmp-qwErty tmp-zzkoup", "tmp-*"),
            ("tmp-abcdef tmp-a1b2c3", "tmp-*"),
            ("d/tmpw_ab1c.db d/tmpxyzzy_.db d/tmp00kkol.db", "d/*.db"),
            ("metadata snapshot WiredTigerLog.1 db.sqlite3", "WiredTigerLog.* db.sqlite* metadata snapshot"),
        ] {
            let calls = |files: &str| files.split(' ').map(|file| format!("rename {file}")).collect();
            let found: BTreeSet<String> = patterns(&calls(files)).into_values().collect();
            assert_eq!(found, calls(expected), "{files}");
        }
    }
}
