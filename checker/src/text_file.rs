//! Text files as people and programs save them. They are converted to UTF-8 with newlines: a byte-order mark is removed,
//! UTF-16 (which Windows shells write) is decoded, and `\r` becomes `\n` if a file uses only `\r` as line ends.

use std::fs::File;
use std::io::{self, Cursor, Read};
use std::path::Path;

const CHUNK_BYTES: u64 = 1 << 16;

const CONFIGURATION_MIB_MAX: u64 = 1;
/// Maximum size of any other text file in MiB.
const TEXT_MIB_MAX: u64 = 1024;

/// Reads a text file of at most 1 GiB.
///
/// # Errors
/// If the file cannot be read, is larger, or is neither UTF-8 nor UTF-16.
pub fn read(path: &Path) -> io::Result<String> {
    read_at_most(path, TEXT_MIB_MAX)
}

/// Reads a configuration file of at most 1 MiB.
///
/// # Errors
/// As [`read`].
pub fn read_configuration(path: &Path) -> io::Result<String> {
    read_at_most(path, CONFIGURATION_MIB_MAX)
}

fn read_at_most(path: &Path, mib_max: u64) -> io::Result<String> {
    let bytes_max = mib_max << 20;
    let too_large =
        || io::Error::new(io::ErrorKind::FileTooLarge, format!("the file is larger than {mib_max} MiB"));
    let file = File::open(path)?;
    if file.metadata()?.len() > bytes_max {
        return Err(too_large());
    }
    // Pipes and devices have no length.
    let mut file = file.take(bytes_max + 1);
    let mut text = String::new();
    let read = plain_text(&mut file).and_then(|mut plain| plain.read_to_string(&mut text));
    match read {
        _ if file.limit() == 0 => Err(too_large()),
        Ok(_) => Ok(text),
        Err(error) if error.kind() == io::ErrorKind::InvalidData => {
            Err(io::Error::new(error.kind(), "the text is neither UTF-8 nor UTF-16"))
        }
        Err(error) => Err(error),
    }
}

/// Converts the text of an input to UTF-8 with newlines.
pub(crate) fn plain_text<'a>(input: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut input = utf8(input)?;
    let mut start = Vec::new();
    input.by_ref().take(CHUNK_BYTES).read_to_end(&mut start)?;
    let returns_only = start.contains(&b'\r') && !start.contains(&b'\n');
    let input = Cursor::new(start).chain(input);
    Ok(if returns_only { Box::new(Newlines(input)) } else { Box::new(input) })
}

/// Replaces carriage returns by newlines.
struct Newlines<R>(R);

impl<R: Read> Read for Newlines<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.0.read(buffer)?;
        buffer[..read].iter_mut().filter(|byte| **byte == b'\r').for_each(|byte| *byte = b'\n');
        Ok(read)
    }
}

/// Converts two bytes to a number, in the byte order of the file.
type Unit = fn([u8; 2]) -> u16;

fn utf8<'a>(mut input: impl Read + 'a) -> io::Result<Box<dyn Read + 'a>> {
    let mut start = Vec::new();
    input.by_ref().take(3).read_to_end(&mut start)?;
    let (number, mark): (Option<Unit>, usize) = match start.as_slice() {
        [0xef, 0xbb, 0xbf] => (None, 3),
        [0xff, 0xfe, ..] => (Some(u16::from_le_bytes), 2),
        [0xfe, 0xff, ..] => (Some(u16::from_be_bytes), 2),
        // Without a byte-order mark: all supported formats begin with an ASCII character.
        [1..=0x7f, 0, ..] => (Some(u16::from_le_bytes), 0),
        [0, 1..=0x7f, ..] => (Some(u16::from_be_bytes), 0),
        _ => (None, 0),
    };
    let input = Cursor::new(start.split_off(mark)).chain(input);
    Ok(match number {
        None => Box::new(input),
        Some(number) => Box::new(Utf16 { input, number, raw: Vec::new(), text: Cursor::default() }),
    })
}

struct Utf16<R> {
    input: R,
    number: Unit,
    /// An incomplete character at the end of the last chunk.
    raw: Vec<u8>,
    text: Cursor<Vec<u8>>,
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        loop {
            let read = self.text.read(buffer)?;
            if read > 0 || buffer.is_empty() {
                return Ok(read);
            }
            let more = self.input.by_ref().take(CHUNK_BYTES).read_to_end(&mut self.raw)?;
            if self.raw.is_empty() {
                return Ok(0);
            }
            self.decode(more == 0);
        }
    }
}

impl<R> Utf16<R> {
    fn decode(&mut self, last: bool) {
        let number = self.number;
        let mut units: Vec<u16> =
            self.raw.chunks(2).map(|pair| number([pair[0], *pair.get(1).unwrap_or(&0)])).collect();
        let half =
            self.raw.len() % 2 == 1 || units.last().is_some_and(|unit| (0xd800..0xdc00).contains(unit));
        if half && !last {
            units.pop();
        }
        let decoded = self.raw.len().min(2 * units.len());
        self.raw.drain(..decoded);
        let text = char::decode_utf16(units).map(|letter| letter.unwrap_or(char::REPLACEMENT_CHARACTER));
        self.text = Cursor::new(text.collect::<String>().into_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(bytes: &[u8]) -> String {
        let mut text = String::new();
        plain_text(bytes).and_then(|mut input| input.read_to_string(&mut text)).expect("reads");
        text
    }

    #[test]
    fn carriage_returns_alone_end_lines() {
        assert_eq!(read(b"; a\r{}\r"), "; a\n{}\n");
        assert_eq!(read(b"; a\r\n{\r}"), "; a\r\n{\r}");
    }

    #[test]
    fn byte_order_marks_are_dropped_and_utf16_is_decoded() {
        // Longer than a chunk, with a surrogate pair at the chunk boundary.
        let long = format!("{{:a \"{}😀ä\"}}", "x".repeat(32_761));
        for text in ["", "{", "{}", "{:a \"ä😀\"}\n", &long] {
            let units: Vec<u16> = text.encode_utf16().collect();
            let le: Vec<u8> = units.iter().flat_map(|unit| unit.to_le_bytes()).collect();
            let be: Vec<u8> = units.iter().flat_map(|unit| unit.to_be_bytes()).collect();
            for (mark, bytes) in [
                (&b""[..], text.as_bytes()),
                (b"\xef\xbb\xbf", text.as_bytes()),
                (b"\xff\xfe", &le),
                (b"\xfe\xff", &be),
                (b"", &le),
                (b"", &be),
            ] {
                assert_eq!(read(&[mark, bytes].concat()), text, "{mark:?}");
            }
        }
    }

    #[test]
    fn endless_configuration_file_is_refused() {
        let error = read_configuration(Path::new("/dev/zero")).expect_err("it has no end");
        assert_eq!(error.to_string(), "the file is larger than 1 MiB");
    }
}
