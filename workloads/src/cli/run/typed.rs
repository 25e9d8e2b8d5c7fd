//! The command line as the user typed it.

use crate::cli::folder_store;
use run::failure::Failure;

/// The words that repeat this command with a seed, and into a new folder.
pub(super) fn with_seed(subcommand: &str, seed: u64) -> Result<Vec<String>, Failure> {
    let text = |word: std::ffi::OsString| {
        word.into_string()
            .map_err(|word| Failure::Usage(format!("{} is not UTF-8; rename it", word.display())))
    };
    let args: Vec<_> = std::env::args_os().collect();
    let words = folder_store::added_again(&args)
        .unwrap_or(args)
        .into_iter()
        .skip(1)
        .skip_while(|word| word == subcommand);
    let words: Vec<String> = words.map(text).collect::<Result<_, _>>()?;
    Ok([vec![subcommand.into(), "--seed".into(), seed.to_string()], without(&words, &["--seed", "--out"])]
        .concat())
}

/// The words without these flags and their values.
fn without(words: &[String], flags: &[&str]) -> Vec<String> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_and_arguments_of_programs_are_no_flags() {
        let typed: Vec<_> =
            "--env A=--out --out=x -v --seed 7 -- --out x".split(' ').map(String::from).collect();
        assert_eq!(without(&typed, &["--seed", "--out"]).join(" "), "--env A=--out -v -- --out x");
    }
}
