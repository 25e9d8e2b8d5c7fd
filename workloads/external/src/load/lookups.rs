//! Whether the reads of `lin-kv` in a benchmark find their keys.

use crate::workload::Request;
use harness::Completion;
use std::collections::BTreeSet;

/// Number of the latest written keys that are kept. The load has at most 1,000 in use at a time.
const KEYS_MAX: usize = 4096;

/// The answer to a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Lookup {
    pub is_hit: bool,
    /// Whether the store had acknowledged a write of the key when the read began.
    pub must_exist: bool,
}

#[derive(Default)]
pub(super) struct Lookups {
    /// Whether the store's level lets a read miss a write that was just acknowledged.
    may_lag: bool,
    written: BTreeSet<u64>,
    /// The clients whose request is about a written key.
    expecting: BTreeSet<usize>,
}

fn key(request: &Request) -> Option<u64> {
    request.body.get("key")?.as_u64()
}

impl Lookups {
    pub(super) fn new(may_lag: bool) -> Lookups {
        Lookups { may_lag, ..Lookups::default() }
    }

    pub(super) fn begin(&mut self, client: usize, request: &Request) {
        if !self.may_lag && key(request).is_some_and(|key| self.written.contains(&key)) {
            self.expecting.insert(client);
        }
    }

    /// `None` unless it is a read with an answer.
    pub(super) fn end(
        &mut self,
        client: usize,
        request: &Request,
        completion: &Completion,
    ) -> Option<Lookup> {
        let must_exist = self.expecting.remove(&client);
        let Completion::Ok(found, _) = completion else { return None };
        if request.read_only {
            return Some(Lookup { is_hit: !found.is_null(), must_exist });
        }
        self.written.extend(key(request));
        if self.written.len() > KEYS_MAX {
            self.written.pop_first();
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use crate::{Generator, Mix, WorkloadName};

    #[test]
    fn store_that_keeps_nothing_misses_written_keys() {
        let mut generator = Generator::new(WorkloadName::LinKv, &Mix::default(), 1);
        let mut lookups = Vec::new();
        for _ in 0..200 {
            let kind = generator.next(0, &mut Vec::new());
            let answer = match generator.names()[kind] {
                "write" => r#"{"type":"write_ok"}"#,
                _ => r#"{"type":"error","code":20}"#,
            };
            generator.complete(0, Some(answer.as_bytes()));
            lookups.extend(generator.lookup());
        }
        assert!(lookups.iter().all(|lookup| !lookup.is_hit));
        assert!(lookups.iter().filter(|lookup| lookup.must_exist).count() > 50, "{lookups:?}");
    }
}
