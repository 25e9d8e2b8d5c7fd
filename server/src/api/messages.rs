//! Counts the messages in a streamed body.

/// Finds the ends of messages. Each message has a prefix of five bytes: a flag and its length. Source: gRPC over
/// HTTP/2.
#[derive(Debug, Default)]
pub(super) struct MessageCounter {
    /// The prefix of the current message, as far as it has arrived.
    head: [u8; 5],
    head_len: usize,
    /// Bytes of the current message that have not arrived yet.
    left: usize,
    /// Largest length in a prefix so far, in bytes.
    pub(super) largest: usize,
}

impl MessageCounter {
    /// Processes the next bytes. Returns the number of messages that end in them.
    pub(super) fn count(&mut self, mut bytes: &[u8]) -> u64 {
        let mut ended = 0;
        while !bytes.is_empty() {
            if self.head_len < self.head.len() {
                let taken = bytes.len().min(self.head.len() - self.head_len);
                self.head[self.head_len..][..taken].copy_from_slice(&bytes[..taken]);
                self.head_len += taken;
                bytes = &bytes[taken..];
                let [_, a, b, c, d] = self.head;
                self.left = u32::from_be_bytes([a, b, c, d]) as usize;
            } else {
                let taken = bytes.len().min(self.left);
                self.left -= taken;
                bytes = &bytes[taken..];
            }
            if self.head_len == self.head.len() {
                self.largest = self.largest.max(self.left);
            }
            if self.head_len == self.head.len() && self.left == 0 {
                self.head_len = 0;
                ended += 1;
            }
        }
        ended
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_counted_however_they_are_cut() {
        let stream =
            [&b"\0\0\0\0\x03abc"[..], b"\0\0\0\0\0", b"\x01\0\0\x01\0", &[7; 256], b"\0\0\0\0\x02a"].concat();
        for piece in [1, 2, 3, 5, 8, 13, 100, 1000] {
            let mut messages = MessageCounter::default();
            let ended: u64 = stream.chunks(piece).map(|bytes| messages.count(bytes)).sum();
            assert_eq!((ended, messages.largest), (3, 256), "in pieces of {piece}");
            assert_eq!(messages.count(b"b"), 1, "the last byte of the last one");
        }
    }
}
