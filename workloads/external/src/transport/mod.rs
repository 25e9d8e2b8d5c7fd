//! Carries the messages between clients, services and the processes of the nodes.

mod abridge;
pub(crate) mod connections;
pub(crate) mod console;
mod input;
pub(crate) mod journal;
mod links;
pub(crate) mod loan;
pub(crate) mod network;
mod output;
mod router;
pub(crate) mod sdk_files;
