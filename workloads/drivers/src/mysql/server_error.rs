//! The errors of a server, and what they say about the effect of a statement.
//!
//! The codes are those of <https://dev.mysql.com/doc/mysql-errors/en/server-error-reference.html>.

use super::packets::Reader;
use crate::sql::Login;
use crate::{Error, ErrorKind};

#[derive(Debug)]
pub(super) struct ServerError {
    code: u64,
    /// The first two characters of the SQLSTATE. An error before the login may have none.
    class: Vec<u8>,
    text: String,
}

impl ServerError {
    pub(super) fn parse(mut packet: Reader<'_>) -> Result<ServerError, Error> {
        packet.bytes(1)?;
        let code = packet.integer(2)?;
        let class = if packet.0.starts_with(b"#") { packet.bytes(6)?[1..3].to_vec() } else { Vec::new() };
        Ok(ServerError { code, class, text: format!("{} (error {code})", String::from_utf8_lossy(packet.0)) })
    }

    pub(super) fn of_statement(self) -> Error {
        let kind = match (self.code, &*self.class) {
            // ER_CHECKREAD, and ER_LOCK_DEADLOCK, which is also Galera's failed certification. Both roll the transaction back.
            (1020 | 1213, _) => ErrorKind::Conflict,
            // ER_DUP_ENTRY.
            (1062, _) => ErrorKind::Precondition,
            // A Galera node outside of the primary component takes no commands. The other codes are those of a read-only server.
            (1047 | 1290 | 1792 | 1836, _) => ErrorKind::Unavailable,
            // The statement, its data or the login's rights are wrong.
            (_, b"21" | b"22" | b"23" | b"3D" | b"42") => ErrorKind::Refused,
            // Among these is ER_ERROR_DURING_COMMIT, which Galera answers if it has lost its peers meanwhile.
            _ => ErrorKind::Unknown,
        };
        Error::new(kind, self.text)
    }

    pub(super) fn of_login(self) -> Error {
        match (self.code, &*self.class) {
            // ER_DBACCESS_DENIED_ERROR and ER_BAD_DB_ERROR.
            (1044 | 1049, _) => Login::wrong_database(&self.text),
            // ER_SECURE_TRANSPORT_REQUIRED.
            (3159, _) => Error::setting(format!("{}; set TLS, or give --cacert", self.text)),
            (_, b"28") => Login::refused(&self.text),
            _ => Error::unavailable(self.text),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_documented_errors_rule_out_an_effect() {
        for (code, state, kind) in [
            (1213_u16, "40001", ErrorKind::Conflict),
            (1020, "HY000", ErrorKind::Conflict),
            (1146, "42S02", ErrorKind::Refused),
            (1047, "08S01", ErrorKind::Unavailable),
            (1180, "HY000", ErrorKind::Unknown),
            (1205, "HY000", ErrorKind::Unknown),
            (1317, "70100", ErrorKind::Unknown),
            (3101, "40000", ErrorKind::Unknown),
        ] {
            let packet = [&[0xFF][..], &code.to_le_bytes(), b"#", state.as_bytes(), b"why"].concat();
            let error = ServerError::parse(Reader(&packet)).unwrap().of_statement();
            assert_eq!(error, Error::new(kind, format!("why (error {code})")));
        }
    }
}
