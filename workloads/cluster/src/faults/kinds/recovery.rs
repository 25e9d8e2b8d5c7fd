//! Observes a node with damaged files, and makes it whole again, as an operator would.
//!
//! A node that does not serve gets the store's repair, or else is replaced as a member, or else starts with an empty folder.
//! A node that serves may still hold damage, which would add up to a majority over time. It is replaced if the store can do
//! that, and otherwise gets its flipped bits back; an empty folder could destroy a primary. After the last fault it stays as
//! it is, so that the final reads examine it.

use super::{kill, member};
use crate::faults::injection::{Active, FaultError, Scene, Undoing, merged};
use crate::linux::disk::work::OnFiles;
use crate::linux::process::last_lines;
use crate::{NodeIndex, ProcessState};
use evidence::crash::{is_invalid_access, note_crash};
use evidence::stack::{is_panic, last_words};
use serde_json::{Value, json};
use std::fmt;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Time for which a server must keep serving. It may learn of missing entries only from its leader.
const STEADY: Duration = Duration::from_millis(300);
/// Time after which a server that has stopped serving counts as out, unless it serves again.
const PATIENCE: Duration = Duration::from_secs(3);
const REASON_CHARS_MAX: usize = 600;

/// Adds the end of a server that may refuse to run to its node's proof, if the end is a crash. Returns whether it is.
pub(crate) fn note_end(proof: &mut Value, status: &str, log: &str) -> bool {
    let is_crash = is_invalid_access(status);
    if is_crash {
        note_crash(proof, status, log);
    }
    is_crash
}

/// What a server does on damaged files.
pub(crate) enum Reaction {
    Serves,
    Ends {
        status: String,
        log: String,
    },
    /// It runs, and does not become ready.
    StaysOut {
        log: String,
    },
}

impl Reaction {
    /// Starts a server, whose end is then no crash.
    pub(crate) async fn to_start(scene: &Scene, node: NodeIndex) -> Result<Reaction, FaultError> {
        scene.testbed.start_doubtful(node).await?;
        Ok(Reaction::within(scene, node, scene.testbed.database().limits().start).await)
    }

    async fn within(scene: &Scene, node: NodeIndex, limit: Duration) -> Reaction {
        let testbed = &scene.testbed;
        let start = Instant::now();
        let mut serves_since = None;
        let log = || reason(&testbed.log_tail(node));
        loop {
            if !matches!(testbed.state(node).await, ProcessState::Running { .. }) {
                let status =
                    testbed.expected_end(node).await.map_or("no status".to_owned(), |end| end.status);
                return Reaction::Ends { status, log: log() };
            }
            let mut serves = testbed.answers(node).await.is_ok();
            if let Some(admin) = testbed.database().admin() {
                serves = serves && admin.knows_leader(node).await;
            }
            serves_since = serves.then(|| serves_since.unwrap_or_else(Instant::now));
            match serves_since {
                Some(since) if since.elapsed() >= STEADY => return Reaction::Serves,
                None if start.elapsed() > limit || testbed.is_interrupted() => {
                    return Reaction::StaysOut { log: log() };
                }
                Some(_) | None => sleep(Duration::from_millis(50)).await,
            }
        }
    }

    /// Adds the last lines of a server that does not serve to its node's proof, and its crash.
    pub(crate) fn note(&self, proof: &mut Value) {
        if let Reaction::Ends { log, .. } | Reaction::StaysOut { log } = self {
            proof["log"] = log.as_str().into();
        }
        if let Reaction::Ends { status, log } = self {
            note_end(proof, status, log);
        }
    }
}

impl fmt::Display for Reaction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reaction::Serves => f.write_str("serves"),
            Reaction::Ends { status, .. } if is_invalid_access(status) => f.write_str("does not survive"),
            Reaction::Ends { status, .. } => write!(f, "refuses to run ({status}), which is right"),
            Reaction::StaysOut { .. } => f.write_str("does not become ready, which is right"),
        }
    }
}

/// The part of a log that tells why its server does not serve. A stack trace hides the message of a panic.
fn reason(log: &str) -> String {
    let words = last_words(log);
    let text = last_lines(if is_panic(&words) { &words } else { log });
    text.chars().skip(text.chars().count().saturating_sub(REASON_CHARS_MAX)).collect()
}

/// A node that was started on damaged files.
#[derive(Debug)]
pub(crate) struct Damaged {
    pub(crate) node: NodeIndex,
    pub(crate) has_flips: bool,
}

impl Active for Damaged {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let (testbed, node) = (&scene.testbed, self.node);
            // The fault failed between the kill and the start.
            if testbed.state(node).await == ProcessState::Killed && testbed.expected_end(node).await.is_none()
            {
                Reaction::to_start(scene, node).await?;
            }
            let reaction = Reaction::within(scene, node, PATIENCE).await;
            let mut proof = json!({"at_the_end": reaction.to_string()});
            reaction.note(&mut proof);
            let means = self.make_whole(scene, matches!(reaction, Reaction::Serves)).await?;
            let revived = kill::revive(testbed, node, &*scene.others_active).await?;
            Ok(json!({node.to_string(): merged(merged(proof, means), revived)}))
        })
    }
}

/// Starts a server on mended files.
async fn serves_again(scene: &Scene, node: NodeIndex, proof: &mut Value) -> Result<bool, FaultError> {
    let reaction = Reaction::to_start(scene, node).await?;
    if let Reaction::Ends { status, log } = &reaction {
        note_end(proof, status, log);
    }
    Ok(matches!(reaction, Reaction::Serves))
}

impl Damaged {
    async fn make_whole(&mut self, scene: &Scene, serves: bool) -> Result<Value, FaultError> {
        let (testbed, node) = (&scene.testbed, self.node);
        let has_members = testbed.database().members().is_some();
        if serves && (scene.is_last || !has_members && !self.has_flips) {
            return Ok(json!({}));
        }
        testbed.kill(node).await?;
        let mut proof = json!({});
        if std::mem::take(&mut self.has_flips) && serves && !has_members {
            proof["sectors_restored"] = testbed.on_files(node, OnFiles::TakeBackFlips).await?;
            if serves_again(scene, node, &mut proof).await? {
                return Ok(proof);
            }
            testbed.kill(node).await?;
        }
        let repaired =
            if serves && has_members { None } else { testbed.database().repair(testbed.node(node)).await };
        if let Some(repaired) = repaired {
            let output =
                repaired.map_err(|error| FaultError::NotUndone(format!("repairing {node}: {error}")))?;
            testbed.sync_disk(node).await?;
            proof["repaired"] = last_lines(&output).into();
            if serves_again(scene, node, &mut proof).await? {
                return Ok(proof);
            }
            testbed.kill(node).await?;
        }
        if has_members && testbed.current_members().len() > 1 {
            proof["member"] = member::replace(scene, node).await?;
        } else {
            testbed.wipe(node).await?;
            proof["folder"] = "emptied".into();
        }
        Ok(proof)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Crash;

    #[test]
    fn invalid_memory_access_is_no_refusal() {
        for (status, is_crash) in [
            ("signal: 11 (SIGSEGV) (core dumped)", true),
            ("signal: 4 (SIGILL)", true),
            ("exit status: 139", true),
            ("docker: exited, exit status 135", true),
            ("exit code 139 (Error)", true),
            ("signal: 6 (SIGABRT)", false),
            ("exit status: 134", false),
            ("exit status: 11", false),
            ("no status", false),
        ] {
            let reaction = Reaction::Ends { status: status.into(), log: "bye".into() };
            let mut proof = json!({});
            reaction.note(&mut proof);
            let crash =
                Crash { node: "n1".into(), status: status.into(), log_tail: "bye".into(), cause: None };
            assert_eq!(Crash::in_proof(&json!({"n1": proof})), Vec::from_iter(is_crash.then_some(crash)));
            assert_eq!(reaction.to_string().contains("which is right"), !is_crash, "{status}");
        }
    }
}
