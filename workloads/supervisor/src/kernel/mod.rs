//! Safe forms of the system calls with which one process controls another.

pub mod descriptor;
pub mod interruptions;
pub mod ptrace;
pub mod sys;
pub mod time;
pub mod tracee;
