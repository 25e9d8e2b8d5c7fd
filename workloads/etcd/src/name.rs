//! The names of the workloads.

use crate::{
    Append, Bank, Definition, Operations, Register, Scope, Setup, Space, Txn, api, append, bank, election,
    kv, lease, lock, operations, register, roles, set, txn, watch,
};
use generator::Shape;
use std::fmt;
use std::str::FromStr;

macro_rules! workloads {
    ($($variant:ident = $definition:path,)*) => {
        /// The name of a workload.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum WorkloadName {
            $($variant,)*
        }

        impl WorkloadName {
            const EVERY: &[WorkloadName] = &[$(WorkloadName::$variant,)*];

            /// Description of the workload for the harness.
            // Inlined, it would make each calling crate compile all workloads again.
            #[inline(never)]
            pub const fn definition(self) -> &'static Definition {
                match self {
                    $(WorkloadName::$variant => &$definition,)*
                }
            }
        }
    };
}

workloads! {
    Kv = kv::DEFINITION,
    Register = register::DEFINITION,
    Append = append::DEFINITION,
    Set = set::DEFINITION,
    Txn = txn::DEFINITION,
    Bank = bank::DEFINITION,
    Watch = watch::DEFINITION,
    Lease = lease::DEFINITION,
    Lock = lock::DEFINITION,
    LockUnfenced = lock::UNFENCED,
    Election = election::DEFINITION,
    Roles = roles::DEFINITION,
    Api = api::DEFINITION,
}

/// Number of workloads with this value of [`by_default`](crate::Definition::by_default).
const fn count(by_default: bool) -> usize {
    let (mut at, mut found) = (0, 0);
    while at < WorkloadName::EVERY.len() {
        if WorkloadName::EVERY[at].definition().by_default == by_default {
            found += 1;
        }
        at += 1;
    }
    found
}

const fn select<const N: usize>(by_default: bool) -> [WorkloadName; N] {
    let mut selected = [WorkloadName::EVERY[0]; N];
    let mut at = 0;
    let mut found = 0;
    while at < WorkloadName::EVERY.len() {
        if WorkloadName::EVERY[at].definition().by_default == by_default {
            selected[found] = WorkloadName::EVERY[at];
            found += 1;
        }
        at += 1;
    }
    selected
}

impl WorkloadName {
    /// The workloads selected by `all`.
    pub const ALL: [WorkloadName; count(true)] = select(true);

    /// Workloads that run only if they are named.
    pub(crate) const NAMED: [WorkloadName; count(false)] = select(false);

    /// Every workload.
    pub fn every() -> impl Iterator<Item = WorkloadName> {
        WorkloadName::ALL.into_iter().chain(WorkloadName::NAMED)
    }

    /// See [`name`](crate::Definition::name).
    pub fn name(self) -> &'static str {
        self.definition().name
    }

    /// Its name in Maelstrom's protocol, if programs and adapters have it too.
    pub fn protocol_name(self) -> Option<&'static str> {
        generator::protocol_name(self.name())
    }

    /// See [`about`](crate::Definition::about).
    pub fn about(self) -> &'static str {
        self.definition().about
    }

    /// See [`lasts`](crate::Definition::lasts).
    pub fn lasts(self) -> bool {
        self.definition().lasts
    }

    /// See [`processes_min`](crate::Definition::processes_min).
    pub fn processes_min(self) -> usize {
        self.definition().processes_min
    }

    /// Creates the workload's operations. Only `api` depends on the scope.
    pub fn operations(self, setup: Setup, scope: Scope) -> Box<dyn Operations> {
        self.adjusted(setup, scope, &|shape| shape)
    }

    /// The same with changes to the default settings.
    pub fn adjusted(
        self,
        setup: Setup,
        scope: Scope,
        adjust: &dyn Fn(Shape) -> Shape,
    ) -> Box<dyn Operations> {
        let Setup { space, seed, .. } = setup.clone();
        match self {
            WorkloadName::Register => operations(Register { space, shape: adjust(register::shape()) }, seed),
            WorkloadName::Append => operations(Append { space, shape: adjust(append::shape()) }, seed),
            WorkloadName::Txn => operations(Txn { space, shape: adjust(txn::shape()) }, seed),
            WorkloadName::Bank => operations(Bank::new(space, adjust(bank::shape())), seed),
            WorkloadName::Api => api::operations_in(setup, scope),
            other => (other.definition().operations)(setup),
        }
    }

    /// The key space of the workload.
    pub fn space(self, run: &str) -> Space {
        Space::new(run, self.name())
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
        WorkloadName::every()
            .find(|workload| workload.name() == text || workload.protocol_name() == Some(text))
            .ok_or_else(|| format!("etcd's API has no workload `{text}`; `assay list` shows those there are"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_read_back() {
        for workload in WorkloadName::every() {
            assert_eq!(workload.name().parse(), Ok(workload));
        }
        assert!("banks".parse::<WorkloadName>().unwrap_err().contains("`banks`"));
    }
}
