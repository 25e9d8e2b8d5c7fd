//! The clock of one node differs from those of the others.
//!
//! `forward` and `back`: the time of day jumps, and returns at the end. `strobe`: it jumps back and forth every few hundred
//! milliseconds. A server that uses the time of day for leases ends them early, or never. If the store states a skew, the node moves by
//! half of it, and the other nodes by half the other way. So all clocks of a run stay in one window, whichever faults follow each other.
//! Otherwise only the node moves, by a minute to a day.
//!
//! `fast`: the node's monotonic clock gains on the others by the stated drift. `slow`: theirs gain on it.
//!
//! `monotonic`: the process is killed, and restarts on a machine that seems to have been up for hours longer; the same
//! happens again at the end. A server that stores an uptime across restarts then computes wrong times.
//!
//! Proof: the time that the server reports, or the kernel's clock offsets for its process. On virtual time the supervisor counts the
//! readings of wrong clocks, and a fault without one has missed the store. The time of day needs virtual time, or else libfaketime and a
//! server that tells its time. A drift needs virtual time. The uptime works with any program if the run may create time namespaces.

use super::kill;
use crate::faults::Reach;
use crate::faults::injection::{Active, FaultError, Injection, Scene, Undoing, merged};
use crate::faults::repeat::Repeating;
use crate::testbed::{Shift, Testbed};
use crate::{ClusterError, NodeIndex};
use evidence::faults::ClockTrouble;
use rand::RngExt;
use serde_json::{Value, json};
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::{Duration, Instant};
use supervisor::ClockState;
use tokio::time::sleep;

/// Jump of the time of day of a store that states no skew, in seconds.
const JUMP_S: RangeInclusive<i64> = 60..=86_400;
/// Difference of the uptime, in seconds.
const UPTIME_S: RangeInclusive<u64> = 3_600..=1_000_000;
/// Time between the jumps of a strobe, in ms.
const STROBE_MS: RangeInclusive<u64> = 50..=400;
/// A server may report a time that it has cached. The tolerance for that is this share of a jump, up to these seconds.
const TOLERANCE_SHARE: f64 = 0.25;
const TOLERANCE_MAX_S: f64 = 5.0;
/// Time limit for a member to report the changed time, and the pause between two questions.
const EFFECT_TIMEOUT: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(50);

#[derive(Debug)]
enum Moved {
    /// The time of day, with one jump or repeated ones. Only virtual time has readers.
    TimeOfDay {
        shift: Shift<i64>,
        strobe: Option<Repeating<Result<u64, ClusterError>>>,
        readers: Option<Readers>,
    },
    /// The rate of the monotonic clock.
    Rate { readers: Readers },
    /// The uptime.
    Uptime { node: NodeIndex },
}

/// The nodes whose clocks a fault has changed on virtual time, each with the state of its clocks then.
#[derive(Debug)]
struct Readers(Vec<(NodeIndex, ClockState)>);

impl Readers {
    fn of<T: Default + PartialEq>(testbed: &Testbed, shift: &Shift<T>) -> Result<Readers, ClusterError> {
        let is_changed = |index: &NodeIndex| {
            *(if *index == shift.node { &shift.own } else { &shift.others }) != T::default()
        };
        let with_state = |index| Ok((index, testbed.clock_state(index)?));
        testbed.indexes().filter(is_changed).map(with_state).collect::<Result<_, _>>().map(Readers)
    }

    /// Whether a server has read its changed clock since then. `key` is the key of the system file that asks for the fault.
    fn reach(
        &self,
        testbed: &Testbed,
        reads: fn(&ClockState) -> u64,
        key: &str,
    ) -> Result<Reach, ClusterError> {
        let mut count = 0;
        for (node, before) in &self.0 {
            count += reads(&testbed.clock_state(*node)?) - reads(before);
        }
        Ok(match count {
            0 => Reach::Missed(format!(
                "no server read the changed clock; if the store never does, leave out this fault and `{key}`"
            )),
            _ => Reach::Touched(format!("readings of the changed clocks: {count}")),
        })
    }
}

impl Active for Moved {
    fn undo<'a>(&'a mut self, scene: &'a Scene) -> Undoing<'a> {
        Box::pin(async move {
            let testbed = &scene.testbed;
            match self {
                Moved::TimeOfDay { shift, strobe, readers } => {
                    let jumps = match strobe {
                        Some(strobe) => Some(strobe.end().await),
                        None => None,
                    };
                    testbed.shift_time_of_day(scene.number, None)?;
                    let told = tells(testbed, *shift).await.map_err(FaultError::NotUndone)?;
                    let jumps = jumps.transpose()?.transpose()?;
                    let mut proof = json!({shift.node.to_string(): {"tells_s_off": told, "jumps": jumps}});
                    if let Some(readers) = readers {
                        readers.reach(testbed, |state| state.shifted_reads, "clock-skew")?.add_to(&mut proof);
                    }
                    Ok(proof)
                }
                Moved::Rate { readers } => {
                    testbed.shift_rates(scene.number, None)?;
                    let mut proof = json!({});
                    for (node, before) in &readers.0 {
                        let gained_ns = testbed.clock_state(*node)?.lead_ns - before.lead_ns;
                        proof[node.to_string()] = json!({"gained_ms": gained_ns as f64 / 1e6});
                    }
                    readers.reach(testbed, |state| state.fast_reads, "clock-drift")?.add_to(&mut proof);
                    Ok(proof)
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

/// Changes the clock of one node: the leader's in half of the cases.
pub(in crate::faults) async fn inject(
    scene: &mut Scene,
    trouble: ClockTrouble,
) -> Result<Option<Injection>, FaultError> {
    let Some(node) = scene.take_leader_or_one() else { return Ok(None) };
    let jump_s = scene.rng.random_range(JUMP_S);
    match trouble {
        ClockTrouble::Forward | ClockTrouble::Back | ClockTrouble::Strobe => {
            let skew = scene.testbed.database().clock_bounds().skew;
            let ahead = ahead(node, skew, jump_s);
            let shift = if trouble == ClockTrouble::Back { mirrored(ahead) } else { ahead };
            // Without a stated skew, a strobe alternates with the right time.
            let opposite = skew.map(|_| mirrored(shift));
            jump(scene, shift, (trouble == ClockTrouble::Strobe).then_some(opposite)).await.map(Some)
        }
        ClockTrouble::Fast | ClockTrouble::Slow => {
            drift(scene, node, trouble == ClockTrouble::Fast).map(Some)
        }
        ClockTrouble::Monotonic => {
            let (uptime, act_at) = (scene.rng.random_range(UPTIME_S), Instant::now());
            let detail = json!({"nodes": [node.to_string()], "seconds": uptime});
            let proof = restart_later(scene, node, uptime).await;
            Ok(Some(Injection { active: Box::new(Moved::Uptime { node }), detail, act_at, proof }))
        }
    }
}

/// The offsets in µs that put a node ahead of the others: by the stated skew, or else by the drawn jump.
fn ahead(node: NodeIndex, skew: Option<Duration>, jump_s: i64) -> Shift<i64> {
    match skew {
        Some(skew) => {
            let half = (skew.as_micros() / 2) as i64;
            Shift { node, own: half, others: -half }
        }
        None => Shift { node, own: jump_s * 1_000_000, others: 0 },
    }
}

fn mirrored(Shift { node, own, others }: Shift<i64>) -> Shift<i64> {
    Shift { node, own: -own, others: -others }
}

fn seconds(us: i64) -> f64 {
    us as f64 / 1e6
}

/// `alternative` is the other state of a strobe.
async fn jump(
    scene: &Scene,
    shift: Shift<i64>,
    alternative: Option<Option<Shift<i64>>>,
) -> Result<Injection, FaultError> {
    let (testbed, node, act_at) = (&scene.testbed, shift.node, Instant::now());
    testbed.shift_time_of_day(scene.number, Some(shift))?;
    let readers = testbed.hosts().has_virtual_time().then(|| Readers::of(testbed, &shift)).transpose()?;
    let told = tells(testbed, shift).await.map_err(FaultError::NotProved);
    let strobe = alternative.map(|alternative| strobe(scene, [Some(shift), alternative]));
    Ok(Injection {
        active: Box::new(Moved::TimeOfDay { shift, strobe, readers }),
        detail: json!({"nodes": [node.to_string()], "seconds": seconds(shift.own - shift.others)}),
        act_at,
        proof: told.map(|told| json!({node.to_string(): {"tells_s_off": told}})),
    })
}

/// Waits until the node of a shift reports the offset that it should have now. Returns the reported offset in seconds.
async fn tells(testbed: &Testbed, Shift { node, own, .. }: Shift<i64>) -> Result<f64, String> {
    if testbed.hosts().has_virtual_time() {
        return testbed
            .clock_state(node)
            .map(|state| state.offset_ns as f64 / 1e9)
            .map_err(|error| error.to_string());
    }
    let start = Instant::now();
    loop {
        let reading = testbed.clock_reading(node).await;
        let (expected, jump) = (seconds(testbed.offset_us(node)), seconds(own.abs()));
        match reading {
            Ok(reading) if proves(&reading, expected, jump) => {
                let told = expected.max(*reading.start()).min(*reading.end());
                return Ok((told * 1e3).round() / 1e3);
            }
            Ok(_) | Err(_) if start.elapsed() <= EFFECT_TIMEOUT => sleep(POLL).await,
            Ok(reading) => {
                let (least, most) = reading.clone().into_inner();
                let cause = if reading.contains(&expected) {
                    "its answer is too slow or too coarse for this skew"
                } else {
                    "libfaketime does not reach programs in Go, or static ones"
                };
                return Err(format!(
                    "{node} tells a time {least:.3} to {most:.3} s off, and should be {expected} s off; {cause}; use --virtual-time, \
                     which needs no answer"
                ));
            }
            Err(error) => return Err(format!("{node} does not tell the time: {error}")),
        }
    }
}

/// Whether a reading fits the expected offset, and fits no clock that has missed a jump of this size. All are in seconds.
fn proves(reading: &RangeInclusive<f64>, expected: f64, jump: f64) -> bool {
    let tolerance = (jump * TOLERANCE_SHARE).min(TOLERANCE_MAX_S);
    let fits = |offset: f64| (reading.start() - tolerance..=reading.end() + tolerance).contains(&offset);
    // An expected offset is 0 only at the end of a fault. The clock then must have left both sides.
    let missed: &[f64] = if expected == 0.0 { &[jump, -jump] } else { &[0.0] };
    fits(expected) && !missed.iter().copied().any(fits)
}

/// Switches between two states until stopped. Returns the number of switches.
fn strobe(scene: &Scene, states: [Option<Shift<i64>>; 2]) -> Repeating<Result<u64, ClusterError>> {
    let (testbed, number, mut rng) = (Arc::clone(&scene.testbed), scene.number, scene.rng.clone());
    Repeating::start(move |mut until| async move {
        let mut jumps = 1;
        while until.wait(Duration::from_millis(rng.random_range(STROBE_MS))).await {
            testbed.shift_time_of_day(number, states[jumps as usize % 2])?;
            jumps += 1;
        }
        Ok(jumps)
    })
}

fn drift(scene: &Scene, node: NodeIndex, is_fast: bool) -> Result<Injection, FaultError> {
    let (testbed, act_at) = (&scene.testbed, Instant::now());
    let Some(ppm) = testbed.database().clock_bounds().drift_ppm else {
        return Err(FaultError::NotProved("the store states no `clock-drift`".to_owned()));
    };
    let [own, others] = if is_fast { [ppm, 0] } else { [0, ppm] };
    let shift = Shift { node, own, others };
    testbed.shift_rates(scene.number, Some(shift))?;
    let readers = Readers::of(testbed, &shift)?;
    let proof = Ok(readers
        .0
        .iter()
        .map(|(node, state)| (node.to_string(), json!({"fast_ppm": state.fast_ppm})))
        .collect());
    let detail = json!({"nodes": [node.to_string()], "ppm": ppm});
    Ok(Injection { active: Box::new(Moved::Rate { readers }), detail, act_at, proof })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stated_skew_is_split_between_the_node_and_the_others() {
        let node = NodeIndex(1);
        let shift = ahead(node, Some(Duration::from_millis(501)), 9);
        assert_eq!(shift, Shift { node, own: 250_500, others: -250_500 });
        assert_eq!(mirrored(ahead(node, None, 9)), Shift { node, own: -9_000_000, others: 0 });
    }

    #[test]
    fn reading_that_also_fits_an_unmoved_clock_proves_nothing() {
        for (reading, expected, jump, is_proof) in [
            (0.2..=0.3, 0.25, 0.25, true),
            (-0.1..=0.3, 0.25, 0.25, false),
            (-0.05..=0.05, 0.25, 0.25, false),
            (-0.05..=0.05, 0.0, 0.25, true),
            (-0.3..=0.05, 0.0, 0.25, false),
            (597.0..=598.0, 600.0, 600.0, true),
            (500.0..=501.0, 600.0, 600.0, false),
        ] {
            assert_eq!(proves(&reading, expected, jump), is_proof, "{reading:?} for {expected} s");
        }
    }
}
