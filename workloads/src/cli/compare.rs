//! `assay compare`: finds regressions between stored benchmarks, and follows them over time.

use crate::bench::comparison::{self, Compared, Entry, Gate, System};
use crate::bench::report as shown;
use crate::bench::request::flag_of;
use crate::bench::trend::{Point, Trend};
use judge::Conclusion;
use load::statistics::{Change, Rules, Run, Sizes, share};
use report::inert_line;
use run::failure::Failure;
use run::output::{print, print_json};
use run::request::Format;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

/// File name of the page in the default folder for results. The benches hold all its data, so each comparison replaces it.
const PAGE: &str = "compare.html";

/// Arguments of `assay compare`.
#[derive(Debug, clap::Args)]
pub(super) struct CompareArgs {
    /// Folders of benchmarks. The first one is the baseline for all others, and more than two are shown over time. Separate several
    /// runs of the same system with commas.
    #[arg(required = true, num_args = 2.., value_name = "DIR[,DIR]")]
    dirs: Vec<String>,
    /// Smallest relevant change, such as 5% or 0.05.
    #[arg(long, value_name = "SHARE", default_value = "5%", value_parser = share)]
    min_effect: f64,
    /// Accepted probability that a change lies beyond one end of its confidence interval.
    #[arg(long, value_name = "P", default_value_t = 0.01)]
    alpha: f64,
    /// Exit with 1 if a figure is worse by more than this share, and with 3 if that is not ruled out. Or name the figures that count, as in
    /// p50:5%,p99:25%,cpu:10% [default: --min-effect].
    #[arg(long, value_name = "SIZES")]
    fail_on_regression: Option<Sizes>,
    /// Exit with 3 if any figure is undecided.
    #[arg(long)]
    fail_on_undecided: bool,
    /// Output format.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

pub(super) fn compare_dirs(args: &CompareArgs) -> Result<u8, Failure> {
    if !(0.0005..=0.5).contains(&args.alpha) {
        return Err(Failure::Usage("--alpha: choose 0.0005 to 0.5".into()));
    }
    let sizes = args.fail_on_regression.clone().unwrap_or(Sizes::all(args.min_effect));
    let gate = Gate { rules: Rules { alpha: args.alpha, sizes }, fails_on_undecided: args.fail_on_undecided };
    let (systems, points) = read(&args.dirs)?;
    let (first, others) = systems.split_first().expect("clap asks for two");
    let trend = (others.len() > 1).then(|| Trend::new(points, &gate.rules));
    let compare = |other| match &trend {
        Some(trend) => Compared::of_trend([first, other], trend.changes.iter().any(Change::is_worse), &gate),
        None => Compared::of_benches([first, other], &gate),
    };
    let mut compared: Vec<Compared> = others.iter().map(compare).collect();
    let check = comparison::judge(&compared);
    let [text, page] = if let Some(trend) = &trend {
        for one in &mut compared {
            let own = trend.changes.iter().filter(|change| trend.points[change.at].name == one.after);
            one.changed = own.map(|change| change.figure.to_string()).collect();
        }
        [shown::trend::text(trend, &check), shown::trend::page(trend, &check)]
    } else {
        [
            shown::comparison::text(&compared[0], &check),
            shown::comparison_page::page(&compared[0], [first, &others[0]], &check, ""),
        ]
    };
    let path = Path::new(run::out::RESULTS).join(PAGE);
    let report = match run::out::results().and_then(|_| secrets::write(&path, page)) {
        Ok(()) => format!("\nreport     {}\n", path.display()),
        Err(error) => {
            let _ = writeln!(
                secrets::stderr(),
                "assay: {}: {error}; for the page, compare in a folder that you may write",
                path.display()
            );
            String::new()
        }
    };
    match args.format {
        Format::Json => print_json(&compared)?,
        Format::Text => print(&(text + &report))?,
    }
    Ok(check.verdict.exit_code())
}

/// Reads the benches of each argument, which must all have the same load.
fn read(arguments: &[String]) -> Result<(Vec<System>, Vec<Point>), Failure> {
    let mut systems = Vec::new();
    let mut points = Vec::new();
    let mut first_load = None;
    for dirs in arguments {
        let mut system = System { name: inert_line(dirs), entries: Vec::new() };
        let mut started = String::new();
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
            system.entries.push(Entry::new(&dir, &results, stored_failure(&dir).as_deref()).with_run(run));
            started = started.max(results.started);
        }
        points.push(Point::new(&system, &started));
        systems.push(system);
    }
    Ok((systems, points))
}

/// The sentence of a stored verdict other than `valid`. Early releases stored no verdict.
fn stored_failure(dir: &Path) -> Option<String> {
    #[derive(Deserialize)]
    struct Stored {
        verdict: Conclusion,
        sentence: String,
    }
    let stored: Stored = serde_json::from_slice(&fs::read(dir.join(report::RESULTS)).ok()?).ok()?;
    (stored.verdict != Conclusion::Valid).then_some(stored.sentence)
}

/// Settings that may differ between compared benchmarks: the target, the connection to it, and the duration.
const MAY_DIFFER: [&str; 27] = [
    "url",
    "header",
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

#[cfg(test)]
mod tests {
    use super::*;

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
}
