//! Bounds the memory of a request before it is decoded: an item of two bytes may decode to a hundred times that.

use crate::table::{Kind, fields};
use prost::Name;
use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use tonic::Status;

/// Maximum number of items in all lists of a request.
const ITEMS_MAX: usize = 500_000;

/// # Errors
/// `InvalidArgument` if the encoded message has too many items. A malformed message is left to the decoder.
pub fn check<T: Name>(encoded: &[u8]) -> Result<(), Status> {
    if encoded.len() > 2 * ITEMS_MAX && has_too_many(&T::full_name(), encoded) {
        return Err(Status::invalid_argument(format!("the request has over {ITEMS_MAX} items: split it")));
    }
    Ok(())
}

fn has_too_many(message: &str, encoded: &[u8]) -> bool {
    let mut unread = vec![(fields(message), encoded)];
    let mut items = 0;
    while let Some((known, mut rest)) = unread.pop() {
        while let Ok((number, wire_type)) = decode_key(&mut rest) {
            let start = rest;
            if skip_field(wire_type, number, &mut rest, DecodeContext::default()).is_err() {
                break;
            }
            let Some(field) = known.iter().find(|field| field.number == number) else { continue };
            let mut value = &start[..start.len() - rest.len()];
            if let (Kind::Message(name), WireType::LengthDelimited) = (field.kind, wire_type)
                && decode_varint(&mut value).is_ok()
            {
                unread.push((fields(name), value));
            }
            items += usize::from(field.is_list);
            if items.max(unread.len()) > ITEMS_MAX {
                return true;
            }
        }
    }
    false
}
