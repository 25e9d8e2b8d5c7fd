//! Reads the fields of a recorded message. As in protobuf, an absent field has its default value.

use serde_json::Value;

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// A signed or an unsigned 64-bit number.
pub(super) fn number(value: &Value) -> i128 {
    value.as_i64().map(i128::from).or(value.as_u64().map(i128::from)).unwrap_or_default()
}

pub(super) fn signed(value: &Value) -> i64 {
    value.as_i64().unwrap_or_default()
}

pub(super) fn unsigned(value: &Value) -> u64 {
    value.as_u64().unwrap_or_default()
}

pub(super) fn flag(value: &Value) -> bool {
    value.as_bool().unwrap_or_default()
}

pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
