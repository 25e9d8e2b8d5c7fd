use cluster::faults::{Family, Fault};

/// What a round is about. Cells share a round only if they agree in this.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Topic {
    /// Short cells: writes, elections, restarts and catch-ups, and the edges of the faults that cause them.
    Core,
    /// A situation of the user that needs a cluster to itself.
    Alone,
    /// Cells with activities. They compare the state of a quiet store, so they have no load.
    Activities,
    Upgrades,
    Members,
    /// A torn backup shows only if many writes follow one another while it is taken.
    Backups,
    /// Cells with long waits. A load would release the locks of an idle time.
    Quiet,
    Loaded,
    /// A node may stop while its disk is full.
    FullDisk,
    /// The clock faults that only virtual time can give the store.
    Clocks,
    /// Restarts from crash images.
    Images,
    /// A few families of faults at random times. They find the bugs that need no special order of events, but many requests.
    Mixed,
    /// One fault, very short and very often.
    Rapid,
    /// One fault that outlasts the store's leases and timeouts.
    Long,
    /// Slow, cut and abandoned requests, and bursts of large ones.
    Rude,
}

impl Topic {
    pub(crate) const ALL: [Topic; 15] = [
        Topic::Core,
        Topic::Alone,
        Topic::Activities,
        Topic::Upgrades,
        Topic::Members,
        Topic::Backups,
        Topic::Quiet,
        Topic::Loaded,
        Topic::FullDisk,
        Topic::Clocks,
        Topic::Images,
        Topic::Mixed,
        Topic::Rapid,
        Topic::Long,
        Topic::Rude,
    ];

    /// Its name in results and in the ledger, its share, and the cost of its first round in rounds of the core.
    fn row(self) -> (&'static str, f64, f64) {
        match self {
            Topic::Core => ("core", 60.0, 1.0),
            Topic::Alone => ("own", 15.0, 1.0),
            Topic::Activities => ("activities", 25.0, 0.5),
            Topic::Upgrades => ("upgrades", 6.0, 1.0),
            Topic::Members => ("members", 6.0, 1.0),
            Topic::Backups => ("backups", 6.0, 1.0),
            Topic::Quiet => ("idle waits", 6.0, 1.0),
            Topic::Loaded => ("loaded waits", 2.0, 1.0),
            Topic::FullDisk => ("full disk", 2.0, 0.4),
            Topic::Clocks => ("clocks", 8.0, 1.0),
            Topic::Images => ("image", 15.0, 4.0),
            Topic::Mixed => ("mixed", 15.0, 1.0),
            Topic::Rapid => ("rapid", 5.0, 1.0),
            Topic::Long => ("long", 2.0, 1.0),
            Topic::Rude => ("rude", 3.0, 1.0),
        }
    }

    pub(crate) fn name(self) -> &'static str {
        self.row().0
    }

    pub(super) fn share(self) -> f64 {
        self.row().1
    }

    pub(super) fn first_cost(self) -> f64 {
        self.row().2
    }

    /// The family of the cells with this operation; `None` for another fault.
    pub(crate) fn of_operation(fault: Fault) -> Option<Topic> {
        match fault.family() {
            Family::Backup => Some(Topic::Backups),
            Family::Upgrade => Some(Topic::Upgrades),
            Family::Member => Some(Topic::Members),
            _ => None,
        }
    }

    pub(crate) fn is_under_load(self) -> bool {
        matches!(self, Topic::Mixed | Topic::Rapid | Topic::Long | Topic::Rude)
    }

    pub(crate) fn has_cells(self) -> bool {
        !self.is_under_load() && self != Topic::Images
    }

    /// The word for its rounds in results.
    pub(crate) fn kind(self) -> &'static str {
        if self.has_cells() { "cell" } else { self.name() }
    }
}
