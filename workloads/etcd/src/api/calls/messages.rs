//! Converts between messages in a history and on the wire, by the table of all methods and fields.

use crate::driver::Signature;
use prost::encoding::{WireType, decode_key, decode_varint, encode_key, encode_varint};
use proto::table::{Field, Kind, fields};
use serde_json::{Map, Value};

/// Longer bytes and texts are recorded as their length.
const RECORDED_BYTES_MAX: usize = 1_024;
/// Maximum depth of a response, so that a store cannot exhaust the stack.
const DEPTH_MAX: u32 = 32;

pub(super) struct Method {
    pub path: &'static str,
    pub request: &'static [Field],
    pub response: &'static [Field],
}

pub(super) fn method(name: &str) -> Method {
    let found = Signature::all().iter().find(|method| method.name == name);
    let found = found.unwrap_or_else(|| panic!("the workload calls {name}, which the definitions lack"));
    Method { path: found.path, request: fields(found.request), response: fields(found.response) }
}

pub(super) fn encode(of: &[Field], message: &Value) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (name, value) in message.as_object().into_iter().flatten().filter(|(_, value)| !value.is_null()) {
        let field = of.iter().find(|field| field.name == name);
        let field = field.unwrap_or_else(|| panic!("the workload sets {name}, which the definitions lack"));
        let values = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        values.iter().for_each(|value| encode_field(field, value, &mut bytes));
    }
    bytes
}

fn encode_field(field: &Field, value: &Value, bytes: &mut Vec<u8>) {
    let content = match (field.kind, value) {
        (Kind::Message(name), _) => encode(fields(name), value),
        (Kind::Bytes | Kind::String, Value::String(text)) => {
            let padding = text.strip_prefix('*').and_then(|length| length.parse().ok());
            padding.map_or_else(|| text.clone().into_bytes(), |length| vec![b'.'; length])
        }
        (kind, _) => {
            let named = match kind {
                Kind::Enum(names) => names.iter().find(|(name, _)| value == name).map(|it| i64::from(it.1)),
                _ => value.as_bool().map(i64::from),
            };
            let number = value.as_u64().or(named.or(value.as_i64()).map(i64::cast_unsigned));
            encode_key(field.number, WireType::Varint, bytes);
            return encode_varint(number.unwrap_or_else(|| panic!("{value} is no {}", field.name)), bytes);
        }
    };
    encode_key(field.number, WireType::LengthDelimited, bytes);
    encode_varint(content.len() as u64, bytes);
    bytes.extend(content);
}

/// Decodes a response; `None` if it is malformed. Fields that the definitions lack are skipped.
pub(super) fn decode(of: &[Field], bytes: &[u8]) -> Option<Value> {
    decode_within(of, bytes, DEPTH_MAX)
}

fn decode_within(of: &[Field], mut bytes: &[u8], depth: u32) -> Option<Value> {
    // The first value of an enumeration has a name, but is not on the wire.
    let first = |field: &Field| match field.kind {
        Kind::Enum(names) if !field.is_list => Some((field.name.to_owned(), names.first()?.0.into())),
        _ => None,
    };
    let mut message: Map<String, Value> = of.iter().filter_map(first).collect();
    while !bytes.is_empty() {
        let (number, wire_type) = decode_key(&mut bytes).ok()?;
        let varint = decode_varint(&mut bytes).ok()?;
        let content = match wire_type {
            WireType::Varint => None,
            WireType::LengthDelimited => Some(bytes.split_off(..usize::try_from(varint).ok()?)?),
            _ => return None,
        };
        let Some(field) = of.iter().find(|field| field.number == number) else { continue };
        let value = match (field.kind, content) {
            (Kind::Message(name), Some(content)) => {
                decode_within(fields(name), content, depth.checked_sub(1)?)?
            }
            (Kind::Bytes | Kind::String, Some(content)) if content.len() > RECORDED_BYTES_MAX => {
                format!("*{}", content.len()).into()
            }
            (Kind::Bytes | Kind::String, Some(content)) => String::from_utf8_lossy(content).into(),
            (Kind::Bool, None) => (varint != 0).into(),
            (Kind::Int64, None) => varint.cast_signed().into(),
            (Kind::Uint32 | Kind::Uint64, None) => varint.into(),
            (Kind::Enum(names), None) => {
                let named = names.iter().find(|(_, number)| i64::from(*number) == varint.cast_signed());
                named.map_or(varint.into(), |(name, _)| (*name).into())
            }
            _ => return None,
        };
        match message.entry(field.name).or_insert(Value::Array(Vec::new())) {
            Value::Array(elements) if field.is_list => elements.push(value),
            place => *place = value,
        }
    }
    Some(message.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use prost::Message as _;
    use proto::etcdserverpb::{PutRequest, RequestOp, TxnRequest};
    use serde_json::json;

    #[test]
    fn messages_are_encoded_as_by_prost_and_read_back() {
        let put = json!({ "key": "k", "value": "*2000", "lease": -7, "prev_kv": true });
        let txn = json!({ "success": [{ "request_put": put }] });
        let of = method("Txn").request;
        let value = vec![b'.'; 2_000].into();
        let put = PutRequest { key: "k".into(), value, lease: -7, prev_kv: true, ..PutRequest::default() };
        let typed = TxnRequest { success: vec![RequestOp::from(put)], ..TxnRequest::default() };
        assert_eq!(TxnRequest::decode(&encode(of, &txn)[..]), Ok(typed.clone()));
        assert_eq!(decode(of, &typed.encode_to_vec()), Some(txn));
    }

    #[test]
    fn truncated_message_is_malformed() {
        let of = method("Put").request;
        let bytes = encode(of, &json!({ "key": "key" }));
        assert!((1..bytes.len()).all(|length| decode(of, &bytes[..length]).is_none()));
    }
}
