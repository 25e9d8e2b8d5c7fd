//! The command that repeats a run.

use super::{args::RunArgs, faults::defaults_in_force, store::StoreUnderTest};
use crate::{cli::settings::Settings, words::quote};
use clap::ValueEnum;
use harness::duration;

/// The command that repeats the run, as typed in a shell.
pub(super) fn command(program: &str, words: &[String]) -> String {
    let all = std::iter::once(program).chain(words.iter().map(String::as_str));
    all.map(quote).collect::<Vec<_>>().join(" ")
}

/// The arguments that repeat the run. They contain every setting, so later changes of the defaults have no effect.
pub(super) fn words(args: &RunArgs, tested: &dyn StoreUnderTest, seed: u64) -> Vec<String> {
    let mut words: Vec<String> = vec!["run".into()];
    let mut flag = |name: &str, value: &str| words.extend([format!("--{name}"), value.to_string()]);
    tested.words(args).iter().for_each(|(name, value)| flag(name, value));
    args.remote.words().chain(args.pods.words()).for_each(|(name, value)| flag(name, &value));
    for (given, switch) in [
        (args.access.insecure_skip_tls_verify, "--insecure-skip-tls-verify"),
        (args.keep_keys, "--keep-keys"),
        (args.allow_compaction, "--allow-compaction"),
        (args.trace, "--trace"),
        (args.auth, "--auth"),
        (args.must_recover, "--must-recover"),
    ] {
        if given {
            words.push(switch.into());
        }
    }
    let mut flag = |name: &str, value: &str| words.extend([format!("--{name}"), value.to_string()]);
    let profile = args.profile.and_then(|profile| profile.to_possible_value());
    if let Some(profile) = &profile {
        flag("profile", profile.get_name());
    }
    match args.scenario {
        Some(scenario) => flag("scenario", scenario.name),
        None => flag("workload", &args.workload),
    }
    // The defaults of a system file may change.
    if let Some(faults) = args.faults.clone().or_else(|| defaults_in_force(tested)) {
        flag("faults", &faults);
    }
    if args.overlap != 1 {
        flag("overlap", &args.overlap.to_string());
    }
    if let Some(time) = args.fault_time {
        flag("fault-time", &duration::format(time));
    }
    if let Some(gap) = args.rough {
        flag("rough", &duration::format(gap));
    }
    if let Some(event) = &args.fault_at {
        flag("fault-at", event);
    }
    if args.settings != Settings::default() {
        flag("settings", &args.settings.to_string());
    }
    if let Some(which) = args.txn_revisions.and_then(|which| which.to_possible_value()) {
        flag("txn-revisions", which.get_name());
    }
    if let Some(which) = args.txn_rewrites.and_then(|which| which.to_possible_value()) {
        flag("txn-rewrites", which.get_name());
    }
    flag("time-limit", &duration::format(args.time_limit()));
    // Each run of a series draws the missing flags from its own seed.
    if args.rate.is_some() || !args.draws_load() {
        flag("rate", &args.rate().to_string());
    }
    if args.concurrency.is_some() || !args.draws_load() {
        flag("concurrency", &args.concurrency(tested.members()).to_string());
    }
    if let Some(bytes) = args.value_padding {
        flag("value-padding", &bytes.to_string());
    }
    flag("deadline", &duration::format(args.deadline()));
    if let Some(deadline) = args.impatient {
        flag("impatient", &duration::format(deadline));
    }
    if let Some(baseline) = &args.baseline {
        flag("baseline", &baseline.display().to_string());
        flag("baseline-tolerance", &args.baseline_tolerance.to_string());
    }
    flag("seed", &seed.to_string());
    words.extend(args.maelstrom.words());
    if args.no_online {
        words.push("--no-online".into());
    }
    words
}

#[cfg(test)]
mod tests {
    use super::{super::args::tests::defaults, *};
    use crate::{cli::run::EtcdApi, cluster::System};
    use std::path::PathBuf;

    #[test]
    fn the_command_that_repeats_a_run_says_everything() {
        let args = RunArgs { workload: "register,kv".into(), ..defaults() };
        let system = System::Etcd { dir: PathBuf::from("/opt/my etcd") };
        assert_eq!(
            command("assay", &words(&args, &EtcdApi::local(system, 5), 7)),
            "assay run --cluster local --store etcd --etcd-bin '/opt/my etcd' --nodes 5 --workload register,kv \
             --time-limit 25s --rate 300 --concurrency 9 --deadline 1s --seed 7"
        );
    }
}
