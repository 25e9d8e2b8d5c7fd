//! Sets of faults, as `--faults` names them.

use super::catalog::{Fault, UnknownFault};
use super::words::Family;
use std::collections::BTreeSet;

/// The requested faults.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct FaultSet(BTreeSet<Fault>);

impl FaultSet {
    /// Parses the value of `--faults`: faults, families, `all` or `none`, separated by commas. `special` may give a name
    /// another meaning. `START-*` is all faults whose names begin so, and `*` every fault, among them the user's `own`.
    ///
    /// # Errors
    /// The first unknown name.
    pub fn parse(
        text: &str,
        own: &[Fault],
        special: impl Fn(&str) -> Option<Vec<Fault>>,
    ) -> Result<FaultSet, UnknownFault> {
        let mut faults = BTreeSet::new();
        for name in text.split(',').map(str::trim).filter(|name| !name.is_empty() && *name != "none") {
            let matches = |fault: &Fault| match name.strip_suffix('*') {
                Some(start) => {
                    (start.is_empty() || start.ends_with('-')) && fault.to_string().starts_with(start)
                }
                None => name == "all" || name == fault.family().name(),
            };
            let mut found: Vec<Fault> = special(name)
                .unwrap_or_else(|| Fault::all().chain(own.iter().copied()).filter(matches).collect());
            if found.is_empty() {
                found.push(name.parse()?);
            }
            faults.extend(found);
        }
        Ok(FaultSet(faults))
    }

    /// Splits the faults into those for which `nodes` nodes suffice, and those that need more.
    pub fn for_nodes(self, nodes: usize) -> (FaultSet, Vec<Fault>) {
        let (fit, rest): (Vec<_>, Vec<_>) = self.iter().partition(|fault| fault.nodes_min() <= nodes);
        (fit.into_iter().collect(), rest)
    }

    /// The faults without those that compact the history.
    #[must_use]
    pub fn without_compaction(&self) -> FaultSet {
        self.iter().filter(|fault| !fault.compacts()).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn contains(&self, fault: Fault) -> bool {
        self.0.contains(&fault)
    }

    /// The faults, in order.
    pub fn iter(&self) -> impl Iterator<Item = Fault> {
        self.0.iter().copied()
    }

    /// The names of the faults, in order.
    pub fn names(&self) -> Vec<String> {
        self.iter().map(|fault| fault.to_string()).collect()
    }

    pub fn families(&self) -> BTreeSet<Family> {
        self.iter().map(Fault::family).collect()
    }
}

impl FromIterator<Fault> for FaultSet {
    fn from_iter<I: IntoIterator<Item = Fault>>(faults: I) -> FaultSet {
        FaultSet(faults.into_iter().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::faults::Shape;

    fn set(text: &str) -> FaultSet {
        FaultSet::parse(text, &[], |_| None).expect(text)
    }

    #[test]
    fn names_lead_to_faults_and_back() {
        for fault in Fault::all().chain(["custom-flush".parse().unwrap()]) {
            assert_eq!(set(&fault.to_string()).iter().collect::<Vec<_>>(), [fault]);
        }
        for (text, count) in [("none", 0), ("", 0), ("kill", 13), ("kill-*, kill-one", 13)] {
            assert_eq!(set(text).iter().count(), count, "{text}");
        }
        assert_eq!(set("all").families().len(), Family::ALL.len() - 1, "only `custom` has no fault");
    }

    #[test]
    fn an_unknown_name_is_answered_with_the_known_ones() {
        let text = FaultSet::parse("kill,earthquake", &[], |_| None).unwrap_err().to_string();
        assert!(text.contains("earthquake") && text.contains("partition-one-way"), "{text}");
    }

    #[test]
    fn small_cluster_leaves_out_unsuitable_faults() {
        assert_eq!(set("kill,partition").for_nodes(3).1, [Fault::Partition(Shape::Ring)]);
        let alone = set("all").for_nodes(1).0.families();
        assert!(!alone.contains(&Family::Partition) && alone.contains(&Family::Disk));
    }
}
