//! Orders the parts that a search has left out. The first ones are those that a reader would most likely take for tested.

use cluster::faults::{Family, Fault};
use std::collections::BTreeMap;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    /// Any test under faults is expected to have it.
    BasicFamily,
    /// A workload, a number of nodes, or a way to combine faults.
    Setup,
    OtherFamily,
    SingleFault,
}

fn rank(part: &str) -> Rank {
    match Family::ALL.iter().find(|family| family.name() == part) {
        Some(Family::Kill | Family::Partition | Family::Disk | Family::Pause) => Rank::BasicFamily,
        Some(_) => Rank::OtherFamily,
        None if part.parse::<Fault>().is_ok() => Rank::SingleFault,
        None => Rank::Setup,
    }
}

/// The parts that were left out for one reason.
pub(super) struct Untested<'a> {
    pub(super) parts: Vec<&'a str>,
    pub(super) why: &'a str,
}

impl Untested<'_> {
    pub(super) fn has_basic_family(&self) -> bool {
        self.parts.iter().any(|part| rank(part) == Rank::BasicFamily)
    }
}

pub(super) fn in_order(left_out: &BTreeMap<String, Vec<String>>) -> Vec<Untested<'_>> {
    let mut all = Vec::new();
    for (why, parts) in left_out {
        let mut parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        parts.sort_by_key(|part| rank(part));
        all.push(Untested { parts, why });
    }
    all.sort_by_key(|untested| untested.parts.first().map(|part| rank(part)));
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn basic_families_come_first_and_single_faults_last() {
        let left_out = [("a", "kill-all"), ("b", "clock"), ("c", "lin-kv"), ("d", "pause-one,memory,disk")];
        let left_out = left_out
            .map(|(why, parts)| (why.to_owned(), parts.split(',').map(String::from).collect()))
            .into();
        let lines: Vec<String> =
            in_order(&left_out).iter().map(|untested| untested.parts.join(",")).collect();
        assert_eq!(lines, ["disk,memory,pause-one", "lin-kv", "clock", "kill-all"]);
    }
}
