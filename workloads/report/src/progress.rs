//! Live progress: one line that is redrawn on a terminal, or now and then a new line elsewhere.

use super::status_line::StatusLine;
use checker::history::event::What;
use checker::history::recorder::{Record, Recorder};
use checker::render::visible;
use cluster::starting;
use generator::Completion;
use judge::Counts;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::VecDeque;
use std::io::{self, IsTerminal, Write};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Live counters of a workload's operations.
#[derive(Debug, Default)]
pub struct Tally {
    invoked: AtomicU64,
    ok: AtomicU64,
    fail: AtomicU64,
    info: AtomicU64,
    malformed: AtomicU64,
}

impl Tally {
    /// Counts an invocation.
    pub fn invoked(&self) {
        self.invoked.fetch_add(1, Relaxed);
    }

    /// Counts a completion.
    pub fn completed(&self, completion: &Completion) {
        let (count, error) = match completion {
            Completion::Ok(..) => (&self.ok, None),
            Completion::Fail(error) => (&self.fail, Some(error)),
            Completion::Info(error) => (&self.info, Some(error)),
        };
        count.fetch_add(1, Relaxed);
        if error.is_some_and(|error| error.kind == "malformed") {
            self.malformed.fetch_add(1, Relaxed);
        }
    }

    /// Counts a completion that was recorded elsewhere.
    pub fn recorded(&self, event: &What) {
        if matches!(event, What::Fail { error, .. } | What::Info { error, .. } if error.kind == "malformed") {
            self.malformed.fetch_add(1, Relaxed);
        }
        match event {
            What::Ok { .. } => self.ok.fetch_add(1, Relaxed),
            What::Fail { .. } => self.fail.fetch_add(1, Relaxed),
            What::Info { .. } => self.info.fetch_add(1, Relaxed),
            _no_completion => 0,
        };
    }

    /// Number of completed operations by outcome.
    pub fn counts(&self) -> Counts {
        Counts { ok: self.ok.load(Relaxed), fail: self.fail.load(Relaxed), info: self.info.load(Relaxed) }
    }

    /// Number of responses that violated the API's contract.
    pub fn malformed(&self) -> u64 {
        self.malformed.load(Relaxed)
    }
}

/// Shows the progress of a run on stderr.
pub struct Progress {
    shared: Arc<Shared>,
    ticker: Option<(mpsc::Sender<()>, JoinHandle<()>)>,
}

struct Shared {
    start: Instant,
    terminal: bool,
    quiet: bool,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    doing: String,
    tallies: Vec<Arc<Tally>>,
    active: Vec<String>,
    /// Expected end of the current activity, if known.
    ends: Option<Instant>,
    /// Number of completed operations at the last few updates.
    looks: VecDeque<(Instant, u64)>,
    status: StatusLine,
    /// Whether faults get no lines of their own, and a log only a few.
    is_terse: bool,
}

/// Time between redraws on a terminal.
const REDRAW: Duration = Duration::from_millis(200);
/// Time between progress lines elsewhere.
const LINE_EVERY: Duration = Duration::from_secs(5);
/// Time span over which the displayed rate is averaged.
const RATE_OVER: Duration = Duration::from_secs(2);

impl Progress {
    /// Shows progress from `start` on; not at all if `quiet`.
    pub fn new(start: Instant, quiet: bool) -> Progress {
        let terminal = io::stderr().is_terminal();
        let shared = Arc::new(Shared { start, terminal, quiet, state: Mutex::default() });
        let (stop, stopped) = mpsc::channel();
        let period = if terminal { REDRAW } else { LINE_EVERY };
        let thread = std::thread::Builder::new().name("progress".into()).spawn({
            let shared = Arc::clone(&shared);
            move || {
                while stopped.recv_timeout(period) == Err(RecvTimeoutError::Timeout) {
                    shared.tick();
                }
            }
        });
        // Without the thread there are fewer progress lines, and no other loss.
        let ticker = thread.ok().map(|thread| (stop, thread));
        Progress { shared, ticker }
    }

    /// Sets the current activity. Operations are counted in `tallies`.
    pub fn phase(&self, doing: &str, tallies: Vec<Arc<Tally>>) {
        self.begin(doing, tallies, None);
    }

    /// Like [`Progress::phase`], for an activity of known duration.
    pub fn phase_of(&self, doing: &str, tallies: Vec<Arc<Tally>>, lasts: Duration) {
        self.begin(doing, tallies, Some(Instant::now() + lasts));
    }

    fn begin(&self, doing: &str, tallies: Vec<Arc<Tally>>, ends: Option<Instant>) {
        let mut state = self.shared.lock();
        state.doing = doing.to_string();
        state.tallies = tallies;
        state.ends = ends;
        state.looks.clear();
        drop(state);
        if !self.shared.terminal {
            self.shared.tick();
        }
    }

    /// Changes the text of the current activity. It is shown at the next regular time.
    pub fn update(&self, doing: String) {
        self.shared.lock().doing = doing;
    }

    /// Runs the start of a store as the activity `doing`, and adds what the start waits for.
    pub async fn follow_start<T>(&self, doing: &str, start: impl Future<Output = T>) -> T {
        let show = |activity: &str| self.update(format!("{doing}: {}", visible(activity)));
        let outcome = starting::follow(Box::pin(start), show).await;
        self.update(doing.to_owned());
        outcome
    }

    pub fn set_terse(&self, is_terse: bool) {
        self.shared.lock().is_terse = is_terse;
    }

    /// Prints a message on a line of its own.
    pub fn note(&self, text: &str) {
        self.shared.note(text);
    }

    /// Shows a fault; other events are ignored.
    pub fn fault(&self, event: &What) {
        self.shared.fault(event);
    }

    /// Writes cluster events to all `recorders`, and shows them.
    pub fn watch(&self, recorders: Vec<Arc<Recorder>>) -> Watched {
        Watched { recorders, shared: Arc::clone(&self.shared) }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Some((stop, thread)) = self.ticker.take() {
            drop(stop);
            // A panic of the ticker does not matter any more.
            let _ = thread.join();
        }
        if !self.shared.quiet {
            StatusLine::clear();
        }
    }
}

/// Writes cluster events to the histories of all workloads, and shows them.
pub struct Watched {
    recorders: Vec<Arc<Recorder>>,
    shared: Arc<Shared>,
}

impl Record for Watched {
    fn record(&self, what: What) -> io::Result<()> {
        self.shared.fault(&what);
        self.recorders.record(what)
    }
}

/// A fault in a few words: its name and its targets.
pub fn describe(f: &str, value: &Value) -> String {
    let Value::Object(fields) = value else {
        return if value.is_null() { f.to_string() } else { format!("{f} {}", plain(value)) };
    };
    // The nemesis records the exact fault and its nodes or groups. The other fields are only in the report.
    let name = fields.get("fault").and_then(Value::as_str).unwrap_or(f);
    match fields.get("groups").or_else(|| fields.get("nodes")) {
        Some(hit) if f == "clock" && value["seconds"].is_number() => {
            format!("{name} {} by {} s", plain(hit), value["seconds"].as_f64().unwrap_or_default().abs())
        }
        Some(hit) => format!("{name} {}", plain(hit)),
        None if value["type"].is_string() && value["from"].is_array() => {
            format!(
                "{name} of {} from {} to {}",
                plain(&value["type"]),
                plain(&value["from"]),
                plain(&value["to"])
            )
        }
        None => name.to_string(),
    }
}

/// Formats JSON without quotes around strings.
pub(super) fn plain(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(plain).collect();
            format!("[{}]", items.join(" "))
        }
        Value::Object(fields) => {
            let field = |(name, value): (&String, &Value)| match value {
                Value::Object(_) => format!("{name}({})", plain(value)),
                _ => format!("{name}={}", plain(value)),
            };
            fields.iter().map(field).collect::<Vec<String>>().join(" ")
        }
        other => other.to_string(),
    }
}

impl Shared {
    fn lock(&self) -> parking_lot::MutexGuard<'_, State> {
        self.state.lock()
    }

    fn fault(&self, event: &What) {
        let is_terse = self.lock().is_terse;
        let note = |text: String| {
            if !is_terse {
                self.note(&text);
            }
        };
        match event {
            What::NemesisStart { f, fault, value, .. } => {
                note(format!("fault {fault}: {}", describe(f, value)));
                self.lock().active.push(f.clone());
            }
            What::NemesisEnd { f, fault, .. } => {
                note(format!("fault {fault}: {f} healed"));
                let mut state = self.lock();
                if let Some(index) = state.active.iter().position(|active| active == f) {
                    state.active.remove(index);
                }
            }
            What::NemesisError { f, fault, error } => {
                self.note(&format!("fault {fault}: {f} FAILED: {error}"));
            }
            _no_fault => {}
        }
    }

    fn note(&self, text: &str) {
        if self.quiet {
            return;
        }
        let state = self.lock();
        StatusLine::clear();
        // A failure to print progress must not end a run.
        let _ = writeln!(secrets::stderr(), "{:7.1}s  {}", self.start.elapsed().as_secs_f64(), visible(text));
        drop(state);
    }

    fn tick(&self) {
        let state = &mut *self.lock();
        if self.quiet || state.doing.is_empty() {
            return;
        }
        let line = self.line(state);
        if self.terminal || state.is_terse {
            state.status.show(&line);
        } else {
            let _ = writeln!(secrets::stderr(), "{line}");
        }
    }

    fn line(&self, state: &mut State) -> String {
        let now = Instant::now();
        let mut line = format!("{:7.1}s  {}", self.start.elapsed().as_secs_f64(), state.doing);
        if let Some(left) = state.ends.and_then(|ends| ends.checked_duration_since(now)) {
            line.push_str(&format!(", {} s left", left.as_secs()));
        } else if state.ends.is_some() && !state.active.is_empty() {
            line.push_str(", waiting for the end of its faults");
        }
        if !state.tallies.is_empty() {
            let sum = state.tallies.iter().fold(Counts::default(), |sum, tally| sum.plus(tally.counts()));
            let rate = rate(&mut state.looks, now, sum.total());
            line.push_str(&format!("  {} ok, {} fail, {} info{rate}", sum.ok, sum.fail, sum.info));
        }
        if !state.active.is_empty() {
            line.push_str(&format!("  [{}]", state.active.join(", ")));
        }
        line
    }
}

/// Operations per second over the last [`RATE_OVER`]. Adds the current total to `looks`.
fn rate(looks: &mut VecDeque<(Instant, u64)>, now: Instant, total: u64) -> String {
    looks.push_back((now, total));
    // One older entry is kept, because two updates may be further apart than the window.
    while looks.get(1).is_some_and(|(at, _)| now.duration_since(*at) >= RATE_OVER) {
        looks.pop_front();
    }
    let (at, before) = looks[0];
    let passed = now.duration_since(at);
    if passed.is_zero() {
        return String::new();
    }
    #[expect(clippy::cast_precision_loss, reason = "operations of a few seconds")]
    let per_s = total.saturating_sub(before) as f64 / passed.as_secs_f64();
    format!(" ({per_s:.0}/s)")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn fault_description_is_short() {
        for (value, want) in [
            (Value::Null, "kill"),
            (json!(["n1", "n2"]), "kill [n1 n2]"),
            (json!({"fault": "kill-leader", "leader": "n1", "nodes": ["n1"]}), "kill-leader [n1]"),
            (json!({"groups": [["n1"], ["n2", "n3"]]}), "kill [[n1] [n2 n3]]"),
            (json!({"other": 1}), "kill"),
        ] {
            assert_eq!(describe("kill", &value), want);
        }
    }

    #[test]
    fn proof_is_shown_without_json_syntax() {
        let proof = json!({ "n2": { "ended": "signal: 9", "pid": 7 }, "after_ms": 5 });
        assert_eq!(plain(&proof), "after_ms=5 n2(ended=signal: 9 pid=7)");
    }

    #[test]
    fn a_tally_counts_every_outcome() {
        use checker::history::event::OpError;
        let tally = Tally::default();
        let error = |kind: &str| OpError { kind: kind.into(), text: String::new() };
        tally.completed(&Completion::Ok(Value::Null, None));
        tally.completed(&Completion::Fail(error("refused")));
        tally.completed(&Completion::Info(error("malformed")));
        assert_eq!(tally.counts(), Counts { ok: 1, fail: 1, info: 1 });
        assert_eq!(tally.malformed(), 1);
    }

    #[test]
    fn the_rate_is_that_of_the_last_seconds() {
        let (mut looks, start) = (VecDeque::new(), Instant::now());
        let at = |ms: u64| start + Duration::from_millis(ms);
        assert_eq!(rate(&mut looks, at(0), 0), "");
        assert_eq!(rate(&mut looks, at(500), 50), " (100/s)");
        assert_eq!(rate(&mut looks, at(1000), 100), " (100/s)");
        // Old entries no longer count.
        for ms in (1500..6000).step_by(500) {
            rate(&mut looks, at(ms), 100);
        }
        assert_eq!(rate(&mut looks, at(6000), 100), " (0/s)");
        assert!(looks.len() < 8, "{}", looks.len());
    }
}
