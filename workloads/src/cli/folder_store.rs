//! Takes `./store.toml` for a command that names no store.

use clap::Command;
use clap::error::ErrorKind;
use std::ffi::OsString;
use std::path::Path;
use std::sync::OnceLock;

/// The default of `assay init`.
pub(super) const FILE: &str = "store.toml";
const SUBCOMMANDS: [&str; 5] = ["run", "search", "bench", "events", "check-adapter"];
/// The ids of the arguments that name a store, or a run or suite that has one.
const NAMING: [&str; 10] = [
    "program",
    "store",
    "system_file",
    "compose_file",
    "statefulset",
    "endpoints",
    "url",
    "replay",
    "suite",
    "dir",
];

/// Follows a usage error, which may be about a flag that the user did not type.
pub(super) const REMARK: &str = "the command names no store, so it has --system-file store.toml; for Assay's own server, add --store assay";

/// The index in the arguments of this process at which the flag was added.
static ADDED_AT: OnceLock<usize> = OnceLock::new();

/// The arguments with `--system-file store.toml`; `None` if they need no store or name one, or if there is no such file.
pub(super) fn added_to(args: &[OsString], definition: fn() -> Command) -> Option<Vec<OsString>> {
    // A broken link gets the error of a missing file.
    Path::new(FILE).symlink_metadata().ok()?;
    let at = place_for_file(args, definition)?;
    with_file(args, *ADDED_AT.get_or_init(|| at))
}

/// Repeats that decision, for the command that repeats the run.
pub(super) fn added_again(args: &[OsString]) -> Option<Vec<OsString>> {
    with_file(args, *ADDED_AT.get()?)
}

fn with_file(args: &[OsString], at: usize) -> Option<Vec<OsString>> {
    let (before, after) = args.split_at_checked(at)?;
    Some([before, &["--system-file".into(), FILE.into()], after].concat())
}

fn place_for_file(args: &[OsString], definition: fn() -> Command) -> Option<usize> {
    let matches = match definition().try_get_matches_from(args) {
        // A flag such as --env needs a store.
        Err(error) if error.kind() == ErrorKind::MissingRequiredArgument => {
            definition().ignore_errors(true).try_get_matches_from(args)
        }
        parsed => parsed,
    };
    let matches = matches.ok()?;
    let (at, flags) = match matches.subcommand() {
        Some((name, flags)) => SUBCOMMANDS.contains(&name).then_some((2, flags))?,
        None => (1, &matches),
    };
    let is_named = NAMING.iter().any(|id| flags.try_contains_id(id).unwrap_or(false));
    (!is_named).then_some(at)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn completed(line: &str) -> Option<String> {
        let words: Vec<OsString> = line.split(' ').map(Into::into).collect();
        let at = place_for_file(&words, crate::cli::definition)?;
        Some(with_file(&words, at)?.join(" ".as_ref()).into_string().unwrap())
    }

    #[test]
    fn only_a_command_without_a_store_gets_the_file() {
        for (line, want) in [
            ("assay", "assay --system-file store.toml"),
            ("assay --seed 1", "assay --system-file store.toml --seed 1"),
            ("assay run --env A=1", "assay run --system-file store.toml --env A=1"),
            ("assay search --jobs 1", "assay search --system-file store.toml --jobs 1"),
            ("assay check-adapter", "assay check-adapter --system-file store.toml"),
            ("assay bench --vs etcd", "assay bench --system-file store.toml --vs etcd"),
        ] {
            assert_eq!(completed(line).as_deref(), Some(want));
        }
        for line in [
            "assay --store assay",
            "assay run --bin node",
            "assay run --replay earlier --env A=1",
            "assay search --endpoints http://db:1",
            "assay bench --suite etcd",
            "assay events earlier",
            "assay sim",
            "assay serach",
            "assay run --help",
        ] {
            assert_eq!(completed(line), None, "{line}");
        }
    }
}
