//! The JSON text that the parser writes. It copies short pieces faster than a vector does.

use std::io;
use std::ops::{Deref, DerefMut};

/// Number of bytes that are copied at once. Most names and numbers are shorter.
const BLOCK_BYTES: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Output {
    /// The text, and spare room after it.
    buffer: Vec<u8>,
    length: usize,
}

impl Output {
    pub(super) fn clear(&mut self) {
        self.length = 0;
    }

    pub(super) fn truncate(&mut self, length: usize) {
        self.length = self.length.min(length);
    }

    pub(super) fn split_off(&mut self, start: usize) -> Vec<u8> {
        let end = self[start..].to_vec();
        self.truncate(start);
        end
    }

    #[inline]
    pub(super) fn push(&mut self, byte: u8) {
        if self.length == self.buffer.len() {
            self.grow(1);
        }
        self.buffer[self.length] = byte;
        self.length += 1;
    }

    #[inline]
    pub(super) fn push_first(&mut self, length: usize, bytes: &[u8]) {
        // The compiler turns a copy of constant length into two instructions.
        if length <= BLOCK_BYTES
            && let Some(block) = bytes.first_chunk::<BLOCK_BYTES>()
            && let Some(room) = self.buffer[self.length..].first_chunk_mut::<BLOCK_BYTES>()
        {
            *room = *block;
            self.length += length;
        } else {
            self.push_all(&bytes[..length]);
        }
    }

    /// Adds the first `length` of some bytes in quotes.
    #[inline]
    pub(super) fn push_quoted(&mut self, length: usize, bytes: &[u8]) {
        if length <= BLOCK_BYTES
            && let Some(block) = bytes.first_chunk::<BLOCK_BYTES>()
            && let [quote, room @ ..] = &mut self.buffer[self.length..]
            && room.len() > BLOCK_BYTES
            && let Some(content) = room.first_chunk_mut::<BLOCK_BYTES>()
        {
            *quote = b'"';
            *content = *block;
            room[length] = b'"';
            self.length += length + 2;
        } else {
            self.push(b'"');
            self.push_all(&bytes[..length]);
            self.push(b'"');
        }
    }

    /// Adds eight bytes, the lowest first.
    #[inline]
    pub(super) fn push_word(&mut self, word: u64) {
        self.push_all(&word.to_le_bytes());
    }

    #[inline]
    pub(super) fn push_all(&mut self, bytes: &[u8]) {
        let end = self.length + bytes.len();
        if end > self.buffer.len() {
            self.grow(bytes.len());
        }
        self.buffer[self.length..end].copy_from_slice(bytes);
        self.length = end;
    }

    #[cold]
    fn grow(&mut self, more: usize) {
        let room = (self.length + more).max(2 * self.buffer.len()).max(4 * BLOCK_BYTES);
        self.buffer.resize(room, 0);
    }
}

impl Deref for Output {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        &self.buffer[..self.length]
    }
}

impl DerefMut for Output {
    #[inline]
    fn deref_mut(&mut self) -> &mut [u8] {
        &mut self.buffer[..self.length]
    }
}

impl io::Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.push_all(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_of_any_length_are_added() {
        let (mut output, mut want) = (Output::default(), Vec::new());
        let bytes: Vec<u8> = (0..100).collect();
        for length in 0..=bytes.len() {
            output.push_first(length, &bytes);
            want.extend_from_slice(&bytes[..length]);
            output.push_quoted(length, &bytes);
            want.push(b'"');
            want.extend_from_slice(&bytes[..length]);
            want.push(b'"');
            assert_eq!(*output, want);
        }
        assert_eq!(output.split_off(10), want.split_off(10));
        output.push(8);
        want.push(8);
        assert_eq!(*output, want);
    }
}
