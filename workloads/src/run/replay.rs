//! Reads from an earlier run's folder how it was started.

use crate::cluster::faults::PlanFile;
use crate::failure::Failure;
use crate::report::{self, Results};
use crate::request::Request;
use crate::request::stores::WITH_ETCD_API;
use crate::run::virtual_time::plan_folder;
use crate::words::unquote;
use std::path::Path;

/// Flags that are replaced by their meaning in the results.
const SPELT_OUT: [&str; 2] = ["--scenario", "--profile"];
/// Flags of runs that had no plan file in earlier versions. Their faults follow from the seed.
const OF_PROGRAMS: [&str; 4] = ["--program", "--store", "--system-file", "--compose-file"];

/// Whether this was a run of a program, or of a store behind adapters.
fn is_of_program(results: &Results) -> bool {
    let words = unquote(&results.run.command);
    words.iter().any(|word| OF_PROGRAMS.contains(&word.as_str()))
        && !words.windows(2).any(|pair| pair[0] == "--store" && WITH_ETCD_API.contains(&pair[1].as_str()))
}

/// The faults and arguments of the run in `folder`. If a run has no plan file, because it had no faults or they follow from
/// the seed, its results are used.
///
/// # Errors
/// A text that names the file and the error.
pub(crate) fn plan_file(folder: &Path) -> Result<PlanFile, String> {
    let file = match report::read(folder) {
        Ok(results)
            if !folder.join(PlanFile::NAME).exists()
                && (results.faults.is_empty() || is_of_program(&results)) =>
        {
            Ok(PlanFile::new(arguments(&results)))
        }
        Err(_) if !folder.join(PlanFile::NAME).exists() => PlanFile::read(folder).map_err(|error| {
            let inner = folder.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
            match inner.filter(|run| run.join("results.json").is_file()).min() {
                Some(run) => {
                    format!("{} holds several runs; name one, such as {}", folder.display(), run.display())
                }
                None => error,
            }
        }),
        _ => PlanFile::read(&plan_folder(folder)),
    }?;
    if file.header.args.iter().any(|word| word == "--scenario=-") {
        return Err(format!("a test drove the run in {}, so only that test can repeat it", folder.display()));
    }
    Ok(file)
}

/// The request that repeats the run, or the plan, in `folder`.
pub(crate) fn request(folder: &Path) -> Result<Request, Failure> {
    let file = plan_file(folder).map_err(Failure::Usage)?;
    Ok(Request { replay: Some(folder.to_owned()), ..Request::of_command(&file.header.args)? })
}

/// The arguments of a run without a plan file.
fn arguments(results: &Results) -> Vec<String> {
    let mut words = unquote(&results.run.command).into_iter().skip_while(|word| word != "run");
    if is_of_program(results) {
        return words.collect();
    }
    let mut arguments = Vec::new();
    while let Some(word) = words.next() {
        if SPELT_OUT.contains(&word.as_str()) { drop(words.next()) } else { arguments.push(word) }
    }
    let workloads: Vec<&str> = results.workloads.iter().map(|workload| workload.name.as_str()).collect();
    if !workloads.is_empty() {
        arguments.extend(["--workload".into(), workloads.join(",")]);
    }
    if results.run.cluster != "endpoints" {
        arguments.extend(["--faults".into(), "none".into()]);
    }
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::{Run, VERSION, WorkloadResult};

    #[test]
    fn a_run_without_faults_is_repeated_from_its_results() {
        let folder = tempfile::tempdir().unwrap();
        let command = "target/assay run --cluster local --etcd-bin '/my etcd' --scenario calm --seed 7";
        let workload = |name: &str| WorkloadResult { name: name.into(), ..WorkloadResult::default() };
        let results = Results {
            v: VERSION,
            run: Run { command: command.into(), ..Run::default() },
            workloads: vec![workload("kv"), workload("set")],
            ..Results::default()
        };
        report::write(folder.path(), &results).unwrap();
        let args = || plan_file(folder.path()).unwrap().header.args.join("|");
        let want = "run|--cluster|local|--etcd-bin|/my etcd|--seed|7|--workload|kv,set|--faults|none";
        assert_eq!(args(), want);
        let command = "assay run --program ./store.py --workload lin-kv --faults kill --seed 7";
        let run = Run { command: command.into(), ..Run::default() };
        report::write(folder.path(), &Results { run, ..results }).unwrap();
        assert_eq!(args(), "run|--program|./store.py|--workload|lin-kv|--faults|kill|--seed|7");
    }

    #[test]
    fn a_folder_without_a_run_is_refused_by_name() {
        let folder = tempfile::tempdir().unwrap();
        assert!(plan_file(folder.path()).unwrap_err().contains("faults.jsonl"));
    }
}
