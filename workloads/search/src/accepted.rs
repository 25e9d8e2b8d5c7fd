//! The entries of the user's `findings.toml` in a search.

use judge::{Acceptance, Signature, fault_label};
use run::failure::Failure;
use run::request::Request;
use run::runner::OwnFindings;
use run::setup::rounds::Space;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Accepted {
    pub(super) entries: BTreeSet<Acceptance>,
    /// The faults that their cases name.
    faults: BTreeSet<String>,
    #[serde(skip)]
    pub(super) cases: Vec<(Acceptance, Signature)>,
}

impl Accepted {
    /// # Errors
    /// If the file has a mistake.
    pub(super) fn of(user: &Request) -> Result<Accepted, Failure> {
        let mut all = Accepted::default();
        for (entry, case) in OwnFindings::of(user)?.iter().flat_map(OwnFindings::accepted) {
            all.entries.insert(entry.clone());
            // A message tells its bug from others, among any faults.
            if case.logged.is_empty() {
                all.faults.extend(case.faults.iter().cloned());
            }
            all.cases.push((entry, case.clone()));
        }
        Ok(all)
    }

    /// Takes the faults of accepted findings out of a random round, or leaves one of them alone in it. Among other faults, the
    /// accepted bug could hide a new one, and each case would need an experiment.
    pub(super) fn keep_apart(&self, round: &mut Request) {
        let Some(names) = &round.faults.names else { return };
        let (accepted, others): (Vec<&str>, Vec<&str>) =
            names.split(',').partition(|name| self.faults.contains(fault_label(name)));
        // Consecutive seeds choose the workload, so their lowest bits must not also choose the faults.
        let lot = (round.seed.unwrap_or_default().wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 40) as usize;
        let Some(at) = (lot / 3).checked_rem(accepted.len()) else { return };
        let mut kept = others;
        if kept.is_empty() || lot.is_multiple_of(3) {
            kept.clone_from(&accepted);
            kept.retain(|name| fault_label(name) == fault_label(accepted[at]));
        }
        round.faults.names = Some(kept.join(","));
    }

    /// Says what [`Accepted::keep_apart`] costs.
    pub(super) fn note_gap(&self, space: &mut Space) {
        for fault in &self.faults {
            let why = "an accepted finding has that fault, so random rounds do not mix it with others";
            space.leave_out(format!("{fault} among other faults"), why);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepted_fault_is_still_tested_but_alone() {
        let accepted =
            Accepted { faults: ["partition".into(), "pause".into()].into(), ..Accepted::default() };
        let drawn = |names: &str| -> BTreeSet<String> {
            let round = |seed| {
                let mut round = Request { seed: Some(seed), ..Request::default() };
                round.faults.names = Some(names.into());
                accepted.keep_apart(&mut round);
                round.faults.names.unwrap()
            };
            (0..40).map(round).collect()
        };
        assert_eq!(
            drawn("kill-one,partition-one,cpu-one,partition-ring,pause-leader"),
            ["kill-one,cpu-one", "partition-one,partition-ring", "pause-leader"].map(String::from).into()
        );
        assert_eq!(drawn("kill-one,cpu-one"), ["kill-one,cpu-one".to_owned()].into());
    }
}
