//! The errors and warnings of a server, and what they say about the effect of a statement.
//!
//! The codes are those of <https://www.postgresql.org/docs/current/errcodes-appendix.html>.

use super::messages::malformed;
use crate::sql::Login;
use crate::{Error, ErrorKind};
use fallible_iterator::FallibleIterator;
use postgres_protocol::message::backend::ErrorFields;

#[derive(Debug, Default)]
pub(super) struct Notice {
    severity: String,
    code: String,
    message: String,
    /// The server's function that has reported it.
    routine: String,
}

impl Notice {
    pub(super) fn parse(mut fields: ErrorFields<'_>) -> Result<Notice, Error> {
        let mut notice = Notice::default();
        while let Some(field) = fields.next().map_err(malformed)? {
            let place = match field.type_() {
                // `V` comes after `S`, and is never translated.
                b'S' | b'V' => &mut notice.severity,
                b'C' => &mut notice.code,
                b'M' => &mut notice.message,
                b'R' => &mut notice.routine,
                _ => continue,
            };
            *place = String::from_utf8_lossy(field.value_bytes()).into_owned();
        }
        Ok(notice)
    }

    /// Whether the server closes the connection next.
    pub(super) fn is_fatal(&self) -> bool {
        matches!(&*self.severity, "FATAL" | "PANIC")
    }

    /// A server that stops waiting for its synchronous standbys reports the commit as a success, with only this warning. A failover
    /// may still undo it.
    pub(super) fn is_cancelled_replication(&self) -> bool {
        self.severity == "WARNING" && self.routine == "SyncRepWaitForLSN"
    }

    pub(super) fn of_statement(&self) -> Error {
        let kind = match (self.code.get(..2).unwrap_or_default(), &*self.code) {
            _ if self.is_fatal() => ErrorKind::Unknown,
            // Not all of class 40: CockroachDB answers 40003 if it does not know the outcome of a commit.
            (_, "40001" | "40P01") => ErrorKind::Conflict,
            (_, "23505") => ErrorKind::Precondition,
            // The server is read-only now, or a pooler has lost the prepared statement.
            (_, "25006" | "26000" | "42P05") => ErrorKind::Unavailable,
            // The statement, its data or the login's rights are wrong.
            ("0A" | "21" | "22" | "23" | "3F" | "42" | "P0", _) | (_, "55P03") => ErrorKind::Refused,
            _ => ErrorKind::Unknown,
        };
        let is_about_parameters = matches!(&*self.code, "08P01" | "42P18") && !self.is_fatal();
        let hint =
            if is_about_parameters { "; a placeholder stands for a whole value, without quotes" } else { "" };
        Error::new(kind, self.text() + hint)
    }

    pub(super) fn of_login(&self) -> Error {
        match &*self.code {
            "28000" | "28P01" => Login::refused(&self.text()),
            "3D000" | "42501" => Login::wrong_database(&self.text()),
            _ => Error::unavailable(self.text()),
        }
    }

    pub(super) fn text(&self) -> String {
        format!("{} (SQLSTATE {})", self.message, self.code)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_documented_errors_rule_out_an_effect() {
        for (severity, code, kind) in [
            ("ERROR", "40001", ErrorKind::Conflict),
            ("ERROR", "40P01", ErrorKind::Conflict),
            ("ERROR", "42P01", ErrorKind::Refused),
            ("ERROR", "25006", ErrorKind::Unavailable),
            ("ERROR", "40003", ErrorKind::Unknown),
            ("ERROR", "08007", ErrorKind::Unknown),
            ("ERROR", "57014", ErrorKind::Unknown),
            ("ERROR", "XX000", ErrorKind::Unknown),
            ("ERROR", "", ErrorKind::Unknown),
            ("FATAL", "40001", ErrorKind::Unknown),
        ] {
            let notice = Notice { severity: severity.to_owned(), code: code.to_owned(), ..Notice::default() };
            assert_eq!(notice.of_statement().kind, kind, "{severity} {code}");
        }
    }
}
