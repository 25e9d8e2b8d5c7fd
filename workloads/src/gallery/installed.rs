//! Checks that this machine has the servers that cases need.

use super::case::Case;
use cluster::System;
use run::failure::Failure;
use run::ready_stores::Entry;
use std::path::Path;

/// Checks that `root` has every release that the cases need.
pub(crate) fn check_releases(root: &Path, cases: &[Case], with_controls: bool) -> Result<(), Failure> {
    for case in cases {
        for variant in case.affected.iter().chain(with_controls.then_some(&case.control)) {
            let version = System::Etcd { dir: root.join(&variant.release) }.version();
            version.map_err(|error| Failure::Usage(format!("--etcd-root: {error}")))?;
        }
    }
    Ok(())
}

/// The commands that install what the store lacks on this machine: with its defaults, and with the variables of each of
/// these cases.
pub(crate) fn install_commands(store: &Entry, cases: &[Case]) -> Result<Vec<String>, Failure> {
    let failure = |error: external::SystemError| Failure::Unknown(error.to_string());
    let mut commands = Vec::new();
    let variants = cases.iter().flat_map(|case| case.affected.iter().chain([&case.control]));
    for variables in std::iter::once(&Vec::new()).chain(variants.map(|variant| &variant.request.store.env)) {
        let mut file = store.system_file();
        variables.iter().try_for_each(|(name, value)| file.set(name, value)).map_err(failure)?;
        for (_, command) in file.missing() {
            if !commands.contains(&command) {
                commands.push(command);
            }
        }
    }
    Ok(commands)
}
