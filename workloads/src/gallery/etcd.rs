//! The known bugs of etcd as cases.

use super::{
    Case, Subject,
    bugs::{BUGS, Bug},
};
use crate::{cluster::System, failure::Failure};
use std::path::Path;

/// `root` has a folder for each release. Without `all_releases`, a case has only the first affected one.
pub(crate) fn cases(root: &Path, all_releases: bool) -> Vec<Case> {
    let case = |bug: &Bug| {
        let subject = |release: &str, more: &[&str]| {
            let folder = root.join(release).display().to_string();
            let words = [&["--system", "etcd", "--etcd-bin", &folder], bug.load, bug.args, more].concat();
            let words = words.into_iter().map(str::to_owned).collect();
            Subject { release: release.to_owned(), change: more.join(" "), words }
        };
        let releases = if all_releases { bug.releases } else { &bug.releases[..1] };
        Case {
            name: format!("#{}", bug.issue),
            what: bug.what.to_owned(),
            kind: "bug",
            source: format!("https://github.com/etcd-io/etcd/issues/{}", bug.issue),
            affected: releases.iter().map(|release| subject(release, &[])).collect(),
            control: subject(bug.control.release, bug.control.args),
            shown_by: bug.shown_by.iter().map(|kind| (*kind).to_owned()).collect(),
            sign: bug.sign,
        }
    };
    BUGS.iter().map(case).collect()
}

/// Checks that `root` has every release that the cases need.
pub(crate) fn check_releases(root: &Path, cases: &[Case], with_controls: bool) -> Result<(), Failure> {
    for case in cases {
        for subject in case.affected.iter().chain(with_controls.then_some(&case.control)) {
            let version = System::Etcd { dir: root.join(&subject.release) }.version();
            version.map_err(|error| Failure::Usage(format!("--etcd-root: {error}")))?;
        }
    }
    Ok(())
}
