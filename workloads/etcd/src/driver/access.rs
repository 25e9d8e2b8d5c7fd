//! Access settings of a client: TLS and user.

use super::error::DriverError;
use parking_lot::RwLock;
use std::fmt;
use std::sync::Arc;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;
use tonic::metadata::{Ascii, MetadataMap, MetadataValue};

/// Access settings of a client. The default is a plain connection without a user.
#[derive(Clone, Default)]
pub struct Access {
    tls: Option<Tls>,
    token: Option<Token>,
    operator: Option<Token>,
    gate: Option<Arc<Gate>>,
}

type Gate = dyn Fn(&str, &[u8]) -> Result<(), String> + Send + Sync;

#[derive(Clone)]
pub(super) struct Tls {
    pub connector: TlsConnector,
    pub name: ServerName<'static>,
}

/// The auth token of a user. All clones share it, so it can be renewed.
#[derive(Clone)]
pub struct Token(Arc<RwLock<MetadataValue<Ascii>>>);

impl Token {
    /// Creates a token.
    ///
    /// # Errors
    /// If the text is no valid metadata value.
    pub fn new(text: &str) -> Result<Token, String> {
        Ok(Token(Arc::new(RwLock::new(value(text)?))))
    }

    /// Replaces the token in all clones.
    ///
    /// # Errors
    /// As for [`Token::new`].
    pub fn renew(&self, text: &str) -> Result<(), String> {
        *self.0.write() = value(text)?;
        Ok(())
    }
}

fn value(text: &str) -> Result<MetadataValue<Ascii>, String> {
    text.parse().map_err(|error| format!("the server's token cannot be sent back: {error}"))
}

impl Access {
    /// Uses TLS. The server's certificate must be valid for `name`.
    #[must_use]
    pub fn with_tls(self, config: Arc<ClientConfig>, name: ServerName<'static>) -> Access {
        Access { tls: Some(Tls { connector: TlsConnector::from(config), name }), ..self }
    }

    /// Sends a user's token with each request.
    #[must_use]
    pub fn with_token(self, token: Token) -> Access {
        Access { token: Some(token), ..self }
    }

    /// Sends the token of a user with the role `root` with compactions, for which Assay's server needs that role.
    #[must_use]
    pub fn with_operator(self, token: Token) -> Access {
        Access { operator: Some(token), ..self }
    }

    /// Asks `gate` before each call with a single request. It gets the gRPC path and the encoded request, and may hold the call
    /// back with a reason.
    #[must_use]
    pub fn with_gate(self, gate: Arc<Gate>) -> Access {
        Access { gate: Some(gate), ..self }
    }

    pub(super) fn admit(&self, method: &str, message: &[u8]) -> Result<(), DriverError> {
        self.gate
            .as_ref()
            .map_or(Ok(()), |gate| gate(method, message))
            .map_err(|text| DriverError::NotSent { text })
    }

    /// The user's token, if there is one.
    pub fn token(&self) -> Option<Token> {
        self.token.clone()
    }

    /// Whether connections use TLS.
    pub fn is_encrypted(&self) -> bool {
        self.tls.is_some()
    }

    pub(super) fn tls(&self) -> Option<&Tls> {
        self.tls.as_ref()
    }

    pub(super) fn authorize(&self, metadata: &mut MetadataMap) {
        insert(self.token.as_ref(), metadata);
    }

    /// Replaces the user's token in a request by the operator's, if there is one.
    pub(super) fn authorize_operator(&self, metadata: &mut MetadataMap) {
        insert(self.operator.as_ref(), metadata);
    }
}

fn insert(token: Option<&Token>, metadata: &mut MetadataMap) {
    if let Some(Token(token)) = token {
        metadata.insert("token", token.read().clone());
    }
}

impl fmt::Debug for Access {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The token itself must not be shown.
        f.debug_struct("Access")
            .field("tls", &self.tls.as_ref().map(|tls| &tls.name))
            .field("token", &self.token.is_some())
            .finish()
    }
}

impl PartialEq for Access {
    fn eq(&self, other: &Access) -> bool {
        let name = |access: &Access| access.tls.as_ref().map(|tls| tls.name.clone());
        name(self) == name(other) && self.token.is_some() == other.token.is_some()
    }
}

impl Eq for Access {}
