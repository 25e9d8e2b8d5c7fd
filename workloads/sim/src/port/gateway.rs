//! A client's side of the JSON gateway. It shares no code with the server's, and panics if a response is not in
//! protobuf's JSON mapping.
//!
//! Source: <https://protobuf.dev/programming-guides/json/>, and `HTTPStatusFromCode` of grpc-gateway.

use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use etcd::driver::DriverError;
use prost::encoding::{WireType, decode_key, decode_varint, encode_key, encode_varint};
use proto::table::{Field, Kind, fields};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use tonic::{Code, Status};

const HTTP_STATUS: [u16; 17] =
    [200, 499, 500, 400, 504, 404, 409, 403, 429, 400, 409, 400, 501, 500, 503, 500, 401];
/// A field that no message has, with every kind of JSON value.
const UNKNOWN: &str =
    r#""new":[{"a":null},[],{},true,false,-0.5E+3,10e-1,"\"\\\/\b\f\n\r\t\u00e9\ud83d\ude00"]"#;
const OWN_ENCODING: &str = "the client has encoded it";

/// Translates an encoded request to JSON. `rng` chooses among the spellings that a gateway must accept.
pub(super) fn request(of: &[Field], mut encoded: &[u8], rng: &mut ChaCha8Rng) -> String {
    let mut values: BTreeMap<u32, Vec<String>> = BTreeMap::new();
    while !encoded.is_empty() {
        let (number, wire_type) = decode_key(&mut encoded).expect(OWN_ENCODING);
        let kind = of.iter().find(|field| field.number == number).expect(OWN_ENCODING).kind;
        let varint = decode_varint(&mut encoded).expect(OWN_ENCODING);
        let values = values.entry(number).or_default();
        if wire_type == WireType::Varint {
            values.push(spell_number(kind, varint, rng));
            continue;
        }
        let content = encoded.split_off(..varint as usize).expect(OWN_ENCODING);
        values.push(match kind {
            Kind::Message(name) => request(fields(name), content, rng),
            Kind::Bytes if rng.random() => format!("\"{}\"", BASE64_STANDARD.encode(content)),
            Kind::Bytes => format!("\"{}\"", BASE64_URL_SAFE_NO_PAD.encode(content)),
            _ => spell_text(str::from_utf8(content).expect("no list of numbers is packed"), rng),
        });
    }
    let blank = *["", "", " ", "\r\n\t"].choose(rng).expect("there are some");
    let comma = format!("{blank},{blank}");
    let mut members = Vec::from_iter(rng.random_ratio(1, 8).then(|| UNKNOWN.to_owned()));
    for field in of {
        let value = match values.get(&field.number).map(|values| values.join(&comma)) {
            Some(values) if field.is_list => format!("[{blank}{values}{blank}]"),
            Some(value) => value,
            None if rng.random_ratio(1, 16) => "null".to_owned(),
            None => continue,
        };
        let name = if rng.random() { field.name } else { field.json };
        members.push(format!("{}{blank}:{blank}{value}", spell_text(name, rng)));
    }
    format!("{blank}{{{}{blank}}}", members.join(&comma))
}

fn spell_text(text: &str, rng: &mut ChaCha8Rng) -> String {
    if rng.random_ratio(1, 8) {
        format!("\"{}\"", String::from_iter(text.encode_utf16().map(|unit| format!("\\u{unit:04x}"))))
    } else {
        json!(text).to_string()
    }
}

fn spell_number(kind: Kind, varint: u64, rng: &mut ChaCha8Rng) -> String {
    let digits = match kind {
        Kind::Bool => return (varint != 0).to_string(),
        Kind::Enum(names) => {
            let named = names.iter().find(|(_, number)| *number as u64 == varint && rng.random());
            return named.map_or(varint.to_string(), |(name, _)| spell_text(name, rng));
        }
        Kind::Int64 => varint.cast_signed().to_string(),
        _ => varint.to_string(),
    };
    match rng.random_range(0..8) {
        0 => format!("{digits}.00"),
        // protojson refuses more than 20 digits before the exponent.
        1 if (1..1 << 50).contains(&varint) => format!("{digits}0e-1"),
        2 if !digits.starts_with(['-', '0']) => format!("0.{digits}E+{}", digits.len()),
        3..6 => format!("\"{digits}\""),
        _ => digits,
    }
}

/// Translates a response, or a line of a stream, to an encoded message or an error.
pub(super) fn response(of: &[Field], status: u16, text: &[u8]) -> Result<Bytes, DriverError> {
    let value: Value = serde_json::from_slice(text).expect("the gateway answers with JSON");
    let (error, status) = match &value["error"] {
        error @ Value::Object(_) => (error, error["http_code"].as_u64()),
        _ if status != 200 => (&value, Some(status.into())),
        _ => return Ok(encode(of, value.get("result").unwrap_or(&value)).into()),
    };
    let code = error["code"].as_u64().unwrap_or(0) as usize;
    let text = error["message"].as_str();
    assert!(
        code > 0 && HTTP_STATUS.get(code).map(|it| u64::from(*it)) == status,
        "{value} has status {status:?}"
    );
    let status = Status::new(Code::from(code as i32), text.expect("an error has a message"));
    Err(DriverError::from_status(&status))
}

fn encode(of: &[Field], message: &Value) -> Vec<u8> {
    let mut encoded = Vec::new();
    for (name, value) in message.as_object().unwrap_or_else(|| panic!("{message} is no message")) {
        let field = of.iter().find(|field| field.name == name && field.is_list == value.is_array());
        let field = field.unwrap_or_else(|| panic!("the definitions have no field like {name} of {message}"));
        for value in value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice) {
            encode_field(field, value, &mut encoded).unwrap_or_else(|| panic!("{value} is no {name}"));
        }
    }
    encoded
}

fn encode_field(field: &Field, value: &Value, encoded: &mut Vec<u8>) -> Option<()> {
    let content = match field.kind {
        Kind::Message(name) => encode(fields(name), value),
        Kind::Bytes => BASE64_STANDARD.decode(value.as_str()?).ok()?,
        Kind::String => value.as_str()?.into(),
        kind => {
            let number = match kind {
                Kind::Bool => value.as_bool()?.into(),
                Kind::Int64 => value.as_str()?.parse::<i64>().ok()?.cast_unsigned(),
                Kind::Uint64 => value.as_str()?.parse().ok()?,
                Kind::Enum(names) => names.iter().find(|(name, _)| value == name)?.1 as u64,
                _ => value.as_u64()?,
            };
            encode_key(field.number, WireType::Varint, encoded);
            encode_varint(number, encoded);
            return Some(());
        }
    };
    encode_key(field.number, WireType::LengthDelimited, encoded);
    encode_varint(content.len() as u64, encoded);
    encoded.extend(content);
    Some(())
}
