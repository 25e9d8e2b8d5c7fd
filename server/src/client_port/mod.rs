//! Accepts the connections of clients, and passes their requests on to the gRPC services or the JSON gateway.

mod app;
mod counted;
pub(crate) mod front;
mod serve;
mod slots;
pub(crate) mod web_access;

pub(crate) use app::app_with;
pub use app::{App, app};
pub(crate) use serve::{ClientListener, Encryption};
pub use serve::{serve, serve_with};
