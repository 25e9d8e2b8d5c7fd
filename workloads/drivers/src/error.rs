//! Why a request did not succeed, and whether it may have had an effect.

use std::fmt;

/// Only `Unknown` allows an effect. Any other kind needs a promise in the server's documentation, or a request that was not sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ErrorKind {
    /// The driver or the server does not know the request.
    Unsupported,
    /// This server cannot serve now. The next request gets a new connection.
    Unavailable,
    /// The user must change something, such as a password. Waiting does not help.
    Setting,
    /// The server has rejected this request, and the connection stays in use.
    Refused,
    NotFound,
    Precondition,
    /// A transaction was aborted.
    Conflict,
    /// The next request gets a new connection.
    Unknown,
}

impl ErrorKind {
    /// The error code of Maelstrom's protocol.
    pub fn code(self) -> u32 {
        match self {
            ErrorKind::Unsupported => 10,
            ErrorKind::Unavailable | ErrorKind::Setting => 11,
            ErrorKind::Unknown => 13,
            ErrorKind::Refused => 14,
            ErrorKind::NotFound => 20,
            ErrorKind::Precondition => 22,
            ErrorKind::Conflict => 30,
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    pub kind: ErrorKind,
    pub text: String,
    /// The status of a whole HTTP response. A bench counts errors by it, and the connection stays in use.
    pub status: Option<u16>,
}

impl Error {
    pub fn new(kind: ErrorKind, text: impl Into<String>) -> Error {
        Error { kind, text: text.into(), status: None }
    }

    pub fn unknown(text: impl Into<String>) -> Error {
        Error::new(ErrorKind::Unknown, text)
    }

    pub fn unavailable(text: impl Into<String>) -> Error {
        Error::new(ErrorKind::Unavailable, text)
    }

    pub fn setting(text: impl Into<String>) -> Error {
        Error::new(ErrorKind::Setting, text)
    }

    /// The same error where no request has been sent yet, as during a login.
    #[must_use]
    pub fn before_request(self) -> Error {
        if self.kind == ErrorKind::Setting { self } else { Error { kind: ErrorKind::Unavailable, ..self } }
    }

    /// Puts the thing that failed, such as an address, before the text.
    #[must_use]
    pub fn at(self, place: impl fmt::Display) -> Error {
        Error { text: format!("{place}: {}", self.text), ..self }
    }

    pub(crate) fn ends_connection(&self) -> bool {
        self.status.is_none()
            && matches!(self.kind, ErrorKind::Unavailable | ErrorKind::Setting | ErrorKind::Unknown)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl std::error::Error for Error {}
