//! The virtual machine. One thread runs at a time, and all others stand in a stop of ptrace.
//!
//! A seccomp filter stops a thread at each system call that waits, or whose result could differ between runs. The handler of the
//! call passes it to the kernel if it cannot block, answers it, or lets the thread wait. A thread waits at the entry of its call,
//! and the handler runs again after each wake-up, so a needless wake-up is harmless. If no thread can run, the clock jumps.
//!
//! Sources: ptrace(2), seccomp(2), and the page of each call.

mod calls;
mod clock;
mod datagrams;
mod descriptor;
mod disk;
mod failpoints;
mod files;
mod futex;
mod lifecycle;
mod links;
mod network;
mod polls;
mod procfs;
mod requests;
mod scheduler;
mod setup;
mod signals;
mod sockets;
mod state;
mod streams;
mod sys;
mod timers;
mod tracee;
mod watchdog;

pub(crate) use state::Machine;
