//! Which errors of Redis prove that a command had no effect.

use super::resp::Reply;
use crate::error::{Error, ErrorKind};

const TEXT_BYTES_MAX: usize = 300;

/// The reply, unless it is an error.
pub(super) fn checked(reply: Reply<'_>) -> Result<Reply<'_>, Error> {
    let Reply::Error(text) = reply else { return Ok(reply) };
    let text = String::from_utf8_lossy(text);
    Err(Error::new(kind_of(&text), &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]))
}

/// Sources: the cluster specification for redirections and `CLUSTERDOWN`, the page on ACLs, and the comments in redis.conf on
/// `maxmemory`, `min-replicas-to-write`, `replica-read-only`, `replica-serve-stale-data`, `stop-writes-on-bgsave-error` and
/// `busy-reply-threshold`. Each says that the server refuses the command.
fn kind_of(text: &str) -> ErrorKind {
    // A script is not rolled back, so the commands before the failed one keep their effects.
    if text.contains("@user_") {
        return ErrorKind::Unknown;
    }
    match text.split(' ').next().unwrap_or_default() {
        "MOVED" | "ASK" | "TRYAGAIN" | "CLUSTERDOWN" | "READONLY" | "MASTERDOWN" | "LOADING" => {
            ErrorKind::Unavailable
        }
        "OOM" | "NOREPLICAS" | "MISCONF" | "BUSY" | "CROSSSLOT" => ErrorKind::Refused,
        "NOAUTH" | "WRONGPASS" | "NOPERM" | "DENIED" => ErrorKind::Setting,
        _ if text.starts_with("ERR unknown command") => ErrorKind::Unsupported,
        _ => ErrorKind::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_refusals_before_the_execution_are_definite() {
        for (text, kind) in [
            ("MOVED 3999 127.0.0.1:6381", ErrorKind::Unavailable),
            ("OOM command not allowed when used memory > 'maxmemory'.", ErrorKind::Refused),
            ("NOPERM this user has no permissions", ErrorKind::Setting),
            ("NOPERM no permissions script: 3f, on @user_script:1.", ErrorKind::Unknown),
            ("BUSYGROUP Consumer Group name already exists", ErrorKind::Unknown),
            ("UNBLOCKED force unblock from blocking operation", ErrorKind::Unknown),
            ("ERR something new", ErrorKind::Unknown),
        ] {
            assert_eq!(kind_of(text), kind, "{text}");
        }
    }
}
