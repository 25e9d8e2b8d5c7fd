//! The comparisons on a store in memory, with paused time.

use super::*;
use crate::ordered::{Call, Orders};
use crate::{Completion, Flag, Impossible, Waits, Wanted};
use async_trait::async_trait;
use checker::history::event::{Header, What};
use checker::history::recorder::Recorder;
use cluster::NodeIndex;
use cluster::faults::{Fault, Target};
use evidence::activity::{Change, Difference, Exercised, Occasion};
use parking_lot::Mutex;
use serde_json::Value;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// All that the state of a node may depend on.
#[derive(Clone, Copy, Default)]
struct Past {
    node: usize,
    seconds: u64,
    writes: u64,
    writes_since_restart: u64,
    restarts: u64,
    seconds_since_restart: u64,
    /// `None` before the activity.
    seconds_since_activity: Option<u64>,
}

type State = fn(Past) -> String;

#[derive(Clone)]
struct Fake {
    state: State,
    does_activity_fail: bool,
    begun: Instant,
    /// With the times of the latest restart and of the activity.
    past: Arc<Mutex<(Past, Instant, Option<Instant>)>>,
}

#[async_trait]
impl Performer for Fake {
    async fn perform(&self, _: &str, _: NodeIndex, _: u32) -> Result<String, Failure> {
        self.past.lock().2 = Some(Instant::now());
        if self.does_activity_fail { Err(Failure::indeterminate("timeout")) } else { Ok(String::new()) }
    }

    async fn state(&self, NodeIndex(node): NodeIndex) -> Result<String, Failure> {
        let (past, restart, activity) = *self.past.lock();
        Ok((self.state)(Past {
            node,
            seconds: self.begun.elapsed().as_secs(),
            seconds_since_restart: restart.elapsed().as_secs(),
            seconds_since_activity: activity.map(|at| at.elapsed().as_secs()),
            ..past
        }))
    }
}

impl Orders for Fake {
    fn calls(self: Arc<Self>, _: &Wanted, _: usize, _: Duration, _: &Flag) -> Result<Vec<Call>, Impossible> {
        let past = &mut self.past.lock().0;
        past.writes += 1;
        past.writes_since_restart += 1;
        Ok(vec![Box::pin(async { Ok(Completion::Ok(Value::Null, None)) })])
    }

    fn adopt(&self, _: Vec<What>) -> std::io::Result<()> {
        Ok(())
    }

    fn has_sole_server(&self) -> bool {
        false
    }

    fn latest_unknown(&self) -> Option<(Instant, bool)> {
        None
    }
}

/// Plays the control, an activity, a restart and the end. Returns the first difference, or else the checks that were left out.
async fn outcome(state: State, does_activity_fail: bool) -> String {
    let begun = Instant::now();
    let fake =
        Fake { state, does_activity_fail, begun, past: Arc::new(Mutex::new((Past::default(), begun, None))) };
    let folder = tempfile::tempdir().unwrap();
    let recorder = Recorder::create(&folder.path().join("history"), &Header::new("register", "any")).unwrap();
    let members = || (0..3).map(|at| (NodeIndex(at), NodeIndex(at).to_string())).collect();
    let around = Surroundings {
        members: Box::new(members),
        recorders: vec![Arc::new(recorder)],
        orders: Some(Arc::new(fake.clone())),
        waits: Waits::default(),
        stop: Flag::new(),
    };
    let activities =
        Activities::new(Box::new(fake.clone()), Offer::default(), Vec::new(), 0, Duration::from_secs(20));
    let runner = Runner::new(activities, around);
    runner.control().await;
    assert_eq!(runner.perform("note", (NodeIndex(0), "n1".into()), 1).await.is_err(), does_activity_fail);
    let recovery: Recovery<'_> = &|| Box::pin(async { None });
    let mut progress = runner.begin_comparison(recovery).await;
    while let Progress::Restart(comparison) = progress {
        {
            let (past, restart, _) = &mut *fake.past.lock();
            *past = Past { restarts: past.restarts + 1, writes_since_restart: 0, ..*past };
            *restart = Instant::now();
        }
        progress = runner.compare_after(comparison, (Fault::Kill(Target::All), &[]), recovery).await;
    }
    runner.compare_nodes().await;
    let Exercised { differences, untested, .. } = runner.take_record();
    match differences.first() {
        Some(Difference { node, occasion, change: Change { lost, gained, .. }, .. }) => {
            let kind = if let Occasion::Replica(_) = occasion { "diverged" } else { "changed" };
            format!("{node} {kind}: -{} +{}", lost.join(","), gained.join(","))
        }
        None => untested.iter().filter_map(|part| part.split(',').next()).collect(),
    }
}

fn note(is_there: bool) -> String {
    if is_there { "note\nkey" } else { "key" }.to_owned()
}

#[tokio::test(start_paused = true)]
async fn lasting_differences_accuse() {
    let cases: [(State, &str); 3] = [
        (|past| note(past.restarts > 0), "n1 changed: - +note"),
        (|past| format!("{}\n{}", past.writes, note(past.restarts == 0)), "n1 changed: -note +"),
        (|past| note(past.seconds_since_activity.is_some() && past.node != 0), "n1 diverged: -note +"),
    ];
    for (state, expected) in cases {
        assert_eq!(outcome(state, false).await, expected);
    }
}

#[tokio::test(start_paused = true)]
async fn clocks_counters_shards_and_lag_never_accuse() {
    let cases: [(State, &str); 8] = [
        (|past| note(past.seconds_since_activity.is_some()), ""),
        (|past| if past.node == past.restarts as usize { "a\nb" } else { "b\na" }.to_owned(), ""),
        (|past| format!("uptime {}", past.seconds), "changed-by-restart and diverged"),
        (|past| format!("starts {}", past.restarts), "changed-by-restart"),
        (|past| format!("requests {}", past.writes_since_restart), "changed-by-restart"),
        (|past| format!("shard {}", past.node), "diverged"),
        (|past| note(past.restarts == 0 || past.seconds_since_restart > 15), ""),
        (|past| note(past.restarts != 1 || past.writes_since_restart > 0), ""),
    ];
    for (at, (state, expected)) in cases.into_iter().enumerate() {
        assert_eq!(outcome(state, false).await, expected, "case {at}");
    }
}

#[tokio::test(start_paused = true)]
async fn late_effect_of_a_failed_activity_never_accuses() {
    let state: State = |past| {
        let is_due = past.seconds_since_activity > Some(8);
        note(is_due && past.restarts > 0 || past.seconds_since_activity > Some(9))
    };
    assert_eq!(outcome(state, true).await, "");
}

#[test]
fn long_lines_are_shown_where_they_differ() {
    let line = |word: &str| lines::Lines::of(&format!("{} {word} {}", "a".repeat(999), "z".repeat(999)));
    let Change { lost, gained, .. } = line("old").change_to(&line("new"));
    assert!(lost[0].contains(" old ") && gained[0].contains(" new ") && lost[0].len() < 200, "{lost:?}");
}

#[test]
fn witness_counts_the_lines_that_it_leaves_out() {
    let many: Vec<String> = (0..25).map(|number| format!("note {number}")).collect();
    let change = lines::Lines::of(&many.join("\n")).change_to(&lines::Lines::of(""));
    assert_eq!(change.lost[20..], ["... and 5 more"]);
    assert_eq!(change.shrunk_by, 25);
}
