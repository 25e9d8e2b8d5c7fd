//! The one way in which a run waits for a store after healing.
//!
//! "Lost" and "did not recover" are claims about all future time. So a wait begins again with each progress of the store, and a wait
//! whose end would accuse the store also outlasts the usual timers of stores. Every wait ends once the run has proved an anomaly.

use crate::Flag;
use checker::Cancel;
use checker::history::recorder::Recorder;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::task::{JoinHandle, spawn_blocking};
use tokio::time::{Instant, sleep};

/// Pause of a process after a refused connection or a rejected request. Without it, the processes of a crashed node or a
/// learner would always be free at once, and would take most operations.
pub(crate) const REFUSED_PAUSE: Duration = Duration::from_millis(100);
/// Outlasts a timer of a minute, such as one for redelivery, anti-entropy or reconnection.
const OUTWAIT: Duration = Duration::from_secs(70);
/// Progress extends a wait to at most this many times its limit.
const EXTENDED_TIMES: u32 = 3;
/// A shorter wait is not shown, and not worth a check of the histories. It is also the longest pause between two tries.
const NOTICEABLE: Duration = Duration::from_secs(1);

/// The state of a wait, for the display.
#[derive(Clone, Copy, Debug)]
pub struct Waiting<'a> {
    /// The evidence that is still missing.
    pub lack: &'a str,
    /// The time until the wait ends, unless the store makes progress.
    pub left: Duration,
}

pub(crate) type ShowWaiting = Arc<dyn Fn(Waiting<'_>) + Send + Sync>;

/// The waits of one phase. By default none outlasts its limit.
#[derive(Clone, Default)]
pub struct Waits {
    /// Whether missing data gets the long wait.
    pub for_data: bool,
    /// The same for a node that does not serve.
    pub for_service: bool,
    pub show: Option<ShowWaiting>,
    /// Ends the steps, the faults and the load before their time. The waits after healing keep theirs.
    pub wind_up: Flag,
    shared: Arc<Shared>,
}

#[derive(Default)]
struct Shared {
    /// The length of the first wait that has ended in an accusation.
    in_vain: OnceLock<Duration>,
    /// The sentence of an anomaly that no wait can undo.
    proved: OnceLock<String>,
    histories: Mutex<Vec<Arc<Recorder>>>,
    /// The latest check of the histories, and when the next one is due.
    check: Mutex<Option<(JoinHandle<()>, Instant)>>,
    cancel: Cancel,
}

impl Waits {
    pub fn data(&self, limit: Duration, stop: &Flag) -> Wait {
        self.begin(limit, self.for_data, stop)
    }

    pub fn service(&self, limit: Duration, stop: &Flag) -> Wait {
        self.begin(limit, self.for_service, stop)
    }

    fn begin(&self, limit: Duration, outwaits: bool, stop: &Flag) -> Wait {
        // After one long wait, the store's timers have had their time.
        let long_limit = if outwaits && self.in_vain().is_none() { limit.max(OUTWAIT) } else { limit };
        let now = Instant::now();
        Wait { waits: self.clone(), stop: stop.clone(), limit, long_limit, begun: now, progress: now }
    }

    /// Lets an anomaly in this history end the waits. The built-in checks must be those of its verdict.
    pub fn watch(&self, recorder: &Arc<Recorder>) {
        self.shared.histories.lock().push(Arc::clone(recorder));
    }

    pub fn prove(&self, anomaly: String) {
        self.shared.proved.get_or_init(|| anomaly);
    }

    pub fn proved(&self) -> Option<&str> {
        self.shared.proved.get().map(String::as_str)
    }

    pub(crate) fn in_vain(&self) -> Option<Duration> {
        self.shared.in_vain.get().copied()
    }

    /// Ends a check of the histories that is still running.
    pub(crate) fn close(&self) {
        self.shared.cancel.cancel();
        self.wind_up.cancel();
    }

    /// Checks the watched histories while the load goes on. Operations are still open then, so this proves nothing.
    pub async fn sees_anomaly(&self) -> bool {
        let waits = self.clone();
        spawn_blocking(move || waits.anomaly().is_some()).await.unwrap_or(false)
    }

    fn anomaly(&self) -> Option<String> {
        let histories = self.shared.histories.lock().clone();
        let outlook =
            |recorder| checker::outlook::of_recorded(recorder, None, Vec::new(), &self.shared.cancel);
        histories.iter().find_map(|recorder| outlook(recorder).proved)
    }

    /// Checks the histories beside a wait of this age. The intervals grow, since a check may take seconds.
    fn check_histories(&self, age: Duration) {
        let mut check = self.shared.check.lock();
        let is_due = check.as_ref().is_none_or(|(task, due)| task.is_finished() && *due <= Instant::now());
        if self.shared.histories.lock().is_empty() || !is_due {
            return;
        }
        let waits = self.clone();
        let task =
            spawn_blocking(move || waits.anomaly().into_iter().for_each(|anomaly| waits.prove(anomaly)));
        *check = Some((task, Instant::now() + age * 3));
    }
}

pub struct Wait {
    waits: Waits,
    stop: Flag,
    limit: Duration,
    long_limit: Duration,
    begun: Instant,
    progress: Instant,
}

impl Wait {
    pub fn note_progress(&mut self) {
        self.progress = Instant::now();
    }

    pub fn long_limit(&self) -> Duration {
        self.long_limit
    }

    /// Whether the store has made progress within the short limit.
    pub(crate) fn is_progressing(&self) -> bool {
        self.progress > self.begun && self.progress.elapsed() < self.limit
    }

    /// Whether the run has no use for the wait any more. Its end then says nothing about the store.
    pub fn is_cut_short(&self) -> bool {
        self.stop.is_cancelled() || self.waits.proved().is_some()
    }

    fn left(&self, limit: Duration) -> Duration {
        let in_all = (limit * EXTENDED_TIMES).saturating_sub(self.begun.elapsed());
        limit.saturating_sub(self.progress.elapsed()).min(in_all)
    }

    /// Shows a wait that has lasted for a while.
    pub fn show(&self, lack: &str, left: Duration) {
        if let Some(show) = &self.waits.show
            && self.begun.elapsed() >= NOTICEABLE
        {
            show(Waiting { lack, left });
        }
    }

    /// Pauses before another try, or returns false if the wait is over. `would_accuse` tells whether the store is to blame for
    /// the `lack` if the wait ends now.
    pub async fn goes_on(&mut self, lack: &str, would_accuse: bool) -> bool {
        let age = self.begun.elapsed();
        let left = self.left(if would_accuse { self.long_limit } else { self.limit });
        if self.is_cut_short() {
            return false;
        }
        if left.is_zero() {
            if would_accuse {
                self.waits.shared.in_vain.get_or_init(|| age);
            }
            return false;
        }
        self.show(lack, left);
        if age >= NOTICEABLE {
            self.waits.check_histories(age);
        }
        let pause = (age / 8).clamp(REFUSED_PAUSE, NOTICEABLE).min(left);
        self.stop.run_until_cancelled(sleep(pause)).await.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use checker::history::event::{Header, What};
    use serde_json::{Value, json};

    const SECOND: Duration = Duration::from_secs(1);

    async fn seconds(waits: &Waits, would_accuse: bool, progress_until_s: u64) -> u64 {
        let begun = Instant::now();
        let mut wait = waits.data(10 * SECOND, &Flag::new());
        while wait.goes_on("a lack", would_accuse).await {
            if begun.elapsed().as_secs() <= progress_until_s {
                wait.note_progress();
            }
        }
        begun.elapsed().as_secs()
    }

    #[tokio::test(start_paused = true)]
    async fn only_an_accusation_outwaits_a_minute() {
        for (for_data, would_accuse, progress_until_s, expected) in [
            (true, false, 0, 10),
            (false, true, 0, 10),
            (true, true, 0, 70),
            (true, true, 50, 120),
            (true, true, u64::MAX, 210),
        ] {
            let shown = Arc::new(Mutex::new(Vec::new()));
            let all = Arc::clone(&shown);
            let show: ShowWaiting = Arc::new(move |waiting| all.lock().push(waiting.left));
            let waits = Waits { for_data, show: Some(show), ..Waits::default() };
            assert_eq!(seconds(&waits, would_accuse, progress_until_s).await, expected);
            assert!(shown.lock().len() as u64 >= expected - 2, "it is shown every second");
            assert_eq!(waits.in_vain().map(|time| time.as_secs()), would_accuse.then_some(expected));
            assert_eq!(seconds(&waits, would_accuse, 0).await, 10, "a phase outwaits only once");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn proved_anomaly_ends_the_wait() {
        for (found, expected_s) in [(2, 70), (1, 1)] {
            let folder = tempfile::tempdir().unwrap();
            let header = Header::new("register", "any");
            let recorder = Arc::new(Recorder::create(&folder.path().join("history"), &header).unwrap());
            for (f, value, answer) in [
                ("write", json!(1), Value::Null),
                ("write", json!(2), Value::Null),
                ("read", Value::Null, json!(found)),
            ] {
                let f = f.to_owned();
                let key = Some("k".to_owned());
                let invoke =
                    What::Invoke { p: 0, node: None, f: f.clone(), key: key.clone(), value: value.into() };
                recorder.append(invoke).unwrap();
                recorder.append(What::Ok { p: 0, f, key, value: answer.into(), rev: None }).unwrap();
            }
            let waits = Waits { for_data: true, ..Waits::default() };
            waits.watch(&recorder);
            assert_eq!(seconds(&waits, true, 0).await, expected_s);
            assert_eq!(waits.in_vain().is_some(), found == 2);
        }
    }
}
