//! A response of a watch stream, assembled from shared events.

use crate::proto::etcdserverpb::{ResponseHeader, WatchResponse};
use crate::watch::Block;
use prost::bytes::{Buf, BufMut, Bytes};
use prost::encoding::{self, DecodeContext, WireType};
use prost::{DecodeError, Message};
use std::borrow::Cow;
use std::sync::Arc;

/// A response that encodes like a [`WatchResponse`], but uses events that are already encoded.
#[derive(Clone, Debug, Default)]
pub(crate) struct Outgoing {
    pub(crate) header: ResponseHeader,
    /// -1 for a response that concerns all watches of the stream, or a watch that could not be created.
    pub(crate) watch_id: i64,
    pub(crate) created: bool,
    pub(crate) canceled: bool,
    pub(crate) compact_revision: i64,
    pub(crate) cancel_reason: Cow<'static, str>,
    pub(crate) fragment: bool,
    /// Events, as their block and position in it.
    pub(crate) events: Vec<(Arc<Block>, u32)>,
    pub(crate) prev_kv: bool,
}

/// Field number of the events in a [`WatchResponse`].
const EVENTS: u32 = 11;

impl Outgoing {
    /// Converts the response to a plain message, by way of its encoding. So a simulation checks the bytes that clients get.
    pub(crate) fn to_message(&self) -> WatchResponse {
        WatchResponse::decode(Bytes::from(self.encode_to_vec())).expect("a response decodes")
    }

    /// Splits the events into fragments smaller than `bytes`, except that a single event may be larger.
    pub(crate) fn fragments(mut self, bytes: usize) -> Vec<Outgoing> {
        let mut pieces = Vec::new();
        let mut rest = std::mem::take(&mut self.events);
        let head = self.encoded_len() + 2;
        while !rest.is_empty() {
            let mut size = head;
            let fit = |(place, event): (usize, &(Arc<Block>, u32))| {
                size += self.event_len(event);
                place == 0 || size < bytes
            };
            let count = rest.iter().enumerate().map(fit).take_while(|fits| *fits).count();
            let later = rest.split_off(count);
            let fragment = !later.is_empty();
            planted!(FragmentsUnmarked => let fragment = false);
            pieces.push(Outgoing { events: std::mem::replace(&mut rest, later), fragment, ..self.clone() });
        }
        pieces
    }

    fn event_len(&self, (block, at): &(Arc<Block>, u32)) -> usize {
        let len = block.events[*at as usize].wire(self.prev_kv).len();
        encoding::key_len(EVENTS) + encoding::encoded_len_varint(len as u64) + len
    }

    /// All fields except the events.
    fn frame(&self) -> WatchResponse {
        WatchResponse {
            header: Some(self.header),
            watch_id: self.watch_id,
            created: self.created,
            canceled: self.canceled,
            compact_revision: self.compact_revision,
            cancel_reason: self.cancel_reason.to_string(),
            fragment: self.fragment,
            events: Vec::new(),
        }
    }
}

impl Message for Outgoing {
    fn encode_raw(&self, buf: &mut impl BufMut) {
        self.frame().encode_raw(buf);
        for (block, at) in &self.events {
            let bytes = block.events[*at as usize].wire(self.prev_kv);
            encoding::encode_key(EVENTS, WireType::LengthDelimited, buf);
            encoding::encode_varint(bytes.len() as u64, buf);
            buf.put_slice(bytes);
        }
    }

    /// Never called, because only [`WatchResponse`]s are decoded.
    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        buf: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        encoding::skip_field(wire_type, tag, buf, context)
    }

    fn encoded_len(&self) -> usize {
        self.frame().encoded_len() + self.events.iter().map(|event| self.event_len(event)).sum::<usize>()
    }

    fn clear(&mut self) {
        *self = Outgoing::default();
    }
}
