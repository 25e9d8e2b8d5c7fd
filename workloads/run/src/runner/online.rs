//! Online check: a thread that checks a history while it is recorded, and stops the load at the first anomaly.
//!
//! It never slows down the load. If it falls behind, it ends, and only the check of the complete history decides.

use checker::history::recorder::Recorder;
use checker::online::{self, OnlineProgress};
use checker::{Cancel, Options};
use harness::Flag;
use judge::{Anomaly, Check, Conclusion, ONLINE};
use std::io;
use std::sync::{Arc, mpsc};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Maximum backlog of the check in events: a few seconds of a fast load.
const EVENTS_MAX: usize = 1 << 16;
/// Maximum number of configurations in the search of one window.
const STATES_MAX: usize = 20_000;
/// Time for the backlog after the load. Windows with many unknown outcomes can take minutes, which the check of the
/// complete history decides at once from their revisions.
const BACKLOG_LIMIT: Duration = Duration::from_secs(3);
/// No time limit: longer than any load.
const NO_LIMIT: Duration = Duration::from_secs(u32::MAX as u64);

pub(super) struct Online {
    recorder: Arc<Recorder>,
    cancel: Cancel,
    thread: JoinHandle<(OnlineProgress, Option<String>)>,
    /// Disconnects when the thread ends.
    running: mpsc::Receiver<()>,
    decided_by: &'static str,
}

#[derive(Clone, Debug, Default)]
pub(super) struct OnlineOutcome {
    seen: OnlineProgress,
    anomaly: Option<String>,
    decided_by: &'static str,
    /// Whether the check kept up until the end of the load.
    followed: bool,
}

impl Online {
    /// Starts to check what `recorder` records. Returns `None` if `create` has no check for the
    /// workload. At the first anomaly, `stop` is set.
    ///
    /// # Errors
    /// If no thread can be started.
    pub(super) fn begin(
        create: impl FnOnce(&Options) -> Option<(&'static str, Box<dyn online::Check>)>,
        recorder: &Arc<Recorder>,
        stop: Flag,
    ) -> io::Result<Option<Online>> {
        let cancel = Cancel::default();
        let options = Options {
            time_limit: NO_LIMIT,
            states_max: STATES_MAX,
            cancel: cancel.clone(),
            ..Options::default()
        };
        let Some((decided_by, mut judge)) = create(&options) else { return Ok(None) };
        let (tap, events) = mpsc::sync_channel(EVENTS_MAX);
        let (is_running, running) = mpsc::channel();
        let check = move || {
            let _is_running = is_running;
            let mut anomaly = None;
            for event in events {
                if let Some(sentence) = judge.event(&event) {
                    anomaly.get_or_insert(sentence);
                    stop.cancel();
                    break;
                }
            }
            (judge.seen(), anomaly)
        };
        let thread = thread::Builder::new().name("online".into()).spawn(check)?;
        recorder.tap(tap);
        Ok(Some(Online { recorder: Arc::clone(recorder), cancel, thread, running, decided_by }))
    }

    /// Ends the check. The rest of the history is left to the check of the complete history.
    pub(super) fn end(self) -> OnlineOutcome {
        let followed = self.recorder.untap()
            && self.running.recv_timeout(BACKLOG_LIMIT) != Err(mpsc::RecvTimeoutError::Timeout);
        if !followed {
            self.cancel.cancel();
        }
        // A panic of the check counts as no result.
        let (seen, anomaly) = self.thread.join().unwrap_or_default();
        OnlineOutcome { seen, followed: followed || anomaly.is_some(), anomaly, decided_by: self.decided_by }
    }
}

impl OnlineOutcome {
    /// The result as a check of the workload, if it found an anomaly or covered everything. Otherwise the reason why
    /// not, for a note.
    pub(super) fn check(&self) -> Result<Check, String> {
        let OnlineProgress { decided, held_max, given_up } = &self.seen;
        let count = |n: usize| u64::try_from(n).unwrap_or(u64::MAX);
        let mut check = Check {
            name: ONLINE.into(),
            decided_by: self.decided_by.into(),
            counts: [("decided".into(), *decided), ("held_max".into(), count(*held_max))].into(),
            ..Check::default()
        };
        if let Some(sentence) = &self.anomaly {
            check.verdict = Conclusion::Anomaly;
            let (kind, sentence) = ("not-linearizable".into(), sentence.clone());
            check.anomalies.push(Anomaly { kind, sentence, ..Anomaly::default() });
            return Ok(check);
        }
        if !self.followed {
            return Err(format!("it could not follow the load after {decided} operations"));
        }
        if !given_up.is_empty() {
            let few: Vec<&str> = given_up.iter().map(String::as_str).take(3).collect();
            let more = if given_up.len() > few.len() { ", ..." } else { "" };
            return Err(format!(
                "{} parts were too busy or had too many operations of unknown outcome ({}{more}); {decided} operations on \
                 others were decided",
                given_up.len(),
                few.join(", ")
            ));
        }
        Ok(check)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::{Header, What};
    use etcd::scenario::WorkloadName;
    use serde_json::{Value, json};

    fn begin(workload: WorkloadName, recorder: &Arc<Recorder>, stop: Flag) -> io::Result<Option<Online>> {
        let create = |options: &_| workload.definition().online.map(|check| ("", (check.create)(options, 1)));
        Online::begin(create, recorder, stop)
    }

    fn recorder(dir: &tempfile::TempDir) -> Arc<Recorder> {
        let header = Header { seed: 1, nodes: 1, ..Header::new("register", "assay") };
        Arc::new(Recorder::create(&dir.path().join("history.jsonl"), &header).unwrap())
    }

    fn operation(recorder: &Recorder, f: &str, value: Value, answer: Value, rev: Option<i64>) {
        let f = f.to_string();
        let key = Some("k".to_string());
        let p = 1;
        recorder
            .append(What::Invoke { p, node: None, f: f.clone(), key: key.clone(), value: value.into() })
            .unwrap();
        recorder.append(What::Ok { p, f, key, value: answer.into(), rev }).unwrap();
    }

    #[tokio::test]
    async fn load_stops_at_the_first_anomaly() {
        let dir = tempfile::tempdir().unwrap();
        let (recorder, stop) = (recorder(&dir), Flag::new());
        let online = begin(WorkloadName::Register, &recorder, stop.clone()).unwrap().expect("a check");
        operation(&recorder, "write", json!(1), Value::Null, Some(2));
        operation(&recorder, "write", json!(2), Value::Null, Some(3));
        let pair = json!({"value": 1, "mod_revision": 2, "version": 1});
        operation(&recorder, "read", Value::Null, pair, Some(3));
        stop.cancelled().await;
        let check = online.end().check().expect("it found something");
        assert_eq!(check.verdict, Conclusion::Anomaly);
        let sentence = &check.anomalies[0].sentence;
        assert!(sentence.contains("no valid order of key k") && sentence.contains("read"), "{sentence}");
    }

    #[tokio::test]
    async fn a_lost_append_is_found_while_the_load_goes_on() {
        let dir = tempfile::tempdir().unwrap();
        let (recorder, stop) = (recorder(&dir), Flag::new());
        let online = begin(WorkloadName::Append, &recorder, stop.clone()).unwrap().expect("a check");
        let append = json!([["append", "k", 1]]);
        operation(&recorder, "txn", append.clone(), append, Some(2));
        operation(&recorder, "txn", json!([["r", "k", null]]), json!([["r", "k", [1]]]), Some(2));
        operation(&recorder, "txn", json!([["r", "k", null]]), json!([["r", "k", []]]), Some(2));
        stop.cancelled().await;
        let check = online.end().check().expect("it found something");
        assert_eq!((check.verdict, check.counts["decided"]), (Conclusion::Anomaly, 3));
        let sentence = &check.anomalies[0].sentence;
        assert!(sentence.contains("1 is not in #2") && sentence.contains(" on k"), "{sentence}");
    }

    #[test]
    fn online_check_reports_whether_it_covered_everything() {
        let dir = tempfile::tempdir().unwrap();
        let (recorder, stop) = (recorder(&dir), Flag::new());
        let online = begin(WorkloadName::Register, &recorder, stop.clone()).unwrap().expect("a check");
        operation(&recorder, "write", json!(1), Value::Null, Some(2));
        let pair = json!({"value": 1, "mod_revision": 2, "version": 1});
        operation(&recorder, "read", Value::Null, pair, Some(2));
        let outcome = online.end();
        let check = outcome.check().expect("all was judged");
        assert_eq!(
            (check.verdict, check.counts["decided"], stop.is_cancelled()),
            (Conclusion::Valid, 2, false)
        );
        let slow = OnlineOutcome { followed: false, ..outcome.clone() };
        assert!(slow.check().is_err_and(|why| why.contains("could not follow")));
        let seen = OnlineProgress { given_up: ["k".to_string()].into(), ..outcome.seen.clone() };
        let busy = OnlineOutcome { seen, ..outcome };
        assert!(busy.check().is_err_and(|why| why.contains("1 parts were too busy")));
        assert!(begin(WorkloadName::Bank, &recorder, stop).unwrap().is_none());
    }
}
