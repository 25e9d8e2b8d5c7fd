//! `assay init`: writes a system file with a small example.

mod compose;
mod workflow;

use clap::ValueEnum as _;
use compose::Plan;
use external::SystemFile;
use report::shell::quote;
use run::failure::Failure;
use run::output::print;
use run::ready_stores::{Entry, STORES};
use run::request::stores;
use std::fmt::Display;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;
use workflow::Workflow;

/// Arguments of `assay init`.
#[derive(Debug, clap::Args)]
pub(super) struct InitArgs {
    /// The system file to write. The programs of its example are written beside it; files that you changed are kept.
    /// In a folder with a compose file, it describes the services of that file.
    #[arg(default_value = "store.toml")]
    file: PathBuf,
    /// The store that the file describes; `example` is a small server in Python.
    #[arg(long, value_name = "NAME", default_value = "example", ignore_case = true, value_parser = stores::names(&["example", "assay", "etcd"]))]
    store: String,
    /// The services of the compose file that are the store, separated by commas [default: those that Assay recognises].
    #[arg(long, value_name = "SERVICES", value_delimiter = ',', conflicts_with_all = ["model", "tests", "language"])]
    nodes_from: Vec<String>,
    /// Write an example with a guarantee and a workload of its own: the model of a versioned register.
    #[arg(long, conflicts_with = "store")]
    model: bool,
    /// Write an example whose test breaks the cluster and uses its own client, for pytest, `go test` or `cargo test`.
    #[arg(long, conflicts_with_all = ["store", "model"])]
    tests: bool,
    /// The language of the example's adapter, or with --model of its model, or with --tests of its test.
    #[arg(long, value_enum, ignore_case = true, default_value = "python")]
    language: Language,
    /// Also write a workflow for GitHub, which searches on each pull request and each night. If the system file exists, write only that.
    #[arg(long, conflicts_with_all = ["tests", "skill"])]
    ci: bool,
    /// Write no system file, but a skill for coding agents into this folder, such as .agents/skills. It teaches them to deepen a search.
    #[arg(long, value_name = "FOLDER", conflicts_with_all = ["file", "store", "nodes_from", "model", "tests", "language"])]
    skill: Option<PathBuf>,
}

#[derive(Clone, Copy, Debug, PartialEq, clap::ValueEnum)]
enum Language {
    Python,
    Go,
    Rust,
}

/// An adapter or a model that is compiled.
struct Compiled {
    files: [(&'static str, &'static str); 3],
    build: &'static str,
    /// The built program, relative to the system file.
    program: &'static str,
}

const GO: Compiled = Compiled {
    files: [
        ("adapter.go", include_str!("../../adapters/go/adapter.go")),
        ("maelstrom.go", include_str!("../../adapters/go/maelstrom.go")),
        ("go.mod", include_str!("../../adapters/go/go.mod")),
    ],
    build: "go build -o adapter",
    program: "./adapter",
};

const RUST: Compiled = Compiled {
    files: [
        ("adapter.rs", include_str!("../../adapters/rust/adapter.rs")),
        ("maelstrom.rs", include_str!("../../adapters/rust/maelstrom.rs")),
        // Cargo publishes no folder that holds a `Cargo.toml`.
        ("Cargo.toml", include_str!("../../adapters/rust/Cargo.toml.in")),
    ],
    build: "cargo build --release --target-dir target",
    program: "target/release/adapter",
};

const MODEL_SYSTEM_FILE: &str = include_str!("../../adapters/model/store.toml");

const MODEL_STORE: [(&str, &str); 2] = [
    ("server.py", include_str!("../../adapters/model/server.py")),
    ("adapter.py", include_str!("../../adapters/model/adapter.py")),
];

const PYTHON_MODEL: [(&str, &str); 2] = [
    ("model.py", include_str!("../../adapters/model/model.py")),
    ("assay_model.py", external::MODEL_LIBRARY),
];

const GO_MODEL: Compiled = Compiled {
    files: [
        ("model.go", include_str!("../../adapters/model/model.go")),
        ("assay_model.go", include_str!("../../adapters/model/assay_model.go")),
        ("go.mod", include_str!("../../adapters/model/go.mod")),
    ],
    build: "go build -o model",
    program: "./model",
};

const RUST_MODEL: Compiled = Compiled {
    files: [
        ("model.rs", include_str!("../../adapters/model/model.rs")),
        ("assay_model.rs", include_str!("../../adapters/model/assay_model.rs")),
        ("Cargo.toml", include_str!("../../adapters/model/Cargo.toml.in")),
    ],
    build: RUST.build,
    program: "target/release/model",
};

const TESTED_SYSTEM_FILE: &str = include_str!("../../adapters/tests/store.toml");
const TESTED_SERVER: (&str, &str) = ("server.py", include_str!("../../adapters/tests/server.py"));
/// The source of the Go module, as a file of the example's own package.
static GO_CLUSTER: LazyLock<String> = LazyLock::new(|| {
    include_str!("../../packages/go/cluster.go")
        .replace("Package assay", "Package store")
        .replace("package assay", "package store")
});

impl Language {
    /// The files of an example test, and the command that runs it.
    fn test(self) -> (Vec<(&'static str, &'static str)>, &'static str) {
        macro_rules! file {
            ($name:literal $(, $ending:literal)?) => {
                ($name, include_str!(concat!("../../adapters/tests/", $name $(, $ending)?)))
            };
        }
        match self {
            Language::Python => (vec![file!("test_store.py"), file!("assay_cluster.py")], "pytest"),
            Language::Go => {
                (vec![file!("store_test.go"), ("assay_cluster.go", &GO_CLUSTER), file!("go.mod")], "go test")
            }
            Language::Rust => (
                vec![file!("store_test.rs"), file!("assay_cluster.rs"), file!("Cargo.toml", ".in")],
                "cargo test",
            ),
        }
    }
}

/// The choices that decide which files are written.
#[derive(Clone, Copy)]
struct Example<'a> {
    store: &'a str,
    model: bool,
    tests: bool,
    language: Language,
}

impl Example<'_> {
    fn all() -> Vec<Example<'static>> {
        let stores = STORES.iter().map(|store| store.name).chain(["assay", "etcd"]);
        let mut all: Vec<_> = stores
            .map(|store| Example { store, model: false, tests: false, language: Language::Python })
            .collect();
        for &language in Language::value_variants() {
            let kinds = [(false, false), (true, false), (false, true)];
            all.extend(kinds.map(|(model, tests)| Example { store: "example", model, tests, language }));
        }
        all
    }

    fn compiled(self) -> Option<Compiled> {
        match self.language {
            Language::Python => None,
            Language::Go => Some(if self.model { GO_MODEL } else { GO }),
            Language::Rust => Some(if self.model { RUST_MODEL } else { RUST }),
        }
    }

    /// The text of the system file, and the names and texts of the files beside it.
    fn texts(self) -> (String, Vec<(&'static str, &'static str)>) {
        if let Some(store) = Entry::named(self.store) {
            let text = store.files[0].1;
            let is_used = |name: &str| !is_confirmation(name) || text.contains(name);
            return (
                text.to_owned(),
                store.files[1..].iter().copied().filter(|(name, _)| is_used(name)).collect(),
            );
        }
        if self.tests {
            return (TESTED_SYSTEM_FILE.to_owned(), [vec![TESTED_SERVER], self.language.test().0].concat());
        }
        let mut programs = match self.store.to_ascii_lowercase().as_str() {
            "etcd" => return (external::TEMPLATE_ETCD.to_owned(), templates(&["etcd.py", "maelstrom.py"])),
            "assay" => {
                return (external::TEMPLATE_ASSAY.to_owned(), templates(&["etcd.py", "maelstrom.py"]));
            }
            _ if self.model => [MODEL_STORE.to_vec(), templates(&["maelstrom.py"])].concat(),
            _ => templates(&["server.py"]),
        };
        let text = match self.compiled() {
            Some(model) if self.model => {
                programs.extend(model.files);
                MODEL_SYSTEM_FILE.replace("model.py", model.program)
            }
            None if self.model => {
                programs.extend(PYTHON_MODEL);
                MODEL_SYSTEM_FILE.to_owned()
            }
            Some(adapter) => {
                programs.extend(adapter.files);
                external::TEMPLATE.replace("python3 adapter.py", adapter.program)
            }
            None => {
                programs.extend(templates(&["adapter.py", "maelstrom.py"]));
                external::TEMPLATE.to_owned()
            }
        };
        (text, programs)
    }

    /// Explains a file beside the system file.
    fn purpose(self, name: &str) -> &'static str {
        match name.split_once('.').map_or(name, |(stem, _)| stem) {
            "server" if self.store.eq_ignore_ascii_case("example") => {
                "an example server; replace it with your own"
            }
            "adapter" | "etcd" => "the adapter: it passes Assay's requests on to a server",
            "maelstrom" => "the library with which adapters and programs talk to Assay",
            "model" => "the model: it generates the requests, and says which answers are right",
            "assay_model" => "the library for models",
            "test_store" | "store_test" => "the test: it kills a node, and records what its client sees",
            "assay_cluster" => "the library with which a test drives a cluster",
            _ if name.ends_with(".scenario.toml") => "the steps that show a finding in this store",
            "activities" => "further requests for this store, and its state",
            "go" | "Cargo" | "manifest" => "the manifest for the build",
            _ => "helps to build, start or query this store",
        }
    }
}

/// Whether a file of a ready store serves to show a known bug without Assay.
fn is_confirmation(name: &str) -> bool {
    name.starts_with("confirm") || name.ends_with("cluster.py") || name == "torn-multi.sh"
}

fn templates(names: &[&str]) -> Vec<(&'static str, &'static str)> {
    external::TEMPLATE_PROGRAMS.into_iter().filter(|(name, _)| names.contains(name)).collect()
}

/// The existing content at the path of a file.
#[derive(Clone, Copy, PartialEq)]
enum Found {
    Nothing,
    Same,
    /// A file that `assay init` writes for another example. Replacing it loses no work.
    OtherExample,
    UsersOwn,
}

impl Found {
    fn at(path: &Path, text: &str) -> Found {
        let Ok(metadata) = path.symlink_metadata() else { return Found::Nothing };
        // Reading a pipe or a device would not end.
        let found = if path.is_file() { fs::read_to_string(path).unwrap_or_default() } else { String::new() };
        let writes_it = |example: Example<'_>| {
            let (system_file, programs) = example.texts();
            found == system_file || programs.iter().any(|(_, program)| found == *program)
        };
        if found == text {
            Found::Same
        } else if metadata.is_file() && Example::all().into_iter().any(writes_it) {
            Found::OtherExample
        } else {
            Found::UsersOwn
        }
    }
}

struct File<'a> {
    path: PathBuf,
    text: &'a str,
    purpose: &'static str,
    found: Found,
}

impl<'a> File<'a> {
    fn new(path: PathBuf, text: &'a str, purpose: &'static str) -> File<'a> {
        File { found: Found::at(&path, text), path, text, purpose }
    }

    /// Writes the file unless it is there already, and returns the word for what happened.
    fn write(&self) -> io::Result<&'static str> {
        let action = match self.found {
            Found::Same => return Ok("unchanged:"),
            Found::UsersOwn => return Ok("kept:"),
            Found::Nothing => "written:",
            Found::OtherExample => {
                fs::remove_file(&self.path)?;
                "replaced:"
            }
        };
        let mode = if self.text.starts_with("#!") { 0o777 } else { 0o666 };
        let mut file = OpenOptions::new().write(true).create_new(true).mode(mode).open(&self.path)?;
        file.write_all(self.text.as_bytes())?;
        Ok(action)
    }
}

fn unusable(path: &Path, why: &dyn Display) -> Failure {
    Failure::Usage(format!(
        "{}: {why}; name a file in another folder, as in `assay init new/store.toml`",
        path.display()
    ))
}

/// Another example is replaced only as a whole: a file of the user, or another system file, may need its programs.
fn refuse_mixed_examples(files: &[File<'_>]) -> Result<(), Failure> {
    let is_whole =
        files[0].found == Found::OtherExample && files.iter().all(|file| file.found != Found::UsersOwn);
    match files.iter().find(|file| file.found == Found::OtherExample) {
        Some(file) if !is_whole => {
            Err(unusable(&file.path, &"it belongs to another example, which your files here may need"))
        }
        _ => Ok(()),
    }
}

/// A skill is a folder of its own name, with a `SKILL.md` that begins with these fields (agentskills.io/specification).
fn write_skill(skills: &Path) -> Result<u8, Failure> {
    const TEXT: &str = concat!(
        "---\nname: assay\n",
        "description: Find bugs in a database or a replicated store with Assay. Use it to test a store under faults, to reach code ",
        "that its tests never ran, or to confirm a finding.\n---\n\n",
        "To follow a link to NAME.md, run `assay manual NAME`.\n\n",
        include_str!("../../adapters/skill"),
    );
    let folder = skills.join("assay");
    let file =
        File::new(folder.join("SKILL.md"), TEXT, "the skill: search, add an activity, and search again");
    let action = fs::create_dir_all(&folder).and_then(|()| file.write()).map_err(|error| {
        Failure::Usage(format!("--skill: {}: {error}; name another folder", file.path.display()))
    })?;
    print(&format!("{action:10} {}  {}\n", file.path.display(), file.purpose))?;
    Ok(0)
}

pub(super) fn init(args: &InitArgs) -> Result<u8, Failure> {
    if let Some(folder) = &args.skill {
        return write_skill(folder);
    }
    if args.language != Language::Python && !args.store.eq_ignore_ascii_case("example") {
        return Err(Failure::Usage(
            "--language is for the example; the adapter of --store is in Python".into(),
        ));
    }
    if args.file.is_dir() {
        let file = quote(&args.file.join("store.toml").display().to_string());
        return Err(Failure::Usage(format!(
            "{} is a folder; name a file, as in `assay init {file}`",
            args.file.display()
        )));
    }
    let example =
        Example { store: &args.store, model: args.model, tests: args.tests, language: args.language };
    let folder = args.file.parent().unwrap_or(Path::new(""));
    let is_plain = example.store == "example"
        && !example.model
        && example.compiled().is_none()
        && args.nodes_from.is_empty();
    let mut output = String::new();
    let workflow = args
        .ci
        .then(|| Workflow::of(&args.file, example.compiled().map(|compiled| compiled.build)))
        .transpose()?;
    if !(args.ci && is_plain && args.file.exists()) {
        let Plan { text, programs, advice } = compose::plan(folder, example, &args.nodes_from)?;
        let purpose = "the system file: how the servers start, and which faults they must survive";
        let mut files = vec![File::new(args.file.clone(), &text, purpose)];
        files.extend(
            programs
                .into_iter()
                .map(|(name, text)| File::new(folder.join(name), text, example.purpose(name))),
        );
        refuse_mixed_examples(&files)?;
        output += &write_all(&files)?;
        if files[0].found != Found::UsersOwn {
            output += &advice;
        }
    }
    if let Some(Workflow { path, text, advice }) = workflow {
        output += &write_all(&[File::new(
            path,
            &text,
            "the gate: a search on each pull request, and a longer one each night",
        )])?;
        output += &advice;
    }
    output += &next_steps(example, &args.file);
    print(&output)?;
    Ok(0)
}

/// Returns a line for each file.
fn write_all(files: &[File<'_>]) -> Result<String, Failure> {
    let width = files.iter().map(|file| file.path.as_os_str().len()).max().unwrap_or_default();
    let mut output = String::new();
    for file in files {
        let folder = file.path.parent().unwrap_or(Path::new(""));
        fs::create_dir_all(folder).map_err(|error| unusable(folder, &error))?;
        let action = file.write().map_err(|error| unusable(&file.path, &error))?;
        output += &format!("{action:10} {:width$}  {}\n", file.path.display().to_string(), file.purpose);
    }
    if files.iter().any(|file| file.found == Found::UsersOwn) {
        output += "The kept files differ from the example. To get the example's, delete them and repeat this command.\n";
    }
    Ok(output)
}

fn next_steps(example: Example<'_>, system_file: &Path) -> String {
    let folder = system_file.parent().unwrap_or(Path::new(""));
    if example.tests {
        let test = example.language.test().1;
        let enter = format!("cd {}; ", quote(&folder.display().to_string()));
        let enter = if folder.as_os_str().is_empty() { "" } else { &enter };
        return format!("next: ({enter}{test})\nwith a bug: ({enter}BUG=yes {test})\n");
    }
    let mut steps = match example.compiled() {
        None => String::new(),
        Some(Compiled { build, .. }) if folder.as_os_str().is_empty() => format!("build: {build}\n"),
        Some(Compiled { build, .. }) => {
            format!("build: (cd {} && {build})\n", quote(&folder.display().to_string()))
        }
    };
    let store = format!("--system-file {}", quote(&system_file.display().to_string()));
    // The check of adapters knows only the built-in workloads, and the adapters of ready stores have passed it.
    let has_own_adapter = !example.model
        && Entry::named(example.store).is_none()
        && !SystemFile::read(system_file).is_ok_and(|file| file.has_driver());
    let first = if has_own_adapter { "check-adapter" } else { "run" };
    steps += &format!("next: assay {first} {store}\nthen: assay search {store}\n");
    if example.model {
        steps += &format!("with a bug: assay run {store} --env BUG=yes\n");
    }
    steps
}

#[cfg(test)]
mod tests {
    use super::*;
    use run::setup::promise::BASIC;

    #[test]
    fn examples_promise_what_assay_would_assume() {
        let examples = Example::all().into_iter().filter(|example| Entry::named(example.store).is_none());
        for text in examples.map(|example| example.texts().0).chain([external::TEMPLATE_COMPOSE.to_owned()]) {
            let file: toml::Table = toml::from_str(&text).unwrap();
            let basic = toml::Value::from(BASIC.split(',').collect::<Vec<_>>());
            assert!(file.get("faults").is_none_or(|faults| *faults == basic), "{text}");
            assert!(!file.contains_key("promises"), "{text}");
        }
    }
}
