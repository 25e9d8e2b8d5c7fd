//! The faults that the hosts and the store allow.

use super::{Effect, Fault, FaultSet};
use crate::testbed::Need;
use crate::{Lack, virtual_time};
use std::collections::BTreeMap;

/// Splits the faults into those whose needs are met, and the others with the first lack. `lack` is asked at most once for each need,
/// since it may run programs.
pub fn possible(faults: &FaultSet, lack: impl Fn(Need) -> Option<Lack>) -> (FaultSet, Vec<(Fault, Lack)>) {
    let mut lacks = BTreeMap::new();
    let mut possible = Vec::new();
    let mut left_out = Vec::new();
    for fault in faults.iter() {
        let lack = |need| lacks.entry(need).or_insert_with(|| lack(need)).clone();
        match fault.needs().into_iter().find_map(lack).or_else(|| lack_on_virtual_time(fault)) {
            Some(lack) => left_out.push((fault, lack)),
            None => possible.push(fault),
        }
    }
    (possible.into_iter().collect(), left_out)
}

fn lack_on_virtual_time(fault: Fault) -> Option<Lack> {
    let is_lacking =
        virtual_time::is_chosen() && matches!(fault, Fault::Packet(Effect::Reorder | Effect::Duplicate));
    Lack::always("virtual time carries streams, not single packets; use packet-delay").filter(|_| is_lacking)
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::faults::{Family, Target};
    use crate::{Kind, System, etcd};

    pub(in crate::faults) fn set(text: &str) -> FaultSet {
        FaultSet::parse(text, &[], |_| None).expect(text)
    }

    #[test]
    fn all_hides_only_what_etcd_does_not_promise() {
        assert_eq!(set("all"), set("*"));
        let of_etcd = |text: &str| FaultSet::parse(text, &[], etcd::fault_names).unwrap();
        assert_eq!(of_etcd("disk,syscall,syscall-failed-*,client"), set("disk-*,syscall-*,client-*"));
        let hidden =
            "file,upgrade-*,delete,message,backup,clock-fast,clock-slow,syscall-failed-*,partition-name-*";
        assert_eq!(of_etcd(&format!("all,{hidden}")), set("*"));
        assert!(!of_etcd("all").families().contains(&Family::File));
    }

    #[test]
    fn unsupported_faults_are_left_out_with_a_reason() {
        let system = System::Etcd { dir: "/nowhere".into() };
        let (possible, left_out) = possible(&set("kill-one,packet-delay,client-one"), |need| {
            etcd::lack(need, Kind::Local, &system, false)
        });
        assert_eq!(possible.iter().collect::<Vec<_>>(), [Fault::Kill(Target::One)]);
        assert_eq!(left_out.len(), 2);
        let has_namespaces = crate::netns::available().is_ok();
        for (_, lack) in left_out {
            assert_eq!(
                (!lack.of_machine, lack.text.contains("--cluster netns")),
                (has_namespaces, has_namespaces)
            );
        }
    }
}
