//! `assay init`: writes a system file with a small example.

use super::{Failure, print, stores};
use crate::{catalogue::Entry, words::quote};
use std::{
    fs::OpenOptions,
    io::Write,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
};

/// Arguments of `assay init`.
#[derive(Debug, clap::Args)]
pub(super) struct InitArgs {
    /// The system file to write. The programs of its example are written beside it.
    #[arg(default_value = "store.toml")]
    file: PathBuf,
    /// The store that the file describes; `example` is a small server in Python.
    #[arg(long, alias = "system", value_name = "NAME", default_value = "example", ignore_case = true, value_parser = stores::names(&["example", "assay", "etcd"]))]
    store: String,
    /// Write an example with a guarantee and a workload of its own: the model of a versioned register.
    #[arg(long, conflicts_with = "store")]
    model: bool,
    /// The language of the example's adapter, or with --model of its model.
    #[arg(long, value_enum, ignore_case = true, default_value = "python")]
    language: Language,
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

const PYTHON_MODEL: [(&str, &str); 2] =
    [("model.py", include_str!("../../adapters/model/model.py")), ("assay_model.py", program::MODEL_LIBRARY)];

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

impl InitArgs {
    fn compiled(&self) -> Option<Compiled> {
        match self.language {
            Language::Python => None,
            Language::Go => Some(if self.model { GO_MODEL } else { GO }),
            Language::Rust => Some(if self.model { RUST_MODEL } else { RUST }),
        }
    }

    /// The text of the system file, and the names and texts of the files beside it.
    fn texts(&self) -> (String, Vec<(&'static str, &'static str)>) {
        if let Some(store) = Entry::named(&self.store) {
            return (store.files[0].1.to_owned(), store.files[1..].to_vec());
        }
        let text = match self.store.to_ascii_lowercase().as_str() {
            "etcd" => program::TEMPLATE_ETCD,
            "assay" => program::TEMPLATE_ASSAY,
            _ => program::TEMPLATE,
        };
        let programs = program::TEMPLATE_PROGRAMS.into_iter();
        if self.model {
            let store = MODEL_STORE.into_iter().chain(programs.filter(|(name, _)| *name == "maelstrom.py"));
            return match self.compiled() {
                Some(model) => {
                    (MODEL_SYSTEM_FILE.replace("model.py", model.program), store.chain(model.files).collect())
                }
                None => (MODEL_SYSTEM_FILE.to_owned(), store.chain(PYTHON_MODEL).collect()),
            };
        }
        let Some(compiled) = self.compiled() else { return (text.to_owned(), programs.collect()) };
        let line = |line: &str| match line.starts_with("adapter = ") {
            true => format!("adapter = \"exec {}\"\n", compiled.program),
            false => format!("{line}\n"),
        };
        let server = programs.filter(|(name, _)| *name == "server.py");
        (text.lines().map(line).collect(), server.chain(compiled.files).collect())
    }
}

pub(super) fn init(args: &InitArgs) -> Result<u8, Failure> {
    if args.language != Language::Python && !args.store.eq_ignore_ascii_case("example") {
        return Err(Failure::Usage(
            "--language is for the example; the adapter of --store is in Python".into(),
        ));
    }
    let folder = args.file.parent().unwrap_or(Path::new(""));
    let (text, programs) = args.texts();
    let mut files = vec![(args.file.clone(), text.as_str())];
    files.extend(programs.into_iter().map(|(name, text)| (folder.join(name), text)));
    // Several system files in one folder share the programs.
    files.retain(|(path, text)| {
        *path == args.file || !std::fs::read(path).is_ok_and(|found| found == text.as_bytes())
    });
    let failed = |path: &Path, why: &dyn std::fmt::Display| {
        Failure::Usage(format!("{}: {why}; name a file in another folder", path.display()))
    };
    if let Some((path, _)) = files.iter().find(|(path, _)| path.symlink_metadata().is_ok()) {
        return Err(failed(path, &"the file exists, and is not overwritten"));
    }
    std::fs::create_dir_all(folder).map_err(|error| failed(folder, &error))?;
    for (path, text) in &files {
        let mode = if text.starts_with("#!") { 0o777 } else { 0o666 };
        let created = OpenOptions::new().write(true).create_new(true).mode(mode).open(path);
        let written = created.and_then(|mut file| file.write_all(text.as_bytes()));
        written.map_err(|error| failed(path, &error))?;
    }
    let names: Vec<String> = files.iter().map(|(path, _)| path.display().to_string()).collect();
    let file = quote(&args.file.display().to_string());
    let build = match args.compiled() {
        None => String::new(),
        Some(Compiled { build, .. }) if folder.as_os_str().is_empty() => format!("build: {build}\n"),
        Some(Compiled { build, .. }) => {
            format!("build: (cd {} && {build})\n", quote(&folder.display().to_string()))
        }
    };
    print(&format!("written: {}\n{build}try: assay run --system-file {file}\n", names.join(", ")))?;
    if args.model {
        print(&format!("with a bug: assay run --system-file {file} --env BUG=yes\n"))?;
    }
    Ok(0)
}
