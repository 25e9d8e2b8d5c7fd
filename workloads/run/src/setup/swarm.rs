//! Draws the load of a run and the length of its faults from the seed, for `--settings swarm` and soaks.

use super::store::StoreKind;
use crate::request::{Concurrency, Profile, Request, Settings};
use evidence::duration;
use generator::Rate;
use rand::SeedableRng;
use rand::seq::IndexedRandom;
use rand_chacha::ChaCha8Rng;
use std::time::Duration;

/// A separate stream of the run's random generator for the load.
const STREAM: u64 = 0x6c6f_6164;
/// Operations per second.
const RATES: [u64; 4] = [150, 300, 600, 1000];
/// Client processes per node.
const PROCESSES: [u64; 4] = [2, 3, 4, 6];
/// In bytes. Assay's server stores values in three ways, which change at 512 bytes and at 4 KiB.
const PADDINGS: [u64; 4] = [0, 100, 1000, 8000];
/// From below the usual election timeout to far above it. 0 keeps the random lengths of the plan.
const FAULTS_MS: [u64; 5] = [0, 0, 500, 3000, 8000];

/// Whether the seed chooses the flags of the load that are missing. A replay has the flags of its original, and a
/// comparison with a baseline needs the same load.
pub(crate) fn draws_load(request: &Request) -> bool {
    let varies = *request.settings() == Settings::Swarm
        || request.series.profile == Some(Profile::Soak)
        || request.series.is_of_soak;
    varies && request.replay.is_none() && request.checks.baseline.is_none()
}

/// Sets the missing flags of the load. The draw of one flag does not depend on which others are given.
pub(crate) fn with_drawn_load(request: &Request, tested: &dyn StoreKind, seed: u64) -> Request {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    let [rate, processes, padding, fault_ms] = [&RATES[..], &PROCESSES, &PADDINGS, &FAULTS_MS]
        .map(|values| *values.choose(&mut rng).expect("there are some"));
    let store = tested.properties();
    let rate = if store.takes_heavy_load { rate } else { rate.min(request.rate().per_s()) };
    let has_own_pace = store.fault_time.is_some() || request.maelstrom.nemesis_interval.is_some();
    let fault_time = (fault_ms > 0 && request.faults.rough.is_none() && !has_own_pace)
        .then(|| Duration::from_millis(fault_ms));
    request.with(|drawn| {
        drawn.load.rate = request.load.rate.or(Rate::new(rate));
        drawn.load.concurrency.get_or_insert(Concurrency::PerNode(processes as usize));
        drawn.server.value_padding =
            request.server.value_padding.or(store.takes_heavy_load.then_some(padding as u16));
        drawn.faults.fault_time = request.faults.fault_time.or(fault_time);
    })
}

/// A note on the flags that these arguments have, and the `given` ones lack.
pub(crate) fn drawn_note(request: &Request, given: &Request, nodes: usize) -> Option<String> {
    let flags = |request: &Request| {
        [
            request.load.rate.map(|rate| format!("--rate {rate}")),
            request.load.concurrency.map(|count| format!("--concurrency {}", count.processes(nodes))),
            request.server.value_padding.map(|bytes| format!("--value-padding {bytes}")),
            request.faults.fault_time.map(|time| format!("--fault-time {}", duration::format(time))),
        ]
    };
    let new = flags(request).into_iter().zip(flags(given)).filter(|(_, given)| given.is_none());
    let drawn: Vec<String> = new.filter_map(|(flag, _)| flag).collect();
    (!drawn.is_empty()).then(|| format!("load drawn from the seed: {}", drawn.join(" ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::setup::{Run, Setting};
    use crate::stores::etcd::EtcdApi;
    use cluster::System;
    use report::shell::unquote;
    use std::collections::BTreeSet;
    use std::path::PathBuf;
    use std::sync::Arc;

    fn setting() -> Setting {
        let system = System::Assay { program: "assay".into(), plant: None };
        let tested = Arc::new(EtcdApi::local(system, 3));
        Setting { tested, notes: Vec::new(), baseline: None, program: "assay".into() }
    }

    fn request(line: &str) -> Request {
        Request::of_command(&unquote(line)[1..]).unwrap()
    }

    fn run(request: &Request, seed: u64) -> Run {
        setting().run(request, seed, PathBuf::new()).unwrap_or_else(|error| panic!("seed {seed}: {error}"))
    }

    #[test]
    fn drawn_load_varies_and_is_repeated_by_its_command() {
        let swarm = request("assay run --settings swarm --workload kv --time-limit 60s");
        let round =
            request("assay run --workload kv --time-limit 60s").with(|run| run.series.is_of_soak = true);
        for given in [swarm, round] {
            let (mut rates, mut fault_times) = (BTreeSet::new(), BTreeSet::new());
            for seed in 0..30 {
                let spec = run(&given, seed).spec;
                let drawn =
                    spec.notes.iter().find_map(|note| note.strip_prefix("load drawn from the seed: "));
                for flag in drawn.expect("a note").split("--") {
                    assert!(spec.command.contains(flag), "seed {seed}: {flag} in {}", spec.command);
                }
                assert_eq!(run(&request(&spec.command), seed).spec.command, spec.command, "seed {seed}");
                rates.insert(spec.rate.per_s());
                fault_times.insert(spec.fault_time);
            }
            assert_eq!((rates.len(), fault_times.len()), (4, 4));
        }
    }

    #[test]
    fn given_flags_and_plain_runs_are_kept() {
        let flags = "--rate 7 --concurrency 5 --value-padding 9 --fault-time 2s";
        let given = request(&format!("assay run --settings swarm {flags}"));
        assert_eq!(with_drawn_load(&given, &*setting().tested, 1), given);
        assert!(draws_load(&given) && !draws_load(&Request::default()));
    }

    #[test]
    fn drawn_faults_leave_time_for_every_family() {
        let short = request("assay run --settings swarm --workload kv --time-limit 10s");
        for seed in 0..30 {
            assert!(run(&short, seed).spec.fault_time < Some(Duration::from_secs(3)), "seed {seed}");
        }
    }

    #[test]
    fn command_of_a_soak_leaves_the_load_open() {
        let command = setting().command(&request("assay run --profile soak --concurrency 4"), 1);
        assert!(!command.contains("--rate") && command.contains("--concurrency 4"), "{command}");
    }
}
