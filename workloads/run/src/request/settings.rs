//! `--settings`: configuration of the system under test.

use cluster::{System, Tuning};
use evidence::duration;
use rand::SeedableRng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// A separate stream of the run's random generator for the settings.
const STREAM: u64 = 0x0073_6574_7469_6e67;

/// The requested settings.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Settings {
    /// The defaults.
    #[default]
    Default,
    /// Random, from the seed.
    Swarm,
    /// The defaults with these changes, also kept as text.
    Named(String, Tuning),
}

impl FromStr for Settings {
    type Err = String;

    fn from_str(text: &str) -> Result<Settings, String> {
        match text {
            "default" => return Ok(Settings::Default),
            "swarm" => return Ok(Settings::Swarm),
            _ => {}
        }
        let mut tuning = Tuning::default();
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            let Some((name, value)) = part.split_once('=') else {
                return Err(format!("`{part}`: write default, swarm, or NAME=VALUE,..."));
            };
            let number = || match value.parse::<u64>() {
                Ok(number) if number > 0 => Ok(number),
                Ok(_) | Err(_) => Err(format!("{name}: `{value}` is not a number from 1 on")),
            };
            let time = || match duration::parse(value) {
                Ok(time) if !time.is_zero() => Ok(time),
                Ok(_) => Err(format!("{name} must be longer than 0")),
                Err(error) => Err(format!("{name}: {error}")),
            };
            match name {
                "snapshot-count" => tuning.snapshot_count = Some(number()?),
                "batch-limit" => tuning.batch_limit = Some(number()?),
                "compaction-batch" => tuning.compaction_batch = Some(number()?),
                "catch-up" => tuning.catch_up = Some(number()?),
                "batch-interval" => tuning.batch_interval = Some(time()?),
                "progress" => tuning.progress_interval = Some(time()?),
                "pre-vote" => {
                    let error = |_| format!("pre-vote: `{value}` is neither true nor false");
                    tuning.pre_vote = Some(value.parse().map_err(error)?);
                }
                "heartbeat" => tuning.heartbeat = time()?,
                "election" => tuning.election = time()?,
                _ => {
                    return Err(format!(
                        "`{name}`: known are snapshot-count, heartbeat, election, batch-interval, batch-limit, \
                         compaction-batch, catch-up, progress, pre-vote"
                    ));
                }
            }
        }
        // etcd rejects smaller values.
        if tuning.election < 5 * tuning.heartbeat {
            return Err(format!(
                "election ({}) must be at least five times heartbeat ({}); a time needs a unit, as in 50ms",
                duration::format(tuning.election),
                duration::format(tuning.heartbeat)
            ));
        }
        Ok(Settings::Named(text.to_owned(), tuning))
    }
}

impl fmt::Display for Settings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl Settings {
    pub fn as_str(&self) -> &str {
        match self {
            Settings::Default => "default",
            Settings::Swarm => "swarm",
            Settings::Named(text, _) => text,
        }
    }

    /// Whether a setting is named that Assay's server lacks.
    pub(crate) fn needs_etcd(&self) -> bool {
        let Settings::Named(_, tuning) = self else { return false };
        tuning.batch_interval.is_some()
            || tuning.batch_limit.is_some()
            || tuning.compaction_batch.is_some()
            || tuning.pre_vote == Some(false)
    }

    /// The settings for every node of `system`, if the run starts one. Random ones are added to the notes.
    pub fn tuning(&self, seed: u64, system: Option<&System>, notes: &mut Vec<String>) -> Tuning {
        match self {
            Settings::Default => Tuning::default(),
            Settings::Named(_, tuning) => *tuning,
            Settings::Swarm => {
                let mut tuning = draw(seed);
                tuning.catch_up = tuning.catch_up.filter(|_| system.is_some_and(System::accepts_catch_up));
                notes.push(format!(
                    "settings drawn from the seed: snapshot-count={}, {}heartbeat={}, election={}, progress={}, and for \
                     etcd batch-interval={}, batch-limit={}, compaction-batch={}, pre-vote={}",
                    tuning.snapshot_count.unwrap_or_default(),
                    tuning.catch_up.map(|entries| format!("catch-up={entries}, ")).unwrap_or_default(),
                    duration::format(tuning.heartbeat),
                    duration::format(tuning.election),
                    duration::format(tuning.progress_interval.unwrap_or_default()),
                    duration::format(tuning.batch_interval.unwrap_or_default()),
                    tuning.batch_limit.unwrap_or_default(),
                    tuning.compaction_batch.unwrap_or_default(),
                    tuning.pre_vote.unwrap_or_default(),
                ));
                tuning
            }
        }
    }
}

/// The ranges include those of etcd's own robustness tests, and more. With few entries between snapshots, followers
/// often need a snapshot. The batch size determines what a crash may lose.
fn draw(seed: u64) -> Tuning {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    let mut one_of = |of: &[u64]| *of.choose(&mut rng).expect("there are some");
    let snapshot_count = Some(one_of(&[50, 100, 1000, 10_000]));
    let batch_limit = Some(one_of(&[10, 100, 1000, 10_000]));
    let batch_interval = Some(Duration::from_millis(one_of(&[1, 10, 100, 1000])));
    // These are pairs, because the two values depend on each other.
    let (heartbeat, election) =
        [(30, 300), (50, 500), (100, 1000), (100, 2000)][one_of(&[0, 1, 2, 3]) as usize];
    // etcd waits 10 ms after each batch, so smaller ones would keep it compacting.
    let compaction_batch = Some(one_of(&[10, 100, 1000]));
    let progress_interval = Some(Duration::from_millis(one_of(&[100, 1000, 600_000])));
    let pre_vote = Some(one_of(&[0, 1]) == 1);
    let catch_up = Some(one_of(&[10, 100, 5000]));
    Tuning {
        heartbeat: Duration::from_millis(heartbeat),
        election: Duration::from_millis(election),
        snapshot_count,
        batch_interval,
        batch_limit,
        compaction_batch,
        catch_up,
        progress_interval,
        pre_vote,
        bcrypt_cost: None,
        trace: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_are_read_and_written_back() {
        for text in
            ["default", "swarm", "snapshot-count=100,batch-interval=1ms", "heartbeat=50ms,election=500ms"]
        {
            assert_eq!(text.parse::<Settings>().unwrap().to_string(), text);
        }
        let text =
            "snapshot-count=100, batch-limit=7, compaction-batch=1, catch-up=50, progress=1s, pre-vote=false";
        let Settings::Named(_, tuning) = text.parse().unwrap() else { panic!("not named") };
        assert_eq!((tuning.snapshot_count, tuning.batch_limit), (Some(100), Some(7)));
        assert_eq!((tuning.compaction_batch, tuning.catch_up), (Some(1), Some(50)));
        assert_eq!((tuning.progress_interval, tuning.pre_vote), (Some(Duration::from_secs(1)), Some(false)));
    }

    #[test]
    fn invalid_settings_are_refused_by_name() {
        for (text, say) in [
            ("snapshot-count", "NAME=VALUE"),
            ("snapshot-count=0", "snapshot-count"),
            ("speed=9", "batch-limit"),
            ("election=400ms", "five times"),
            ("heartbeat=fast", "heartbeat"),
            ("pre-vote=1", "neither true nor false"),
        ] {
            let error = text.parse::<Settings>().unwrap_err();
            assert!(error.contains(say), "{text}: {error}");
        }
    }

    #[test]
    fn a_swarm_follows_from_its_seed_and_varies() {
        assert_eq!(draw(7), draw(7));
        let counts: std::collections::BTreeSet<_> = (0..50).map(|seed| draw(seed).snapshot_count).collect();
        assert_eq!(counts.len(), 4);
    }

    #[test]
    fn a_swarm_draws_catch_up_only_for_programs_that_accept_it() {
        let drawn = |system: System| {
            let mut notes = Vec::new();
            let tuning = Settings::Swarm.tuning(7, Some(&system), &mut notes);
            (tuning.catch_up.is_some(), notes[0].contains("catch-up"))
        };
        assert_eq!(drawn(System::Assay { program: "assay".into(), plant: None }), (true, true));
        assert_eq!(drawn(System::Etcd { dir: "/nonexistent".into() }), (false, false));
    }
}
