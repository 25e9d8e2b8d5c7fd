//! Reads text files as UTF-8. A byte-order mark is removed, and one of UTF-16, which Windows shells write, selects that encoding.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use encoding_rs_io::DecodeReaderBytesBuilder;

const CONFIGURATION_MIB_MAX: u64 = 1;
/// Maximum size of any other text file in MiB.
const TEXT_MIB_MAX: u64 = 1024;

/// Reads a text file of at most 1 GiB.
///
/// # Errors
/// If the file cannot be read, is larger, or cannot be decoded.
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
    let mut bytes = Vec::new();
    decoded(&mut file).read_to_end(&mut bytes)?;
    if file.limit() == 0 {
        return Err(too_large());
    }
    let invalid = |cause| io::Error::new(io::ErrorKind::InvalidData, cause);
    if let Some(cause) = unsupported(&bytes) {
        return Err(invalid(cause));
    }
    String::from_utf8(bytes).map_err(|_| invalid("the text is neither UTF-8 nor UTF-16; save it as UTF-8"))
}

/// Converts an input to UTF-8. Invalid UTF-8 passes unchanged, so that a parser can name its line.
pub fn decoded<R: Read>(input: R) -> impl Read {
    DecodeReaderBytesBuilder::new().utf8_passthru(true).strip_bom(true).build(input)
}

/// Returns why a decoded text with this start would be misread, with the remedy.
pub(crate) fn unsupported(start: &[u8]) -> Option<&'static str> {
    match start {
        [1..=0x7f, 0, ..] | [0, 1..=0x7f, ..] => {
            Some("the text seems to be UTF-16 without a byte-order mark; save it as UTF-8")
        }
        _ if !start.contains(&b'\n') && start.trim_ascii_end().contains(&b'\r') => Some(
            "the lines end with a carriage return alone; save the file with the line ends of Unix or Windows",
        ),
        _ => None,
    }
}

/// Names a character that looks like a space, or like nothing, in the line at this offset of a text. Returns the end of an error message,
/// which is empty if there is no such character.
pub fn invisible_character(text: &str, offset: usize) -> String {
    let start = text.get(..offset).and_then(|before| before.rfind('\n')).map_or(0, |end| end + 1);
    let is_invisible = |letter: char| {
        letter.is_whitespace() && !letter.is_ascii()
            || matches!(letter, '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}')
    };
    let line = text[start..].lines().next().unwrap_or_default();
    let found = line.chars().zip(1..).find(|(letter, _)| is_invisible(*letter));
    found.map_or_else(String::new, |(letter, column): (char, u64)| {
        format!(
            "; column {column} has the invisible character U+{:04X}, so type that part again",
            u32::from(letter)
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read_bytes(bytes: &[u8]) -> Result<String, String> {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(&file, bytes).expect("writes");
        read(file.path()).map_err(|error| error.to_string())
    }

    #[test]
    fn byte_order_marks_are_dropped_and_utf16_is_decoded() {
        for text in ["", "{", "{:a \"ä😀\"}\r\n"] {
            let le: Vec<u8> = text.encode_utf16().flat_map(u16::to_le_bytes).collect();
            let be: Vec<u8> = text.encode_utf16().flat_map(u16::to_be_bytes).collect();
            for (mark, bytes) in [
                (&b""[..], text.as_bytes()),
                (b"\xef\xbb\xbf", text.as_bytes()),
                (b"\xff\xfe", &le),
                (b"\xfe\xff", &be),
            ] {
                assert_eq!(read_bytes(&[mark, bytes].concat()).as_deref(), Ok(text), "{mark:?}");
            }
        }
    }

    #[test]
    fn undecodable_file_is_refused_with_the_cause() {
        for (bytes, cause) in [
            (&b"a\0=\0"[..], "UTF-16 without a byte-order mark"),
            (b"\0a\0=", "UTF-16 without a byte-order mark"),
            (b"a = 1\rb = 2\r", "carriage return alone"),
            (b"a = '\xe4'", "neither UTF-8 nor UTF-16"),
        ] {
            let error = read_bytes(bytes).expect_err("is refused");
            assert!(error.contains(cause), "{error}");
        }
    }

    #[test]
    fn invisible_character_is_named_only_in_its_line() {
        let text = "a = 1\nb =\u{a0}2\n";
        assert_eq!(invisible_character(text, 2), "");
        assert!(invisible_character(text, 9).contains("column 4 has the invisible character U+00A0"));
    }

    #[test]
    fn endless_configuration_file_is_refused() {
        let error = read_configuration(Path::new("/dev/zero")).expect_err("it has no end");
        assert_eq!(error.to_string(), "the file is larger than 1 MiB");
    }
}
