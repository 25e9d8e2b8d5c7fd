//! The catalogue of faults: their names, what they need, and what a run has seen of them. `assay-cluster` injects them.

mod catalog;
mod connection;
mod custom;
mod details;
mod need;
mod reach;
mod set;
mod takeover;
mod words;

pub use catalog::{Fault, UnknownFault};
pub use connection::{ConnectionTrouble, Failure};
pub use custom::CustomName;
pub use details::{
    Call, Change, ClockTrouble, CrashPoint, Damage, DiskTrouble, Effect, Laggard, MessageTrouble, Moment,
    PowerLoss, Rudeness, Shape, Switch, Task, Use,
};
pub use need::Need;
pub use reach::Reach;
pub use set::FaultSet;
pub use takeover::Takeover;
pub use words::{Family, Target};
