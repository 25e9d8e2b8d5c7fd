//! The steps of the two arms of an experiment.

use crate::shrink::{Draft, FailingRun, around, label, whole};
use cluster::faults::Fault;
use judge::{Signature, has_effect_of};
use run::request::Request;

/// What a search may change.
pub(super) struct Allowed<'a> {
    pub(super) partition: bool,
    /// Its variables stay.
    pub(super) user: &'a Request,
}

/// The drafts of the entry's arm and of the control, from the steps around the shortest witness of this anomaly.
pub(super) fn drafts(
    run: &FailingRun,
    seen: &Signature,
    item: &Signature,
    allowed: &Allowed<'_>,
) -> [Vec<Draft>; 2] {
    let length_s = |span_s: Option<[f64; 2]>| span_s.map_or(f64::INFINITY, |[from_s, to_s]| to_s - from_s);
    let alike =
        run.results.decisive_signatures().into_iter().filter(|(_, other)| other.is_same_finding(seen));
    let shortest =
        alike.min_by(|(one, _), (other, _)| length_s(one.span_s).total_cmp(&length_s(other.span_s)));
    let Some((anomaly, _)) = shortest else { return Default::default() };
    if run.obstacle().is_some() {
        return Default::default();
    }
    let parts = around(run, anomaly);
    let has_only_other_settings =
        item.accepts(&Signature { settings: item.settings.clone(), ..seen.clone() });
    let versions = |part: &Draft| {
        if has_only_other_settings { vec![part.clone()] } else { with_faults_of(item, part, allowed) }
    };
    let mut all: Vec<Draft> =
        parts.iter().filter(|part| !part.faults().is_empty()).flat_map(versions).collect();
    // The item's fault may have done its harm long before the witness.
    if all.is_empty() {
        all = whole(run, anomaly).iter().flat_map(versions).collect();
    }
    let mut of_entry = Vec::new();
    for version in all.iter().map(|version| with_settings_of(item, version, allowed)) {
        if !of_entry.contains(&version) {
            of_entry.push(version);
        }
    }
    let controls = parts.iter().filter_map(|part| without_faults_of(item, seen, part));
    [of_entry, controls.take(usize::from(!has_only_other_settings)).collect()]
}

/// The further faults are left out, or else give way to the item's milder ones.
fn with_faults_of(item: &Signature, part: &Draft, allowed: &Allowed<'_>) -> Vec<Draft> {
    let is_further = |label: &str| !item.faults.contains(label) && !item.beside.contains(label);
    let stand_in = |fault: Fault| {
        let mut milder = fault.milder().iter().rev().copied();
        let fits = |milder: &Fault| {
            item.faults.contains(&label(*milder)) && (allowed.partition || *milder != Fault::PARTITION)
        };
        if is_further(&label(fault)) { milder.find(fits) } else { None }
    };
    let versions = [Some(part.clone()), part.with_milder_faults(&stand_in)].into_iter().flatten();
    let versions = versions.filter_map(|version| version.without_faults(&is_further));
    versions.filter(|version| item.faults.is_subset(&version.faults())).collect()
}

fn with_settings_of(item: &Signature, part: &Draft, allowed: &Allowed<'_>) -> Draft {
    let mut drawn = part.variables();
    drawn.retain(|variable| !allowed.user.store.env.contains(variable));
    let mut draft = part.without_variables(&drawn);
    let settings = item.settings.iter().filter_map(|setting| setting.split_once('='));
    draft.request.store.env.extend(settings.map(|(name, value)| (name.to_owned(), value.to_owned())));
    draft
}

/// A harsher fault would show the item's bug too, so it goes with the item's own. `None` if no fault of the anomaly is left.
fn without_faults_of(item: &Signature, seen: &Signature, part: &Draft) -> Option<Draft> {
    let rest = part.without_faults(&|label| item.faults.iter().any(|own| has_effect_of(label, own)))?;
    let has_further =
        rest.faults().iter().any(|fault| seen.faults.contains(fault) && !item.beside.contains(fault));
    has_further.then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;
    use harness::scenario::Break;

    #[test]
    fn arms_divide_the_faults_and_make_none_harsher() {
        let signature = |faults: &str| Signature {
            faults: faults.split(' ').map(String::from).collect(),
            ..Signature::default()
        };
        let steps = [Break::fault(Fault::POWER_LOSS, Some("n1".into()), None), Break::pause("n2")];
        let part = Draft::new(
            &Request::default(),
            steps.map(|fault| fault.for_ms(10).into()).into(),
            &Default::default(),
        );
        let seen = signature("disk-power-loss pause");
        let faults = |draft: &Draft| draft.faults().into_iter().collect::<Vec<_>>().join(" ");
        for (item, partition, of_entry, of_control) in [
            ("kill", true, &["kill"][..], Some("pause")),
            ("kill partition", true, &["kill partition"], None),
            ("partition", false, &[], Some("disk-power-loss")),
            ("disk-power-loss-all", true, &[], Some("disk-power-loss pause")),
        ] {
            let allowed = Allowed { partition, user: &Request::default() };
            let versions = with_faults_of(&signature(item), &part, &allowed);
            assert_eq!(versions.iter().map(faults).collect::<Vec<_>>(), of_entry, "{item}");
            assert_eq!(
                without_faults_of(&signature(item), &seen, &part).as_ref().map(faults).as_deref(),
                of_control,
                "{item}"
            );
        }
    }
}
