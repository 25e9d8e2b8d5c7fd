//! Packets, and the integers and strings in them.

use crate::{Encryption, Error, Stream};

/// Three bytes of length, and a sequence number.
const HEADER_BYTES: usize = 4;
/// A payload of this length continues in the next packet. The driver has no use for such a size.
const PAYLOAD_BYTES_MAX: usize = 0xFF_FFFF;

/// The first bytes of packets.
pub(super) const OK: u8 = 0x00;
pub(super) const EOF: u8 = 0xFE;
pub(super) const ERROR: u8 = 0xFF;
/// Stands for a string in a row of the text protocol.
const NULL: u8 = 0xFB;

pub(super) struct Packets {
    pub stream: Stream,
    sequence: u8,
}

impl Packets {
    pub(super) fn new(stream: Stream) -> Packets {
        Packets { stream, sequence: 0 }
    }

    pub(super) async fn start_tls(self, encryption: &Encryption) -> Result<Packets, Error> {
        Ok(Packets { stream: self.stream.start_tls(encryption).await?, sequence: self.sequence })
    }

    /// Begins the packet of a command, and returns the buffer for the rest of its payload.
    pub(super) fn begin_command(&mut self, command: u8) -> &mut Vec<u8> {
        self.stream.output.extend_from_slice(&[0, 0, 0, 0, command]);
        &mut self.stream.output
    }

    /// Sends the next packet of a login.
    pub(super) async fn reply(&mut self, payload: &[u8]) -> Result<(), Error> {
        self.stream.output.extend_from_slice(&[0, 0, 0, self.sequence]);
        self.stream.output.extend_from_slice(payload);
        self.send().await
    }

    pub(super) async fn send(&mut self) -> Result<(), Error> {
        let output = &mut self.stream.output;
        let length = output.len() - HEADER_BYTES;
        if length >= PAYLOAD_BYTES_MAX {
            return Err(Error::setting("a request is larger than 16 MiB; use smaller values"));
        }
        output[..3].copy_from_slice(&length.to_le_bytes()[..3]);
        self.sequence = output[3].wrapping_add(1);
        self.stream.flush().await
    }

    /// The payload of the next packet.
    pub(super) async fn next(&mut self) -> Result<Reader<'_>, Error> {
        loop {
            if let [low, middle, high, sequence, payload @ ..] = self.stream.input() {
                let length = u32::from_le_bytes([*low, *middle, *high, 0]) as usize;
                if length == PAYLOAD_BYTES_MAX {
                    return Err(Error::unknown("a row of an answer is larger than 16 MiB"));
                }
                if payload.len() >= length {
                    self.sequence = sequence.wrapping_add(1);
                    return Ok(Reader(&self.stream.consume(HEADER_BYTES + length)[HEADER_BYTES..]));
                }
            }
            self.stream.fill().await?;
        }
    }
}

pub(super) fn malformed() -> Error {
    Error::unknown("the server's answer does not follow MySQL's protocol")
}

/// The unread part of a payload.
#[derive(Debug)]
pub(super) struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn first(&self) -> Result<u8, Error> {
        self.0.first().copied().ok_or_else(malformed)
    }

    pub(super) fn bytes(&mut self, count: usize) -> Result<&'a [u8], Error> {
        self.0.split_off(..count).ok_or_else(malformed)
    }

    /// An integer of up to 8 bytes, with the lowest first.
    pub(super) fn integer(&mut self, bytes: usize) -> Result<u64, Error> {
        Ok(self.bytes(bytes)?.iter().rev().fold(0, |sum, byte| sum << 8 | u64::from(*byte)))
    }

    /// An integer whose first byte tells its length.
    pub(super) fn packed_integer(&mut self) -> Result<u64, Error> {
        match self.integer(1)? {
            0xFC => self.integer(2),
            0xFD => self.integer(3),
            0xFE => self.integer(8),
            small => Ok(small),
        }
    }

    /// A string after its packed length. A null is empty.
    pub(super) fn string(&mut self) -> Result<&'a [u8], Error> {
        if self.first()? == NULL {
            return self.bytes(1).map(|_| &[][..]);
        }
        let length = self.packed_integer()?;
        self.bytes(usize::try_from(length).map_err(|_| malformed())?)
    }

    /// A string up to a zero byte, or to the end.
    pub(super) fn terminated(&mut self) -> &'a [u8] {
        let text = self.0.split(|byte| *byte == 0).next().unwrap_or_default();
        self.0 = self.0.get(text.len() + 1..).unwrap_or_default();
        text
    }
}

/// Appends a string after its packed length. [`Packets::send`] refuses one whose length needs more than three bytes.
pub(super) fn write_string(output: &mut Vec<u8>, text: &[u8]) {
    let [low, middle, high, ..] = text.len().to_le_bytes();
    match text.len() {
        0..0xFB => output.push(low),
        0xFB..=0xFFFF => output.extend_from_slice(&[0xFC, low, middle]),
        _ => output.extend_from_slice(&[0xFD, low, middle, high]),
    }
    output.extend_from_slice(text);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_read_as_written_and_never_past_the_end() {
        for length in [0, 1, 250, 251, 65_535, 65_536] {
            let text = vec![b'x'; length];
            let mut payload = Vec::new();
            write_string(&mut payload, &text);
            assert_eq!(Reader(&payload).string().unwrap(), text);
            assert!(Reader(&payload[..payload.len() - 1]).string().is_err(), "{length}");
        }
    }
}
