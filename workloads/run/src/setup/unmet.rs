//! The reason for `unknown` if the hosts cannot inject all faults of a promise, whether it is named or assumed.

use super::faults::{Gaps, asks_for_all, fault_names, gaps_of, names_in_force, possible_names, split};
use super::store::{Origin, StoreKind};
use crate::request::Request;
use cluster::faults::FaultSet;
use report::shell::quote;

pub(super) fn unmet_in_run(request: &Request, tested: &dyn StoreKind) -> Option<String> {
    let names = promised_names(request, tested);
    let missing = missing_faults(request, tested, gaps_of(request, tested).faults);
    let (unmet, met): (Vec<&str>, Vec<&str>) =
        names.iter().map(String::as_str).partition(|name| overlaps(tested, name, &missing));
    // Assay chooses virtual time by itself only for a run without --faults.
    let clock =
        if request.clock.virtual_time && request.faults.names.is_none() { " --virtual-time" } else { "" };
    let flags = format!("--faults {}{clock}", quote(&possible_names(tested, met.into_iter())));
    sentence(request, tested, &unmet, &flags)
}

/// `without` is the value of `--without`. `impossible` has the faults and families that the search has assumed, and the hosts lack.
pub fn unmet_in_search<'a>(
    request: &Request,
    tested: &dyn StoreKind,
    without: Option<&str>,
    impossible: impl Iterator<Item = &'a String>,
) -> Option<String> {
    let mut names = promised_names(request, tested);
    if fault_names(request).is_none() && tested.properties().origin_of_faults == Origin::Assumed {
        let known = tested.parse_faults(&names.join(",")).unwrap_or_default();
        let families = impossible.map(|family| format!("{family}-*"));
        names.extend(
            families.filter(|name| tested.parse_faults(name).is_ok() && !overlaps(tested, name, &known)),
        );
    }
    let without = without.unwrap_or_default();
    let unwanted = tested.parse_faults(without).unwrap_or_default();
    let missing = missing_faults(request, tested, Gaps::of(request, tested, &names.join(",")).faults);
    let wanted: FaultSet = (missing.iter())
        .filter(|fault| {
            !unwanted.contains(*fault) && split(without).all(|name| name != fault.family().name())
        })
        .collect();
    let unmet: Vec<&str> =
        names.iter().map(String::as_str).filter(|name| overlaps(tested, name, &wanted)).collect();
    let all = split(without).chain(unmet.iter().copied()).collect::<Vec<_>>().join(",");
    sentence(request, tested, &unmet, &format!("--without {}", quote(&all)))
}

/// The names in force, with `all` as its families.
fn promised_names(request: &Request, tested: &dyn StoreKind) -> Vec<String> {
    let names = names_in_force(request, tested);
    if !asks_for_all(request) {
        return split(&names).map(str::to_owned).collect();
    }
    let families = tested.parse_faults(&names).unwrap_or_default().families();
    families.iter().map(|family| format!("{family}-*")).collect()
}

/// The `gaps` that rule out `valid`.
fn missing_faults(request: &Request, tested: &dyn StoreKind, gaps: FaultSet) -> FaultSet {
    if request.faults.names.is_some() && asks_for_all(request) {
        // No store has every fault on every kind of hosts.
        let lacks = tested.possible(gaps).1;
        return lacks.into_iter().filter(|(_, lack)| lack.of_machine).map(|(fault, _)| fault).collect();
    }
    match tested.properties().origin_of_faults {
        _ if request.faults.names.is_some() => gaps,
        // A preset and the default of etcd's API are samples, and promise nothing.
        _ if fault_names(request).is_some() => FaultSet::default(),
        Origin::Sample => FaultSet::default(),
        // A ready store stays on real time, and only a search gives its clock faults rounds on virtual time.
        Origin::ReadyStore => gaps.iter().filter(|fault| !fault.parts_clocks()).collect(),
        Origin::Assumed | Origin::UsersFile => gaps,
    }
}

fn overlaps(tested: &dyn StoreKind, name: &str, faults: &FaultSet) -> bool {
    tested.parse_faults(name).is_ok_and(|named| named.iter().any(|fault| faults.contains(fault)))
}

fn sentence(request: &Request, tested: &dyn StoreKind, unmet: &[&str], flags: &str) -> Option<String> {
    let causes = Gaps::of(request, tested, &unmet.join(",")).sentences;
    (!causes.is_empty()).then(|| format!("{}; to accept less, run with {flags}", causes.join("; ")))
}
