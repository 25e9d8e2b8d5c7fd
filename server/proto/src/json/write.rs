//! Writes messages in protobuf's JSON mapping, with field names as in the definitions, like etcd's gateway.

use crate::table::{Field, Kind, fields};
use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use prost::bytes::Buf as _;
use prost::encoding::{WireType, decode_key, decode_varint};
use prost::{Message, Name};

pub(super) fn message<T: Message + Name>(message: &T) -> Vec<u8> {
    let encoded = message.encode_to_vec();
    // Base64 adds a third. With room for it, a large response is not copied into a buffer of twice its size.
    let mut json = Vec::with_capacity(encoded.len() + encoded.len() / 2);
    object(fields(&T::full_name()), &encoded, &mut json);
    json
}

/// Translates `encoded`, in which the elements of a repeated field are adjacent, as prost writes them.
fn object(fields: &[Field], mut encoded: &[u8], json: &mut Vec<u8>) {
    const PROST_ENCODING: &str = "an encoding made by prost";
    json.push(b'{');
    let mut open: Option<&Field> = None;
    while !encoded.is_empty() {
        let (number, wire_type) = decode_key(&mut encoded).expect(PROST_ENCODING);
        let field = fields.iter().find(|field| field.number == number).expect("a field of the definitions");
        if open.is_some_and(|open| open.number == number) {
            json.push(b',');
        } else {
            if let Some(before) = open {
                json.extend(if before.is_list { &b"],"[..] } else { b"," });
            }
            text(field.name, json);
            json.extend(if field.is_list { &b":["[..] } else { b":" });
        }
        open = Some(field);
        let value = decode_varint(&mut encoded).expect(PROST_ENCODING);
        if wire_type == WireType::Varint {
            number_value(field.kind, value, json);
            continue;
        }
        let (mut inner, rest) = encoded.split_at(usize::try_from(value).expect(PROST_ENCODING));
        encoded = rest;
        match field.kind {
            Kind::Message(name) => object(self::fields(name), inner, json),
            Kind::String => text(std::str::from_utf8(inner).expect(PROST_ENCODING), json),
            Kind::Bytes => {
                json.push(b'"');
                json.extend(BASE64_STANDARD.encode(inner).as_bytes());
                json.push(b'"');
            }
            // A packed repeated field.
            kind => {
                while inner.has_remaining() {
                    number_value(kind, decode_varint(&mut inner).expect(PROST_ENCODING), json);
                    json.extend(inner.has_remaining().then_some(b','));
                }
            }
        }
    }
    json.extend(open.is_some_and(|field| field.is_list).then_some(b']'));
    json.push(b'}');
}

/// JSON numbers are exact only up to 53 bits, so 64-bit integers are written as strings.
fn number_value(kind: Kind, value: u64, json: &mut Vec<u8>) {
    match kind {
        Kind::Bool => json.extend(if value == 0 { &b"false"[..] } else { b"true" }),
        Kind::Int64 => json.extend(format!("\"{}\"", value.cast_signed()).as_bytes()),
        Kind::Uint64 => json.extend(format!("\"{value}\"").as_bytes()),
        Kind::Enum(names) => {
            let name = names.iter().find(|(_, number)| i64::from(*number) == value.cast_signed());
            match name {
                Some((name, _)) => text(name, json),
                None => json.extend(value.cast_signed().to_string().as_bytes()),
            }
        }
        Kind::Uint32 | Kind::String | Kind::Bytes | Kind::Message(_) => {
            json.extend(value.to_string().as_bytes())
        }
    }
}

fn text(text: &str, json: &mut Vec<u8>) {
    serde_json::to_writer(json, text).expect("text can be written to memory");
}
