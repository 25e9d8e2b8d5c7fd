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
    let switches = [
        (args.access.insecure_skip_tls_verify, "--insecure-skip-tls-verify"),
        (args.keep_keys, "--keep-keys"),
        (args.allow_compaction, "--allow-compaction"),
        (args.trace, "--trace"),
        (args.auth, "--auth"),
        (args.virtual_time, "--virtual-time"),
        (args.of_program.keep_checks, "--keep-checks"),
        (args.must_recover, "--must-recover"),
    ];
    // Each run of a series draws the missing flags from its own seed.
    let fixed = |is_given: bool, value: String| (is_given || !args.draws_load()).then_some(value);
    let flags = [
        ("profile", args.profile.and_then(name)),
        ("scenario", args.scenario.map(|scenario| scenario.name.to_owned())),
        ("workload", args.scenario.is_none().then(|| args.workload.clone())),
        // The defaults of a system file may change.
        ("faults", args.faults.clone().or_else(|| defaults_in_force(tested))),
        ("overlap", (args.overlap != 1).then(|| args.overlap.to_string())),
        ("fault-time", args.fault_time.map(duration::format)),
        ("rough", args.rough.map(duration::format)),
        ("fault-at", args.fault_at.clone()),
        ("settings", (args.settings != Settings::default()).then(|| args.settings.to_string())),
        ("txn-revisions", args.txn_revisions.and_then(name)),
        ("txn-rewrites", args.txn_rewrites.and_then(name)),
        ("time-limit", Some(duration::format(args.time_limit()))),
        ("rate", fixed(args.rate.is_some(), args.rate().to_string())),
        ("concurrency", fixed(args.concurrency.is_some(), args.concurrency(tested.members()).to_string())),
        ("value-padding", args.value_padding.map(|bytes| bytes.to_string())),
        ("deadline", Some(duration::format(args.deadline()))),
        ("impatient", args.impatient.map(duration::format)),
        ("baseline", args.baseline.as_ref().map(|folder| folder.display().to_string())),
        ("baseline-tolerance", args.baseline.is_some().then(|| args.baseline_tolerance.to_string())),
        ("schedule", args.schedule.map(|number| number.to_string())),
        ("seed", Some(seed.to_string())),
    ];
    let pair = |(flag, value): (&str, String)| [format!("--{flag}"), value];
    let of_store = tested.words(args).into_iter().chain(args.remote.words()).chain(args.pods.words());
    let mut words = vec!["run".to_owned()];
    words.extend(of_store.chain(args.of_program.words_of_model()).flat_map(pair));
    words.extend(switches.into_iter().filter(|(is_given, _)| *is_given).map(|(_, flag)| flag.to_owned()));
    words.extend(flags.into_iter().filter_map(|(flag, value)| Some((flag, value?))).flat_map(pair));
    words.extend(args.maelstrom.words());
    words.extend(args.no_online.then(|| "--no-online".to_owned()));
    words
}

fn name(value: impl ValueEnum) -> Option<String> {
    Some(value.to_possible_value()?.get_name().to_owned())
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
