//! Checks whether the members kept running.

use crate::{
    cluster::{
        Crash,
        faults::{Family, FaultSet},
        is_panic,
    },
    report::{Anomaly, Check, Conclusion, cut},
};

/// Maximum length of the quoted reason of a crash. etcd writes its whole stack trace into the same line.
const REASON_CHARS: usize = 300;

/// Checks that every member's process ran until it was stopped. A server that exits by itself violates a guarantee, and
/// its log usually tells which one: servers stop if their state is inconsistent. A member killed by SIGKILL is no
/// anomaly, because the kernel may have run out of memory. Neither is one whose disk is full, unless the run has filled the
/// disks on purpose.
pub(super) fn members_stay_up(crashes: &[Crash], faults: &FaultSet) -> Check {
    let fills_disks = faults.families().contains(&Family::Disk);
    let mut check = Check { name: "members".into(), ..Check::default() };
    for Crash { node, status, log_tail } in crashes {
        if status.contains("SIGKILL") {
            check.verdict = check.verdict.max(Conclusion::Unknown);
            check.reasons.push(format!("{node} was killed, and not by this run: {status}"));
            continue;
        }
        let words = cut(&last_words(log_tail), REASON_CHARS);
        if !fills_disks && log_tail.to_ascii_lowercase().contains("no space left on device") {
            check.verdict = check.verdict.max(Conclusion::Unknown);
            check.reasons.push(format!(
                "the disk was full, so that {node} ended ({status}): make room, or take --out on another disk"
            ));
            continue;
        }
        check.verdict = Conclusion::Anomaly;
        check.anomalies.push(Anomaly {
            kind: "crash".into(),
            sentence: format!(
                "a member runs until it is told to end, but {node} ended by itself ({status}): {words}"
            ),
            text: log_tail.clone(),
            ..Anomaly::default()
        });
    }
    check
}

/// The reason why a program ended: its panic message, or the last line of its log.
fn last_words(log_tail: &str) -> String {
    let lines: Vec<&str> = log_tail.lines().filter(|line| !line.trim().is_empty()).collect();
    match lines.iter().position(|line| is_panic(line)) {
        Some(at) => lines[at..].iter().take(2).copied().collect::<Vec<_>>().join(": "),
        None => lines.last().copied().unwrap_or_default().to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_reason_is_cut_in_the_sentence_only() {
        let log_tail = format!("fatal: {}", "frame ".repeat(500));
        let crash = Crash { node: "n1".into(), status: "exit status: 1".into(), log_tail: log_tail.clone() };
        let Anomaly { sentence, text, .. } =
            members_stay_up(&[crash], &FaultSet::default()).anomalies.remove(0);
        assert!(sentence.contains("fatal: frame") && sentence.len() < 2 * REASON_CHARS, "{sentence}");
        assert_eq!(text, log_tail);
    }

    #[test]
    fn crashed_member_is_an_anomaly() {
        assert_eq!(members_stay_up(&[], &FaultSet::default()).verdict, Conclusion::Valid);
        let crash = Crash {
            node: "n2".into(),
            status: "signal: 6".into(),
            log_tail: "x\nthread panicked at y\nsplit brain\nz".into(),
        };
        let full = Crash { log_tail: "write: no space left on device".into(), ..crash.clone() };
        assert_eq!(
            members_stay_up(std::slice::from_ref(&full), &FaultSet::default()).verdict,
            Conclusion::Unknown
        );
        assert_eq!(
            members_stay_up(&[full], &["disk-full".parse().unwrap()].into_iter().collect()).verdict,
            Conclusion::Anomaly
        );
        let check = members_stay_up(&[crash], &FaultSet::default());
        assert_eq!(check.verdict, Conclusion::Anomaly);
        let sentence = &check.anomalies[0].sentence;
        assert!(
            sentence.contains("n2") && sentence.ends_with("thread panicked at y: split brain"),
            "{sentence}"
        );
        let killed =
            Crash { node: "n2".into(), status: "signal: 9 (SIGKILL)".into(), log_tail: String::new() };
        assert_eq!(
            members_stay_up(&[killed], &FaultSet::default()).verdict,
            Conclusion::Unknown,
            "nobody's fault"
        );
    }
}
