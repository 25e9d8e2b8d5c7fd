//! Reads the folder of a run, whichever release wrote it.

mod upgrade;

use crate::failure::Failure;
use crate::request::Request;
use checker::text_file;
use cluster::faults::PlanFile;
use evidence::steps::Executed;
use judge::{Observations, Results};
use report::RESULTS;
use std::path::Path;
use std::{fs, io};

pub(crate) const OBSERVATIONS: &str = "observations.json";
/// A line for each executed step, with its time and its result.
pub(crate) const STEPS_TEXT: &str = "steps.txt";
/// The subfolder with the input and the evidence of an execution on virtual time.
pub(crate) const VIRTUAL_TIME: &str = "virtual-time";

/// The folder of a run. Each method reads only the files that it needs, since a killed run has no results, and a run of an early
/// release may have no plan.
#[derive(Clone, Copy, Debug)]
pub struct RunFolder<'a> {
    path: &'a Path,
}

/// How a run was started, and the faults that it executed.
#[derive(Clone, Debug)]
pub struct RecordedPlan {
    /// The flags of `file`, parsed.
    pub request: Request,
    pub file: PlanFile,
}

/// The basis of a run's verdict, besides its histories.
pub enum VerdictBasis {
    /// The judge can decide again.
    Observations(Box<Observations>),
    /// The folder has no observations, so the recorded doubts and checks stand.
    Results(Box<Results>),
}

impl<'a> RunFolder<'a> {
    pub fn at(path: &'a Path) -> RunFolder<'a> {
        RunFolder { path }
    }

    /// # Errors
    /// If the file is missing, belongs to a search or a bench, or has a newer version.
    pub fn results(self) -> io::Result<Results> {
        let mut results = report::read(self.path)?;
        if results.facts.is_empty() && upgrade::lacks_facts(&text_file::read(&self.path.join(RESULTS))?) {
            results.facts = results.notes.iter().filter_map(|note| upgrade::fact_of_note(note)).collect();
        }
        upgrade::add_facts_of_gaps(&mut results);
        upgrade::name_assertions(&mut results.checks);
        Ok(results)
    }

    /// `None` for a folder without the file.
    pub fn observations(self) -> io::Result<Option<Observations>> {
        let path = self.path.join(OBSERVATIONS);
        if !path.is_file() {
            return Ok(None);
        }
        let invalid =
            |why: String| io::Error::new(io::ErrorKind::InvalidData, format!("{}: {why}", path.display()));
        let mut observed: Observations =
            serde_json::from_str(&text_file::read(&path)?).map_err(|error| invalid(error.to_string()))?;
        if observed.v != judge::VERSION {
            let known = judge::VERSION;
            return Err(invalid(format!("version {} of the format, this program knows {known}", observed.v)));
        }
        upgrade::name_assertions(&mut observed.checks);
        Ok(Some(observed))
    }

    /// `None` if the folder has neither observations nor the results of a run, as that of an early bench.
    pub fn verdict_basis(self) -> io::Result<Option<VerdictBasis>> {
        Ok(match self.observations()? {
            Some(observed) => Some(VerdictBasis::Observations(Box::new(observed))),
            None => self.results().ok().map(|results| VerdictBasis::Results(Box::new(results))),
        })
    }

    /// The executed steps of the run's scenario; empty if it had none.
    pub fn steps(self) -> Vec<Executed> {
        let of_text =
            || Executed::all_of(&fs::read_to_string(self.path.join(STEPS_TEXT)).unwrap_or_default());
        Executed::read(self.path).unwrap_or_else(of_text)
    }

    /// Whether the faults are recorded. Otherwise they follow from the seed.
    pub(crate) fn has_plan_file(self) -> bool {
        self.path.join(PlanFile::NAME).exists()
    }

    /// The plan that repeats the run, with today's names of the flags.
    ///
    /// # Errors
    /// A usage error that names the file and its defect.
    pub fn plan(self) -> Result<RecordedPlan, Failure> {
        let mut file = self.plan_file()?;
        if file.header.args.iter().any(|word| word == "--scenario=-") {
            let path = self.path.display();
            return Err(Failure::Usage(format!(
                "a test drove the run in {path}, so only that test can repeat it"
            )));
        }
        upgrade::rename_flags(&mut file.header.args);
        Ok(RecordedPlan { request: Request::of_command(&file.header.args)?, file })
    }

    /// The request that replays the run.
    pub fn replay(self) -> Result<Request, Failure> {
        Ok(Request { replay: Some(self.path.to_owned()), ..self.plan()?.request })
    }

    /// The plan with a line for each fault. If the release of the run wrote no such lines, `repeat` must execute the given request into
    /// `scratch`, whose plan is then returned.
    pub fn plan_with_faults(
        self,
        scratch: &Path,
        repeat: impl FnOnce(Request) -> Result<(), Failure>,
    ) -> Result<RecordedPlan, Failure> {
        if self.has_plan_file() || self.results()?.faults.is_empty() {
            return self.plan();
        }
        repeat(self.replay()?)?;
        RunFolder::at(scratch).plan()
    }

    fn plan_file(self) -> Result<PlanFile, Failure> {
        // On virtual time, even a fault that was never reached has had its timer. So only the plan from before the run repeats it.
        let before_run = self.path.join(VIRTUAL_TIME);
        if before_run.join(PlanFile::NAME).exists() {
            return PlanFile::read(&before_run).map_err(Failure::Usage);
        }
        if !self.has_plan_file() {
            match self.results() {
                Ok(results) => {
                    if let Some(arguments) = upgrade::arguments_without_plan(&results) {
                        return Ok(PlanFile::new(arguments));
                    }
                }
                Err(_) => self.refuse_several_runs()?,
            }
        }
        PlanFile::read(self.path).map_err(Failure::Usage)
    }

    fn refuse_several_runs(self) -> Result<(), Failure> {
        let inner = self.path.read_dir().into_iter().flatten().flatten().map(|entry| entry.path());
        let Some(run) = inner.filter(|run| run.join(RESULTS).is_file()).min() else { return Ok(()) };
        let path = self.path.display();
        Err(Failure::Usage(format!("{path} holds several runs; name one, such as {}", run.display())))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use judge::{Fact, RESULTS_VERSION, Run, WorkloadResult};
    use serde_json::Value;

    #[test]
    fn run_without_a_plan_file_is_repeated_from_its_results() {
        let folder = tempfile::tempdir().unwrap();
        let command =
            "target/assay run --cluster local --system etcd --etcd-bin '/my etcd' --scenario calm --seed 7";
        let workload = |name: &str| WorkloadResult { name: name.into(), ..WorkloadResult::default() };
        let results = Results {
            v: RESULTS_VERSION,
            run: Run { command: command.into(), ..Run::default() },
            workloads: vec![workload("kv"), workload("set")],
            ..Results::default()
        };
        report::write(folder.path(), &results).unwrap();
        let args = || RunFolder::at(folder.path()).plan().unwrap().file.header.args.join("|");
        let want =
            "run|--cluster|local|--store|etcd|--etcd-bin|/my etcd|--seed|7|--workload|kv,set|--faults|none";
        assert_eq!(args(), want);
        let command = "assay run --program ./store.py --workload lin-kv --faults kill --seed 7";
        let run = Run { command: command.into(), ..Run::default() };
        report::write(folder.path(), &Results { run, ..results }).unwrap();
        assert_eq!(args(), "run|--program|./store.py|--workload|lin-kv|--faults|kill|--seed|7");
    }

    #[test]
    fn folder_without_a_run_is_refused_by_name() {
        let folder = tempfile::tempdir().unwrap();
        assert!(RunFolder::at(folder.path()).plan().unwrap_err().to_string().contains("faults.jsonl"));
    }

    #[test]
    fn notes_become_facts_only_if_the_file_has_none() {
        let folder = tempfile::tempdir().unwrap();
        let results = Results {
            v: RESULTS_VERSION,
            notes: vec!["exact: a second run".to_owned()],
            ..Results::default()
        };
        let Value::Object(mut json) = serde_json::to_value(results).unwrap() else { panic!("no object") };
        let facts = |json: &serde_json::Map<String, Value>| {
            fs::write(folder.path().join(RESULTS), serde_json::to_string(json).unwrap()).unwrap();
            RunFolder::at(folder.path()).results().unwrap().facts
        };
        json.remove("facts");
        assert_eq!(facts(&json), [Fact::Exactness { is_exact: true, evidence: "a second run".into() }]);
        json.insert("facts".into(), Value::Array(Vec::new()));
        assert_eq!(facts(&json), []);
    }
}
