//! Turns a [`Request`](crate::request::Request) into runs: it opens the store, and chooses workloads, faults and settings.

mod access;
mod baseline;
mod bounds;
mod effects;
mod etcd;
mod faults;
mod known_bugs;
mod open;
mod power_loss;
mod program;
pub(crate) mod promise;
mod protocol;
mod remote;
mod repeat;
mod rights;
pub(crate) mod rounds;
pub(crate) mod scenario_draft;
pub(crate) mod scenario_file;
mod setting;
mod space;
mod statefulset;
mod steps;
mod store;
mod swarm;
mod system;
mod unmet;
mod workloads;

pub(crate) use access::greet;
pub(crate) use baseline::read_baseline;
pub(crate) use bounds::{check_bounds, resolve};
pub(crate) use effects::{Resolved, check_command, check_search};
pub(crate) use etcd::EtcdApi;
pub(crate) use faults::{faults_of, named_faults_of};
pub(crate) use open::{fresh_seed, kind, open, open_here, own_prefix, set_variables, system};
#[cfg(test)]
pub(crate) use open::{open_on, program_of};
pub(crate) use power_loss::choose_clock;
#[cfg(test)]
pub(crate) use program::protocol_workloads;
pub(crate) use repeat::command;
#[cfg(test)]
pub(crate) use repeat::with_pinned_defaults;
pub(crate) use rights::choose_rights_of_pods;
pub(crate) use setting::{Run, Setting};
pub(crate) use space::{space, width};
pub(crate) use steps::{end_with_steps, steps_of, suite_of};
#[cfg(test)]
pub(crate) use store::Draft;
pub(crate) use store::{Instead, StoreUnderTest};
#[cfg(test)]
pub(crate) use system::{system_before_upgrade, system_of};
pub(crate) use unmet::unmet_in_search;
