//! The variables of a supervised run. They are an input like the seed: even their length moves the stack of each program.

use ring::digest::{SHA256, digest};
use std::collections::BTreeMap;
use std::env;
use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt;

/// Programs get the same "random" names in runs side by side, so each run has its own folder for temporary files.
pub(super) const TEMPORARY: &str = "/run/tmp";
/// Variables of a shell, a login, a job or the namespaces. `*` stands for any ending.
const OF_SESSION: &str = "_ SHLVL PWD OLDPWD TERM* COLORTERM COLUMNS LINES LS_COLORS DISPLAY WINDOWID STY GPG_TTY TMUX* SSH_* \
    SUDO_* XDG_SESSION_* DBUS_* GNOME_* KONSOLE_* KITTY_* VSCODE_* INVOCATION_ID JOURNAL_STREAM GITHUB_* RUNNER_* CI_* \
    ASSAY_NETNS ASSAY_OUTER_PID ASSAY_GROUPS";

pub(super) fn variables() -> BTreeMap<OsString, OsString> {
    let is_of_session = |name: &str| {
        OF_SESSION
            .split(' ')
            .any(|pattern| pattern.strip_suffix('*').map_or(pattern == name, |start| name.starts_with(start)))
    };
    let mut all: BTreeMap<_, _> =
        env::vars_os().filter(|(name, _)| !is_of_session(&name.to_string_lossy())).collect();
    // Each level of namespaces has appended the same folders.
    let mut folders = Vec::new();
    for folder in env::split_paths(&env::var_os("PATH").unwrap_or_default()) {
        if !folders.contains(&folder) {
            folders.push(folder);
        }
    }
    all.extend(env::join_paths(folders).map(|path| ("PATH".into(), path)));
    // The first run must not leave a cache that the second one reads.
    all.insert("PYTHONDONTWRITEBYTECODE".into(), "1".into());
    all.insert("TMPDIR".into(), TEMPORARY.into());
    all
}

/// One byte shows most changes, and does not give away a secret.
pub(super) fn checksums(variables: &BTreeMap<OsString, OsString>) -> BTreeMap<String, u8> {
    let checksum = |value: &OsString| digest(&SHA256, value.as_bytes()).as_ref()[0];
    variables.iter().map(|(name, value)| (name.to_string_lossy().into_owned(), checksum(value))).collect()
}
