//! Undoes the escapes in a text. Encoders differ in which characters they escape, so their outputs cannot be listed.

use std::ops::Range;

/// Returns the meaning and the length of the escape at the start of a text.
type Decoder = fn(&[u8]) -> Option<(Vec<u8>, usize)>;

/// Each with the first byte of its escapes. They apply one at a time, since a secret may contain the sign of another.
const DECODERS: [(u8, Decoder); 3] = [(b'%', percent), (b'\\', backslash), (b'&', entity)];
/// The length of `&#x10ffff;` and of `\u{10ffff}`.
const ESCAPE_BYTES_MAX: usize = 10;

pub(crate) struct Unescaped {
    pub(crate) bytes: Vec<u8>,
    /// For each byte and for the end, the offset in the escaped text.
    offsets: Vec<usize>,
}

impl Unescaped {
    /// One for each kind of escape that the text has.
    pub(crate) fn all(text: &[u8]) -> impl Iterator<Item = Unescaped> {
        let decoders = DECODERS.into_iter().filter(|(sign, _)| text.contains(sign));
        decoders
            .map(|(sign, decode)| Unescaped::new(text, sign, decode))
            .filter(|plain| plain.bytes.len() < text.len())
    }

    fn new(text: &[u8], sign: u8, decode: Decoder) -> Unescaped {
        let mut plain = Unescaped { bytes: Vec::new(), offsets: Vec::new() };
        let mut at = 0;
        while at < text.len() {
            let start = at;
            if text[at] == sign
                && let Some((bytes, length)) = decode(&text[at..])
            {
                plain.bytes.extend(bytes);
                at += length;
            } else {
                plain.bytes.push(text[at]);
                at += 1;
            }
            plain.offsets.resize(plain.bytes.len(), start);
        }
        plain.offsets.push(text.len());
        plain
    }

    /// The part of the escaped text from which these bytes come.
    pub(crate) fn origin(&self, part: Range<usize>) -> Range<usize> {
        self.offsets[part.start]..self.offsets[part.end]
    }
}

fn percent(text: &[u8]) -> Option<(Vec<u8>, usize)> {
    Some((byte(text.get(1..3)?, 16)?, 3))
}

/// The escapes of JSON, of shells, and of the string literals of most languages.
fn backslash(text: &[u8]) -> Option<(Vec<u8>, usize)> {
    match text[1..] {
        [b'u', b'{', ..] => {
            let end = position(text, b'}')?;
            Some((character(&text[3..end], 16)?, end + 1))
        }
        // One unit of UTF-16, or a surrogate pair.
        [b'u', ..] => [6, 12].into_iter().find_map(|length| {
            let literal = format!("\"{}\"", str::from_utf8(text.get(..length)?).ok()?);
            Some((serde_json::from_str::<String>(&literal).ok()?.into_bytes(), length))
        }),
        [b'x', ..] => Some((byte(text.get(2..4)?, 16)?, 4)),
        [b'0'..=b'3', ..] => Some((byte(text.get(1..4)?, 8)?, 4)),
        [b'n', ..] => Some((vec![b'\n'], 2)),
        [b't', ..] => Some((vec![b'\t'], 2)),
        [sign, ..] if sign == b' ' || sign.is_ascii_punctuation() => Some((vec![sign], 2)),
        _ => None,
    }
}

fn entity(text: &[u8]) -> Option<(Vec<u8>, usize)> {
    let end = position(text, b';')?;
    let bytes = match &text[1..end] {
        b"amp" => vec![b'&'],
        b"lt" => vec![b'<'],
        b"gt" => vec![b'>'],
        b"quot" => vec![b'"'],
        b"apos" => vec![b'\''],
        [b'#', b'x' | b'X', digits @ ..] => character(digits, 16)?,
        [b'#', digits @ ..] => character(digits, 10)?,
        _ => return None,
    };
    Some((bytes, end + 1))
}

fn position(text: &[u8], end: u8) -> Option<usize> {
    text.iter().take(ESCAPE_BYTES_MAX).position(|byte| *byte == end)
}

fn byte(digits: &[u8], radix: u32) -> Option<Vec<u8>> {
    Some(vec![u8::from_str_radix(str::from_utf8(digits).ok()?, radix).ok()?])
}

fn character(digits: &[u8], radix: u32) -> Option<Vec<u8>> {
    let code = u32::from_str_radix(str::from_utf8(digits).ok()?, radix).ok()?;
    Some(char::from_u32(code)?.to_string().into_bytes())
}
