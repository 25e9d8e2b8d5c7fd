//! Turns a finding into a page and an archive for the maintainers of the store.

mod archive;
mod escapes;
mod forms;
mod page;
mod secrets;

use crate::{
    catalogue::Entry,
    cluster::faults::PlanFile,
    report::{Anomaly, Results, TESTED},
};
use program::SystemFile;
use secrets::Secrets;
use std::{
    fs, io,
    path::{Path, PathBuf},
};

const PAGE: &str = "finding.md";
const ARCHIVE: &str = "finding.tar.gz";
/// The folder within the archive.
const FOLDER: &str = "finding";

pub(crate) struct Finding<'a> {
    pub(crate) run: &'a Path,
    pub(crate) results: &'a Results,
    pub(crate) plan: &'a PlanFile,
    pub(crate) workload: &'a str,
    pub(crate) anomaly: &'a Anomaly,
    /// A sentence about the replays that showed it again.
    pub(crate) frequency: &'a str,
}

impl Finding<'_> {
    /// Returns the two files, which are in the run's folder.
    pub(crate) fn write(&self) -> io::Result<[PathBuf; 2]> {
        let text = |word: std::ffi::OsString| word.to_string_lossy().into_owned();
        let variables = std::env::vars_os().map(|(name, value)| (text(name), text(value)));
        let mut secrets = Secrets::gather(&self.plan.header.args, variables);
        secrets.add_files(self.tested_files().map(PathBuf::from).collect());
        let [page, archive] = [PAGE, ARCHIVE].map(|name| self.run.join(name));
        fs::write(&page, page::render(self, &secrets))?;
        archive::write(self, &secrets, &archive)?;
        Ok([page, archive])
    }

    fn flag(&self, name: &str) -> Option<&str> {
        self.plan.header.args.windows(2).find(|pair| pair[0] == name).map(|pair| pair[1].as_str())
    }

    fn ready_store(&self) -> Option<&'static Entry> {
        Entry::named(self.flag("--store")?)
    }

    /// The system file has its full path here, while the run's flags may be relative to another folder.
    fn tested_files(&self) -> impl Iterator<Item = &Path> {
        let lists =
            self.results.notes.iter().filter_map(|note| note.strip_prefix(TESTED)?.strip_prefix("files: "));
        lists.flat_map(|list| list.split("), ")).filter_map(|file| Some(Path::new(file.rsplit_once(" (")?.0)))
    }

    fn promise(&self) -> Option<String> {
        let own = || {
            let named = Path::new(self.flag("--system-file")?);
            let tested = self.tested_files().find(|file| file.file_name() == named.file_name());
            SystemFile::read(tested.unwrap_or(named)).ok()
        };
        self.ready_store().map(Entry::system_file).or_else(own)?.claim
    }
}
