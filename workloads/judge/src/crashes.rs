//! The rule about processes: the members kept running, started again, and served again.

use super::findings::{Findings, Rank};
use super::{Anomaly, Case, Check, Conclusion, DoubtKind, FaultOutcome, Observations};
use crate::results::MEMBERS;
use crate::words::cut;
use evidence::crash::Crash;
use evidence::faults::{Family, Fault, FaultSet};
use evidence::gap::{Gap, GapKind};

/// Maximum length of the quoted reason of a crash. etcd writes its whole stack trace into the same line.
const REASON_CHARS: usize = 300;

/// Checks that every member's process ran until it was stopped. A server that exits by itself violates a guarantee, and
/// its log usually tells which one: servers stop if their state is inconsistent. A member killed by SIGKILL is no
/// anomaly, because the kernel may have run out of memory. Neither is one whose disk is full, unless the run has filled the
/// disks on purpose.
///
/// `failed_restart` gives the fault after which a node's process ended when it was started again.
fn members_stay_up(
    crashes: &[Crash],
    faults: &FaultSet,
    failed_restart: impl Fn(&str) -> Option<Fault>,
) -> Check {
    let fills_disks = faults.families().contains(&Family::Disk);
    let mut check = Check { name: MEMBERS.into(), ..Check::default() };
    for crash @ Crash { node, status, log_tail, .. } in crashes {
        if crash.is_kill() {
            check.verdict = check.verdict.max(Conclusion::Unknown);
            check.reasons.push(format!("{node} was killed, and not by this run: {status}"));
            continue;
        }
        if !fills_disks && log_tail.to_ascii_lowercase().contains("no space left on device") {
            check.verdict = check.verdict.max(Conclusion::Unknown);
            check.reasons.push(format!(
                "the disk was full, so that {node} ended ({status}): make room, or take --out on another disk"
            ));
            continue;
        }
        let (kind, opening) = match failed_restart(node) {
            Some(fault) => ("no-restart", format!("{node} cannot start again after the fault {fault}")),
            None => ("crash", format!("a member runs until it is told to end, but {node} ended by itself")),
        };
        check.verdict = Conclusion::Anomaly;
        check.anomalies.push(Anomaly {
            kind: kind.into(),
            sentence: format!("{opening} ({status}): {}", cut(&crash.reason(), REASON_CHARS))
                .trim_end_matches([':', ' '])
                .to_owned(),
            text: crash.excerpt(),
            ..Anomaly::default()
        });
    }
    check
}

impl Observations {
    /// A store that has not come up was given nothing to recover from.
    fn must_recover(&self) -> bool {
        self.terms.must_recover && !self.phases.is_empty()
    }

    /// Whether the end of a server is a finding. A program that has answered nothing may be made for another workload. A search
    /// leaves the finding to its rounds, which can repeat it.
    fn must_stay_up(&self) -> bool {
        let has_answered = self.answers.timely + self.answers.late > 0 && !self.is_foreign();
        self.must_recover() || !self.phases.is_empty() && has_answered && !self.terms.is_round
    }

    /// Whether the store has promised to avoid this end. It may refuse files that a fault has damaged, also at a later start.
    pub(super) fn breaks_promise(&self, crash: &Crash) -> bool {
        let node = self.nodes.iter().position(|node| *node == crash.node);
        let may_be_refusal = !crash.is_invalid_access() && self.damages(node).next().is_some();
        self.terms.store.is_crash_an_anomaly || self.must_stay_up() && !may_be_refusal
    }

    /// The first fault that left a node's files whole, and after which its process ended when it was started again.
    fn failed_restart(&self, node: &str) -> Option<Fault> {
        let index = self.nodes.iter().position(|other| other == node)?;
        let mut harmless = self.fault_outcomes().filter(|outcome| !outcome.damages_files());
        harmless.find(|outcome| outcome.ended_at_start.contains(&index)).map(|outcome| outcome.fault)
    }
}

/// A crash that is no anomaly is a breach of the protocol.
pub(super) fn nodes_stayed_up(Case { observed, .. }: &Case<'_>, findings: &mut Findings) {
    let terms = &observed.terms;
    let in_faults: Vec<Crash> =
        observed.phases.iter().flat_map(|phase| phase.crashes_in_faults.clone()).collect();
    if observed.has_lost_host() || !terms.store.is_crash_an_anomaly && !observed.must_stay_up() {
        for crash @ Crash { node, status, .. } in &in_faults {
            let sentence = format!("{node} crashed ({status}): {}", cut(&crash.reason(), REASON_CHARS));
            findings.doubt(Rank::Process, DoubtKind::NoStore, sentence);
        }
        return;
    }
    let ends = observed.ended.iter().map(|ended| &ended.crash);
    let crashes: Vec<Crash> = ends.filter(|crash| observed.breaks_promise(crash)).cloned().collect();
    let failed_restart =
        |node: &str| if observed.must_stay_up() { observed.failed_restart(node) } else { None };
    let mut check = members_stay_up(&crashes, &terms.faults, failed_restart);
    check.anomalies.extend(members_stay_up(&in_faults, &terms.faults, failed_restart).anomalies);
    // Failed restarts come first: a later fault may have started the node once more.
    check.anomalies.sort_by_key(|anomaly| anomaly.kind == "crash");
    check.anomalies.dedup_by(|one, other| one.sentence == other.sentence);
    if terms.must_recover {
        // A member that is gone, a broken adapter, a deadline that is too short or damaged files explain an outage.
        let is_explained = check.verdict != Conclusion::Valid
            || !observed.incidents.is_empty()
            || observed.lacks_answers()
            || observed.is_mostly_late()
            || observed.fault_outcomes().any(FaultOutcome::damages_files);
        if !is_explained {
            check.anomalies.extend(observed.phases.iter().find_map(|phase| no_recovery(&phase.gaps)));
        }
    }
    if !check.anomalies.is_empty() {
        check.verdict = Conclusion::Anomaly;
    }
    // Without a stated promise, the results have this check only if it has something to say.
    if terms.store.is_crash_an_anomaly || terms.must_recover || check.verdict != Conclusion::Valid {
        findings.process_checks.push(check);
    }
}

/// The first outage after healing, if every node had served before, and every fault was undone.
fn no_recovery(gaps: &[Gap]) -> Option<Anomaly> {
    let is_excuse =
        |gap: &Gap| matches!(gap.kind, GapKind::NotServed | GapKind::NotHealed | GapKind::Harness);
    let gap = gaps.iter().find(|gap| gap.is_outage).filter(|_| !gaps.iter().any(is_excuse))?;
    let log = match cut(&evidence::stack::last_words(&gap.log_tail), REASON_CHARS) {
        words if words.is_empty() => words,
        words => format!("; its log ends: {words}"),
    };
    Some(Anomaly {
        kind: "no-recovery".into(),
        sentence: format!("the store did not recover: {}{log}", gap.sentence),
        text: gap.log_tail.clone(),
        ..Anomaly::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn members_stay_up(crashes: &[Crash], faults: &FaultSet) -> Check {
        super::members_stay_up(crashes, faults, |_| None)
    }

    #[test]
    fn long_reason_is_cut_in_the_sentence_only() {
        let log_tail = format!("fatal: {}", "frame ".repeat(500));
        let crash = Crash {
            node: "n1".into(),
            status: "exit status: 1".into(),
            log_tail: log_tail.clone(),
            cause: None,
        };
        let Anomaly { sentence, text, .. } =
            members_stay_up(&[crash], &FaultSet::default()).anomalies.remove(0);
        assert!(sentence.contains("fatal: frame") && sentence.len() < 2 * REASON_CHARS, "{sentence}");
        assert_eq!(text, log_tail);
    }

    #[test]
    fn cause_is_quoted_in_place_of_the_farewell() {
        let cause = Some("E42 no slot".to_owned());
        let crash =
            Crash { node: "n1".into(), status: "exit status: 1".into(), log_tail: "Goodbye".into(), cause };
        let Anomaly { sentence, text, .. } =
            members_stay_up(&[crash], &FaultSet::default()).anomalies.remove(0);
        assert!(sentence.ends_with(": E42 no slot") && text == "E42 no slot\nGoodbye", "{sentence}: {text}");
    }

    #[test]
    fn crashed_member_is_an_anomaly() {
        assert_eq!(members_stay_up(&[], &FaultSet::default()).verdict, Conclusion::Valid);
        let crash = Crash {
            node: "n2".into(),
            status: "signal: 6".into(),
            log_tail: "x\nthread panicked at y\nsplit brain\nz".into(),
            cause: None,
        };
        let full = Crash { log_tail: "write: no space left on device".into(), ..crash.clone() };
        let verdict = members_stay_up(std::slice::from_ref(&full), &FaultSet::default()).verdict;
        assert_eq!(verdict, Conclusion::Unknown);
        let verdict = members_stay_up(&[full], &["disk-full".parse().unwrap()].into_iter().collect()).verdict;
        assert_eq!(verdict, Conclusion::Anomaly);
        let check = members_stay_up(&[crash], &FaultSet::default());
        assert_eq!(check.verdict, Conclusion::Anomaly);
        let sentence = &check.anomalies[0].sentence;
        assert!(
            sentence.contains("n2") && sentence.ends_with("thread panicked at y: split brain"),
            "{sentence}"
        );
        let killed = Crash {
            node: "n2".into(),
            status: "signal: 9 (SIGKILL)".into(),
            log_tail: String::new(),
            cause: None,
        };
        let verdict = members_stay_up(&[killed], &FaultSet::default()).verdict;
        assert_eq!(verdict, Conclusion::Unknown, "nobody's fault");
    }
}
