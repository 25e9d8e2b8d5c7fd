//! Explains the start of a store: what it waits for, and what the logs say if it fails.

use crate::linux::process::last_lines;
use evidence::stack::is_fatal;
use std::fmt;
use std::pin::pin;
use std::time::Duration;
use tokio::sync::watch;

/// Time between two looks at all nodes, for the progress. A usual start ends before the first one.
pub const SURVEY_EVERY: Duration = Duration::from_secs(2);

/// Words that mark an error in a log, the gravest first.
const ERROR_WORDS: [&[&str]; 2] =
    [&["fatal", "panic", "panicked", "critical", "emerg"], &["error", "exception"]];

tokio::task_local! {
    static ACTIVITY: watch::Sender<String>;
}

/// Runs `start`, and calls `show` with each activity that it [reports](report).
pub async fn follow<T>(start: impl Future<Output = T>, show: impl Fn(&str)) -> T {
    let (sender, mut activity) = watch::channel(String::new());
    let mut start = pin!(ACTIVITY.scope(sender, start));
    loop {
        tokio::select! {
            biased;
            outcome = &mut start => return outcome,
            Ok(()) = activity.changed() => show(&activity.borrow_and_update()),
        }
    }
}

/// Sets the current activity of the start that this task [follows](follow), if there is one.
pub fn report(activity: String) {
    let _ = ACTIVITY.try_with(|sender| sender.send_replace(activity));
}

/// Reports the nodes that are not ready, and the reason of the first one.
pub fn report_waiting(nodes: &[(&str, String)]) {
    if let Some((first, why)) = nodes.first() {
        let of = if nodes.len() > 1 { format!("{first}: ") } else { String::new() };
        report(format!("waiting for {} ({of}{why})", names(nodes.iter().map(|(name, _)| *name))));
    }
}

/// A list such as `n1, n2 and n3`.
pub fn names<'a>(names: impl IntoIterator<Item = &'a str>) -> String {
    let names: Vec<&str> = names.into_iter().collect();
    match names.split_last() {
        Some((last, others @ [_, ..])) => format!("{} and {last}", others.join(", ")),
        Some((last, [])) => (*last).to_owned(),
        None => String::new(),
    }
}

/// The end of a log, and its gravest error. A server that keeps trying may print more lines after the cause.
#[derive(Debug)]
pub struct Excerpt {
    /// With its index in [`ERROR_WORDS`].
    error: Option<(usize, String)>,
    end: String,
}

impl Excerpt {
    pub fn of(log: &str) -> Excerpt {
        let of_last_start = log.lines().rev().take_while(|line| !line.starts_with("--- start "));
        let errors = of_last_start.filter_map(|line| Some((error_rank(line)?, last_lines(line))));
        Excerpt { error: errors.min_by_key(|(rank, _)| *rank), end: last_lines(log) }
    }

    pub fn error(&self) -> Option<&str> {
        self.error.as_ref().map(|(_, line)| line.as_str())
    }

    /// Sorts the logs that most likely have the cause first.
    pub fn rank(&self) -> usize {
        self.error.as_ref().map_or(ERROR_WORDS.len(), |(rank, _)| *rank)
    }
}

impl fmt::Display for Excerpt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.error().filter(|error| !self.end.contains(error)) {
            Some(error) => write!(f, "its log has: {error}; it ends: {}", self.end),
            None if self.end.is_empty() => f.write_str("its log is empty"),
            None => write!(f, "its log ends: {}", self.end),
        }
    }
}

/// A word may also end a name, as in `IOException`.
fn error_rank(line: &str) -> Option<usize> {
    if is_fatal(line) {
        return Some(0);
    }
    let line = line.to_lowercase();
    let words: Vec<&str> = line.split(|letter: char| !letter.is_alphanumeric() && letter != '_').collect();
    let is_among = |mark: &&str| words.iter().any(|word| word.ends_with(mark) && !word.contains('_'));
    ERROR_WORDS.iter().position(|marks| marks.iter().any(is_among))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::RefCell;

    #[test]
    fn excerpt_has_the_gravest_error_of_the_last_start() {
        for (log, rank, text) in [
            ("", 2, "its log is empty"),
            (
                "FATAL: old\n--- start 2 of n1\nlog_error=on, 0 errors",
                2,
                "its log ends: log_error=on, 0 errors",
            ),
            ("up\njava.io.IOException: full", 1, "its log ends: up / java.io.IOException: full"),
            (
                "FATAL: no lock\nERROR: again\nb\nc\nd",
                0,
                "its log has: FATAL: no lock; it ends: ERROR: again / b / c / d",
            ),
        ] {
            let excerpt = Excerpt::of(log);
            assert_eq!((excerpt.rank(), excerpt.to_string().as_str()), (rank, text));
        }
    }

    #[tokio::test]
    async fn follower_sees_the_nodes_that_a_start_waits_for() {
        let shown = RefCell::new(Vec::new());
        let start = async {
            report_waiting(&["n1", "n2", "monitor1"].map(|name| (name, "no answer".to_owned())));
            tokio::task::yield_now().await;
        };
        follow(start, |activity| shown.borrow_mut().push(activity.to_owned())).await;
        assert_eq!(shown.into_inner(), ["waiting for n1, n2 and monitor1 (n1: no answer)"]);
    }
}
