//! Shows which findings of a search are accepted, and what has become of earlier ones.

use crate::bug::Bug;
use crate::earlier::{Earlier, State};
use crate::finding::Finding;
use crate::outcome::Outcome;
use checker::render::visible;
use judge::Acceptance;
use judge::words::cut;
use maud::{Html, html};

const SENTENCE_CHARS: usize = 100;

impl Outcome {
    /// Prints the entries of `findings.toml` that would accept the findings.
    pub fn print_entries(&self) {
        self.entries().iter().for_each(report::print_entry);
    }

    fn entries(&self) -> Vec<judge::Proposal> {
        self.bugs().iter().filter_map(Bug::entry).collect()
    }

    /// The entries as Markdown.
    pub(super) fn entries_in_markdown(&self) -> String {
        let entries = self.entries().into_iter();
        entries.map(|entry| format!("\n{}\n", report::fenced(&report::entry_text(&entry)))).collect()
    }

    /// A label and a text for each accepted finding, each earlier one that has not occurred, and each entry without a finding.
    pub(super) fn standing(&self) -> Vec<(&'static str, String)> {
        let accepted = self.findings.iter().filter(|finding| finding.is_accepted());
        let mut rows: Vec<_> = accepted.map(|finding| ("accepted", describe_accepted(finding))).collect();
        for earlier in self.earlier.iter().filter(|earlier| earlier.state != State::Ongoing) {
            let text = format!(
                "{} {}: {}",
                earlier.kind,
                earlier.evidence(),
                cut(&earlier.sentence, SENTENCE_CHARS)
            );
            rows.push((earlier.state.word(), text));
        }
        rows.extend(self.accepted.entries.iter().filter_map(|entry| Some(("entry", self.absence(entry)?))));
        rows
    }

    /// `None` if the entry has occurred, or if the search has ended too early to say.
    fn absence(&self, entry: &Acceptance) -> Option<String> {
        if self.findings.iter().any(|finding| finding.accepted.contains(entry)) {
            return None;
        }
        let is_own = |earlier: &Earlier| earlier.accepted.contains(&entry.name);
        // A finding that no entry accepts may be the same bug: it can be older than the entry, or have further faults.
        let may_remain = |earlier: &Earlier| {
            !matches!(earlier.state, State::Gone | State::Closed)
                && (is_own(earlier) || earlier.accepted.is_empty())
        };
        if self.earlier.iter().any(|earlier| is_own(earlier) && earlier.state == State::Gone)
            && !self.earlier.iter().any(may_remain)
            && self.failing_finding().is_none()
        {
            return Some(format!(
                "{entry} no longer occurs; if the bug is fixed, remove it from findings.toml"
            ));
        }
        let is_complete = self.coverage.rounds > 0 && self.failing_finding().is_none();
        is_complete.then(|| format!("{entry} did not occur in this search"))
    }

    /// The rows of [`Outcome::standing`] that have no section of their own on the page.
    pub(super) fn standing_table(&self) -> Html {
        let mut rows = self.standing();
        rows.retain(|(label, _)| *label != "accepted");
        html! { @if !rows.is_empty() { section {
            h2 { "Earlier findings" }
            table.facts { @for (label, text) in &rows { tr { th { (label) } td { (visible(text)) } } } }
        } } }
    }
}

fn describe_accepted(finding: &Finding) -> String {
    let entries: Vec<String> = finding.accepted.iter().map(ToString::to_string).collect();
    format!(
        "{}: {}, {}, in {}",
        entries.join(" and "),
        finding.kind,
        finding.state.word(),
        finding.first.display()
    )
}

impl Bug<'_> {
    /// Rows for the table of its section on the page.
    pub(super) fn standing_rows(&self) -> Html {
        let finding = self.finding;
        html! {
            tr { th { "state" } td { (finding.state.word()) } }
            @for entry in &finding.accepted { tr { th { "accepted as" } td { (visible(&entry.to_string())) } } }
            @if let Some(why) = &finding.objection { tr { th { "unaccepted" } td { (visible(why)) } } }
            @if let Some(entry) = &self.entry() { tr { th { "to accept" } td { pre { (report::entry_text(entry)) } } } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Anomaly, Check, Conclusion, Fact, FaultResult, Proposal, Results};
    use std::path::Path;

    fn entry(name: &str) -> Acceptance {
        Acceptance { name: name.into(), ticket: "ticket/7".into() }
    }

    fn round(accepted: Option<Acceptance>) -> Results {
        let anomalies = vec![Anomaly { kind: "stale-read".into(), accepted, ..Anomaly::default() }];
        Results { checks: vec![Check { anomalies, ..Check::default() }], ..Results::default() }
    }

    fn search(rounds: &[Results], doubt: Option<&str>) -> Outcome {
        let mut outcome = Outcome::new(String::new(), 1);
        outcome.accepted.entries = [entry("a"), entry("b")].into();
        for results in rounds {
            outcome.add_round(results, Path::new("round"), "mixed");
        }
        doubt.into_iter().for_each(|doubt| outcome.doubt(doubt));
        outcome.conclude();
        outcome
    }

    fn screen(outcome: &Outcome) -> String {
        outcome.screen(Path::new("out"), "assay", false).text(false)
    }

    #[test]
    fn search_with_only_accepted_findings_passes_and_is_not_valid() {
        let outcome = search(&[round(Some(entry("a")))], None);
        assert_eq!((outcome.verdict, outcome.exit_code()), (Conclusion::Anomaly, 0));
        let screen = screen(&outcome);
        assert!(screen.starts_with("\naccepted  a; 1 round"), "{screen}");
        assert!(screen.contains("b (ticket/7) did not occur") && !screen.contains("valid"), "{screen}");
        let junit = report::junit(&outcome.as_checks()).unwrap();
        assert!(
            junit.contains("<skipped message=\"accepted as a (ticket/7)") && !junit.contains("<failure"),
            "{junit}"
        );
    }

    #[test]
    fn accepted_finding_hides_neither_a_doubt_nor_a_finding_of_its_kind() {
        let doubtful = search(&[round(Some(entry("a")))], Some("interrupted"));
        assert!(doubtful.exit_code() == 3 && screen(&doubtful).contains("interrupted"));
        let mut all = Outcome::default();
        all.adopt(doubtful, Path::new("worker"));
        all.conclude();
        assert_eq!(all.exit_code(), 3);
        let failing = search(&[round(Some(entry("a"))), round(None)], None);
        assert!(failing.exit_code() == 1 && screen(&failing).starts_with("\nanomaly  "));
    }

    #[test]
    fn finding_that_resembles_an_entry_fails_the_gate_and_does_not_end_the_search() {
        let similar = |fault: &str| {
            let proposal = Proposal {
                name: "c".into(),
                cases: [].into(),
                resembles: ["a".into()].into(),
                ..Proposal::default()
            };
            let faults =
                vec![FaultResult { f: fault.into(), proof: "seen".into(), ..FaultResult::default() }];
            Results { facts: vec![Fact::Proposal(proposal)], faults, ..round(None) }
        };
        let outcome = search(&[round(Some(entry("a"))), similar("x"), similar("y"), similar("x")], None);
        assert_eq!((outcome.exit_code(), outcome.new_findings(), outcome.findings.len()), (1, 0, 3));
        assert!(screen(&outcome).contains("stale-read (similar to a)"));
    }

    #[test]
    fn entry_whose_finding_is_gone_is_named() {
        let mut outcome = search(&[Results::default()], None);
        outcome.earlier.push(Earlier {
            state: State::Gone,
            accepted: vec!["a".into()],
            ..Earlier::default()
        });
        assert!(screen(&outcome).contains("a (ticket/7) no longer occurs"));
        assert!(outcome.page(Path::new("out"), "assay").contains("<th>gone</th>"));
    }

    #[test]
    fn entry_is_not_called_gone_while_its_bug_may_remain() {
        let gone = Earlier { state: State::Gone, accepted: vec!["a".into()], ..Earlier::default() };
        for (accepted, is_gone) in [(vec![], false), (vec!["a".into()], false), (vec!["b".into()], true)] {
            let mut outcome = search(&[Results::default()], None);
            outcome.earlier =
                vec![gone.clone(), Earlier { state: State::Unchecked, accepted, ..Earlier::default() }];
            assert_eq!(screen(&outcome).contains("no longer occurs"), is_gone, "{:?}", outcome.earlier);
        }
        let mut failing = search(&[round(None)], None);
        failing.earlier.push(gone);
        assert!(!screen(&failing).contains("no longer occurs"));
    }

    #[test]
    fn files_for_ci_are_written_at_the_first_finding_and_never_pass() {
        for (results, tag) in [(round(None), "<failure"), (round(Some(entry("a"))), "<error")] {
            let out = tempfile::tempdir().unwrap();
            let mut outcome = Outcome::new(String::new(), 1);
            outcome.write_at_each_finding(out.path(), "assay");
            outcome.add_round(&results, Path::new("round"), "mixed");
            assert_ne!(Outcome::read(out.path()).unwrap().exit_code(), 0);
            assert!(std::fs::read_to_string(out.path().join(report::JUNIT)).unwrap().contains(tag));
        }
    }
}
