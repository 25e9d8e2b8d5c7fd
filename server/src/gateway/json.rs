//! Bodies of the JSON gateway's responses.

use crate::proto::etcdserverpb;
use http::StatusCode;
use prost::{Message, Name};
use proto::json::{decode, decode_all, encode};
use tonic::Code;

/// Maximum number of characters of an error. It may quote a request, and does not count in the pool.
const ERROR_CHARS_MAX: usize = 1000;

/// Encodes one message of a streamed response.
pub(super) fn encode_result<T: Message + Name>(message: &T) -> Vec<u8> {
    [&b"{\"result\":"[..], &encode(message), b"}"].concat()
}

/// Encodes an error that ends a stream, with the fields that clients of old and new etcd releases read.
pub(super) fn stream_error(code: Code, http: StatusCode, message: &str) -> Vec<u8> {
    let code = code as i32;
    let message: String = message.chars().take(ERROR_CHARS_MAX).collect();
    let http_code = http.as_u16();
    let http_status = http.canonical_reason().unwrap_or_default();
    serde_json::json!({ "error": {
        "code": code,
        "grpc_code": code,
        "http_code": http_code,
        "http_status": http_status,
        "message": message,
    } })
    .to_string()
    .into_bytes()
}

/// Encodes an error, with the fields that clients of old and new etcd releases read.
pub(super) fn refusal(code: Code, message: &str) -> Vec<u8> {
    let message = serde_json::Value::String(message.chars().take(ERROR_CHARS_MAX).collect());
    // The order is that of etcd 3.5, for scripts that compare the text.
    format!(r#"{{"error":{message},"code":{},"message":{message}}}"#, code as i32).into_bytes()
}

/// Decodes arbitrary bytes as several kinds of requests, for fuzzing.
///
/// # Panics
/// If a decoded message changes when it is encoded and decoded again.
pub(crate) fn fuzz(bytes: &[u8]) {
    fn check_round_trip<T: Message + Name + Default + PartialEq + std::fmt::Debug>(bytes: &[u8]) {
        let Ok(read) = decode::<T>(bytes) else { return };
        assert_eq!(decode::<T>(&encode(&read)).expect("what is written can be read"), read);
    }
    check_round_trip::<etcdserverpb::RangeRequest>(bytes);
    check_round_trip::<etcdserverpb::TxnRequest>(bytes);
    check_round_trip::<etcdserverpb::AuthRoleGrantPermissionRequest>(bytes);
    let _ = decode_all::<etcdserverpb::WatchRequest>(bytes);
    let _ = decode_all::<etcdserverpb::LeaseKeepAliveRequest>(bytes);
}
