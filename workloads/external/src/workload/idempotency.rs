//! `idempotency`: requests that are sent again, and must take effect once. The element of a request stands for its idempotency key,
//! and a read lists the element of each effect. So the requests and the check are those of `g-set`.

use super::grow_only_set::{G_SET, GrowOnlySet};
use super::{ProtocolWorkload, Request, Sender};
use checker::history::event::OpError;
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::Value;
use std::collections::VecDeque;

pub(super) const IDEMPOTENCY: ProtocolWorkload = ProtocolWorkload {
    name: "idempotency",
    about: "a request that is sent again takes effect once",
    settings: &[],
    create: |mix| {
        let set = GrowOnlySet::without_repeats(mix);
        Box::new(Idempotency { set, last: None, unanswered: VecDeque::new(), acknowledged: VecDeque::new() })
    },
    ..G_SET
};

/// Number of requests of each outcome that are kept for a repetition.
const KEPT_MAX: usize = 256;

struct Idempotency {
    set: GrowOnlySet,
    /// The latest new request. Its repetition races with it.
    last: Option<Request>,
    /// A client would retry these.
    unanswered: VecDeque<Request>,
    /// The store may have forgotten their keys, as in a restart or a failover.
    acknowledged: VecDeque<Request>,
}

fn keep(kept: &mut VecDeque<Request>, request: &Request) {
    if !request.read_only && kept.len() < KEPT_MAX {
        kept.push_back(request.clone());
    }
}

impl Sender for Idempotency {
    /// Many requests are sent only once, because a repetition would hide the loss of the first effect.
    fn next(&mut self, rng: &mut ChaCha8Rng) -> Request {
        let repetition = match rng.random_range(0..10) {
            0..3 => self.last.clone(),
            3..5 => self.unanswered.pop_front(),
            5 => self.acknowledged.swap_remove_back(rng.random_range(0..self.acknowledged.len().max(1))),
            _ => None,
        };
        repetition.unwrap_or_else(|| self.last.insert(self.set.last_write()).clone())
    }

    fn probe(&mut self, rng: &mut ChaCha8Rng) -> Option<Request> {
        self.set.probe(rng)
    }

    fn on_ok(&mut self, request: &Request, _result: &Value) {
        keep(&mut self.acknowledged, request);
    }

    fn on_fail(&mut self, request: &Request, _error: &OpError) {
        keep(&mut self.unanswered, request);
    }

    fn on_info(&mut self, request: &Request) {
        keep(&mut self.unanswered, request);
    }

    fn last_write(&mut self) -> Request {
        self.set.last_write()
    }

    fn final_reads(&self) -> Vec<Request> {
        self.set.final_reads()
    }

    fn is_read_once(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Mix, WorkloadName};
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;
    use serde_json::Value;

    #[test]
    fn repeats_concurrent_unanswered_and_old_requests() {
        let mut workload = WorkloadName::Idempotency.create(&Mix::default());
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        let unanswered = workload.last_write();
        workload.on_info(&unanswered);
        let mut elements = Vec::new();
        for _ in 0..500 {
            let request = workload.next(rng);
            elements.extend(request.value.as_u64());
            workload.on_ok(&request, &Value::Null);
        }
        let count = |element: &u64| elements.iter().filter(|other| *other == element).count();
        assert!(elements.contains(&unanswered.value.as_u64().unwrap()));
        assert!(elements.windows(2).filter(|pair| pair[0] == pair[1]).count() > 50);
        assert!(elements.windows(2).filter(|pair| pair[0] > pair[1] + 20).count() > 10);
        assert!(elements.iter().filter(|element| count(element) == 1).count() > 100);
    }
}
