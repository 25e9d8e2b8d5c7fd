//! `try-lock` against a simulated lock with concurrent calls, lost answers and late effects.

use checker::history::event::{OpError, What};
use checker::{History, Options, Verdict, check};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use crate::support::script::Script;
use crate::support::synthetic::header;

/// Applies a call of a holder to a lock, and returns whether it succeeded.
type Lock = fn(&mut Option<u64>, &str, u64) -> bool;

fn sound(lock: &mut Option<u64>, f: &str, holder: u64) -> bool {
    let (before, after) = if f == "acquire" { (None, Some(holder)) } else { (Some(holder), None) };
    (*lock == before).then(|| *lock = after).is_some()
}

fn verdict(seed: u64, apply: Lock) -> Verdict {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let mut script = Script::new("try-lock");
    let mut lock = None;
    let mut holders = Vec::new();
    let mut sent = Vec::new();
    let mut applied = Vec::new();
    for p in 0..400 {
        match rng.random_range(0..5) {
            0 => {
                let (f, holder) = holders
                    .pop_if(|_| rng.random_bool(0.8))
                    .map_or(("acquire", p), |holder| ("release", holder));
                script.invoke(p, f, "k", holder.into());
                let is_lost = rng.random_bool(0.05);
                if is_lost {
                    script.info(p);
                    holders.push(holder);
                }
                sent.push((p, f, holder, is_lost));
            }
            1 | 2 if !sent.is_empty() => {
                let (p, f, holder, is_lost) = sent.swap_remove(rng.random_range(0..sent.len()));
                let is_ok = apply(&mut lock, f, holder);
                applied.extend((!is_lost).then_some((p, f, holder, is_ok)));
            }
            _ if !applied.is_empty() => {
                let (p, f, holder, is_ok) = applied.swap_remove(rng.random_range(0..applied.len()));
                let error = OpError { kind: "precondition_failed".into(), text: String::new() };
                if is_ok {
                    script.ok(p, Value::Null, 0)
                } else {
                    script.push(What::Fail { p, f: f.into(), key: Some("k".into()), error })
                };
                holders.extend((f == "acquire" && (is_ok || holder % 8 == 0)).then_some(holder));
            }
            _ => {}
        }
    }
    check(&History::new(header("try-lock"), script.events), &Options::default()).verdict
}

#[test]
fn sound_lock_has_no_anomaly() {
    let mut valid = 0;
    for seed in 0..300 {
        let verdict = verdict(seed, sound);
        assert!(verdict.anomalies().is_empty(), "seed {seed}: {verdict:?}");
        valid += u32::from(verdict.is_valid());
    }
    assert!(valid > 200, "only {valid} are valid");
}

#[test]
fn broken_locks_are_found() {
    let broken: [(&str, Lock); 4] = [
        ("grants all", |_, _, _| true),
        ("refuses releases", |lock, f, holder| f == "acquire" && sound(lock, f, holder)),
        (
            "stays held",
            |lock, f, holder| if f == "acquire" { sound(lock, f, holder) } else { *lock == Some(holder) },
        ),
        (
            "ignores the holder",
            |lock, f, holder| if f == "acquire" { sound(lock, f, holder) } else { lock.take().is_some() },
        ),
    ];
    for (name, lock) in broken {
        let found = (0..20).filter(|seed| !verdict(*seed, lock).anomalies().is_empty()).count();
        assert!(found >= 10, "{name}: found with {found} of the seeds 0 to 19");
    }
}
