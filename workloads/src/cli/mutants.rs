//! `assay mutants`: searches for every planted bug. Only in builds with the feature `plant`.

use crate::mutants::{CI, Limits, Method, Mutant, Row, markdown, saved, search};
use evidence::duration;
use run::failure::{ANOMALY, Failure};
use run::output::print;
use std::path::PathBuf;
use std::time::Duration;

/// CPU time of each random search without a bug in the subset. Such a search uses all its time, whereas `--cpu-limit` is set for the
/// slowest bug on a busy machine. The full matrix gives it the whole limit.
const CONTROL_TIME: Duration = Duration::from_secs(10);

/// Arguments of `assay mutants`.
#[derive(Debug, clap::Args)]
pub(super) struct MutantsArgs {
    /// Test only these mutants, by name.
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    only: Vec<String>,
    /// Test only a subset that is quick to find. `ci` fails if one of them is missed by a search that found it before,
    /// or if anything is found in a server without planted bugs.
    #[arg(long, value_enum, conflicts_with = "only")]
    subset: Option<Subset>,
    /// Number of seeds per random search. The median and the worst time are reported.
    #[arg(long, default_value_t = 10)]
    repeat: u64,
    /// CPU time limit per random search. It is checked between rounds of walks, so those can take longer.
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = duration::parse)]
    cpu_limit: Duration,
    /// Maximum number of distinct states in a breadth-first search.
    #[arg(long, default_value_t = 1_500_000)]
    states: usize,
    /// Maximum number of simulated seeds per search.
    #[arg(long, default_value_t = 3000)]
    seeds: u64,
    /// File for the matrix, updated after each mutant. Existing rows of other mutants are kept, so a matrix can be made
    /// in several parts. They are stored beside it, with the extension `.rows.jsonl`.
    #[arg(long, value_name = "FILE", conflicts_with = "subset")]
    out: Option<PathBuf>,
    /// Test only mutants without a row in the file of --out, to continue an earlier command.
    #[arg(long, requires = "out", conflicts_with = "only")]
    missing: bool,
}

/// Subsets of the mutants.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Subset {
    /// The subset to test on every change.
    Ci,
}

impl MutantsArgs {
    fn limits(&self) -> Limits {
        Limits { repeat: self.repeat, cpu_limit: self.cpu_limit, states: self.states, seeds: self.seeds }
    }
}

pub(super) fn mutants(args: &MutantsArgs) -> Result<u8, Failure> {
    // A failed assertion panics in the core, and is a finding here.
    std::panic::set_hook(Box::new(|_| {}));
    match args.subset {
        Some(Subset::Ci) => ci(args),
        None => matrix(args),
    }
}

fn matrix(args: &MutantsArgs) -> Result<u8, Failure> {
    let all = Mutant::all();
    if let Some(name) = args.only.iter().find(|name| Mutant::named(name).is_none()) {
        let names: Vec<&str> = all.iter().map(|mutant| mutant.name()).collect();
        return Err(Failure::Usage(format!("no mutant is named `{name}`; there are {}", names.join(", "))));
    }
    let mut rows = kept(args)?;
    let chosen = |mutant: &&Mutant| {
        let named = args.only.is_empty() || args.only.iter().any(|name| name == mutant.name());
        named && !(args.missing && rows.iter().any(|row| row.mutant == **mutant))
    };
    let chosen: Vec<Mutant> = all.iter().filter(chosen).copied().collect();
    for mutant in &chosen {
        let row = Row::search(&args.limits(), *mutant);
        print(&markdown::line(&row))?;
        rows.retain(|known| known.mutant != *mutant);
        rows.push(row);
        rows.sort_by_key(|row| all.iter().position(|mutant| *mutant == row.mutant));
        if let Some(file) = &args.out {
            saved::write(file, &args.limits(), &rows)?;
        }
    }
    print(&format!("\n{}\n", markdown::summary(&args.limits(), &rows)))?;
    let looked_at = rows.iter().filter(|row| args.missing || chosen.contains(&row.mutant));
    let complaints: Vec<String> = looked_at.filter_map(Row::complaint).collect();
    print(&complaints.iter().map(|line| format!("{line}\n")).collect::<String>())?;
    Ok(if complaints.is_empty() { 0 } else { ANOMALY })
}

/// The existing rows of the file.
fn kept(args: &MutantsArgs) -> Result<Vec<Row>, Failure> {
    let has_content = |file: &&PathBuf| file.metadata().is_ok_and(|file| file.len() > 0);
    let Some(file) = args.out.as_ref().filter(has_content) else { return Ok(Vec::new()) };
    saved::read(file).map_err(|error| {Failure::Usage(format!(
            "--out: cannot read the earlier rows from {} or its page: {error}. Name another file, or delete {} to start again",
            saved::rows_path(file).display(),
            file.display()
))})
}

/// Runs the quick subset: every bug must be found, and nothing in a server without bugs. The first entry is the canary.
/// If even that one is missed, the test itself is broken.
fn ci(args: &MutantsArgs) -> Result<u8, Failure> {
    let mut complaints = Vec::new();
    for (name, methods) in CI {
        let mutant = Mutant::named(name)
            .ok_or_else(|| Failure::Unknown(format!("there is no mutant `{name}` any more")))?;
        for method in *methods {
            let cell = search(&args.limits(), mutant, *method);
            print(&format!("{name}: {method}: {}\n", cell.text()))?;
            if !cell.is_found() {
                complaints.push(format!("{name}: {method} finds it no longer\n"));
            }
        }
    }
    let of_control = Limits { cpu_limit: args.cpu_limit.min(CONTROL_TIME), ..args.limits() };
    for method in Method::ALL {
        let cell = search(&of_control, Mutant::None, method);
        print(&format!("no bug: {method}: {}\n", cell.text()))?;
        if cell.is_found() {
            complaints.push(format!("{method} finds a bug where none is planted\n"));
        }
    }
    print(&complaints.concat())?;
    if !complaints.is_empty() {
        return Ok(ANOMALY);
    }
    print(&format!("{} planted bugs are found as before\n", CI.len()))?;
    Ok(0)
}
