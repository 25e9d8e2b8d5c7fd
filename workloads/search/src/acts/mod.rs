//! The language in which cells describe their situations: a few acts, after which the cluster is whole again.

mod act;
mod cast;
mod script;
mod stage;
mod takeover;
mod vary;
mod work;
mod write;

pub(super) use act::{Act, Company, Direction, Late, Messages, Mishap, Side, Stop, Takeover, Victim, Work};
pub(super) use stage::Stage;
pub(super) use vary::vary;
pub(super) use write::steps;
