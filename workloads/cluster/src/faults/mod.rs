//! The nemesis: the kinds of faults, when they are injected, and the evidence that they took effect.
//!
//! A [`Plan`] is drawn from the seed before the run. It determines when each [`Fault`] starts, and how long it lasts.
//! The affected nodes are selected when the fault starts, from a random number in the plan and from the current leader
//! and the most lagging member. [`run`] executes a plan during the load. The start and the end of every fault are
//! proved by something other than the call that caused them, and all faults are undone at the end in any case. A
//! [`PlanFile`] stores the executed faults, so that they can be repeated.
mod after_heal;
mod begin;
mod data;
mod detachment;
mod dispatch;
mod failover;
mod injection;
mod kinds;
mod ledger;
pub mod ordered;
mod plan;
mod possible;
mod rename;
mod repeat;
mod run;
mod shape;
mod target;
mod trigger;

pub use crate::testbed::View;
pub use detachment::Detachment;
pub use evidence::faults::{
    Call, Change, CustomName, Damage, DiskTrouble, Effect, Family, Fault, FaultSet, Moment, PowerLoss, Reach,
    Rudeness, Shape, Switch, Takeover, Target, Task, UnknownFault, Use,
};
pub(crate) use evidence::faults::{CrashPoint, MessageTrouble};
pub use failover::{FailoverTest, Written};
pub use injection::Sink;
pub use plan::file::{PlanFile, PlanLine};
pub use plan::rough::Rough;
pub use plan::schedule::{Options, Pace, Plan, Planned};
pub use plan::summary::{FaultRecord, Result, Summary};
pub use plan::turns::Turns;
pub use possible::possible;
pub use run::run;
pub use trigger::Trigger;
