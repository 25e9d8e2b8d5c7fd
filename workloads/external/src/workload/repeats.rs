//! Second additions of an element. Without them, a list would pass as a set.

use super::{Mix, Request};
use serde_json::Value;

/// One acknowledged addition in this many is repeated. The repetition would hide the loss of the first addition, so it is rare, and it
/// is the next write.
const REPEAT_EVERY: u64 = 128;
/// The first repetition comes early, so that a short run has one.
const FIRST_REPEAT: u64 = 8;
/// Maximum number of repetitions in a row. A store may refuse them all, as a table with a unique key does.
const TRIES_MAX: usize = 12;

pub(super) struct Repeats {
    is_on: bool,
    /// Acknowledged additions since the last repetition that was acknowledged too.
    additions: u64,
    due: Option<Request>,
    /// The elements whose repetitions are not acknowledged yet.
    open: Vec<Value>,
}

impl Repeats {
    pub(super) fn new(mix: &Mix) -> Repeats {
        Repeats {
            is_on: mix.adds_per_element > Some(1),
            additions: REPEAT_EVERY - FIRST_REPEAT,
            due: None,
            open: Vec::new(),
        }
    }

    /// A follower may refuse the repetition, so each further addition is repeated until one succeeds.
    pub(super) fn note_acknowledged(&mut self, addition: &Request) {
        self.additions += 1;
        if self.open.contains(&addition.value) || self.open.len() >= TRIES_MAX {
            self.additions = 0;
            self.due = None;
            self.open.clear();
        } else if self.is_on && self.additions >= REPEAT_EVERY {
            self.due = Some(addition.clone());
        }
    }

    pub(super) fn take(&mut self) -> Option<Request> {
        self.due.take().inspect(|addition| self.open.push(addition.value.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Chosen, WorkloadName};
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    /// The elements of the load that equal the one before. The store refuses the addition with the number `refused`.
    fn repeated(settings: &str, levels: &[&'static str], refused: usize) -> Vec<u64> {
        let chosen = Chosen::new(WorkloadName::GSet, toml::from_str(settings).unwrap());
        let mut set = Chosen { levels: levels.to_vec(), ..chosen }.create(1, &[]);
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        let mut elements = Vec::new();
        while elements.len() < 300 {
            let request = set.probe(rng).unwrap_or_else(|| set.next(rng));
            elements.extend(request.value.as_u64());
            if elements.len() != refused {
                set.on_ok(&request, &serde_json::Value::Null);
            }
        }
        elements.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect()
    }

    #[test]
    fn few_elements_are_added_again_and_only_on_request() {
        let on = "adds-per-element = 2";
        assert_eq!(repeated(on, &[], 0), [7, 135, 263]);
        assert_eq!(repeated(on, &[], 9), [7, 8, 136, 264]);
        assert!(repeated("", &[], 0).is_empty() && repeated("adds-per-element = 1", &[], 0).is_empty());
        assert!(repeated(on, &["session-guarantees"], 0).is_empty());
    }
}
