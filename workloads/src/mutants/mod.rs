//! The matrix of planted bugs and the searches that find them. Only in builds with the feature `plant`.

mod list;
pub(crate) mod markdown;
mod row;
pub(crate) mod saved;
mod searches;

pub(crate) use list::{CI, Mutant};
pub(crate) use row::Row;
pub(crate) use searches::{Limits, Method, search};
