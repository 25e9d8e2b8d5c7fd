//! A web server for the stored runs: `assay serve`.
//!
//! It only reads the folders of runs. The files contain output of the system under test, which is not trusted. So it is
//! escaped in pages, and files are served with content types and a content policy that allow no script except the
//! report's own, without network access.

mod compare;
mod files;
mod index;
mod scan;
mod web;

pub(crate) use web::serve;
