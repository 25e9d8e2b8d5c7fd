//! The generator of the workloads that every store has, as etcd's API uses it.

use crate::Generator;
use generator::Source;
use rand_chacha::ChaCha8Rng;

/// A [`Source`] with its random stream.
#[derive(Clone, Debug)]
pub struct Seeded<Op> {
    pub(crate) source: Source,
    pub(crate) rng: ChaCha8Rng,
    pub(crate) next: fn(&mut Source, &mut ChaCha8Rng) -> Op,
    pub(crate) final_reads: fn(&Source) -> Vec<Op>,
}

impl<Op: 'static> Generator for Seeded<Op> {
    type Op = Op;

    fn next(&mut self) -> Op {
        (self.next)(&mut self.source, &mut self.rng)
    }

    fn final_reads(&self) -> Vec<Op> {
        (self.final_reads)(&self.source)
    }
}
