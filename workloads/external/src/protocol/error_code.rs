//! Error codes of the protocol, and whether they prove that a request had no effect.

/// The code of an error response for an operation that the node does not support.
pub(crate) const NOT_SUPPORTED: i64 = 10;
pub(crate) const KEY_DOES_NOT_EXIST: i64 = 20;
pub(crate) const PRECONDITION_FAILED: i64 = 22;

/// Returns the name of a code, as recorded in histories.
pub(crate) fn name(code: i64) -> String {
    let name = match code {
        0 => "server_timeout",
        1 => "node_not_found",
        NOT_SUPPORTED => "not_supported",
        11 => "unavailable",
        12 => "malformed_request",
        13 => "crash",
        14 => "abort",
        KEY_DOES_NOT_EXIST => "key_does_not_exist",
        21 => "key_already_exists",
        PRECONDITION_FAILED => "precondition_failed",
        30 => "txn_conflict",
        _ => return format!("code_{code}"),
    };
    name.to_owned()
}

/// Whether the code proves that the request had no effect and never will. Codes that the protocol does not define prove
/// nothing.
pub(crate) fn is_definite(code: i64) -> bool {
    matches!(code, 1 | 10 | 11 | 12 | 14 | 20 | 21 | 22 | 30)
}

/// Whether the code is a statement about the data, which only a server can make. A run counts such a request as served.
pub(crate) fn is_about_data(code: i64) -> bool {
    matches!(code, 20 | 21 | 22 | 30)
}

/// Whether an error of this kind, as the answer to a `release`, says that the holder does not have the lock.
pub(crate) fn refuses_release(kind: &str) -> bool {
    kind == name(PRECONDITION_FAILED) || kind == name(KEY_DOES_NOT_EXIST)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timeouts_crashes_and_own_codes_prove_nothing() {
        for code in [0, 13, 2, 999, 1000, -1] {
            assert!(!is_definite(code), "{code}");
        }
        assert!(is_definite(11) && is_definite(30));
        assert_eq!((name(11), name(1234)), ("unavailable".to_owned(), "code_1234".to_owned()));
    }
}
