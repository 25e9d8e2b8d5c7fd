//! The division of workloads into phases, and useful combinations with faults.

pub use crate::WorkloadName;

use crate::Phase;
use std::collections::BTreeSet;
use std::str::FromStr;

/// A combination of workloads and faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// Name on the command line.
    pub name: &'static str,
    /// One-line description of the bugs that it finds.
    pub catches: &'static str,
    /// Workloads, in the syntax of the command line.
    pub workloads: &'static str,
    /// Faults, in the syntax of the command line.
    pub faults: &'static str,
}

impl Scenario {
    /// Every scenario.
    pub const ALL: [Scenario; 8] = [
        Scenario {
            name: "everything",
            catches: "bugs of any kind: all workloads under all faults",
            workloads: "all",
            faults: "all",
        },
        Scenario {
            name: "calm",
            catches: "wrong answers without any fault: the semantics of the API, revisions, compaction",
            workloads: "all",
            faults: "none",
        },
        Scenario {
            name: "lost-leader",
            catches: "reads that a deposed leader answers, acknowledged writes that its successor does not have",
            workloads: "register,append",
            faults: "kill-leader,pause-leader,partition-leader",
        },
        Scenario {
            name: "power",
            catches: "writes acknowledged before they were on disk, logs that are applied twice or not at all after a \
                      restart",
            workloads: "kv,set",
            faults: "kill",
        },
        Scenario {
            name: "split",
            catches: "two leaders at a time, votes counted twice, decisions without a majority",
            workloads: "register,append",
            faults: "partition",
        },
        Scenario {
            name: "stalls",
            catches: "trust in clocks and timers: reads on an expired lease, requests that outlive their sender",
            workloads: "register,set",
            faults: "pause",
        },
        Scenario {
            name: "revisions",
            catches: "revisions lost, used twice or going back; history readable below a compaction",
            workloads: "kv",
            faults: "kill,pause,partition",
        },
        Scenario {
            name: "transactions",
            catches: "transactions that are torn, applied twice, reordered, or see half of another",
            workloads: "append,txn,bank",
            faults: "kill,partition",
        },
    ];
}

impl FromStr for Scenario {
    type Err = String;

    fn from_str(text: &str) -> Result<Scenario, String> {
        let found = Scenario::ALL.into_iter().find(|scenario| scenario.name == text);
        found.ok_or_else(|| format!("there is no scenario `{text}`; `assay list` shows those there are"))
    }
}

/// The workloads of one phase. They run at the same time, each with its own keys.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PhasePlan {
    /// The workloads.
    pub workloads: Vec<WorkloadName>,
}

/// Divides workloads into phases, which run one after the other on the same cluster.
pub fn phases(workloads: &BTreeSet<WorkloadName>) -> Vec<PhasePlan> {
    let of_phase = |phase| {
        workloads.iter().copied().filter(|workload| workload.definition().phase == phase).collect::<Vec<_>>()
    };
    let phases = Phase::ALL.map(of_phase).into_iter().filter(|workloads| !workloads.is_empty());
    phases.map(|workloads| PhasePlan { workloads }).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kv_runs_first_and_alone() {
        let all = phases(&WorkloadName::ALL.into());
        let names: Vec<Vec<&str>> =
            all.iter().map(|phase| phase.workloads.iter().map(|w| w.name()).collect()).collect();
        let with_streams = vec!["watch", "lease", "lock", "election", "api"];
        assert_eq!(names, [vec!["kv"], vec!["register", "append", "set", "txn", "bank"], with_streams]);
        assert_eq!(phases(&[WorkloadName::Set].into()).len(), 1);
    }

    #[test]
    fn scenarios_use_known_workloads_and_faults() {
        for scenario in Scenario::ALL {
            assert_eq!(scenario.name.parse(), Ok(scenario));
            if scenario.workloads != "all" {
                for name in scenario.workloads.split(',') {
                    assert!(name.parse::<WorkloadName>().is_ok(), "{}: {name}", scenario.name);
                }
            }
            let faults = cluster::faults::FaultSet::parse(scenario.faults, &[], cluster::etcd::fault_names)
                .expect(scenario.name);
            assert_eq!(faults.is_empty(), scenario.faults == "none", "{}", scenario.name);
        }
        assert!("calmer".parse::<Scenario>().unwrap_err().contains("`calmer`"));
    }
}
