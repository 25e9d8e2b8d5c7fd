//! The plain types in which a run records its faults, crashes, steps and gaps. The judge and the reports read them, and so need none of
//! the code that starts and breaks a store.
//!
//! A part of the program `assay`, and not meant to be used alone.

pub mod activity;
pub mod complaint;
pub mod crash;
pub mod disk_call;
pub mod duration;
pub mod faults;
pub mod gap;
pub mod journal;
pub mod kinds;
pub mod stack;
pub mod steps;
pub mod timeline;
