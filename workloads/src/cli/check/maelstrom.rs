//! Reads the workload, levels and results from the folder of a run of Maelstrom or Jepsen.

use super::own_verdict::{OwnVerdict, with_doubt};
use checker::isolation::levels;
use checker::{CheckReport, History, Options, Verdict};
use std::fs::File;
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

const WORKLOADS: [&str; 10] = [
    "broadcast",
    "echo",
    "g-counter",
    "g-set",
    "kafka",
    "lin-kv",
    "pn-counter",
    "txn-list-append",
    "txn-rw-register",
    "unique-ids",
];
/// Files that begin with the command line and the options of the run. The second one is binary, with plain strings.
const WITH_OPTIONS: [&str; 2] = ["jepsen.log", "test.jepsen"];
/// Number of bytes that are searched for the options.
const HEAD_BYTES: u64 = 1 << 18;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct MaelstromRun {
    pub(super) workload: &'static str,
    /// The consistency models that were asked for; empty if the folder does not tell.
    pub(super) models: Vec<String>,
    folder: PathBuf,
}

impl MaelstromRun {
    /// Checks the history against each consistency model of the run, unless the options name one. The worst report counts.
    pub(super) fn check(&self, history: &History, options: &Options) -> CheckReport {
        let check = |name: &String| match levels::parse(name) {
            Ok(model) => checker::check(history, &Options { model: Some(model), ..options.clone() }),
            Err(why) => {
                let empty = CheckReport {
                    verdict: Verdict::Valid,
                    problems: Vec::new(),
                    results: Vec::new(),
                    elapsed: Duration::ZERO,
                };
                with_doubt(
                    empty,
                    "maelstrom",
                    format!("the run asks for {name}: {why}; choose one with --level"),
                )
            }
        };
        let badness =
            |report: &CheckReport| (!report.verdict.anomalies().is_empty(), !report.verdict.is_valid());
        let reports = self.models.iter().filter(|_| options.model.is_none()).map(check);
        let report = reports.max_by_key(badness).unwrap_or_else(|| checker::check(history, options));
        if !report.verdict.is_valid() {
            return report;
        }
        let mut failed = self.failed_checkers().unwrap_or_default();
        // Maelstrom has judged another model.
        failed.retain(|checker| checker != "workload" || options.model.is_none());
        if failed.is_empty() {
            return report;
        }
        let failed = failed.join(", ");
        with_doubt(
            report,
            "maelstrom",
            format!("every answer is right, but Maelstrom rejected the run; see {failed} in results.edn"),
        )
    }

    /// Returns the checkers of Maelstrom that rejected the run. Some judge more than answers, such as the availability.
    fn failed_checkers(&self) -> Option<Vec<String>> {
        Some(OwnVerdict::in_folder(&self.folder)?.failed_checkers)
    }
}

/// Returns the text with the options of the run to which a history belongs.
fn options_of(history: &Path) -> Option<String> {
    let history = history.canonicalize().ok()?;
    let name = history.file_name()?.to_str()?;
    let folder = history.parent().filter(|_| name.starts_with("history.") || name == "jepsen.log")?;
    let mut options = Vec::new();
    for file in WITH_OPTIONS.iter().filter_map(|name| File::open(folder.join(name)).ok()) {
        file.take(HEAD_BYTES).read_to_end(&mut options).ok()?;
    }
    Some(String::from_utf8_lossy(&options).into_owned())
}

/// Returns whether the history belongs to a run of Jepsen's bank test that allows negative balances.
pub(super) fn allows_debt(history: &Path) -> bool {
    let options = options_of(history).unwrap_or_default();
    values(&options, "negative-balances?").next().is_some_and(|words| words == ["true"])
}

/// Returns the run to which a history belongs: `store/WORKLOAD/TIME/history.edn`, or a copy of that folder.
pub(super) fn run_of(history: &Path) -> Option<MaelstromRun> {
    let options = options_of(history)?;
    let history = history.canonicalize().ok()?;
    let folder = history.parent()?;
    let known = |name: &str| WORKLOADS.into_iter().find(|known| *known == name);
    let of_folder = |folder: &Path| known(folder.file_name()?.to_str()?);
    let of_store = folder.parent().and_then(of_folder);
    // Jepsen names its folders after the store, which may be Kafka.
    let is_maelstrom = folder.join("node-logs").is_dir()
        || options.contains("maelstrom")
        || history.ends_with("history.edn") && of_store.is_some_and(|workload| workload != "kafka");
    let named = values(&options, "workload").find_map(|values| known(values.first()?));
    let workload = named.or(of_store).or_else(|| of_folder(folder)).filter(|_| is_maelstrom)?;
    let models = values(&options, "consistency-models").next().filter(|_| workload.starts_with("txn-"));
    Some(MaelstromRun { workload, models: models.unwrap_or_default(), folder: folder.to_owned() })
}

/// Returns the words after each mention of an option: `--name a,b`, `:name :a`, or `:name [:a :b]`.
fn values(text: &str, name: &str) -> impl Iterator<Item = Vec<String>> {
    let in_word = |letter: char| letter.is_ascii_alphanumeric() || letter == '-';
    text.split(name).skip(1).filter_map(move |rest| {
        let (before, rest) = rest.split_at(rest.find(in_word)?);
        let ends = |letter: char| {
            if before.contains(['[', '(']) {
                matches!(letter, ']' | ')')
            } else {
                !in_word(letter) && letter != ','
            }
        };
        let words = rest.split(ends).next()?.split(|letter| !in_word(letter));
        Some(words.filter(|word| !word.is_empty()).map(str::to_owned).collect())
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn run_is_checked_against_its_models_and_its_results() {
        let dir = tempfile::tempdir().unwrap();
        let txn = |process: u8, asked: &str, answered: &str| {
            format!(
                "{{:process {process} :type :invoke :f :txn :value [{asked}]}} {{:process {process} :type :ok :f :txn :value [{answered}]}}"
            )
        };
        let stale = txn(0, "[:append 1 1]", "[:append 1 1]")
            + &txn(1, "[:r 1 nil]", "[:r 1 []]")
            + &txn(2, "[:r 1 nil]", "[:r 1 [1]]");
        let (_, history) = checker::history::import::file::read_plain(stale.as_bytes(), dir.path()).unwrap();
        let verdict = |models: &[&str]| {
            let models = models.iter().map(|model| (*model).to_owned()).collect();
            let run = MaelstromRun { workload: "txn-list-append", models, folder: dir.path().to_owned() };
            run.check(&history, &Options::default()).verdict.name()
        };
        assert_eq!(verdict(&[]), "anomaly");
        assert_eq!(verdict(&["serializable"]), "valid");
        assert_eq!(verdict(&["strict-serializable", "serializable"]), "anomaly");
        assert_eq!(verdict(&["serializable", "eventual"]), "unknown");
        fs::write(dir.path().join("results.edn"), "{:availability {:valid? false} :valid? false}").unwrap();
        assert_eq!(verdict(&["serializable"]), "unknown");
    }

    #[test]
    fn log_tells_whether_a_bank_allows_debt() {
        let dir = tempfile::tempdir().unwrap();
        let log = dir.path().join("jepsen.log");
        for (rest, allows) in [(" true}", true), ("\n true,\n :a 1}", true), (" false, :a true}", false)] {
            fs::write(&log, format!("{{:negative-balances?{rest}")).unwrap();
            assert_eq!(allows_debt(&log), allows, "{rest}");
        }
    }

    #[test]
    fn folder_tells_the_workload_and_the_models() {
        let run = |folder: &str, file: &str, text: &[u8]| {
            let dir = tempfile::tempdir().unwrap();
            let folder = dir.path().join(folder);
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join(file), text).unwrap();
            fs::write(folder.join("history.edn"), "").unwrap();
            run_of(&folder.join("history.edn"))
                .map(|run| format!("{} {}", run.workload, run.models.join("+")))
        };
        let log = b"maelstrom.db\n{:consistency-models\n (:read-committed :causal),\n :workload :txn-rw-register,\n :rate 5}";
        assert_eq!(run("copy", "jepsen.log", log).as_deref(), Some("txn-rw-register read-committed+causal"));
        let binary = b"\xe3\x14--consistency-models\xe3\x0eread-committed\xe3\t--nemesis";
        let stored = run("store/txn-list-append/20240501T120000", "test.jepsen", binary);
        assert_eq!(stored.as_deref(), Some("txn-list-append read-committed"));
        assert_eq!(run("store/g-set/20240501T120000", "results.edn", b"").as_deref(), Some("g-set "));
        assert_eq!(run("store/etcd/20240501T120000", "jepsen.log", b":workload :kafka"), None);
    }
}
