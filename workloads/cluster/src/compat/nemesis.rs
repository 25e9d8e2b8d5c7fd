//! The nemesis of a [`Cluster`], with a fixed list of faults. Everything here converts to and from [`faults`].

use crate::testbed::Need;
use crate::{Ability, Cluster, Crash, Kind, Lack, Spec, System, etcd, faults};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

pub use faults::{
    Call, Change, ClockTrouble, DiskTrouble, Effect, Laggard, Moment, Pace, PlanHeader, Result, Shape, Sink,
    Target, Task, UnknownFault, View,
};

/// Converts between a type here and its successor, which has the same form in files.
fn convert<T: DeserializeOwned>(from: &impl Serialize) -> T {
    let converted = serde_json::to_value(from).and_then(serde_json::from_value);
    converted.expect("only faults of the fixed list are converted")
}

/// Declares an enum with some variants of its successor.
macro_rules! subset {
    ($(#[$about:meta])* $name:ident: $($variant:ident $(($field:ident: $type:ty))?),*) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($variant $(($type))?,)*
        }

        impl From<$name> for faults::$name {
            fn from(old: $name) -> faults::$name {
                match old {
                    $($name::$variant $(($field))? => faults::$name::$variant $(($field))?,)*
                }
            }
        }

        impl $name {
            fn of(new: faults::$name) -> Option<$name> {
                match new {
                    $(faults::$name::$variant $(($field))? => Some($name::$variant $(($field))?),)*
                    _ => None,
                }
            }

            fn successor(self) -> faults::$name {
                self.into()
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.successor().fmt(f)
            }
        }
    };
}

subset!(Family: Kill, Stop, Pause, Vanish, Partition, Client, Packet, Syscall, Disk, Cpu, Memory, Clock, Member, Admin);

subset! {
    Fault: Kill(a: Target), KillAt(a: Moment), Stop(a: Target), Rolling, Pause(a: Target), Vanish(a: Target),
    Partition(a: Shape), Client(a: Target), Packet(a: Effect), Lag(a: Laggard), Syscall(a: Call), Disk(a: DiskTrouble),
    Cpu(a: Target), Memory(a: Target), Clock(a: ClockTrouble), Member(a: Change), Admin(a: Task)
}

impl Family {
    pub const ALL: &[Family] = {
        use Family::*;
        &[
            Kill, Stop, Pause, Vanish, Partition, Client, Packet, Syscall, Disk, Cpu, Memory, Clock, Member,
            Admin,
        ]
    };

    pub fn name(self) -> &'static str {
        self.successor().name()
    }

    pub fn about(self) -> &'static str {
        self.successor().about()
    }
}

impl Fault {
    pub fn all() -> impl Iterator<Item = Fault> {
        faults::Fault::all().filter_map(Fault::of)
    }

    pub fn family(self) -> Family {
        Family::of(self.successor().family()).expect("its family is as old as the fault")
    }

    pub fn nodes_min(self) -> usize {
        self.successor().nodes_min()
    }

    pub fn needs(self) -> Option<Ability> {
        self.successor().needs().into_iter().find_map(|need| match need {
            Need::Hosts(ability) => Some(ability),
            _ => None,
        })
    }

    pub fn compacts(self) -> bool {
        self.successor().compacts()
    }
}

impl FromStr for Fault {
    type Err = UnknownFault;

    fn from_str(name: &str) -> std::result::Result<Fault, UnknownFault> {
        Fault::of(name.parse()?).ok_or_else(|| UnknownFault(name.to_owned()))
    }
}

impl Serialize for Fault {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Fault {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> std::result::Result<Fault, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}

pub fn prepare(spec: &mut Spec, faults: impl IntoIterator<Item = Fault>) {
    etcd::prepare(spec, faults.into_iter().map(Fault::successor));
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LeftOut {
    pub fault: Fault,
    pub lack: Lack,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultSet(faults::FaultSet);

impl FaultSet {
    pub fn all() -> FaultSet {
        Fault::all().collect()
    }

    pub fn parse(text: &str) -> std::result::Result<FaultSet, UnknownFault> {
        let parsed = faults::FaultSet::parse(text, &[], etcd::fault_names)?;
        parsed.names().iter().map(|name| name.parse()).collect()
    }

    pub fn for_nodes(self, nodes: usize) -> (FaultSet, Vec<Fault>) {
        let (fit, rest) = self.0.for_nodes(nodes);
        (FaultSet(fit), rest.into_iter().filter_map(Fault::of).collect())
    }

    pub fn for_cluster(self, kind: Kind, system: &System) -> (FaultSet, Vec<LeftOut>) {
        let (possible, rest) = self.0.possible(|need| etcd::lack(need, kind, system, false));
        let left_out = |(fault, lack)| Some(LeftOut { fault: Fault::of(fault)?, lack });
        (FaultSet(possible), rest.into_iter().filter_map(left_out).collect())
    }

    #[must_use]
    pub fn without_compaction(&self) -> FaultSet {
        FaultSet(self.0.without_compaction())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = Fault> {
        self.0.iter().filter_map(Fault::of)
    }

    pub fn families(&self) -> BTreeSet<Family> {
        self.iter().map(Fault::family).collect()
    }
}

impl FromIterator<Fault> for FaultSet {
    fn from_iter<I: IntoIterator<Item = Fault>>(faults: I) -> FaultSet {
        FaultSet(faults.into_iter().map(Fault::successor).collect())
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    pub seed: u64,
    pub time_limit: Duration,
    pub faults: FaultSet,
    pub pace: Pace,
    pub overlap: usize,
}

impl Options {
    pub fn new(seed: u64, time_limit: Duration, faults: FaultSet) -> Options {
        Options { seed, time_limit, faults, pace: Pace::for_length(time_limit), overlap: 1 }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Planned {
    pub number: u64,
    pub fault: Fault,
    pub start_ms: u64,
    pub duration_ms: u64,
    pub choice: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub view: Option<View>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Plan {
    pub faults: Vec<Planned>,
    pub overlap: usize,
    pub time_limit_ms: u64,
    pub gap_min_ms: u64,
}

impl Plan {
    pub fn draw(options: &Options) -> Plan {
        Plan::draw_after(options, &[])
    }

    pub fn draw_after(options: &Options, earlier: &[Planned]) -> Plan {
        let mut new = faults::Options::new(options.seed, options.time_limit, options.faults.0.clone());
        (new.pace, new.overlap) = (options.pace.clone(), options.overlap);
        let faults::Plan { faults, overlap, time_limit_ms, gap_min_ms, .. } =
            faults::Plan::draw_after(&new, &convert::<Vec<_>>(&earlier));
        Plan { faults: convert(&faults), overlap, time_limit_ms, gap_min_ms }
    }

    pub fn again(faults: Vec<Planned>, time_limit: Duration) -> Plan {
        let time_limit_ms = u64::try_from(time_limit.as_millis()).unwrap_or(u64::MAX);
        Plan { overlap: faults.len().max(1), faults, time_limit_ms, gap_min_ms: 0 }
    }

    pub fn count(&self) -> BTreeMap<Family, usize> {
        old_counts(self.successor().count())
    }

    fn successor(&self) -> faults::Plan {
        let &Plan { overlap, time_limit_ms, gap_min_ms, .. } = self;
        faults::Plan {
            faults: convert(&self.faults),
            overlap,
            time_limit_ms,
            gap_min_ms,
            is_rough: false,
            failover: None,
        }
    }
}

fn old_counts(counts: BTreeMap<faults::Family, usize>) -> BTreeMap<Family, usize> {
    counts.into_iter().filter_map(|(family, count)| Some((Family::of(family)?, count))).collect()
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PlanLine {
    pub phase: usize,
    #[serde(flatten)]
    pub planned: Planned,
    #[serde(default, skip_serializing_if = "Value::is_null")]
    pub outcome: Value,
}

#[derive(Clone, Debug, PartialEq)]
pub struct PlanFile {
    pub header: PlanHeader,
    pub lines: Vec<PlanLine>,
}

impl From<&PlanFile> for faults::PlanFile {
    fn from(old: &PlanFile) -> faults::PlanFile {
        faults::PlanFile { header: old.header.clone(), lines: convert(&old.lines) }
    }
}

impl PlanFile {
    pub const NAME: &str = faults::PlanFile::NAME;

    pub fn new(args: Vec<String>) -> PlanFile {
        PlanFile { header: faults::PlanFile::new(args).header, lines: Vec::new() }
    }

    fn change(&mut self, change: impl FnOnce(&mut faults::PlanFile)) {
        let mut new = faults::PlanFile::from(&*self);
        change(&mut new);
        self.lines = convert(&new.lines);
    }

    pub fn plan(&mut self, phase: usize, plan: &Plan) {
        self.change(|file| file.plan(phase, &plan.successor()));
    }

    pub fn carried_out(&mut self, phase: usize, summary: &Summary) {
        self.change(|file| file.carried_out(phase, &summary.successor()));
    }

    pub fn of_phase(&self, phase: usize) -> Vec<Planned> {
        convert(&faults::PlanFile::from(self).of_phase(phase))
    }

    pub fn write(&self, folder: &Path) -> io::Result<()> {
        faults::PlanFile::from(self).write(folder)
    }

    pub fn read(folder: &Path) -> std::result::Result<PlanFile, String> {
        let new = faults::PlanFile::read(folder)?;
        let lines = serde_json::to_value(&new.lines).and_then(serde_json::from_value);
        Ok(PlanFile {
            header: new.header,
            lines: lines.map_err(|error| format!("{}: {error}", folder.display()))?,
        })
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Outcome {
    #[serde(flatten)]
    pub planned: Planned,
    #[serde(flatten)]
    pub result: Result,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Summary {
    pub outcomes: Vec<Outcome>,
    pub stopped: bool,
    pub heal_errors: Vec<String>,
    pub crashes: Vec<Crash>,
}

impl Summary {
    pub fn proved(&self) -> BTreeMap<Family, usize> {
        old_counts(self.successor().proved())
    }

    pub fn doubts(&self) -> Vec<String> {
        self.successor().doubts()
    }

    fn successor(&self) -> faults::Summary {
        let Summary { outcomes, stopped, heal_errors, crashes } = self.clone();
        let outcome =
            |old: Outcome| faults::FaultRecord { planned: convert(&old.planned), result: old.result };
        faults::Summary {
            outcomes: outcomes.into_iter().map(outcome).collect(),
            stopped,
            heal_errors,
            crashes,
            ..faults::Summary::default()
        }
    }
}

pub async fn run(plan: &Plan, cluster: Arc<Cluster>, sink: Sink, stop: impl Future<Output = ()>) -> Summary {
    let faults::Summary { outcomes, stopped, heal_errors, crashes, .. } =
        faults::run(&plan.successor(), Arc::clone(cluster.testbed()), sink, async {}, stop).await;
    let outcome = |new: faults::FaultRecord| Outcome { planned: convert(&new.planned), result: new.result };
    Summary { outcomes: outcomes.into_iter().map(outcome).collect(), stopped, heal_errors, crashes }
}
