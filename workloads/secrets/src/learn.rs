//! The sources of secrets beside the command line.

use crate::command::{free_texts, scenario_texts};
use crate::known::{KNOWN, Known, is_weak};
use crate::recognise::{self, in_options, is_secret_by_name, is_secret_by_shape, named_in_file, paths_in};
use crate::reference;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// Begins the line with which a script hands a variable to the later ones.
pub const EXPORT: &str = "assay-export ";

/// Scripts and adapters inherit the environment, so a store may repeat any secret in it.
pub fn learn_environment() {
    checker::history::recorder::mask_with(crate::mask_json);
    for (name, value) in std::env::vars_os().filter(|(name, _)| name != reference::HANDED_OVER) {
        // These two are no passwords, despite their names.
        if name != "PWD" && name != "OLDPWD" {
            learn_variable(&name.to_string_lossy(), &value.to_string_lossy());
        }
    }
    reference::take_over();
}

/// Learns the value if the name is that of a secret, and else the secrets within it.
pub fn learn_variable(name: &str, value: &str) {
    let known = &mut KNOWN.write();
    if is_secret_by_name(name, value) {
        known.add_name(name);
        known.add(value);
    }
    in_options(value).into_iter().for_each(|part| add_option(known, &value[part]));
}

/// Declares a value that the user lists among others, as in `[vary]`, to be no secret, however it looks. A password stays one.
pub fn learn_setting(name: &str, value: &str) {
    if !recognise::is_name_of_password(name) {
        KNOWN.write().add_setting(name, value);
    }
}

/// Learns the secrets that a script has exported in this output. Returns whether one is new.
pub fn learn_exports(output: &str) -> bool {
    let before = KNOWN.read().count();
    for (name, value) in output.lines().filter_map(|line| line.strip_prefix(EXPORT)?.split_once('=')) {
        learn_variable(name, value);
        if is_secret_by_shape(value) {
            KNOWN.write().add(value);
        }
    }
    KNOWN.read().count() > before
}

/// Learns the secrets in the files that describe the store and the steps of a command, and in the files that those name.
pub fn learn_files(words: &[String]) {
    static SEEN: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());
    let mut paths = Vec::new();
    for text in free_texts(words, &["system-file", "compose-file", "program", "adapter", "scenario"]) {
        paths.push(PathBuf::from(text));
        paths.extend(paths_in(text, Path::new(".")));
    }
    recognise::read_files(paths, &mut SEEN.lock(), &mut learn_file);
    scenario_texts(words).for_each(|text| learn_file(Path::new("scenario.toml"), text));
}

fn learn_file(path: &Path, text: &str) {
    for secret in named_in_file(path, text) {
        let secret = secret.trim_matches(['"', '\'', ',', ';']);
        // In prose and in settings such as `auth = "scram"`, a plain word follows the name by chance.
        let is_prose = secret.chars().all(|letter| letter.is_lowercase() || " .-".contains(letter));
        if !is_weak(secret) && (!is_prose || is_assigned_password(text, secret)) {
            add_option(&mut KNOWN.write(), secret);
        }
    }
}

/// Whether a line has only the name of a password and this value.
fn is_assigned_password(text: &str, value: &str) -> bool {
    text.lines().filter_map(|line| line.split_once(value)).any(|(before, _)| {
        let name = before.trim_matches([' ', '\t', '-', '=', ':', '"', '\'']);
        !name.contains(' ') && recognise::is_name_of_password(name)
    })
}

/// The value of an option may run on into the next options of a list.
pub(crate) fn add_option(known: &mut Known, value: &str) {
    known.add(value);
    known.add(value.split(['&', ',', ';']).next().unwrap_or_default());
}
