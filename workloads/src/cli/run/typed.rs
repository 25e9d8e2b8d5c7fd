//! The command line as the user typed it, for commands that pass it on to rounds or workers.

use crate::cli::Failure;

/// Flags that workers do not get.
pub(super) const OF_COORDINATOR: [&str; 6] =
    ["--on", "--ssh-config", "--context", "--image", "--seed", "--out"];

/// The words after the subcommand.
pub(super) fn flags(subcommand: &str) -> Result<Vec<String>, Failure> {
    let words = std::env::args_os().skip(1).skip_while(|word| word == subcommand);
    words
        .map(|word| {
            word.into_string()
                .map_err(|word| Failure::Usage(format!("{} is not UTF-8; rename it", word.display())))
        })
        .collect()
}

/// The words that repeat a command.
pub(super) fn with_seed(subcommand: &str, flags: &[String], seed: u64) -> Vec<String> {
    [vec![subcommand.into(), "--seed".into(), seed.to_string()], without(flags, &["--seed", "--out"])]
        .concat()
}

/// The words without these flags and their values.
pub(super) fn without(words: &[String], flags: &[&str]) -> Vec<String> {
    let (mut words, mut kept) = (words.iter(), Vec::new());
    while let Some(word) = words.next() {
        match word.split_once('=') {
            _ if word == "--" => kept.extend(std::iter::once(word).chain(&mut words).cloned()),
            Some((flag, _)) if flags.contains(&flag) => {}
            None if flags.contains(&word.as_str()) => drop(words.next()),
            Some(_) | None => kept.push(word.clone()),
        }
    }
    kept
}
