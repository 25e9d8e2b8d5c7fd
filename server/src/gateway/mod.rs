//! The client port over plain HTTP: the API as JSON, and the pages for probes, dashboards and curl users.
//!
//! - `routes` maps the paths of the JSON API to operations, `json` encodes the responses;
//! - `http` finds the page or route for a request, and formats errors;
//! - `calls` runs a call for HTTP and for `websocket` with its `frames`, and `input` holds its requests;
//! - `streams` are the operations with streamed responses, one JSON document per line;
//! - `exposition` renders the metrics.
//!
//! Not supported: services that this server lacks (their paths are unknown), and the v2 API.

mod body;
mod calls;
mod exposition;
mod frames;
mod http;
mod input;
mod json;
mod routes;
mod streams;
mod websocket;

#[cfg(test)]
mod tests;

pub use body::Body;
pub(crate) use http::Gateway;
pub(crate) use http::text;
pub(crate) use json::fuzz;
pub use routes::paths_of;
