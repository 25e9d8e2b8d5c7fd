//! The known bugs of etcd, and the runs that find them.

use super::sign::Sign;

/// A known bug of etcd.
#[derive(Debug)]
pub(super) struct Bug {
    /// Number of the issue in etcd's repository.
    pub(super) issue: u32,
    /// Short description.
    pub(super) what: &'static str,
    /// Releases with the bug.
    pub(super) releases: &'static [&'static str],
    /// The control run, which must find nothing.
    pub(super) control: Control,
    /// Kinds of anomaly that show this bug, if the same run also finds other bugs of these releases. If empty, any
    /// anomaly counts.
    pub(super) shown_by: &'static [&'static str],
    /// A fact that the anomaly must have too, if other bugs of these releases cause the same kinds.
    pub(super) sign: Option<Sign>,
    /// Arguments of `assay run` for the load: workload, rate, concurrency, number of nodes.
    pub(super) load: &'static [&'static str],
    /// Further arguments: faults, settings, time.
    pub(super) args: &'static [&'static str],
}

/// A run similar to those that find the bug, in which nothing may be found.
#[derive(Debug)]
pub(super) struct Control {
    /// A release without the bug.
    pub(super) release: &'static str,
    /// Additional arguments of the control run, if no release has the fix.
    pub(super) args: &'static [&'static str],
}

const fn mended_in(release: &'static str) -> Control {
    Control { release, args: &[] }
}

/// Bugs that the controls have too and that runs meet by chance, too rarely for a search: the issue, and the panic message.
pub(super) const RARE_CRASHES: &[(u32, Sign)] =
    &[(18055, Sign::Logged("panic: failed to open snapshot backend"))];

/// The load of every run with watches: as many writes as three members on two CPU cores can handle.
const WATCHES: &[&str] = &["--workload", "watch", "--rate", "2400", "--concurrency", "90"];

/// All known bugs, ordered by the time to find them. The first releases of all entries cover every release used.
pub(super) const BUGS: &[Bug] = &[
    Bug {
        issue: 18667,
        what: "a failed transaction took effect on some members",
        releases: &["3.5.16", "3.5.30", "3.5.1", "3.5.0", "3.4.23"],
        control: Control { release: "3.5.30", args: &["--txn-revisions", "read-only"] },
        shown_by: &[],
        sign: None,
        load: &["--workload", "kv", "--txn-revisions", "any"],
        args: &["--faults", "none", "--time-limit", "8s"],
    },
    Bug {
        issue: 15220,
        what: "progress of a watch is told before its events",
        releases: &["3.5.0", "3.5.1", "3.4.23"],
        control: mended_in("3.5.30"),
        shown_by: &["watch-bookmark-broken"],
        sign: None,
        load: &["--workload", "watch"],
        args: &["--faults", "none", "--time-limit", "10s"],
    },
    Bug {
        issue: 22376,
        what: "a key deleted and put again at one revision is lost by a compaction",
        releases: &["3.5.16", "3.5.30"],
        control: Control { release: "3.5.1", args: &[] },
        shown_by: &["crash"],
        sign: Some(Sign::Logged("range failed to find revision pair")),
        load: &["--workload", "kv", "--txn-rewrites", "any"],
        args: &["--faults", "none", "--time-limit", "10s"],
    },
    Bug {
        issue: 14110,
        what: "a client that gives up on a transaction ends the server",
        releases: &["3.5.1", "3.5.0"],
        control: mended_in("3.5.30"),
        shown_by: &["crash"],
        sign: Some(Sign::Logged("unexpected error during txn")),
        load: &["--workload", "txn,append", "--rate", "600", "--concurrency", "30", "--impatient", "10ms"],
        args: &["--faults", "none", "--time-limit", "10s"],
    },
    Bug {
        issue: 20693,
        what: "a watch from revision -1 makes others lose events",
        releases: &["3.5.16"],
        control: mended_in("3.5.30"),
        shown_by: &["watch-gap", "watch-missed"],
        sign: None,
        load: &["--workload", "watch", "--concurrency", "30"],
        args: &["--faults", "none", "--time-limit", "10s"],
    },
    Bug {
        issue: 14370,
        what: "one member: an acknowledged write is lost",
        releases: &["3.5.0", "3.5.1"],
        control: mended_in("3.4.23"),
        shown_by: &[],
        sign: None,
        load: &["--workload", "register,set", "--nodes", "1"],
        args: &["--faults", "syscall-slow-write-kill", "--time-limit", "25s"],
    },
    Bug {
        issue: 14685,
        what: "a crash in a defragmentation applies entries twice",
        releases: &["3.5.0", "3.5.1"],
        control: mended_in("3.4.23"),
        shown_by: &[],
        sign: None,
        load: &["--workload", "register,set", "--rate", "1000", "--concurrency", "30"],
        args: &["--faults", "kill-in-defrag", "--time-limit", "30s"],
    },
    Bug {
        issue: 11651,
        what: "a restarted member drops writes that others apply",
        releases: &["3.4.7"],
        control: mended_in("3.4.23"),
        shown_by: &["permissions-differ"],
        sign: None,
        // The fewer writes, the more often a change of users is the last entry that a member has saved before it ends.
        load: &["--workload", "register", "--auth", "--rate", "50"],
        args: &["--faults", "kill-one", "--fault-time", "1s", "--time-limit", "20s"],
    },
    Bug {
        issue: 18089,
        what: "a watch misses a deletion at the compacted revision",
        releases: &["3.4.23", "3.5.1", "3.5.0"],
        control: mended_in("3.5.30"),
        shown_by: &["watch-gap", "watch-missed"],
        sign: Some(Sign::SkippedCompactedDeletion),
        // Compactions follow after a number of operations, so a busy machine must reach the rate.
        load: &["--workload", "watch", "--rate", "30"],
        args: &["--faults", "none", "--time-limit", "20s"],
    },
    Bug {
        issue: 20221,
        what: "a watch of the future gets old events",
        releases: &["3.5.16"],
        control: mended_in("3.5.30"),
        shown_by: &["watch-not-asked-for"],
        sign: None,
        load: &["--workload", "watch", "--concurrency", "30"],
        args: &[
            "--faults",
            "partition-one",
            "--fault-time",
            "2s",
            "--settings",
            "snapshot-count=50,catch-up=50",
            "--time-limit",
            "20s",
        ],
    },
    Bug {
        issue: 17780,
        what: "a crash in a compaction makes the revision fall",
        releases: &["3.4.23", "3.5.1", "3.5.0"],
        control: mended_in("3.5.30"),
        shown_by: &["lost-revision", "divergence"],
        sign: None,
        load: &["--workload", "kv", "--rate", "25"],
        args: &[
            "--faults",
            "kill-one",
            "--fault-time",
            "1s",
            "--settings",
            "compaction-batch=1,batch-interval=10s",
            "--time-limit",
            "30s",
        ],
    },
    Bug {
        issue: 12535,
        what: "leases with negative ids are lost by a restart",
        releases: &["3.5.1", "3.5.0", "3.4.16"],
        control: mended_in("3.5.30"),
        shown_by: &["lease-outlived"],
        sign: None,
        load: &["--workload", "lease", "--rate", "30", "--concurrency", "60"],
        // No `stop-one`: the control takes 5 s for each stop, and then serves too little of the load for a verdict.
        args: &["--faults", "kill-one", "--fault-time", "1s", "--time-limit", "15s"],
    },
    Bug {
        issue: 19179,
        what: "a crash in a compaction removes a deletion from a watch",
        releases: &["3.5.16"],
        control: mended_in("3.5.30"),
        shown_by: &["watch-gap", "watch-missed"],
        sign: Some(Sign::SkippedCompactedDeletion),
        // With few revisions, the slowed compaction reaches the deletion before the member is killed.
        load: &["--workload", "watch", "--rate", "20"],
        args: &[
            "--faults",
            "kill-one",
            "--fault-time",
            "1s",
            "--settings",
            "compaction-batch=1,batch-interval=10s",
            "--time-limit",
            "20s",
        ],
    },
    Bug {
        issue: 15247,
        what: "a deposed leader revokes leases that were kept alive",
        releases: &["3.5.1", "3.5.0", "3.4.23"],
        control: mended_in("3.5.30"),
        shown_by: &["lease-expired-early"],
        sign: None,
        load: &["--workload", "lease", "--rate", "30", "--concurrency", "60"],
        args: &["--faults", "syscall-stuck-sync", "--fault-time", "5s", "--time-limit", "25s"],
    },
    Bug {
        issue: 20418,
        what: "a deposed leader serves stale reads after a repeated read index",
        releases: &["3.5.16"],
        control: mended_in("3.5.30"),
        shown_by: &["stale-read"],
        sign: None,
        // Requests take seconds during the fault, so the clients are many and patient.
        load: &["--workload", "register", "--rate", "40", "--concurrency", "200", "--deadline", "8s"],
        args: &[
            "--faults",
            "packet-lag-leader",
            "--fault-time",
            "5s",
            "--settings",
            "heartbeat=50ms,election=400ms",
            "--time-limit",
            "45s",
        ],
    },
    Bug {
        issue: 13766,
        what: "a crash under load parts a member's data",
        releases: &["3.5.1", "3.5.0"],
        control: mended_in("3.5.30"),
        shown_by: &["divergence"],
        sign: None,
        load: WATCHES,
        args: &[
            "--faults",
            "kill-all,kill-one",
            "--fault-time",
            "1s",
            "--settings",
            "batch-interval=1ms",
            "--time-limit",
            "40s",
        ],
    },
    Bug {
        issue: 15271,
        what: "a watch goes back in time",
        releases: &["3.4.23"],
        control: mended_in("3.5.30"),
        shown_by: &["watch-not-ordered", "watch-duplicate"],
        sign: None,
        load: WATCHES,
        // Long enough for the member to need a snapshot afterwards, and short enough that watches outlast it without a
        // compaction, which would end them.
        args: &[
            "--faults",
            "partition-one",
            "--fault-time",
            "6s",
            "--settings",
            "snapshot-count=100",
            "--time-limit",
            "60s",
        ],
    },
];
