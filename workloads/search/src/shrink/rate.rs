//! How often a finding comes again, and how many replays its reader needs to see it.

/// The accepted chance that all replays of a command pass although the bug is still there.
const MISS: f64 = 0.05;
const TRIES_MAX: f64 = 50.0;

/// The end of a command `assay run --replay` that shows a finding which `failures` of `replays` have shown. Empty if one replay suffices, or
/// if none was counted.
pub fn repeat_flag(failures: u32, replays: u32) -> String {
    if failures >= replays {
        return String::new();
    }
    // If no replay has failed, the original run is the one failure.
    let rate =
        if failures == 0 { 1.0 / f64::from(replays + 1) } else { f64::from(failures) / f64::from(replays) };
    format!(" --test-count {}", MISS.log(1.0 - rate).ceil().clamp(2.0, TRIES_MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_finding_gets_more_tries() {
        for (failures, replays, tries) in
            [(0, 0, ""), (3, 3, ""), (2, 3, "3"), (1, 8, "23"), (0, 3, "11"), (0, 99, "50")]
        {
            assert_eq!(repeat_flag(failures, replays).trim_start_matches(" --test-count "), tries);
        }
    }
}
