//! The list of intended differences between the stores.

use super::call::Said;

/// Placeholder in a call for a recently compacted revision.
const COMPACTED: &str = "$compacted";

/// An intended difference. Each part must occur in the corresponding text.
#[derive(Debug)]
struct Exception {
    call: &'static str,
    etcd: &'static str,
    ours: &'static str,
    times: u64,
}

#[derive(Debug)]
pub(crate) struct Exceptions(Vec<Exception>);

impl Exceptions {
    /// Parses `exceptions.txt`. Its columns are release, call, etcd's response, ours, and the reason, separated by
    /// bars. `$compacted` in a call stands for any recently compacted revision.
    pub(crate) fn of(version: &str) -> Exceptions {
        let lines = include_str!("exceptions.txt").lines();
        let lines = lines.filter(|line| !line.trim().is_empty() && !line.starts_with('#'));
        let exception = |line: &'static str| {
            let parts: Vec<&str> = line.split('|').map(str::trim).collect();
            let [release, call, etcd, ours, reason] = parts[..] else { panic!("five parts: {line}") };
            assert!(!reason.is_empty(), "an exception has a reason: {line}");
            let holds = release == "all" || version.contains(&format!("etcd Version: {release}."));
            holds.then_some(Exception { call, etcd, ours, times: 0 })
        };
        Exceptions(lines.filter_map(exception).collect())
    }

    /// Whether the two responses may differ. `compactions` contains the recently compacted revisions.
    pub(crate) fn allow(&mut self, call: &str, etcd: &Said, ours: &Said, compactions: &[i64]) -> bool {
        let (etcd, ours) = (format!("{etcd:?}"), format!("{ours:?}"));
        let is_of_call = |part: &str| {
            if part.contains(COMPACTED) {
                compactions.iter().any(|at| call.contains(&part.replace(COMPACTED, &at.to_string())))
            } else {
                call.contains(part)
            }
        };
        let fits = |exception: &&mut Exception| {
            is_of_call(exception.call) && etcd.contains(exception.etcd) && ours.contains(exception.ours)
        };
        let found = self.0.iter_mut().find(fits);
        found.map(|exception| exception.times += 1).is_some()
    }

    /// How often each exception was used.
    pub(crate) fn used(&self) -> String {
        let used = self.0.iter().filter(|exception| exception.times > 0);
        let used: Vec<String> =
            used.map(|exception| format!("{} {:?}", exception.times, exception.call)).collect();
        if used.is_empty() { "none".into() } else { used.join(", ") }
    }
}
