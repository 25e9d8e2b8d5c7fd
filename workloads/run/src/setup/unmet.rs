//! The reason for `unknown` if the hosts cannot inject all faults that the user has promised.

use super::faults::{Gaps, fault_names, gaps_of, is_users_promise, names_in_force, possible_names, split};
use super::store::{Origin, StoreKind};
use crate::request::Request;
use cluster::faults::{Fault, FaultSet};

pub(super) fn unmet_in_run(request: &Request, tested: &dyn StoreKind) -> Option<String> {
    let gaps = gaps_of(request, tested);
    let names = names_in_force(request, tested);
    let met = possible_names(tested, split(&names).filter(|name| !overlaps(tested, name, &gaps.faults)));
    // Assay chooses virtual time by itself only for a run without --faults.
    let clock =
        if request.clock.virtual_time && request.faults.names.is_none() { " --virtual-time" } else { "" };
    sentence(request, tested, &gaps, &format!("--faults {}{clock}", report::shell::quote(&met)))
}

/// `without` is the value of `--without`.
pub fn unmet_in_search(request: &Request, tested: &dyn StoreKind, without: Option<&str>) -> Option<String> {
    let without = without.unwrap_or_default();
    let unwanted = tested.parse_faults(without).unwrap_or_default();
    let wanted: FaultSet = (gaps_of(request, tested).faults.iter())
        .filter(|fault| {
            !unwanted.contains(*fault) && split(without).all(|name| name != fault.family().name())
        })
        .collect();
    let names = names_in_force(request, tested);
    let unmet: Vec<&str> = split(&names).filter(|name| overlaps(tested, name, &wanted)).collect();
    let all = split(without).chain(unmet.iter().copied()).collect::<Vec<_>>().join(",");
    let flag = format!("--without {}", report::shell::quote(&all));
    sentence(request, tested, &Gaps::of(request, tested, &unmet.join(",")), &flag)
}

fn overlaps(tested: &dyn StoreKind, name: &str, faults: &FaultSet) -> bool {
    tested.parse_faults(name).is_ok_and(|named| named.iter().any(|fault| faults.contains(fault)))
}

fn sentence(request: &Request, tested: &dyn StoreKind, gaps: &Gaps, flags: &str) -> Option<String> {
    // Only the user's keys put clock faults into an assumed promise.
    let is_of_keys = fault_names(request).is_none()
        && tested.properties().origin_of_faults == Origin::Assumed
        && gaps.faults.iter().any(Fault::parts_clocks);
    ((is_users_promise(request, tested) || is_of_keys) && !gaps.sentences.is_empty())
        .then(|| format!("{}; to accept less, run with {flags}", gaps.sentences.join("; ")))
}
