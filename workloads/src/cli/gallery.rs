//! `assay gallery`: finds published bugs of etcd and of the ready stores again.

use super::interrupt;
use crate::gallery;
use crate::gallery::{Case, Effort, Row};
use run::failure::Failure;
use run::output::{print, print_json};
use run::request::{Format, stores};
use std::io::Write;
use std::path::PathBuf;
use std::time::SystemTime;

use report::file_stamp;
use run::out;

/// Arguments of `assay gallery`.
#[derive(Debug, clap::Args)]
#[command(group(clap::ArgGroup::new("stores").args(["store", "etcd_root"]).required(true).multiple(true)))]
pub(super) struct GalleryArgs {
    /// Search in these stores, separated by commas, or in `all` ready ones.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', ignore_case = true, value_parser = stores::names(&["all", "etcd"]), requires_if("etcd", "etcd_root"))]
    store: Vec<String>,
    /// Search in etcd. The folder has a subfolder for each release, named by its version, with the program `etcd`.
    #[arg(long, value_name = "DIR")]
    etcd_root: Option<PathBuf>,
    /// Search only for these bugs, separated by commas: names of findings, or issue numbers of etcd.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    bug: Vec<String>,
    /// How often to find each bug, to measure the spread of the time to find it.
    #[arg(long, value_name = "N", default_value_t = 1)]
    finds: u32,
    /// Maximum number of consecutive runs without finding the bug, and of control runs without a verdict.
    #[arg(long, value_name = "N", default_value_t = 12)]
    tries: u32,
    /// Number of control runs, with the fixed version or the safe setting.
    #[arg(long, value_name = "N", default_value_t = 1)]
    controls: u32,
    /// Test every release of etcd known to have the bug, instead of only the first.
    #[arg(long)]
    all_releases: bool,
    /// Seed of the first run. Each further run uses the next number.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Folder for the runs; default: assay-results/gallery/TIME.
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Output format.
    #[arg(long, value_enum, default_value_t)]
    format: Format,
}

pub(super) fn gallery(args: &GalleryArgs) -> Result<u8, Failure> {
    if args.finds == 0 || args.tries == 0 {
        return Err(Failure::Usage("--finds and --tries must be at least 1".into()));
    }
    let cases = args.cases()?;
    let out = match &args.out {
        Some(out) => out.clone(),
        None => out::results()?.join("gallery").join(file_stamp(SystemTime::now())),
    };
    let effort = Effort { finds: args.finds, tries: args.tries, controls: args.controls, seed: args.seed };
    let mut rows = Vec::new();
    let mut add = |row: Row| {
        let _ = writeln!(secrets::stderr(), "{}", row.line());
        rows.push(row);
    };
    interrupt::tell_how_far()?;
    for (done, case) in cases.iter().enumerate() {
        interrupt::reached(format!(
            "{done} of {} bugs are done; their runs are in {}",
            cases.len(),
            out.display()
        ));
        for variant in &case.affected {
            add(case.search(variant, effort, &out));
        }
        if args.controls > 0 && case.has_control() {
            add(case.control(effort, &out));
        }
    }
    match args.format {
        Format::Text => print(&format!("{}\nruns in {}\n", gallery::table(&rows), out.display()))?,
        Format::Json => print_json(&rows)?,
    }
    Ok(gallery::verdict(&rows).exit_code())
}

impl GalleryArgs {
    /// The chosen cases. A missing server is reported now, and not hours later.
    fn cases(&self) -> Result<Vec<Case>, Failure> {
        let of_etcd = self.etcd_root.as_deref().map(|root| gallery::of_etcd(root, self.all_releases));
        let of_stores: Vec<_> =
            stores::chosen(&self.store).map(|store| (store, gallery::of_store(store))).collect();
        let all = || of_etcd.iter().flatten().chain(of_stores.iter().flat_map(|(_, cases)| cases));
        if let Some(name) = self.bug.iter().find(|name| !all().any(|case| case.is_named(name))) {
            let known: Vec<&str> = all().map(|case| case.name.trim_start_matches('#')).collect();
            return Err(Failure::Usage(format!("--bug {name}: the gallery has {}", known.join(", "))));
        }
        let is_chosen = |case: &Case| self.bug.is_empty() || self.bug.iter().any(|name| case.is_named(name));
        let mut chosen: Vec<Case> = of_etcd.into_iter().flatten().filter(is_chosen).collect();
        if let Some(root) = &self.etcd_root {
            gallery::check_releases(root, &chosen, self.controls > 0)?;
        }
        let mut commands = Vec::new();
        for (store, mut cases) in of_stores {
            cases.retain(is_chosen);
            if !cases.is_empty() {
                commands.extend(gallery::install_commands(store, &cases)?);
            }
            chosen.extend(cases);
        }
        if !commands.is_empty() {
            let commands = commands.join("\n  ");
            return Err(Failure::Usage(format!(
                "servers or libraries are not installed. Install with:\n  {commands}"
            )));
        }
        if chosen.is_empty() {
            return Err(Failure::Usage("the gallery has no finding of these stores; try --store all".into()));
        }
        Ok(chosen)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::faults::FaultSet;
    use run::ready_stores::STORES;

    #[test]
    fn cases_have_valid_command_lines() {
        let cases = gallery::of_etcd(std::path::Path::new("releases"), true);
        for case in cases.into_iter().chain(STORES.iter().flat_map(gallery::of_store)) {
            for variant in case.affected.iter().chain([&case.control]) {
                let faults = variant.request.faults.names.as_deref();
                let is_valid = |names| FaultSet::parse(names, &[], |_| None).is_ok();
                assert!(faults.map_or(variant.request.has_steps(), is_valid), "{}", case.name);
            }
        }
    }
}
