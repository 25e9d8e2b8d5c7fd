//! Reads Elle's usual transactions straight into the form of the decoders: steps on whole numbers and on lists of them. These are the
//! largest histories, and the general way through [`normalize_txn`](super::normalize::normalize_txn) splits and copies each value again.

use super::super::Json;
use super::elements::Notation;
use super::number_list;
use super::parse::{Parser, integer_length};
use super::standard::{expect, skip_space, word};

/// The names of the steps in a transaction, as a set of bits. It is empty for a value that was not read here.
pub(super) type StepNames = u8;

/// Parses the value at the parser's position; `None` for any other value, after which the position is undefined.
#[inline]
pub(super) fn parse(parser: &mut Parser<'_>) -> Option<(Json, StepNames)> {
    expect(parser, b'[')?;
    parser.text.clear();
    let mut names = 0;
    while expect(parser, b'[').is_some() {
        parser.text.push(if names == 0 { b'[' } else { b',' });
        names |= step(parser)?;
        skip_space(parser);
    }
    expect(parser, b']').filter(|()| names != 0)?;
    parser.text.push(b']');
    Some((Json::from_text(std::str::from_utf8(parser.text).ok()?), names))
}

#[inline]
fn step(parser: &mut Parser<'_>) -> Option<StepNames> {
    let (name, start): (_, &[u8]) = match word(parser)? {
        b"r" => (1, b"[\"r\",\""),
        b"w" => (2, b"[\"w\",\""),
        b"append" => (4, b"[\"append\",\""),
        _ => return None,
    };
    parser.text.push_all(start);
    skip_space(parser);
    integer(parser)?;
    parser.text.push_all(b"\",");
    skip_space(parser);
    argument(parser)?;
    parser.text.push(b']');
    expect(parser, b']').map(|()| name)
}

#[inline]
fn integer(parser: &mut Parser<'_>) -> Option<()> {
    integer_length(&parser.bytes[parser.at..]).map(|length| parser.copy(length))
}

#[inline]
fn argument(parser: &mut Parser<'_>) -> Option<()> {
    let null: &[u8] = if parser.notation == Notation::Edn { b"nil" } else { b"null" };
    match &parser.bytes[parser.at..] {
        [b'[', b']', ..] => parser.copy(2),
        [b'[', rest @ ..] => {
            parser.text.push(b'[');
            parser.at += 1 + number_list::convert(rest, b']', parser.text)?;
        }
        rest if rest.starts_with(null) => {
            parser.text.push_all(b"null");
            parser.at += null.len();
        }
        _ => integer(parser)?,
    }
    Some(())
}

#[cfg(test)]
mod tests {
    use rand::seq::IndexedRandom;
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::super::Elements;
    use super::super::normalize::name_keys;
    use super::*;

    const NAMES: [&str; 6] = [":r", ":w", ":append", "\"r\"", "\"append\"", ":read"];
    const PARTS: [&str; 12] =
        ["1", "23", "-4", "017", "1.5", "nil", "null", "nils", "[]", "[1 2 3]", "[1,20]", ":x"];

    #[test]
    fn transactions_equal_those_of_the_general_reader() {
        let mut compared = 0;
        for seed in 0..20_000 {
            let rng = &mut ChaCha8Rng::seed_from_u64(seed);
            let (notation, space) = if seed % 2 == 0 { (Notation::Edn, " ") } else { (Notation::Json, ", ") };
            let steps: Vec<String> = (0..rng.random_range(0..3))
                .map(|_| [&NAMES[..], &PARTS[..5], &PARTS].map(|all| *all.choose(rng).unwrap()).join(space))
                .map(|step| format!("[{step}]"))
                .collect();
            let text = format!("{{}}\n[{}]\n{{}}       ", steps.join(space));
            let [mut direct, mut general] = [(); 2].map(|()| Elements::new(text.as_bytes(), notation));
            assert!(direct.next_text().is_ok() && general.next_text().is_ok());
            let Some((_, (found, _))) = direct.try_next(parse) else { continue };
            let want = name_keys(&Json::from_text(general.next_text().expect(&text).expect(&text).text));
            assert_eq!(Some(found.to_string()), want.map(|want| want.to_string()), "seed {seed}: {text}");
            compared += 1;
        }
        assert!(compared > 1000, "only {compared} transactions are usual");
    }
}
