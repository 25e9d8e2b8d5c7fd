//! The rule about service: the store served enough of the load. A store that rejects nearly every request violates no guarantee.

use super::findings::{Findings, Rank};
use super::{Availability, Case, DoubtKind, FaultResult, Terms, failovers};

/// Minimum served share of the whole load.
const LOAD_MIN: f64 = 0.33;
/// The same in a rough run, whose store need not serve while faults last.
const ROUGH_LOAD_MIN: f64 = 0.05;
/// With this many served operations, the load during an outage of the majority does not count: a store that takes long to
/// start again has still shown enough.
const AMPLE: u64 = 1000;
/// Minimum served share during faults that leave a majority of the members.
const FAULTS_MIN: f64 = 0.05;
/// A shorter fault, in s, may be over before a new leader is elected, so it does not count for this minimum.
const ELECTION_MAX_S: f64 = 2.5;

/// When a store has to serve.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Duty {
    /// As long as a majority works.
    WithMajority,
    /// As long as all nodes work.
    WithAllNodes,
    /// Now and then, as in a rough run.
    Sometimes,
}

impl Duty {
    fn of(terms: &Terms) -> Duty {
        if terms.is_rough() {
            Duty::Sometimes
        } else if terms.has_failover {
            Duty::WithMajority
        } else {
            Duty::WithAllNodes
        }
    }
}

pub(super) fn enough_was_served(case @ Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    // Without a load after them, steps may keep the store from serving for all their time.
    if observed.is_stopped() || observed.terms.steps.is_some_and(|steps| !steps.has_load_after) {
        return;
    }
    for sentence in too_little(case, Duty::of(&observed.terms)) {
        findings.doubt(Rank::TooLittle, DoubtKind::HardlyServed, sentence);
    }
}

/// Whether the store has to serve during a fault.
fn must_serve(fault: &FaultResult, members: usize, duty: Duty) -> bool {
    let hit = fault.value["nodes"].as_array().map_or(0, Vec::len);
    // Slow clients send little.
    duty == Duty::WithMajority
        && hit * 2 < members
        && fault.value["fault"] != "client-slow"
        && !is_added(fault)
}

/// Such a fault lasts until the store serves again, so the load during it says nothing.
fn is_added(fault: &FaultResult) -> bool {
    fault.value["added"] == true
}

/// Reasons why the run proves too little. Operations beyond the store's throughput are not counted as an outage.
fn too_little(case: &Case<'_>, duty: Duty) -> Vec<String> {
    let due = Availability { due: case.availability.due, served: case.possible.min(case.availability.due) };
    let Some(scale) = due.share().filter(|share| *share > 0.0) else { return Vec::new() };
    let share = |of: Availability| of.share().map(|share| (share / scale).min(1.0));
    let doubt = |what: &str, served: f64, least: f64, remedy: &str| {
        format!(
            "{:.0} % of the load {what} was served, and below {:.0} % a verdict says little; {remedy}",
            // Rounded down, so that it is below the minimum.
            (served * 100.0).floor(),
            least * 100.0
        )
    };
    if duty == Duty::Sometimes {
        let low = share(case.availability).filter(|share| *share < ROUGH_LOAD_MIN);
        let remedy = "leave more time between faults, with --rough";
        return low
            .map(|share| doubt("in the whole run", share, ROUGH_LOAD_MIN, remedy))
            .into_iter()
            .collect();
    }
    let mut doubts = Vec::new();
    let members = case.observed.nodes.len();
    let mut whole = case.availability;
    let is_ample = whole.served >= AMPLE;
    let is_excused = |fault: &&FaultResult| is_added(fault) || is_ample && !must_serve(fault, members, duty);
    // Faults that overlap must not excuse the same load twice.
    let mut excused_until = 0.0;
    for fault in case.faults.iter().filter(is_excused) {
        if let Some((impact, end_s)) = fault.impact.zip(fault.end_s)
            && fault.start_s >= excused_until
        {
            let missed = impact.during.due.saturating_sub(impact.during.served);
            whole.due = whole.due.saturating_sub(missed).max(whole.served);
            excused_until = end_s;
        }
    }
    if let Some(share) = share(whole).filter(|share| *share < LOAD_MIN) {
        let remedy = if case.faults.is_empty() {
            "the errors of the workloads tell why"
        } else {
            "leave the store more time between faults: name fewer --faults, or use --fault-time 1s"
        };
        doubts.push(doubt("in the whole run", share, LOAD_MIN, remedy));
    }
    let is_long =
        |fault: &&FaultResult| fault.end_s.is_none_or(|end_s| end_s - fault.start_s > ELECTION_MAX_S);
    let survivable = case.faults.iter().filter(|fault| must_serve(fault, members, duty)).filter(is_long);
    if let Some(share) = share(Availability::during(survivable)).filter(|share| *share < FAULTS_MIN)
        && !failovers::was_seen(case)
    {
        let what = "during faults that left a majority";
        let lengths_s = case.faults.iter().filter_map(|fault| Some(fault.end_s? - fault.start_s));
        let longest_s = lengths_s.fold(ELECTION_MAX_S, f64::max);
        let remedy = format!(
            "if a failover takes more than {longest_s:.0} s, use --fault-time {:.0}s; if the store has none, write `failover = false` in its system file, or use --fault-time 1s",
            longest_s * 4.0
        );
        // A store that stands still during faults also serves little in all.
        doubts.insert(0, doubt(what, share, FAULTS_MIN, &remedy));
    }
    doubts
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Observations;
    use crate::{Impact, NodeResult, Results};
    use serde_json::json;

    fn too_little(results: &Results, possible: u64, duty: Duty) -> Vec<String> {
        let nodes = results.nodes.iter().map(|node| node.name.clone()).collect();
        let observed = &Observations { nodes, ..Observations::default() };
        let Results { faults, availability, .. } = results;
        super::too_little(
            &Case { observed, workloads: &[], faults, availability: *availability, possible },
            duty,
        )
    }

    fn fault(nodes: &[&str], served: u64) -> FaultResult {
        let during = Availability { due: 100, served };
        let impact = Some(Impact { during, ..Impact::default() });
        let value = json!({ "nodes": nodes });
        FaultResult { value, start_s: 1.0, end_s: Some(4.0), impact, ..FaultResult::default() }
    }

    #[test]
    fn a_run_that_hardly_served_is_doubted() {
        let run = |served, faults: Vec<FaultResult>| Results {
            availability: Availability { due: 1000, served },
            nodes: vec![NodeResult::default(); 3],
            faults,
            ..Results::default()
        };
        for (results, doubts) in [
            (run(900, vec![]), vec![]),
            (run(312, vec![]), vec!["31 % of the load in the whole run"]),
            (run(900, vec![fault(&["n1"], 30), fault(&["n2"], 0)]), vec![]),
            (run(900, vec![fault(&["n1"], 3), fault(&["n2"], 2)]), vec!["2 % of the load during faults"]),
            // Without a majority, no member can serve.
            (run(900, vec![fault(&["n1", "n2"], 0)]), vec![]),
            // The whole fault may have been an election.
            (run(900, vec![FaultResult { end_s: Some(2.5), ..fault(&["n1"], 0) }]), vec![]),
            (
                run(0, vec![fault(&["n1"], 0), fault(&["n1"], 0)]),
                vec!["0 % of the load during", "0 % of the load in the whole run"],
            ),
        ] {
            let found = too_little(&results, 1000, Duty::WithMajority);
            assert_eq!(found.len(), doubts.len(), "{found:?}");
            let agree = found.iter().zip(doubts).all(|(doubt, text)| doubt.starts_with(text));
            assert!(agree, "{found:?}");
        }
        // The rate is three times the throughput.
        assert!(too_little(&run(312, vec![]), 333, Duty::WithMajority).is_empty());
        let rough = |served| too_little(&run(served, vec![fault(&["n1"], 0)]), 1000, Duty::Sometimes).len();
        assert_eq!((rough(60), rough(40)), (0, 1));
        assert!(too_little(&run(500, vec![fault(&["n1"], 0)]), 1000, Duty::WithAllNodes).is_empty());
        assert_eq!(too_little(&run(100, vec![fault(&["n1"], 0)]), 1000, Duty::WithAllNodes).len(), 1);
        let both = run(900, vec![fault(&["n1"], 30), fault(&["n1", "n2"], 0)]);
        assert_eq!(Availability::during(&both.faults), Availability { due: 200, served: 30 });
    }

    #[test]
    fn ample_service_excuses_a_slow_restart() {
        let doubts = |due, served, nodes: &[&str]| {
            let during = Availability { due: due * 7 / 10, served: due / 25 };
            let outage =
                FaultResult { impact: Some(Impact { during, ..Impact::default() }), ..fault(nodes, 0) };
            let availability = Availability { due, served };
            let nodes = vec![NodeResult::default(); 3];
            let results = Results { availability, nodes, faults: vec![outage], ..Results::default() };
            too_little(&results, due, Duty::WithMajority).len()
        };
        assert_eq!(doubts(10_000, 2800, &["n1", "n2", "n3"]), 0);
        assert_eq!(doubts(10_000, 2800, &["n1"]), 1, "a majority was there");
        assert_eq!(doubts(1000, 280, &["n1", "n2", "n3"]), 1, "too few operations");
        assert_eq!(doubts(100_000, 5000, &["n1", "n2", "n3"]), 1, "it hardly served outside the fault");
    }
}
