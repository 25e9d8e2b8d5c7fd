//! The faults, each with its injection, its undoing and their proofs.

pub(super) mod admin;
pub(super) mod client;
pub(super) mod clock;
pub(super) mod cpu;
pub(super) mod crash_point;
pub(super) mod custom;
pub(super) mod delete;
pub(super) mod disk;
pub(super) mod file;
pub(super) mod intercept;
pub(super) mod kill;
pub(super) mod lag;
pub(super) mod lost_disk;
pub(super) mod member;
pub(super) mod memory;
pub(super) mod message;
pub(super) mod moment;
pub(super) mod packet;
pub(super) mod partition;
pub(super) mod pause;
pub(super) mod power;
pub(super) mod recovery;
pub(super) mod rolling;
pub(super) mod stop;
pub(super) mod syscall;
pub(super) mod vanish;
