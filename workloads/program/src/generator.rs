//! The requests of a workload for a benchmark, which sends them itself and records no history.

use crate::{
    Mix, WorkloadName,
    calls::Response,
    requests::{STREAM, judge},
    workload::{Request, Workload},
};
use harness::Completion;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use std::{collections::BTreeMap, fmt};

/// Draws requests, and learns from their answers.
pub struct Generator {
    workload: Box<dyn Workload>,
    rng: ChaCha8Rng,
    names: Vec<&'static str>,
    /// The in-flight request of each client.
    in_flight: BTreeMap<usize, Request>,
}

impl fmt::Debug for Generator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Generator").field("names", &self.names).finish_non_exhaustive()
    }
}

impl Generator {
    pub fn new(workload: WorkloadName, mix: &Mix, seed: u64) -> Generator {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(STREAM);
        let mut names = workload.request_types();
        if names.is_empty() {
            names.push(workload.create(mix).next(&mut rng.clone()).f);
        }
        Generator { workload: workload.create(mix), rng, names, in_flight: BTreeMap::new() }
    }

    /// Names of the kinds of requests.
    pub fn names(&self) -> &[&'static str] {
        &self.names
    }

    /// Appends the fields of a client's next request, without braces and `msg_id`. Returns its index in the names.
    pub fn next(&mut self, client: usize, fields: &mut Vec<u8>) -> usize {
        let request = self.workload.next(&mut self.rng);
        let body = serde_json::to_vec(&request.body).expect("JSON values can be written");
        fields.extend_from_slice(&body[1..body.len() - 1]);
        let kind = self.names.iter().position(|name| request.body["type"] == *name);
        self.in_flight.insert(client, request);
        kind.unwrap_or(0)
    }

    /// Takes the body of the answer to a client, or `None` if there is none. Returns whether the request succeeded.
    pub fn complete(&mut self, client: usize, body: Option<&[u8]>) -> bool {
        let Some(request) = self.in_flight.remove(&client) else { return false };
        let response = body.and_then(|body| serde_json::from_slice(body).ok()).map(Response::Body);
        let (completion, _) = judge(&request, response.as_ref());
        // The other workloads keep outcomes only for their final reads, in memory that grows.
        if self.names.len() > 1 {
            self.workload.learn(&request, &completion);
        }
        matches!(completion, Completion::Ok(..))
    }
}
