//! Accepts the connections of clients, and passes their requests on to the gRPC services or the JSON gateway.

mod app;
mod counted;
pub(crate) mod front;
mod serve;
mod slots;
pub(crate) mod web_access;

pub use app::{App, app, app_with};
pub use serve::{ClientListener, Encryption, serve, serve_with};
