//! The list of workloads.

use super::{
    Mix, ProtocolWorkload, Sender, bank, counter, echo, grow_only_set, idempotency, kafka, lin_kv, lock,
    queue, txn, unique_ids,
};
use crate::toml_file::unknown;
use checker::Options;
use checker::isolation::levels::STRONGEST;
use checker::online::{Check, Lists, Registers};
use checker::workloads::BANK_WITH_DEBT;
use generator::Shape;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use std::fmt;
use std::str::FromStr;

macro_rules! workloads {
    ($($name:ident = $definition:path,)*) => {
        /// The names of the workloads.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum WorkloadName {
            $($name,)*
        }

        impl WorkloadName {
            pub const ALL: [WorkloadName; [$(stringify!($name)),*].len()] = [$(WorkloadName::$name),*];

            // Inlined, it would make each calling crate compile all workloads again.
            #[inline(never)]
            pub(super) fn definition(self) -> &'static ProtocolWorkload {
                match self {
                    $(WorkloadName::$name => &$definition,)*
                }
            }
        }
    };
}

workloads! {
    Echo = echo::ECHO,
    UniqueIds = unique_ids::UNIQUE_IDS,
    Broadcast = grow_only_set::BROADCAST,
    GSet = grow_only_set::G_SET,
    GCounter = counter::G_COUNTER,
    PnCounter = counter::PN_COUNTER,
    LinKv = lin_kv::LIN_KV,
    TxnListAppend = txn::LIST_APPEND,
    TxnRwRegister = txn::RW_REGISTER,
    Kafka = kafka::KAFKA,
    Queue = queue::QUEUE,
    TotalQueue = queue::TOTAL_QUEUE,
    Bank = bank::BANK,
    Lock = lock::LOCK,
    Idempotency = idempotency::IDEMPOTENCY,
}

impl WorkloadName {
    /// The name, as in the protocol.
    pub fn name(self) -> &'static str {
        self.definition().name
    }

    /// The guarantee, in one line.
    pub fn about(self) -> &'static str {
        self.definition().about
    }

    /// Whether it can be checked against different consistency levels.
    pub fn has_levels(self) -> bool {
        self.definition().has_levels
    }

    /// The names of its settings in a workload file and in `--load`, besides `rate` and `mix`.
    pub fn settings(self) -> &'static [&'static str] {
        self.definition().settings
    }

    /// The workload as which the checker judges the history.
    pub fn judged_as(self) -> &'static str {
        self.definition().judged_as
    }

    /// Starts the check during the load, if the workload has one at the level of `options`. The text names its method.
    pub fn online(self, options: &Options) -> Option<(&'static str, Box<dyn Check>)> {
        let is_strict = options.model.is_none_or(|level| level == STRONGEST);
        match self.judged_as() {
            "register" if is_strict => {
                Some(("windows between moments of rest", Box::new(Registers::without_versions(options))))
            }
            "append" if is_strict => Some(("longest reads", Box::new(Lists::new()))),
            _ => None,
        }
    }

    /// The types of its requests; empty if there is only one. The weights of a transaction are those of its steps.
    pub(crate) fn request_types(self) -> Vec<&'static str> {
        let kinds = self.definition().weights.iter().map(|(kind, _)| *kind);
        kinds.filter(|_| !self.has_levels()).collect()
    }

    /// Whether a level of transactions changes its check. Other workloads take only the strongest, which forbids stale reads.
    pub fn takes_level(self) -> bool {
        use WorkloadName::{Bank, Broadcast, GCounter, GSet, PnCounter};
        self.has_levels() || [Broadcast, GSet, GCounter, PnCounter, Bank].contains(&self)
    }

    /// Whether its bugs need requests that arrive together, however quickly the store answers.
    pub(crate) fn needs_races(self) -> bool {
        matches!(self, WorkloadName::Idempotency | WorkloadName::Bank)
    }

    /// Whether it has read-after-write and the session guarantees as levels.
    pub fn has_quorum_levels(self) -> bool {
        matches!(self, WorkloadName::LinKv | WorkloadName::GSet | WorkloadName::Broadcast)
    }

    /// Whether an adapter for one workload also answers the other.
    pub(crate) fn shares_requests(self, other: WorkloadName) -> bool {
        use WorkloadName::{GCounter, PnCounter, Queue, TotalQueue};
        self == other
            || [[Queue, TotalQueue], [GCounter, PnCounter]]
                .iter()
                .any(|pair| pair.contains(&self) && pair.contains(&other))
    }

    /// Applies the settings to the defaults of etcd's API.
    pub fn shape(self, mix: &Mix, defaults: Shape) -> Shape {
        mix.over(defaults, self.definition().weights)
    }

    pub(crate) fn create(self, mix: &Mix) -> Box<dyn Sender> {
        (self.definition().create)(mix)
    }
}

impl fmt::Display for WorkloadName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for WorkloadName {
    type Err = String;

    fn from_str(text: &str) -> Result<WorkloadName, String> {
        let text = generator::protocol_name(text).unwrap_or(text);
        let found = WorkloadName::ALL.into_iter().find(|workload| workload.name() == text);
        found.or((text == BANK_WITH_DEBT).then_some(WorkloadName::Bank)).ok_or_else(|| {
            let names = WorkloadName::ALL.map(WorkloadName::name).join(", ");
            format!("programs have no workload `{text}`; there are {names}")
        })
    }
}

impl<'de> Deserialize<'de> for WorkloadName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<WorkloadName, D::Error> {
        let name = String::deserialize(deserializer)?;
        let names = WorkloadName::ALL.map(WorkloadName::name);
        name.parse().map_err(|_| D::Error::custom(unknown("workload", &name, names)))
    }
}
