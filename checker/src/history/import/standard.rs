//! Reads the events that Jepsen itself writes straight from the bytes: fields and functions with their standard names,
//! whole numbers, and values that are no maps. Every other element takes the general way through [`super::line`], which
//! gives the same result for these events and takes three times as long.

use super::super::Json;
use super::super::text::{NULL, plain};
use super::elements::Notation;
use super::hints::{AdditionAnswers, Source};
use super::line::{self, Client, Line};
use super::parse::{Parser, is_token};
use super::transaction::{self, StepNames};
use super::words::{Kind, is_no_error};
use super::{endless, time};

/// Parses the element at the parser's position; `None` if it is no standard event, or incomplete. Unless `is_verbatim`, a
/// transaction may get the form of the decoders.
#[inline]
pub(super) fn event(parser: &mut Parser<'_>, is_verbatim: bool) -> Option<Line> {
    expect(parser, b'{')?;
    let mut kind = None;
    let mut f = None;
    let mut process = None;
    let mut index = None;
    let mut time = None;
    let mut key = None;
    let mut value = Json::default();
    let mut step_names = 0;
    let mut error = None;
    loop {
        skip_space(parser);
        if expect(parser, b'}').is_some() {
            break;
        }
        let name = word(parser)?;
        if parser.notation == Notation::Json {
            expect(parser, b':')?;
        }
        skip_space(parser);
        match name {
            b"type" => kind = Some(kind_named(word(parser)?).filter(|_| kind.is_none())?),
            b"f" if f.is_none() => f = Some(function(word(parser)?)?),
            b"process" if process.is_none() => process = Some(natural(parser)?),
            b"index" => index = Some(natural(parser)?),
            b"time" => time = Some(time::whole(natural(parser).filter(|time| !endless::is_limit(*time))?)),
            b"value" if value.is_null() => {
                (value, step_names) = content(parser, f == Some("txn") && !is_verbatim)?
            }
            b"key" if key.is_none() => {
                key = Some(plain(text(parser).filter(|key| *key != NULL)?).into_owned())
            }
            b"error" => error = Some(line::error(text(parser).filter(|error| !is_no_error(error))?)),
            b"node" => _ = text(parser)?,
            _ => return None,
        }
    }
    // An addition without an amount has an implied one.
    let (kind, f) = (kind?, f.filter(|f| *f != "add" || !value.is_null())?);
    let has_error = matches!(kind, Kind::Fail | Kind::Info);
    Some(Line {
        kind,
        client: Client::Number(process?.unsigned_abs()),
        call: None,
        f: Some(f.into()),
        key,
        value,
        step_names,
        answer: None,
        error: has_error.then(|| Box::new(error.unwrap_or_else(|| line::error(NULL)))),
        index,
        time,
        list: 0,
        addition_answers: AdditionAnswers::default(),
        others: Vec::new(),
        source: Source { is_info: kind == Kind::Info, ..Source::default() },
    })
}

#[inline]
fn content(parser: &mut Parser<'_>, is_transaction: bool) -> Option<(Json, StepNames)> {
    let start = parser.at;
    if is_transaction && let Some(parsed) = transaction::parse(parser) {
        return Some(parsed);
    }
    parser.at = start;
    Some((Json::from_text(text(parser)?), 0))
}

fn kind_named(name: &[u8]) -> Option<Kind> {
    match name {
        b"invoke" => Some(Kind::Invoke),
        b"ok" => Some(Kind::Ok),
        b"fail" => Some(Kind::Fail),
        b"info" => Some(Kind::Info),
        _ => None,
    }
}

const FUNCTIONS: [&str; 12] = [
    "txn", "read", "write", "cas", "append", "get", "put", "add", "enqueue", "dequeue", "acquire", "release",
];

fn function(name: &[u8]) -> Option<&'static str> {
    FUNCTIONS.iter().copied().find(|f| f.as_bytes() == name)
}

#[inline]
pub(super) fn skip_space(parser: &mut Parser<'_>) {
    while let Some(b' ' | b',') = parser.bytes.get(parser.at) {
        parser.at += 1;
    }
}

#[inline]
pub(super) fn expect(parser: &mut Parser<'_>, byte: u8) -> Option<()> {
    (parser.bytes.get(parser.at) == Some(&byte)).then(|| parser.at += 1)
}

/// Parses a keyword or a string of lower-case letters.
#[inline]
pub(super) fn word<'a>(parser: &mut Parser<'a>) -> Option<&'a [u8]> {
    let (first, rest) = parser.bytes.get(parser.at..)?.split_first()?;
    let length = rest.iter().position(|byte| !byte.is_ascii_lowercase())?;
    parser.at += match (first, rest[length]) {
        (b':', end) if parser.notation == Notation::Edn && !is_token(end) => length + 1,
        (b'"', b'"') => length + 2,
        _ => return None,
    };
    Some(&rest[..length])
}

/// Parses a whole number that is not negative. Unix times in nanoseconds have 19 digits.
#[inline]
fn natural(parser: &mut Parser<'_>) -> Option<i64> {
    const DIGITS_MAX: usize = 19;
    let mut number = 0_u64;
    for (length, byte) in parser.bytes.get(parser.at..)?.iter().enumerate() {
        if !byte.is_ascii_digit() {
            let is_octal = length > 1 && parser.bytes[parser.at] == b'0';
            parser.at += length;
            let is_whole = (1..=DIGITS_MAX).contains(&length) && !is_token(*byte);
            return number.try_into().ok().filter(|_| is_whole && !is_octal);
        }
        number = number.wrapping_mul(10).wrapping_add(u64::from(byte - b'0'));
    }
    None
}

/// Parses any value but a map, and returns its JSON text.
#[inline]
fn text<'a>(parser: &'a mut Parser<'_>) -> Option<&'a str> {
    parser.text.clear();
    parser.skip_space().ok()?;
    parser.value(1).ok()?;
    std::str::from_utf8(parser.text).ok().filter(|text| !text.is_empty() && !text.starts_with('{'))
}

#[cfg(test)]
mod tests {
    use rand::seq::{IndexedRandom, SliceRandom};
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::super::Elements;
    use super::super::dialect::Dialect;
    use super::super::line::Parsed;
    use super::*;

    /// Values in either notation, in both, or in none.
    const VALUES: [&str; 22] = [
        "nil",
        "null",
        "0",
        "017",
        "-1",
        "1.5",
        "12N",
        "1766654400000000000",
        "9999999999999999999",
        "\"\"",
        "\"x\"",
        ":timeout",
        ":ok?",
        "[1, 2]",
        "[[\"r\", 1, [3]]]",
        "[{\"b\": 1, \"a\": 2}]",
        "{:value 1}",
        "#{2 1}",
        "#_ 1 2",
        "// x\n1",
        "false",
        "",
    ];

    fn random_event(rng: &mut ChaCha8Rng, notation: Notation) -> String {
        let is_edn = notation == Notation::Edn;
        let word = |word: &&str| if is_edn { format!(":{word}") } else { format!("\"{word}\"") };
        let mut fields = vec![
            ("type", word(["invoke", "ok", "fail", "info", "return"].choose(rng).unwrap())),
            ("f", word(FUNCTIONS.choose(rng).unwrap())),
            ("process", "3".to_owned()),
        ];
        for _ in 0..rng.random_range(0..4) {
            let names = ["value", "value", "key", "error", "node", "time", "index", "process", "type", "f"];
            fields.push((names.choose(rng).unwrap(), (*VALUES.choose(rng).unwrap()).to_owned()));
        }
        fields.shuffle(rng);
        let colon = if is_edn { "" } else { ":" };
        let fields: Vec<String> =
            fields.iter().map(|(name, value)| format!("{}{colon} {value}", word(name))).collect();
        format!("{{{}}}", fields.join(", "))
    }

    #[test]
    fn events_equal_those_of_the_general_reader() {
        let mut compared = 0;
        for seed in 0..20_000 {
            let notation = if seed % 2 == 0 { Notation::Edn } else { Notation::Json };
            let text = format!("{{}}\n{}", random_event(&mut ChaCha8Rng::seed_from_u64(seed), notation));
            let [mut direct, mut general] = [(); 2].map(|()| Elements::new(text.as_bytes(), notation));
            assert!(direct.next_text().is_ok() && general.next_text().is_ok());
            let Some(found) = direct.try_next(|parser| event(parser, true)) else { continue };
            let element = general.next_text().expect(&text).expect(&text);
            let want = Parsed::new(element, None, &mut Dialect::default()).expect(&text).expect(&text);
            let want = format!("{:?}", (element.line, want.line));
            assert_eq!(format!("{found:?}"), want, "seed {seed}: {text}");
            assert_eq!(direct.line(), general.line(), "seed {seed}: {text}");
            compared += 1;
        }
        assert!(compared > 5000, "only {compared} events are standard");
    }
}
