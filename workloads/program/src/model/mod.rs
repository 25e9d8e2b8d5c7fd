//! Users' models: programs that judge histories and generate requests. `docs/model-protocol.md` has their protocol.

mod generated;
mod process;
mod ready;
mod source;

pub(crate) use generated::{Generated, failure_of};
pub use ready::{MODEL_LIBRARY, ready_models};
pub use source::Model;
