//! Users' models: programs that judge histories and generate requests. `docs/models.md` has their protocol.

mod process;
mod ready;
mod source;

pub use ready::{MODEL_LIBRARY, ready_models};
pub use source::Model;
