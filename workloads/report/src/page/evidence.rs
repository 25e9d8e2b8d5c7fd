//! The anomalies with their witnesses.

use super::budget::{ANOMALIES_MAX, CAUSES_MAX, DRAWINGS_BYTES, WITNESS_CHARS};
use super::cause::{Cause, causes};
use super::data::Histories;
use super::roles::Roles;
use super::sequence::sequence;
use judge::words::cut;
use judge::{Anomaly, Check, Results};
use maud::{Html, html};
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

const LISTED_MAX: usize = 50;

pub(super) fn anomalies(results: &Results, histories: &Histories, roles: &Roles, dir: &Path) -> Html {
    let mut bytes = DRAWINGS_BYTES;
    let all: Vec<_> = results.anomalies().collect();
    let history = |name: &str| {
        histories.iter().find(|(at, _)| results.workloads[*at].name == name).map(|(_, history)| history)
    };
    let groups = groups(&all);
    let clearest = |group: &Vec<usize>| (all[group[0]].2, history(all[group[0]].0));
    let causes = causes(&Vec::from_iter(groups.iter().take(CAUSES_MAX).map(clearest)), results, roles, dir);
    let share = (ANOMALIES_MAX / groups.len().max(1)).max(1);
    let mut full = |number: usize, cause| {
        let (workload, check, anomaly) = all[number];
        self::anomaly(number, workload, check, anomaly, cause, dir, &mut bytes)
    };
    let listed = |number: &usize| html! { li { (all[*number].2.kind) " in " (all[*number].0) ": " (all[*number].2.sentence) } };
    html! { div #evidence {
        @for (at, group) in groups.iter().enumerate().take(ANOMALIES_MAX) {
            (full(group[0], causes.get(at)))
            @if group.len() > 1 {
                @let (shown, rest) = group[1..].split_at(share.min(group.len()) - 1);
                details {
                    summary { (group.len() - 1) " more of this kind" }
                    @for number in shown { (full(*number, None)) }
                    ul { @for number in rest.iter().take(LISTED_MAX) { (listed(number)) } }
                }
            }
        }
        @if groups.len() > ANOMALIES_MAX {
            details {
                summary { (groups.len() - ANOMALIES_MAX) " more kinds of anomalies" }
                ul { @for group in groups.iter().skip(ANOMALIES_MAX).take(LISTED_MAX) { (listed(&group[0])) } }
            }
        }
    } }
}

/// The positions of the anomalies of each workload and kind. The one with the smallest witness comes first.
fn groups(all: &[(&str, &Check, &Anomaly)]) -> Vec<Vec<usize>> {
    let (mut groups, mut places) = (Vec::<Vec<usize>>::new(), BTreeMap::new());
    for (number, (workload, _, anomaly)) in all.iter().enumerate() {
        let at = *places.entry((workload, &anomaly.kind)).or_insert(groups.len());
        groups.resize(groups.len().max(at + 1), Vec::new());
        groups[at].push(number);
    }
    groups.iter_mut().for_each(|group| group.sort_by_key(|number| all[*number].2.size()));
    groups
}

fn anomaly(
    number: usize,
    workload: &str,
    check: &Check,
    anomaly: &Anomaly,
    cause: Option<&Cause>,
    dir: &Path,
    bytes: &mut usize,
) -> Html {
    html! {
        section.anomaly id=(format!("anomaly-{number}")) {
            h2 { (anomaly.kind) " in " (workload) }
            p.sentence { (anomaly.sentence) }
            p.note {
                "found by " (check.name) @if !check.decided_by.is_empty() { ", " (check.decided_by) }
                @if let Some([from, to]) = anomaly.span_s {
                    ", from " (format!("{from:.3} s to {to:.3} s")) ". "
                    a.show href=(format!("#witness={number}")) { "Show it in the timeline" }
                }
            }
            @if !anomaly.operations.is_empty() {
                p.ops { "Operations: " @for id in &anomaly.operations {
                    a href=(format!("#op={workload}:{id}")) { "#" (id) } " "
                } }
            }
            @if let Some(file) = &anomaly.drawing { (drawing(dir, file, bytes)) }
            @if !anomaly.text.is_empty() { pre { (cut(&anomaly.text, WITNESS_CHARS)) } }
            @if let Some(cause) = cause { (sequence(cause)) }
        }
    }
}

/// Embeds a witness's drawing as an image. The drawing has content from the store under test, and browsers run no
/// scripts in images.
fn drawing(dir: &Path, file: &Path, bytes: &mut usize) -> Html {
    let svg = match fs::read(dir.join(file)) {
        Ok(svg) => percent_encode(&svg, RESERVED).to_string(),
        Err(error) => {
            return html! { p.note { "The drawing " (file.display()) " cannot be read: " (error) } };
        }
    };
    if svg.len() > *bytes {
        return html! { p { "The drawing is large: " a href=(file.display()) { (file.display()) } } };
    }
    *bytes -= svg.len();
    html! {
        div.wide { img.drawing alt="the operations of the witness"
            src=(format!("data:image/svg+xml,{svg}")); }
    }
}

/// The bytes that a data URL cannot hold as they are.
const RESERVED: &AsciiSet =
    &CONTROLS.add(b'"').add(b'#').add(b'%').add(b'&').add(b'\'').add(b'<').add(b'>').add(b'?');
