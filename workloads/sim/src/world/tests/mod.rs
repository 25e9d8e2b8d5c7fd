//! Regression tests that lead a cluster step by step into a situation that seeds rarely reach. A step fails if its
//! condition never holds, so a test cannot pass without its situation.

mod healing;
mod leases;
mod removal;
mod restarts;
mod script;
