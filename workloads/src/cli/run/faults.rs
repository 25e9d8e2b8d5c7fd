//! The faults of a run: those that its flags name, as far as the store can have them.

use super::{RunArgs, tested::Tested};
use crate::{
    cli::{ClusterArg, Failure},
    cluster::{
        Lack,
        faults::{Fault, FaultSet, Trigger},
        testbed::Need,
    },
    runner::Target,
};
use harness::duration;
use std::collections::BTreeMap;

impl RunArgs {
    /// The names that the user gave.
    fn fault_names(&self) -> Option<&str> {
        self.scenario.map(|scenario| scenario.faults).or(self.faults.as_deref())
    }

    /// The event of `--fault-at`.
    pub(super) fn trigger(&self, tested: &Tested) -> Result<Option<Trigger>, Failure> {
        let Some(text) = &self.fault_at else { return Ok(None) };
        let refuse = |why| Err(Failure::Usage(format!("--fault-at {text}: {why}")));
        let has_messages = matches!(tested, Tested::Protocol(subject) if subject.is_program());
        match Trigger::parse(text) {
            None => refuse("write message:TYPE or log:TEXT"),
            Some(Trigger::Message(_)) if !has_messages => {
                refuse("only a --program has single messages; use log:TEXT")
            }
            trigger => Ok(trigger),
        }
    }

    fn asks_for_all(&self) -> bool {
        self.fault_names().is_some_and(|names| split(names).any(|name| matches!(name, "all" | "*")))
    }

    /// Whether faults or families were named, by a flag or by the system file.
    pub(super) fn names_faults(&self, tested: &Tested) -> bool {
        let names = self.fault_names().map(str::to_owned);
        let names = names.or_else(|| matches!(tested, Tested::Protocol(_)).then(|| tested.default_faults()));
        names.is_some_and(|names| !split(&names).any(|name| matches!(name, "all" | "*")))
    }

    /// The faults that the store can have, and those among them that were named one by one. Adds notes on the others.
    pub(super) fn faults(
        &self,
        tested: &Tested,
        notes: &mut Vec<String>,
    ) -> Result<(FaultSet, FaultSet), Failure> {
        let refuse = |text: &str| Failure::Usage(format!("--faults: {text}"));
        let given = self.fault_names().map_or_else(|| tested.default_faults(), str::to_owned);
        let mut names: Vec<&str> = split(&given).collect();
        match names.as_slice() {
            [] => return Err(refuse("it names nothing; write `none` for a run without faults")),
            [_, _, ..] if names.contains(&"none") => {
                return Err(refuse("`none` stands beside other faults; leave out one or the other"));
            }
            _ => names.extend(self.upgrade_from.is_some().then_some("upgrade")),
        }
        let parse = |name: &&str| {
            tested.parse_faults(name).map_err(|error| refuse(&format!("{error}; see `assay list`")))
        };
        let sets = names.iter().map(parse).collect::<Result<Vec<FaultSet>, Failure>>()?;
        let asked: FaultSet = sets.iter().flat_map(FaultSet::iter).collect();
        let single: FaultSet =
            sets.iter().filter(|set| set.iter().count() == 1).flat_map(FaultSet::iter).collect();
        if matches!(tested, Tested::Etcd(Target::Running { .. }, ..)) && !asked.is_empty() {
            let remedy = match self.scenario {
                Some(_) => "choose the workloads with --workload instead of --scenario",
                None => "leave --faults out",
            };
            let text = format!("--endpoints: a store that was not started here gets no faults; {remedy}");
            return Err(Failure::Usage(text));
        }
        let fitting = self.for_nodes(tested, &asked, &single, notes)?;
        if !fitting.is_empty() && fitting.without_compaction().is_empty() && self.runs_alone(tested)? {
            return Err(refuse(&format!(
                "{} compacts the store, and a workload that runs alone accounts for every revision; name two, as in \
                 --workload kv,register",
                fitting.names().join(", ")
            )));
        }
        let (possible, left_out) = tested.possible(fitting);
        // Ready stores and other machines serve a user without root too, with a note on the faults that this leaves out.
        let in_pods = self.cluster == ClusterArg::Kubernetes;
        let is_remote = in_pods || !self.remote.hosts.is_empty();
        let is_essential = |(fault, lack): &&(Fault, Lack)| {
            // For pods that cannot cut links, the user can change the image or the cluster's policy.
            let is_remediable = in_pods && lack.of_machine && fault.needs().contains(&Need::Links);
            let takes_any =
                (self.of_program.store.is_some() || is_remote) && self.faults.is_none() && !is_remediable;
            let loses_family = !self.asks_for_all() && !possible.families().contains(&fault.family());
            !takes_any && (single.contains(*fault) || loses_family)
        };
        let essential: Vec<&(Fault, Lack)> = left_out.iter().filter(is_essential).collect();
        if !essential.is_empty() {
            let text = format!("--faults: {}", by_reason(&left_out).join("; "));
            let is_of_machine = essential.iter().all(|(_, lack)| lack.of_machine);
            return Err(if is_of_machine { Failure::Unknown(text) } else { Failure::Usage(text) });
        }
        notes.extend(by_reason(&left_out));
        let required = single.iter().filter(|fault| possible.contains(*fault)).collect();
        Ok((possible, required))
    }

    /// Leaves out the default faults of a system file for which the time limit has no room at the file's `fault-time`, since
    /// shorter ones would end before a failover. Consecutive seeds take different faults. Changes nothing if none fits.
    pub(super) fn with_faults_that_fit(
        &self,
        tested: &Tested,
        seed: u64,
        notes: &mut Vec<String>,
    ) -> Result<RunArgs, Failure> {
        let mut args = self.clone();
        let Tested::Protocol(subject) = tested else { return Ok(args) };
        let is_default = self.fault_names().is_none() && self.fault_time.is_none() && self.replay.is_none();
        let of_file = subject.system_file().and_then(|(file, _)| file.default_fault_time());
        let Some(fault_time) = of_file.filter(|_| is_default) else { return Ok(args) };
        let (mut turns, mut of_faults) = (subject.turns(), Vec::new());
        (turns.faults, turns.required) = self.faults(tested, &mut of_faults)?;
        (turns.time_limit, turns.fault_time, turns.overlap) = (self.time_limit(), of_file, self.overlap);
        let Err(needed) = turns.plan() else { return Ok(args) };
        let all: Vec<Fault> = turns.faults.iter().collect();
        for room in (1..all.len()).rev() {
            let first = (seed % all.len() as u64) as usize * room;
            turns.faults = all.iter().copied().cycle().skip(first).take(room).collect();
            turns.required = turns.faults.clone();
            if turns.plan().is_ok() {
                let names: Vec<String> = turns.faults.iter().map(|fault| subject.fault_name(fault)).collect();
                (args.faults, args.fault_time) = (Some(names.join(",")), of_file);
                notes.append(&mut of_faults);
                notes.push(format!(
                    "the time limit has room for {room} of the store's {} faults of {} each; --time-limit {} gives all",
                    all.len(),
                    duration::format(fault_time),
                    duration::format(needed)
                ));
                break;
            }
        }
        Ok(args)
    }

    fn runs_alone(&self, tested: &Tested) -> Result<bool, Failure> {
        Ok(matches!(tested, Tested::Etcd(..)) && self.workloads()?.len() == 1)
    }

    /// Leaves out the faults for which there are too few nodes.
    fn for_nodes(
        &self,
        tested: &Tested,
        asked: &FaultSet,
        single: &FaultSet,
        notes: &mut Vec<String>,
    ) -> Result<FaultSet, Failure> {
        let (fitting, rest): (Vec<Fault>, Vec<Fault>) =
            asked.iter().partition(|fault| tested.too_small(*fault).is_none());
        let Some(least) = rest.iter().map(|fault| fault.nodes_min()).min() else { return Ok(asked.clone()) };
        let nodes = tested.members();
        let nodes = if nodes == 1 { "1 node is".to_owned() } else { format!("{nodes} nodes are") };
        let text =
            format!("{nodes} too few for {}", rest.iter().copied().collect::<FaultSet>().names().join(", "));
        let is_refused = match tested {
            Tested::Etcd(..) => fitting.is_empty(),
            // The faults of a system file are meant for its own number of nodes.
            Tested::Protocol(_) => {
                self.faults.is_some()
                    && (fitting.is_empty() || rest.iter().any(|fault| single.contains(*fault)))
            }
        };
        if is_refused {
            let remedy = match self.of_program.compose_file.is_empty() {
                true if self.pods.statefulset.is_some() => "scale the StatefulSet".to_owned(),
                true => format!("use --nodes {least}"),
                false => "name more services in --nodes-from".to_owned(),
            };
            return Err(Failure::Usage(format!("--faults: {text}; that needs {least} nodes: {remedy}")));
        }
        notes.push(text);
        Ok(fitting.into_iter().collect())
    }
}

fn split(names: &str) -> impl Iterator<Item = &str> {
    names.split(',').map(str::trim).filter(|name| !name.is_empty())
}

/// A sentence for each reason why faults are left out.
fn by_reason(left_out: &[(Fault, Lack)]) -> Vec<String> {
    let mut all: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (fault, lack) in left_out {
        all.entry(&lack.text).or_default().push(fault.to_string());
    }
    all.iter().map(|(reason, faults)| format!("{} left out: {reason}", faults.join(", "))).collect()
}
