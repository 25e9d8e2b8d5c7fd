//! Building blocks of generators: seeded random numbers, rotating keys, and the due times of operations.
//!
//! A part of the program `assay`, and not meant to be used alone.
//!
//! Everything is derived from the run's seed. Each purpose has its own random stream, so that a change in one workload
//! does not affect the operations of others.

mod keys;
mod names;
mod operation;
mod rng;
mod schedule;
mod shape;
mod source;

pub use keys::KeyPool;
pub use names::protocol_name;
pub use operation::{Completion, Invocation};
pub use rng::{Purpose, rng};
pub use schedule::{Rate, due_ns};
pub use shape::OPEN_TRANSFERS_MAX;
pub use shape::Shape;
pub use shape::Weights;
pub use source::Act;
pub use source::Source;
pub use source::Step;
