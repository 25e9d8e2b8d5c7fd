//! The ways to run a store that it may not support. Each has a calm run beside the rounds, and the rounds draw it only after that.
//!
//! A round cannot be the probe: it would outwait the store's timers for each request that the store refuses, and then accuse it.

use super::doubt::shows_wrong_answer;
use cluster::faults::{Fault, Rudeness, Target};
use generator::Rate;
use judge::{Conclusion, Results};
use run::request::{Nodes, Request};
use run::setup::rounds::{Space, VALUE_BYTES, set_load};
use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

const CUT: Fault = Fault::Rude(Rudeness::Cut);
/// Just enough for a verdict, since the situations of a program wait for this probe.
const RATE_ON_VIRTUAL_TIME: u64 = 80;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Variant {
    VirtualTime,
    /// A number of nodes, and how often the list of sizes has it.
    Size {
        nodes: usize,
        weight: usize,
    },
    /// Values are strings in the workload of this index.
    Strings(usize),
    /// The adapter loses connections.
    CutRequests,
}

/// Takes the variants out of the space, and returns them with the rare ones last.
pub(super) fn withhold(space: &mut Space) -> VecDeque<Variant> {
    let mut variants = VecDeque::new();
    for (at, workload) in space.workloads.iter_mut().enumerate() {
        variants
            .extend(workload.open.extract_if(.., |name| *name == VALUE_BYTES).map(|_| Variant::Strings(at)));
    }
    if space.faults.contains(CUT) && !space.named_faults.contains_key(&CUT.to_string()) {
        space.faults = space.faults.iter().filter(|fault| *fault != CUT).collect();
        variants.push_back(Variant::CutRequests);
    }
    let own = space.sizes.first().copied();
    let others: Vec<usize> = space.sizes.extract_if(.., |size| Some(*size) != own).collect();
    for nodes in others.iter().copied().collect::<BTreeSet<_>>() {
        let size = Variant::Size { nodes, weight: others.iter().filter(|size| **size == nodes).count() };
        if size.is_rare() { variants.push_back(size) } else { variants.push_front(size) }
    }
    variants
}

impl Variant {
    /// Whether so few rounds draw it that its probe can wait.
    pub(super) fn is_rare(self) -> bool {
        matches!(self, Variant::Size { nodes, .. } if nodes != 5)
    }

    /// The index of the workload of its calm run.
    pub(super) fn workload(self) -> usize {
        if let Variant::Strings(at) = self { at } else { 0 }
    }

    /// Turns a calm run into the probe, and returns a name for its folder.
    pub(super) fn probe(self, space: &Space, run: &mut Request) -> String {
        match self {
            Variant::VirtualTime => {
                run.clock.virtual_time = true;
                if space.workloads[0].open.contains(&"rate") {
                    run.load.rate = Rate::new(RATE_ON_VIRTUAL_TIME);
                }
                "virtual-time".to_owned()
            }
            Variant::Size { nodes, .. } => {
                run.hosts.nodes = Some(Nodes::Count(nodes));
                // Some protocols recover only with the help of other nodes.
                if nodes == 1 && space.faults.contains(Fault::Kill(Target::One)) {
                    run.faults.names = Some("kill-one".to_owned());
                    run.faults.rough = Some(Duration::from_secs(60));
                    run.faults.fault_time = Some(Duration::from_millis(10));
                }
                format!("{nodes}-nodes")
            }
            Variant::Strings(at) => {
                set_load(run, VALUE_BYTES, 12);
                format!("{}-strings", space.workloads[at].name)
            }
            Variant::CutRequests => {
                let length = run.time_limit();
                run.load.time_limit = Some(length * 2);
                run.faults.names = Some(CUT.to_string());
                run.faults.rough = Some(length / 4);
                run.faults.fault_time = Some(length / 4);
                CUT.to_string()
            }
        }
    }

    /// Whether the probe has an anomaly that shows more than a lack of support.
    pub(super) fn is_finding(self, space: &Space, probe: &Results) -> bool {
        match self {
            _ if probe.verdict != Conclusion::Anomaly => false,
            Variant::CutRequests => true,
            // The kill of the only node is one of all nodes.
            Variant::Size { nodes: 1, .. }
                if !probe.faults.is_empty() && !space.faults.contains(Fault::Kill(Target::All)) =>
            {
                false
            }
            Variant::Size { nodes: 2.., .. } if probe.doubts.is_empty() => true,
            _ if self.has_changed_strings(probe) => false,
            Variant::VirtualTime | Variant::Size { .. } | Variant::Strings(_) => shows_wrong_answer(probe),
        }
    }

    /// A store for integers may turn a string into a value that no client wrote.
    pub(super) fn has_changed_strings(self, probe: &Results) -> bool {
        matches!(self, Variant::Strings(_))
            && probe.anomalies().any(|(.., anomaly)| anomaly.kind.starts_with("phantom-"))
    }

    /// Lets the rounds draw it.
    pub(super) fn allow(self, space: &mut Space) {
        match self {
            Variant::VirtualTime => {}
            Variant::Size { nodes, weight } => space.sizes.extend(std::iter::repeat_n(nodes, weight)),
            Variant::Strings(at) => space.workloads[at].open.push(VALUE_BYTES),
            Variant::CutRequests => space.faults = space.faults.iter().chain([CUT]).collect(),
        }
    }

    pub(super) fn leave_out(self, space: &mut Space, why: &str, probe: Option<&Results>) {
        match self {
            Variant::VirtualTime => {}
            Variant::Size { nodes, .. } => space.leave_out(format!("--nodes {nodes}"), why),
            Variant::Strings(at) => {
                space.leave_out(format!("long strings in {}", space.workloads[at].name), why)
            }
            Variant::CutRequests => {
                space.leave_out(CUT, why);
                // If the adapter does not use its node's port, no delay reaches it either.
                if probe.is_some_and(|probe| probe.faults.iter().all(|fault| fault.miss().is_some())) {
                    space.remove_faults(|fault| matches!(fault, Fault::Rude(_)), why);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Anomaly, Check, Doubt, DoubtKind, WorkloadResult};
    use run::setup::rounds::Workload;

    #[test]
    fn anomaly_of_a_probe_is_a_finding_unless_it_shows_a_lack_of_support() {
        for (variant, kind, is_finding) in [
            (Variant::Strings(0), "not-linearizable", true),
            (Variant::Strings(0), "phantom-value", false),
            (Variant::VirtualTime, "phantom-value", true),
            (Variant::Size { nodes: 1, weight: 1 }, "lost-element", true),
        ] {
            let anomalies = vec![Anomaly { kind: kind.into(), ..Anomaly::default() }];
            let checks = vec![Check { anomalies, ..Check::default() }];
            let verdict = Conclusion::Anomaly;
            let of_nodes = Results { verdict, checks: checks.clone(), ..Results::default() };
            assert!(!variant.is_finding(&Space::default(), &of_nodes), "{variant:?} may crash the store");
            let workloads = vec![WorkloadResult { verdict, checks, ..WorkloadResult::default() }];
            let doubts = vec![Doubt::new(DoubtKind::HardlyAnyWrite, "the anomaly has ended the run")];
            let of_answers = Results { verdict, workloads, doubts, ..Results::default() };
            assert_eq!(variant.is_finding(&Space::default(), &of_answers), is_finding, "{variant:?} {kind}");
        }
    }

    #[test]
    fn rounds_draw_a_variant_only_after_its_probe() {
        let workloads = vec![Workload { open: vec![VALUE_BYTES], ..Workload::default() }];
        let mut space = Space { workloads, sizes: vec![3, 3, 5, 5, 1], ..Space::default() };
        let variants = withhold(&mut space);
        assert!(space.sizes == [3, 3] && space.workloads[0].open.is_empty());
        variants.iter().for_each(|variant| variant.allow(&mut space));
        assert!(space.sizes == [3, 3, 5, 5, 1] && space.workloads[0].open == [VALUE_BYTES]);
    }
}
