//! `assay compare`: finds statistically significant differences between benchmarks.

use crate::bench::request::{flag_of, share};
use judge::{Anomaly, Check, Conclusion};
use load::statistics::{Comparison, ErrorComparison, Metric, Rules, Run, Verdict, compare, compare_errors};
use report::inert_line;
use run::failure::Failure;
use run::output::print;
use run::request::Format;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::path::{Path, PathBuf};

/// Maximum number of reasons why runs are `INVALID`. Each run's own report has its reasons.
const FLAWS_SHOWN: usize = 5;

/// Arguments of `assay compare`.
#[derive(Debug, clap::Args)]
pub(super) struct CompareArgs {
    /// Folders of benchmarks. The first one is the baseline for all others. Separate several runs of the same system
    /// with commas.
    #[arg(required = true, num_args = 2.., value_name = "DIR[,DIR]")]
    dirs: Vec<String>,
    /// Smallest relevant change, such as 5% or 0.05.
    #[arg(long, value_name = "SHARE", default_value = "5%", value_parser = share)]
    min_effect: f64,
    /// Accepted probability of a false alarm.
    #[arg(long, value_name = "P", default_value_t = 0.01)]
    alpha: f64,
    /// Exit with 1 if the overall throughput or latency, or the errors of one kind of operation, are worse by this share, such as 5%, and
    /// with 3 if that is not ruled out.
    #[arg(long, value_name = "SHARE", value_parser = share)]
    fail_on_regression: Option<f64>,
    /// Exit with 3 if anything is undecided, and with 1 if anything is worse.
    #[arg(long)]
    fail_on_undecided: bool,
    /// Output format.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

/// The runs of one side of a comparison.
#[derive(Debug, Default)]
pub(super) struct System {
    pub(super) name: String,
    /// Those that are not `INVALID` come first.
    runs: Vec<Run>,
    sound_runs: usize,
    /// Why the others are.
    flaws: Vec<String>,
}

impl System {
    pub(super) fn add(&mut self, run: Run, dir: &Path, flaws: &[String]) {
        if flaws.is_empty() {
            self.runs.insert(self.sound_runs, run);
            self.sound_runs += 1;
        } else {
            self.runs.push(run);
            self.flaws
                .extend(flaws.iter().map(|why| format!("{}: INVALID: {}", dir.display(), inert_line(why))));
        }
    }
}

/// A comparison of one system with the baseline.
#[derive(Debug, Serialize)]
pub(super) struct Compared {
    before: String,
    after: String,
    metrics: Vec<Comparison>,
    errors: Vec<ErrorComparison>,
    /// The figures that are worse, also without the `INVALID` runs.
    #[serde(skip)]
    regressions: Vec<String>,
    /// The figures whose confidence interval allows a regression.
    #[serde(skip)]
    in_doubt: Vec<String>,
    #[serde(skip)]
    flaws: Vec<String>,
}

/// The verdicts of a comparison that make the command fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Gate {
    Open,
    Worse,
    WorseOrUndecided,
}

impl Gate {
    pub(super) fn of(fail_on_regression: Option<f64>, fail_on_undecided: bool) -> Gate {
        match (fail_on_regression, fail_on_undecided) {
            (_, true) => Gate::WorseOrUndecided,
            (Some(_), false) => Gate::Worse,
            (None, false) => Gate::Open,
        }
    }
}

pub(super) fn compare_dirs(args: &CompareArgs) -> Result<u8, Failure> {
    let rules = rules(args.alpha, args.fail_on_regression.unwrap_or(args.min_effect))?;
    let mut systems = Vec::new();
    let mut first_load = None;
    for dirs in &args.dirs {
        let mut system = System { name: dirs.clone(), ..System::default() };
        for dir in dirs.split(',').map(PathBuf::from) {
            let (run, results) = Run::read(&dir).map_err(|error| {
                Failure::Usage(format!("{error}; name folders that `assay bench` has written"))
            })?;
            let (first_dir, load) = first_load.get_or_insert_with(|| (dir.clone(), results.config.clone()));
            if let Some(difference) = unlike(load, &results.config) {
                return Err(Failure::Usage(format!(
                    "{} and {} cannot be compared, for their loads differ: {difference}; compare benches of the same load",
                    first_dir.display(),
                    dir.display()
                )));
            }
            system.add(run, &dir, &results.invalid);
        }
        systems.push(system);
    }
    let (first, others) = systems.split_first().expect("clap asks for two");
    let compared: Vec<Compared> = others.iter().map(|other| Compared::new(first, other, rules)).collect();
    let gate = Gate::of(args.fail_on_regression, args.fail_on_undecided);
    let check = judge(&compared, gate);
    tell(&compared, &check, gate, args.format)?;
    Ok(check.verdict.exit_code())
}

/// Settings that may differ between compared benchmarks: the target, the connection to it, and the duration.
const MAY_DIFFER: [&str; 25] = [
    "quota",
    "require",
    "store",
    "system-file",
    "program",
    "compose-file",
    "nodes-from",
    "targets",
    "adapter",
    "env",
    "cluster",
    "hosts",
    "ssh-config",
    "context",
    "image",
    "nodes",
    "endpoints",
    "cacert",
    "cert",
    "key",
    "user",
    "seed",
    "time-limit",
    "warmup",
    "prefix",
];

/// The first setting that differs between two loads.
fn unlike(one: &BTreeMap<String, String>, other: &BTreeMap<String, String>) -> Option<String> {
    let names: BTreeSet<&String> = one.keys().chain(other.keys()).collect();
    let mut names = names.into_iter().filter(|name| !MAY_DIFFER.contains(&flag_of(name)));
    // The results of release 0.1.0 name its default, which has become "no limit".
    let setting = |of: &BTreeMap<String, String>, name: &str| {
        of.get(name).filter(|value| (name, value.as_str()) != ("in-flight", "100000")).cloned()
    };
    let name = names.find(|name| setting(one, name) != setting(other, name))?;
    let value = |of: &BTreeMap<String, String>| {
        of.get(name).map_or("nothing".to_owned(), |value| format!("`{value}`"))
    };
    Some(format!("--{} was {} and {}", flag_of(name), value(one), value(other)))
}

pub(super) fn rules(alpha: f64, effect_min: f64) -> Result<Rules, Failure> {
    if !(0.0005..=0.5).contains(&alpha) {
        return Err(Failure::Usage("--alpha: choose 0.0005 to 0.5".into()));
    }
    Ok(Rules { alpha, effect_min, ..Rules::default() })
}

pub(super) fn tell(compared: &[Compared], check: &Check, gate: Gate, format: Format) -> Result<(), Failure> {
    match format {
        Format::Json => {
            let json = serde_json::to_string_pretty(compared).map_err(std::io::Error::from)?;
            run::output::print_json_text(&json)
        }
        Format::Text => print(&text(compared, check, gate)),
    }
}

/// An anomaly if anything is worse, and unknown if anything may be worse or is undecided, as far as the gate demands it. `INVALID` runs
/// rule out `valid`.
pub(super) fn judge(compared: &[Compared], gate: Gate) -> Check {
    let mut check = Check { name: "comparison".to_owned(), ..Check::default() };
    for Compared { before, after, regressions, in_doubt, .. } in compared {
        if gate != Gate::Open && regressions.is_empty() && !in_doubt.is_empty() {
            check.reasons.push(format!(
                "a regression of {after} is not ruled out in {}; run longer, compare more runs, or allow a larger share",
                in_doubt.join(", ")
            ));
        }
        if gate != Gate::Open && !regressions.is_empty() {
            let sentence = format!("{after} is worse than {before} in {}", regressions.join(", "));
            check.anomalies.push(Anomaly { kind: "regression".to_owned(), sentence, ..Anomaly::default() });
        }
    }
    let flaws: BTreeSet<&String> = compared.iter().flat_map(|one| &one.flaws).collect();
    check.reasons.extend(flaws.into_iter().take(FLAWS_SHOWN).cloned());
    let is_undecided =
        |one: &Compared| figures(&one.metrics, &one.errors, Verdict::Undecided).next().is_some();
    if gate == Gate::WorseOrUndecided && compared.iter().any(is_undecided) {
        check.reasons.push("some figures are undecided; run longer, or use more --rounds".to_owned());
    }
    if !check.anomalies.is_empty() {
        check.verdict = Conclusion::Anomaly;
    } else if !check.reasons.is_empty() {
        check.verdict = Conclusion::Unknown;
    } else {
        check.verdict = Conclusion::Valid;
    }
    check
}

/// The names of the figures with this verdict.
fn figures(
    metrics: &[Comparison],
    errors: &[ErrorComparison],
    verdict: Verdict,
) -> impl Iterator<Item = String> {
    let metrics = metrics.iter().filter(move |one| one.verdict == verdict);
    names(metrics, errors.iter().filter(move |one| one.verdict == verdict)).into_iter()
}

fn names<'a>(
    metrics: impl Iterator<Item = &'a Comparison>,
    errors: impl Iterator<Item = &'a ErrorComparison>,
) -> Vec<String> {
    let errors = errors.map(|one| format!("errors of {}", one.operation));
    metrics.map(|one| one.metric.to_string()).chain(errors).collect()
}

/// Formats the limit of a ratio. A limit above 1000 only means that nothing is known.
fn ratio(value: f64) -> String {
    match value {
        _ if value > 1000.0 => ">1000".to_owned(),
        _ if value < 0.001 => "<0.001".to_owned(),
        _ => format!("{value:.3}"),
    }
}

pub(super) fn text(compared: &[Compared], check: &Check, gate: Gate) -> String {
    let mut out = String::new();
    for one in compared {
        // Writing to a string cannot fail.
        let _ = writeln!(out, "{}  ->  {}", one.before, one.after);
        let _ = writeln!(
            out,
            "{:<12}{:>12}{:>12}{:>9}{:>20}{:>9}{:>14}  verdict",
            "", "before", "after", "ratio", "interval", "p", "effective n"
        );
        for metric in &one.metrics {
            let unit = if metric.metric == Metric::Throughput { "/s" } else { " ms" };
            let _ = writeln!(
                out,
                "{:<12}{:>12}{:>12}{:>9.3}{:>20}{:>9.4}{:>14}  {}",
                metric.metric.to_string(),
                format!("{:.2}{unit}", metric.before),
                format!("{:.2}{unit}", metric.after),
                metric.ratio,
                format!("{} - {}", ratio(metric.interval.0), ratio(metric.interval.1)),
                metric.p,
                format!("{:.0} / {:.0}", metric.effective.0, metric.effective.1),
                metric.verdict
            );
        }
        let _ = writeln!(out, "errors of         before       after       interval of the change");
        for errors in &one.errors {
            let [before, after] =
                [errors.before, errors.after].map(|share| format!("{:.2} %", 100.0 * share));
            let (low, high) = errors.interval;
            let change = format!("{:+.2} to {:+.2} points", 100.0 * low, 100.0 * high);
            let ErrorComparison { operation, verdict, .. } = errors;
            let _ = writeln!(out, "{operation:<12}{before:>12}{after:>12}{change:>29}{:23}  {verdict}", "");
        }
    }
    if check.verdict != Conclusion::Valid || gate != Gate::Open {
        let _ = writeln!(out, "\nverdict    {}", check.verdict);
    }
    for sentence in check.anomalies.iter().map(|anomaly| &anomaly.sentence).chain(&check.reasons) {
        let _ = writeln!(out, "{sentence}");
    }
    out
}

impl Compared {
    pub(super) fn new(before: &System, after: &System, rules: Rules) -> Compared {
        let of = |ours: &[Run], theirs: &[Run]| {
            (compare(ours, theirs, rules), compare_errors(ours, theirs, rules))
        };
        let (metrics, errors) = of(&before.runs, &after.runs);
        let mut regressions: Vec<String> = figures(&metrics, &errors, Verdict::Worse).collect();
        let open_metrics = metrics.iter().filter(|one| !one.rules_out_regression(rules));
        let open_errors = errors.iter().filter(|one| !one.rules_out_regression(rules));
        let mut in_doubt = names(open_metrics, open_errors);
        in_doubt
            .extend(metrics.is_empty().then(|| "any figure, since one side has no measurements".to_owned()));
        let flaws = [&before.flaws[..], &after.flaws].concat();
        if before.sound_runs == 0 || after.sound_runs == 0 {
            regressions.clear();
        } else if !flaws.is_empty() {
            let (metrics, errors) = of(&before.runs[..before.sound_runs], &after.runs[..after.sound_runs]);
            regressions.retain(|name| figures(&metrics, &errors, Verdict::Worse).any(|sound| sound == *name));
        }
        Compared {
            before: before.name.clone(),
            after: after.name.clone(),
            metrics,
            errors,
            regressions,
            in_doubt,
            flaws,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use load::{Collected, Interval, Journal, rewrite_results};
    use std::time::UNIX_EPOCH;

    #[test]
    fn shares_are_read_as_people_write_them() {
        assert_eq!(share("5%"), Ok(0.05));
        assert_eq!(share("0.2"), Ok(0.2));
        assert!(share("much").unwrap_err().contains("no share") && share("-1%").is_err());
    }

    #[test]
    fn loads_are_alike_whatever_the_system() {
        let config = |pairs: &[(&str, &str)]| {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        let one = config(&[("system", "assay"), ("rate", "1000"), ("workload", "put")]);
        let etcd =
            config(&[("system", "etcd:x"), ("in-flight", "100000"), ("rate", "1000"), ("workload", "put")]);
        assert_eq!(unlike(&one, &etcd), None);
        let other = config(&[("system", "assay"), ("clients", "9"), ("workload", "put")]);
        assert_eq!(unlike(&one, &other).as_deref(), Some("--clients was nothing and `9`"));
        let faster = config(&[("system", "assay"), ("rate", "2000"), ("workload", "put")]);
        assert_eq!(unlike(&one, &faster).as_deref(), Some("--rate was `1000` and `2000`"));
    }

    #[test]
    fn bounds_that_say_nothing_are_short() {
        assert_eq!([1e20, 1e-9, 1.25].map(ratio), [">1000", "<0.001", "1.250"]);
    }

    /// Stores and reads a bench of 40 s. The rate of its gets varies by `noise`, and `failed` of 30 puts fail each second.
    fn bench(rate: u64, noise: u64, failed: u64) -> Run {
        let dir = tempfile::tempdir().unwrap();
        let names = vec!["get", "put"];
        let mut journal = Journal::create(dir.path(), names.clone(), UNIX_EPOCH, "1970").unwrap();
        let mut collected = Collected::new(names, 1.0, 0, 40, 1);
        for second in 0..40 {
            let mut interval = Interval::new(second, 2);
            interval.tallies[0].ok = rate + second % 3 * noise;
            interval.tallies[0].response.saturating_record(1_000_000);
            interval.tallies[1].ok = 30 - failed;
            interval.tallies[1].errors.insert(load::http2::Failure::Deadline, failed);
            journal.add(&interval, collected.add(&interval)).unwrap();
        }
        rewrite_results(dir.path(), &collected.finish(Default::default(), "raw")).unwrap();
        Run::read(dir.path()).unwrap().0
    }

    const GATES: [Gate; 3] = [Gate::Open, Gate::Worse, Gate::WorseOrUndecided];

    fn system(sound: impl IntoIterator<Item = Run>, late: impl IntoIterator<Item = Run>) -> System {
        let mut system = System::default();
        late.into_iter().for_each(|run| system.add(run, Path::new("b"), &["late".to_owned()]));
        sound.into_iter().for_each(|run| system.add(run, Path::new("a"), &[]));
        system
    }

    /// The exit status for each gate, and the output for the last one.
    fn outcome(before: &System, after: &System) -> ([u8; 3], String) {
        let compared = [Compared::new(before, after, Rules::default())];
        let checks = GATES.map(|gate| judge(&compared, gate));
        (checks.each_ref().map(|check| check.verdict.exit_code()), text(&compared, &checks[2], GATES[2]))
    }

    #[test]
    fn the_gate_decides_which_verdicts_fail() {
        let base = system([bench(10_000, 1, 0)], []);
        for ((rate, noise, failed), statuses, line) in [
            ((10_000, 1, 0), [0, 0, 0], ["put", "same"]),
            ((5000, 1, 0), [0, 1, 1], ["throughput", "worse"]),
            ((10_000, 1, 30), [0, 1, 1], ["put", "worse"]),
            ((2000, 8000, 0), [0, 3, 3], ["throughput", "undecided"]),
            ((10_200, 300, 0), [0, 0, 3], ["throughput", "undecided"]),
        ] {
            let (found, shown) = outcome(&base, &system([bench(rate, noise, failed)], []));
            assert_eq!(found, statuses, "{shown}");
            assert!(shown.lines().any(|row| row.starts_with(line[0]) && row.ends_with(line[1])), "{shown}");
            let (found, shown) = outcome(&base, &system([], [bench(rate, noise, failed)]));
            assert!(found == [3; 3] && shown.contains("b: INVALID: late"), "{shown}");
        }
    }

    #[test]
    fn a_regression_counts_if_the_sound_runs_show_it_too() {
        let runs = |rate, count| (0..count).map(move |_| bench(rate, 1, 0));
        let base = system(runs(10_000, 6), []);
        let (found, shown) = outcome(&base, &system(runs(5000, 5), runs(5000, 1)));
        assert!(found == [3, 1, 1] && shown.contains("is worse than  in throughput"), "{shown}");
        let (found, shown) = outcome(&base, &system(runs(10_000, 1), runs(5000, 6)));
        assert_eq!(found, [3; 3], "{shown}");
    }
}
