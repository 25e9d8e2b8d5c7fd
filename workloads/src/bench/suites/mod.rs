//! Fixed sets of benchmarks that compare systems in one run.

pub(crate) mod etcd;
pub(crate) mod large;
mod measure;

#[derive(Debug)]
pub(crate) struct Measured {
    pub(crate) text: String,
    pub(crate) json: String,
    /// Reasons why some figures cannot be trusted.
    pub(crate) invalid: Vec<String>,
}
