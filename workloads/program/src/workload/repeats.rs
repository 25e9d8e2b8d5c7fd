//! Second additions of an element. Without them, a list would pass as a set.

use super::{Mix, Request};

/// One addition in this many is repeated. The repetition would hide the loss of the first addition, so it is rare, and it is
/// the next write.
const REPEAT_EVERY: u64 = 128;

pub(super) struct Repeats {
    is_on: bool,
    additions: u64,
    due: Option<Request>,
}

impl Repeats {
    pub(super) fn new(mix: &Mix) -> Repeats {
        Repeats { is_on: mix.adds_per_element > Some(1), additions: 0, due: None }
    }

    pub(super) fn note(&mut self, addition: &Request) {
        self.additions += 1;
        self.due = (self.is_on && self.additions.is_multiple_of(REPEAT_EVERY)).then(|| addition.clone());
    }

    pub(super) fn take(&mut self) -> Option<Request> {
        self.due.take()
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Chosen, WorkloadName};
    use rand::SeedableRng;
    use rand_chacha::ChaCha8Rng;

    /// The elements of the load that equal the one before.
    fn repeated(settings: &str, levels: &[&'static str]) -> Vec<u64> {
        let chosen = Chosen::new(WorkloadName::GSet, toml::from_str(settings).unwrap());
        let mut set = Chosen { levels: levels.to_vec(), ..chosen }.create(1, &[]);
        let rng = &mut ChaCha8Rng::seed_from_u64(1);
        let load = std::iter::repeat_with(|| set.probe(rng).unwrap_or_else(|| set.next(rng)));
        let elements: Vec<u64> = load.filter_map(|request| request.value.as_u64()).take(300).collect();
        elements.windows(2).filter(|pair| pair[0] == pair[1]).map(|pair| pair[0]).collect()
    }

    #[test]
    fn few_elements_are_added_again_and_only_on_request() {
        assert_eq!(repeated("adds-per-element = 2", &[]), [127, 255]);
        assert!(repeated("", &[]).is_empty() && repeated("adds-per-element = 1", &[]).is_empty());
        assert!(repeated("adds-per-element = 2", &["session-guarantees"]).is_empty());
    }
}
