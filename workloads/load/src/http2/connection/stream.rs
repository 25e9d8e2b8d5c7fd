//! The state of one call and its partial response.

use crate::http2::answer::Answer;

/// Maximum size of the kept start of a response that arrives in pieces, in bytes. Its header is read from there.
const MESSAGE_HEAD_BYTES: usize = 4 << 10;
/// Size of the prefix of a gRPC message: a compression flag and the length.
pub(super) const PREFIX_BYTES: usize = 5;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct ResponseHeaders {
    pub(super) http: Option<u16>,
    pub(super) grpc: Option<u32>,
}

#[derive(Debug)]
pub(super) struct Stream<T> {
    pub(super) token: T,
    answer: Answer,
    /// Size of the message with its prefix, in bytes; 0 until the prefix has arrived.
    expected: usize,
    received: usize,
    /// Bytes of the stream's flow-control window that are used up.
    pub(super) unacknowledged_bytes: u32,
    pub(super) headers: ResponseHeaders,
    pub(super) malformed: bool,
    /// The start of a response that arrives in pieces.
    partial: Option<Vec<u8>>,
}

impl<T> Stream<T> {
    pub(super) fn new(token: T) -> Stream<T> {
        Stream {
            token,
            answer: Answer::default(),
            expected: 0,
            received: 0,
            unacknowledged_bytes: 0,
            headers: ResponseHeaders::default(),
            malformed: false,
            partial: None,
        }
    }

    /// Processes a piece of the response, which is usually the whole response.
    pub(super) fn take_data(&mut self, data: &[u8]) {
        self.received += data.len();
        if let Some(pieces) = &mut self.partial {
            let room = MESSAGE_HEAD_BYTES.saturating_sub(pieces.len());
            pieces.extend_from_slice(&data[..data.len().min(room)]);
            if self.expected == 0
                && let Some(prefix) = pieces.first_chunk::<PREFIX_BYTES>()
            {
                (self.expected, self.malformed) = read_prefix(prefix);
            }
            return;
        }
        match data.split_first_chunk::<PREFIX_BYTES>() {
            Some((prefix, message)) if self.expected == 0 => {
                (self.expected, self.malformed) = read_prefix(prefix);
                if message.len() + PREFIX_BYTES == self.expected {
                    self.answer = Answer::read(message);
                    return;
                }
            }
            _ if data.is_empty() => return,
            // Bytes after the end of the message.
            _ if self.expected > 0 => return,
            _ => {}
        }
        self.partial = Some(data[..data.len().min(MESSAGE_HEAD_BYTES)].to_vec());
    }

    /// The fields of the response. A response that arrived in pieces is parsed only now.
    pub(super) fn answer(&self) -> Answer {
        match &self.partial {
            None => self.answer,
            Some(pieces) => {
                let message = pieces.get(PREFIX_BYTES..).unwrap_or_default();
                Answer { bytes: self.expected - PREFIX_BYTES, ..Answer::read(message) }
            }
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.expected > 0 && self.received == self.expected && !self.malformed
    }
}

/// Size of the message with its prefix, in bytes, and whether it is compressed, which is an error here.
fn read_prefix(&[compressed, l0, l1, l2, l3]: &[u8; PREFIX_BYTES]) -> (usize, bool) {
    (u32::from_be_bytes([l0, l1, l2, l3]) as usize + PREFIX_BYTES, compressed != 0)
}
