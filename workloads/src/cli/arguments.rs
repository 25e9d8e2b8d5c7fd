//! Takes secrets out of the arguments of this process, which every user of the machine can read.

use std::env;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::process::Command;

/// Learns the secrets of the environment and of the arguments. If the arguments have one, the program executes itself again
/// with references in their place. Returns the arguments as the user typed them.
pub(super) fn with_secrets_hidden(args: Vec<OsString>) -> Vec<OsString> {
    secrets::learn_environment();
    let words: Vec<String> = args.iter().map(|word| word.to_string_lossy().into_owned()).collect();
    secrets::learn_files(&words);
    // A word that stays may be no UTF-8.
    let replaced = |new: &[String]| -> Vec<OsString> {
        let all = args.iter().zip(&words).zip(new);
        all.map(|((arg, word), new)| if new == word { arg.clone() } else { new.into() }).collect()
    };
    let concealed = secrets::conceal(&words);
    if concealed != words
        && env::args_os().eq(args.iter().cloned())
        && let Ok(program) = env::current_exe()
    {
        let mut again = Command::new(program);
        secrets::hand_over(again.arg0(&args[0]).args(&replaced(&concealed)[1..]), &concealed);
        // It returns only on an error, and the command works all the same.
        let _ = again.exec();
    }
    replaced(&words.iter().map(|word| secrets::restore_handed_over(word)).collect::<Vec<_>>())
}
