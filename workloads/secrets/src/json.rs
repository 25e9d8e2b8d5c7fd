//! Masks JSON without a change to its structure, its numbers or its length.

use crate::known::{Known, MASK};

/// Fields that hold the store's text. In any other, a lone word such as `partition-one` is Assay's own, and readers depend on it.
const OF_STORE: [&[u8]; 2] = [b"text", b"value"];

/// `text` is a sequence of whole lines.
pub(crate) fn mask(known: &Known, text: &mut [u8]) {
    if known.is_empty() {
        return;
    }
    for line in text.split_mut(|byte| *byte == b'\n').filter(|line| !known.find(line).is_empty()) {
        let mut at = 0;
        let mut is_of_store = false;
        while let Some(quote) = line[at..].iter().position(|byte| *byte == b'"') {
            let start = at + quote + 1;
            let mut end = start;
            while line.get(end).is_some_and(|byte| *byte != b'"') {
                end += unit(&line[end..]);
            }
            let is_field = line.get(end + 1) == Some(&b':');
            let string = &mut line[start..end];
            let is_word = string.iter().all(|byte| byte.is_ascii_lowercase() || b"-_".contains(byte));
            if !is_word || is_of_store && !is_field {
                mask_string(known, string);
            }
            is_of_store = is_field && OF_STORE.contains(&&*string);
            at = line.len().min(end + 1);
        }
    }
}

/// An escape is masked as a whole or not at all.
fn mask_string(known: &Known, string: &mut [u8]) {
    let found = known.find(string);
    let mut at = 0;
    while at < string.len() {
        let end = at + unit(&string[at..]);
        if found.iter().any(|part| part.start < end && at < part.end) {
            string[at..end].fill(MASK);
        }
        at = end;
    }
}

/// The length of the escape or byte at the start of a text.
fn unit(text: &[u8]) -> usize {
    let length = match text {
        // A surrogate pair.
        [b'\\', b'u', b'd' | b'D', _, _, _, b'\\', b'u', ..] => 12,
        [b'\\', b'u', ..] => 6,
        [b'\\', ..] => 2,
        _ => 1,
    };
    text.len().min(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(secrets: &[&str], line: &str) -> String {
        let mut known = Known::default();
        secrets.iter().for_each(|secret| known.add(secret));
        let mut bytes = line.as_bytes().to_vec();
        mask(&known, &mut bytes);
        String::from_utf8(bytes).unwrap()
    }

    #[test]
    fn structure_numbers_and_own_words_stay() {
        let line = r#"{"type":"ok","f":"read","key":"1","t":12345678901,"value":{"fault":"partition-one","partition":1}}"#;
        assert_eq!(
            masked(&["1", "ok", "read", "value", "12345678901", "partition", r#"":"read"#], line),
            line
        );
    }

    #[test]
    fn strings_are_masked_by_whole_escapes() {
        let line = r#"{"text":"swordfish","log":"a\nZq81x \"q\"Lm4","torn":"nZq81x\"#;
        assert_eq!(
            masked(&["swordfish", "nZq81x", "\"q\"Lm4"], line),
            r#"{"text":"*********","log":"a******* ********","torn":"******\"#
        );
    }
}
