//! Walks all flags and keys with each kind of store and hosts. Each must change the run, be refused, or get a note.

mod bed;
mod flags;
mod keys;
