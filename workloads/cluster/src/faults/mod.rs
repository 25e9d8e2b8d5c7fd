//! The nemesis: the kinds of faults, when they are injected, and the evidence that they took effect.
//!
//! A [`Plan`] is drawn from the seed before the run. It determines when each [`Fault`] starts, and how long it lasts.
//! The affected nodes are selected when the fault starts, from a random number in the plan and from the current leader
//! and the most lagging member. [`run`] executes a plan during the load. The start and the end of every fault are
//! proved by something other than the call that caused them, and all faults are undone at the end in any case. A
//! [`PlanFile`] stores the executed faults, so that they can be repeated.
mod admin;
mod begin;
mod catalog;
mod client;
mod clock;
mod cpu;
mod crash_point;
mod custom;
mod data;
mod delete;
mod disk;
mod file;
mod injection;
mod kill;
mod kinds;
mod lag;
mod lost_disk;
mod member;
mod memory;
mod message;
mod moment;
mod packet;
mod partition;
mod pause;
mod plan;
mod plan_file;
mod power;
mod reach;
mod recovery;
mod rename;
mod repeat;
mod rolling;
mod rough;
mod run;
mod set;
mod shape;
mod stop;
mod summary;
mod syscall;
mod target;
mod trigger;
mod turns;
mod vanish;

pub use crate::testbed::View;
pub use admin::Task;
pub use catalog::{Fault, UnknownFault};
pub use clock::ClockTrouble;
#[doc(hidden)]
pub use crash_point::{CrashPoint, KillPoint};
pub use custom::CustomName;
pub use disk::DiskTrouble;
pub use file::Damage;
pub use kinds::{Family, Target};
pub use lag::Laggard;
pub use member::Change;
#[doc(hidden)]
pub use message::MessageTrouble;
pub use moment::Moment;
pub use packet::Effect;
pub use plan::{Options, Pace, Plan, Planned};
pub use plan_file::{PlanFile, PlanHeader, PlanLine};
pub use power::PowerLoss;
pub use run::{Sink, run, run_with_recovery};
pub use set::FaultSet;
pub use shape::Shape;
pub use summary::{FaultRecord, Result, Summary};
pub use syscall::Call;
pub use turns::Turns;
#[doc(hidden)]
pub use {reach::Reach, rough::Rough, trigger::Trigger};
