//! The clock of one node differs from those of the others.
//!
//! `forward` and `back`: the time of day jumps by a minute to a day, and returns at the end. `strobe`: it jumps back
//! and forth every few hundred milliseconds. A server that uses the time of day for leases ends them early, or never.
//! `monotonic`: the process is killed, and restarts on a machine that seems to have been up for hours longer; the same
//! happens again at the end. A server that stores an uptime across restarts then computes wrong times.
//!
//! Proof: the time that the member reports, or the kernel's clock offsets for its process. Undone when the member
//! reports the right time, or its clock is that of the machine, and it answers. `netns` and `local` support it. The
//! time of day requires libfaketime and a server that tells its time; libfaketime does not affect Go programs. The uptime works
//! with any program if the run may create time namespaces.

use super::kill;
use crate::faults::Family;
use crate::faults::injection::{Active, Definition, FaultError, Injection, Scene, Undoing, merged};
use crate::faults::repeat::Repeating;
use crate::faults::words::words;
use crate::testbed::{Need, Testbed};
use crate::{ClusterError, NodeIndex};
use rand::RngExt;
use serde_json::{Value, json};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Jump of the time of day, in seconds.
const JUMP_S: std::ops::RangeInclusive<i64> = 60..=86_400;
/// Difference of the uptime, in seconds.
const UPTIME_S: std::ops::RangeInclusive<u64> = 3_600..=1_000_000;
/// Time between the jumps of a strobe, in ms.
const STROBE_MS: std::ops::RangeInclusive<u64> = 50..=400;
/// Tolerance for the time that a member reports, in seconds, because its answer takes some time.
const TOLERANCE_S: f64 = 5.0;
/// Time limit for a member to report the changed time.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug)]
enum Moved {
    /// The time of day, with one jump or repeated ones.
    TimeOfDay { node: NodeIndex, strobe: Option<Repeating<Result<u64, ClusterError>>> },
    /// The uptime.
    Uptime { node: NodeIndex },
}

impl Active for Moved {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let testbed = &scene.testbed;
            match self {
                Moved::TimeOfDay { node, strobe } => {
                    let jumps = match strobe {
                        Some(strobe) => Some(strobe.end().await),
                        None => None,
                    };
                    testbed.set_time_of_day(*node, 0)?;
                    let told = tells(testbed, *node, 0).await.map_err(FaultError::NotUndone)?;
                    let jumps = jumps.transpose()?.transpose()?;
                    Ok(json!({node.to_string(): {"tells_s_off": told, "jumps": jumps}}))
                }
                Moved::Uptime { node } => {
                    let (node, end) = (*node, testbed.kill(*node).await?);
                    testbed.set_uptime(node, None);
                    let revived = kill::revive(testbed, node, &*scene.others_active).await?;
                    let offset = testbed.uptime_offset(node).await;
                    if offset != Some(0) {
                        return Err(FaultError::NotUndone(format!("{node}'s uptime is off by {offset:?} s")));
                    }
                    Ok(
                        json!({node.to_string(): merged(revived, json!({"killed": end.map(|end| end.status)}))}),
                    )
                }
            }
        })
    }
}

words! {
    /// The effect on a clock.
    ClockTrouble {
        /// The time of day jumps ahead, by a minute to a day.
        Forward = "forward",
        /// The time of day jumps back, by a minute to a day.
        Back = "back",
        /// The time of day jumps back and forth, several times a second.
        Strobe = "strobe",
        /// The process restarts, and its machine seems to have been up for hours longer.
        Monotonic = "monotonic",
    }
}

/// Changes the clock of one node: the leader's in half of the cases.
pub(crate) struct ClockChange;

impl Definition for ClockChange {
    type Detail = ClockTrouble;
    const DETAILS: &[ClockTrouble] = ClockTrouble::ALL;
    const FAMILY: Family = Family::Clock;

    fn nodes_min(_: ClockTrouble) -> usize {
        1
    }

    fn needs(trouble: ClockTrouble) -> Vec<Need> {
        vec![match trouble {
            ClockTrouble::Monotonic => Need::Uptime,
            ClockTrouble::Forward | ClockTrouble::Back | ClockTrouble::Strobe => Need::TimeOfDay,
        }]
    }

    async fn inject(scene: &mut Scene, trouble: ClockTrouble) -> Result<Option<Injection>, FaultError> {
        let Some(node) = scene.take_leader_or_one() else { return Ok(None) };
        let testbed = Arc::clone(&scene.testbed);
        let seconds = match trouble {
            ClockTrouble::Back => -scene.rng.random_range(JUMP_S),
            ClockTrouble::Forward | ClockTrouble::Strobe | ClockTrouble::Monotonic => {
                scene.rng.random_range(JUMP_S)
            }
        };
        let act_at = Instant::now();
        let mut detail = json!({"nodes": [node.to_string()], "seconds": seconds});
        let (active, proof) = match trouble {
            ClockTrouble::Forward | ClockTrouble::Back | ClockTrouble::Strobe => {
                testbed.set_time_of_day(node, seconds)?;
                let proof = tells(&testbed, node, seconds).await.map_err(FaultError::NotProved);
                if matches!(proof, Ok(None)) {
                    testbed.set_time_of_day(node, 0)?;
                    return Ok(None);
                }
                let proof = proof.map(|told| json!({node.to_string(): {"tells_s_off": told}}));
                let strobe = (trouble == ClockTrouble::Strobe).then(|| strobe(scene, node, seconds));
                (Moved::TimeOfDay { node, strobe }, proof)
            }
            ClockTrouble::Monotonic => {
                let uptime = scene.rng.random_range(UPTIME_S);
                detail = json!({"nodes": [node.to_string()], "seconds": uptime});
                (Moved::Uptime { node }, restart_later(scene, node, uptime).await)
            }
        };
        Ok(Some(Injection { active: Box::new(active), detail, act_at, proof }))
    }
}

/// Waits until a member reports a time with this offset in seconds. Returns the reported offset; `None` if the server
/// never reads the time of day.
async fn tells(testbed: &Testbed, node: NodeIndex, seconds: i64) -> Result<Option<i64>, String> {
    let start = Instant::now();
    loop {
        let told = testbed.clock_reading(node).await;
        match told {
            Ok(Some(off)) if (off - seconds as f64).abs() <= TOLERANCE_S => {
                return Ok(Some(off.round() as i64));
            }
            Ok(_) | Err(_) if start.elapsed() <= EFFECT_TIMEOUT => sleep(Duration::from_millis(50)).await,
            Ok(None) => return Ok(None),
            Ok(Some(off)) => return Err(format!("{node} tells a time {off:.1} s off, not {seconds} s")),
            Err(error) => return Err(format!("{node} does not tell the time: {error}")),
        }
    }
}

/// Switches between two times of day until stopped. Returns the number of switches.
fn strobe(scene: &Scene, node: NodeIndex, seconds: i64) -> Repeating<Result<u64, ClusterError>> {
    let (testbed, mut rng) = (Arc::clone(&scene.testbed), scene.rng.clone());
    Repeating::start(move |mut until| async move {
        let mut jumps = 1;
        while until.wait(Duration::from_millis(rng.random_range(STROBE_MS))).await {
            testbed.set_time_of_day(node, if jumps % 2 == 0 { seconds } else { 0 })?;
            jumps += 1;
        }
        Ok(jumps)
    })
}

async fn restart_later(scene: &Scene, node: NodeIndex, seconds: u64) -> Result<Value, FaultError> {
    let testbed = &scene.testbed;
    let Some(end) = testbed.kill(node).await? else {
        return Err(FaultError::NotProved(format!("{node} did not run when it was to be killed")));
    };
    testbed.set_uptime(node, Some(Duration::from_secs(seconds)));
    let revived = kill::revive(testbed, node, &*scene.others_active).await?;
    match testbed.uptime_offset(node).await {
        Some(offset) if offset == seconds => {
            let shown = json!({"killed": end.status, "uptime_offset_s": offset});
            Ok(json!({node.to_string(): merged(revived, shown)}))
        }
        offset => {
            Err(FaultError::NotProved(format!("{node}'s uptime is off by {offset:?} s, not {seconds} s")))
        }
    }
}
