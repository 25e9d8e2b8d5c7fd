//! Measures a case and prints it as a row of a table.

use std::fs;

use cpu_time::ThreadTime;

/// Another tool's figure for the same case.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rival {
    pub name: &'static str,
    /// CPU time in ms; `None` if the tool gave no answer.
    pub ms: Option<f64>,
    /// The reason if it gave no answer.
    pub said: &'static str,
}

/// No other tool's figure is known.
pub(crate) const NONE: Rival = Rival { name: "", ms: None, said: "" };

/// A figure from docs/measurements.md, or a measured one.
pub(crate) const fn took(name: &'static str, ms: f64) -> Rival {
    Rival { name, ms: Some(ms), said: "" }
}

/// A tool that gave no answer within this time.
pub(crate) const fn gave_up(name: &'static str, ms: f64, said: &'static str) -> Rival {
    Rival { name, ms: Some(ms), said }
}

pub(crate) fn head(title: &str) {
    println!("\n## {title}");
    println!("| case | operations | answer | CPU ms | MiB | decided by | rival | rival ms | rival / ours |");
    println!("|---|--:|---|--:|--:|---|---|--:|--:|");
}

/// The result of one case.
pub(crate) struct Answer {
    pub answer: String,
    pub by: String,
}

/// Runs a case and prints its row. The time is this thread's CPU time, so other load does not count. The memory is the
/// maximum growth of the process.
pub(crate) fn line(name: &str, operations: usize, rival: Rival, case: impl FnOnce() -> Answer) -> f64 {
    // At the next large request, the allocator merges the memory freed after generating the history. Trigger that
    // before the measurement.
    drop(std::hint::black_box(vec![1_u8; 64 << 10]));
    let _ = fs::write("/proc/self/clear_refs", "5");
    let (memory, started) = (status("VmRSS"), ThreadTime::now());
    let Answer { answer, by } = case();
    let ms = started.elapsed().as_secs_f64() * 1e3;
    let grown = status("VmHWM").saturating_sub(memory) as f64 / 1024.0;
    let (theirs, ratio) = match rival.ms {
        Some(theirs) => {
            let sign = if rival.said.is_empty() { "" } else { "> " };
            (format!("{sign}{theirs:.3} {}", rival.said), format!("{sign}{:.1}", theirs / ms))
        }
        None => (rival.said.to_owned(), String::new()),
    };
    println!(
        "| {name} | {operations} | {answer} | {ms:.3} | {grown:.1} | {by} | {} | {theirs} | {ratio} |",
        rival.name
    );
    ms
}

/// Returns a field of /proc/self/status in KiB.
fn status(field: &str) -> u64 {
    let text = fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = text.lines().find(|line| line.starts_with(field));
    line.and_then(|line| line.split_whitespace().nth(1)?.parse().ok()).unwrap_or(0)
}
