//! The virtual machine. One thread runs at a time, and all others stand in a stop of ptrace.
//!
//! A seccomp filter stops a thread at each system call that waits, or whose result could differ between runs. The handler of the
//! call passes it to the kernel if it cannot block, answers it, or lets the thread wait. A thread waits at the entry of its call,
//! and the handler runs again after each wake-up, so a needless wake-up is harmless. If no thread can run, the clock jumps.
//!
//! Sources: ptrace(2), seccomp(2), and the page of each call.

mod addresses;
mod calls;
mod clock;
mod copies;
mod datagrams;
mod disk;
mod failpoints;
mod file_times;
mod files;
mod filter;
mod folders;
mod futex;
mod host_clock;
mod lifecycle;
mod mailboxes;
mod metadata;
mod net;
mod passed;
mod polls;
mod procfs;
mod requests;
mod scheduler;
mod setup;
mod signal_queues;
mod signals;
mod socket_errors;
mod socket_options;
mod sockets;
mod state;
mod streams;
mod timers;
mod watchdog;

pub(crate) use state::Machine;
