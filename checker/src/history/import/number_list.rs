//! Converts a list of natural numbers to JSON, eight bytes at a time. Such lists are most of a large history.
//!
//! A mask is a word with the highest bit set in each byte that has some property. The first byte is the lowest.

use super::output::Output;

const ONES: u64 = u64::from_le_bytes([1; 8]);
const HIGH_BITS: u64 = ONES << 7;

/// Converts the rest of a list up to its byte `end`, and returns the number of bytes that it has read. Writes nothing and
/// returns `None` unless the numbers are short and in the only form that JSON has for them, with one separator between them.
#[inline]
pub(super) fn convert(bytes: &[u8], end: u8, text: &mut Output) -> Option<usize> {
    if !bytes.first()?.is_ascii_digit() {
        return None;
    }
    let start = text.len();
    let length = copy_numbers(bytes, text)
        .filter(|length| bytes[*length] == end && bytes[length - 1].is_ascii_digit());
    text.truncate(start + length.unwrap_or(0));
    let length = length?;
    text.push(b']');
    Some(length + 1)
}

/// Copies whole words with commas in place of spaces, and returns the length of the numbers and separators in them.
#[inline]
fn copy_numbers(bytes: &[u8], text: &mut Output) -> Option<usize> {
    let mut previous_separators = HIGH_BITS;
    let mut previous_leading_zeros = 0;
    for (index, word) in bytes.as_chunks::<8>().0.iter().enumerate() {
        let word = u64::from_le_bytes(*word);
        let spaces = between(word, b' ', b' ');
        let separators = spaces | between(word, b',', b',');
        let digits = between(word, b'0', b'9');
        let starts = following(separators, previous_separators);
        let leading_zeros = starts & between(word, b'0', b'0');
        let wrong = starts & separators | following(leading_zeros, previous_leading_zeros) & digits;
        let others = HIGH_BITS & !(separators | digits);
        // A number of 15 digits or more fills a word, and may exceed 64 bits.
        let is_long = digits == HIGH_BITS;
        if wrong.trailing_zeros() < others.trailing_zeros() || is_long {
            return None;
        }
        text.push_word(word + (spaces >> 7) * u64::from(b',' - b' '));
        if others != 0 {
            return Some(8 * index + others.trailing_zeros() as usize / 8);
        }
        (previous_separators, previous_leading_zeros) = (separators, leading_zeros);
    }
    None
}

/// Returns the mask of the bytes in a range of ASCII. No sum carries into the next byte.
#[inline]
fn between(word: u64, first: u8, last: u8) -> u64 {
    let at_least = |least: u8| (word & !HIGH_BITS) + ONES * u64::from(0x80 - least);
    at_least(first) & !at_least(last + 1) & !word & HIGH_BITS
}

/// Returns the mask of the bytes that follow those of a mask, given the mask of the previous word.
#[inline]
fn following(mask: u64, previous: u64) -> u64 {
    mask << 8 | previous >> 56
}

#[cfg(test)]
mod tests {
    use rand::seq::IndexedRandom;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;

    #[test]
    fn only_short_numbers_of_json_are_converted() {
        let parts = [" ", " ", " ", ",", "0", "7", "10", "4096", "1234567", "123456789012", "-", "\u{e4}"];
        let mut converted = 0;
        for seed in 0..20_000 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let list: String =
                (0..rng.random_range(1..9)).map(|_| *parts.choose(&mut rng).unwrap()).collect();
            let is_number = |text: &str| text.parse::<u64>().is_ok_and(|number| number.to_string() == text);
            let all_are = |digits| list.split([' ', ',']).all(|text| is_number(text) && text.len() <= digits);
            let mut text = Output::default();
            match convert(format!("{list}] 1  01 ").as_bytes(), b']', &mut text) {
                Some(length) => {
                    assert!(all_are(18), "seed {seed}: {list}");
                    assert_eq!(length, list.len() + 1, "seed {seed}");
                    assert_eq!(*text, *format!("{}]", list.replace(' ', ",")).as_bytes(), "seed {seed}");
                    converted += 1;
                }
                None => assert!(text.is_empty() && !all_are(7), "seed {seed}: {list}"),
            }
        }
        assert!(converted > 1000, "{converted}");
    }
}
