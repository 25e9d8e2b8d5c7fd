//! `assay init`: writes a system file with a small example.

use super::{Failure, print};
use crate::words::quote;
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
    /// The store that the file describes.
    #[arg(long, value_enum, default_value = "example")]
    system: Template,
}

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
enum Template {
    /// A small server in Python.
    Example,
    /// Three members of etcd.
    Etcd,
    /// Three members of Assay's server.
    Assay,
}

pub(super) fn init(args: &InitArgs) -> Result<u8, Failure> {
    let folder = args.file.parent().unwrap_or(Path::new(""));
    let text = match args.system {
        Template::Example => program::TEMPLATE,
        Template::Etcd => program::TEMPLATE_ETCD,
        Template::Assay => program::TEMPLATE_ASSAY,
    };
    let mut files = vec![(args.file.clone(), text)];
    files.extend(program::TEMPLATE_PROGRAMS.map(|(name, text)| (folder.join(name), text)));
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
    for (path, text) in &files {
        let mode = if text.starts_with("#!") { 0o777 } else { 0o666 };
        let created = OpenOptions::new().write(true).create_new(true).mode(mode).open(path);
        let written = created.and_then(|mut file| file.write_all(text.as_bytes()));
        written.map_err(|error| failed(path, &error))?;
    }
    let names: Vec<String> = files.iter().map(|(path, _)| path.display().to_string()).collect();
    let file = quote(&args.file.display().to_string());
    print(&format!("written: {}\ntry: assay run --system-file {file}\n", names.join(", ")))?;
    Ok(0)
}
