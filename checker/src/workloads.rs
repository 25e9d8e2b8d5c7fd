//! The workloads that histories can have.

/// A workload: its operations and their guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Workload {
    /// Its name, as in [`Header::scenario`](crate::history::Header::scenario).
    pub name: &'static str,
    /// Its functions and its guarantee, in one line.
    pub meaning: &'static str,
}

/// The guarantee by which a history is judged. Several names may have the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Spec {
    Register,
    Append,
    RwRegister,
    MultiRegister,
    Set,
    Members,
    Counter,
    LinearizableCounter,
    Queue,
    TotalQueue,
    FifoQueue,
    UnorderedQueue,
    Stack,
    Mutex,
    TryLock,
    Log,
    Strings,
    Bank,
    LongFork,
    UniqueIds,
    G2,
    Kafka,
    Kv,
    Txn,
    Watch,
    Lease,
    Lock,
    LockUnfenced,
    Election,
    Api,
    GSet,
    GCounter,
    Echo,
    VersionedRegister,
    EtagRegister,
    ConditionalLog,
    /// No check knows the name.
    Unknown,
}

impl Spec {
    pub(crate) fn named(name: &str) -> Spec {
        SPECS.iter().find(|(known, ..)| *known == name).map_or(Spec::Unknown, |(_, spec, _)| *spec)
    }

    /// Returns whether its transactions are judged at a level of consistency.
    pub(crate) fn has_levels(self) -> bool {
        matches!(self, Spec::Append | Spec::Txn | Spec::RwRegister)
    }

    pub(crate) fn has_quorum_levels(self) -> bool {
        matches!(self, Spec::Register | Spec::Set | Spec::GSet)
    }

    pub(crate) fn is_counter(self) -> bool {
        matches!(self, Spec::Counter | Spec::LinearizableCounter | Spec::GCounter)
    }

    pub(crate) fn is_conditional(self) -> bool {
        matches!(self, Spec::VersionedRegister | Spec::EtagRegister | Spec::ConditionalLog)
    }

    pub(crate) fn is_queue(self) -> bool {
        matches!(self, Spec::Queue | Spec::TotalQueue | Spec::FifoQueue | Spec::UnorderedQueue)
    }
}

/// Returns whether a history of this workload can be judged if the store is restored from a backup.
pub fn can_be_restored(name: &str) -> bool {
    matches!(Spec::named(name), Spec::Register | Spec::Set | Spec::GSet | Spec::Append | Spec::RwRegister)
}

/// A bank whose balances may fall below zero.
pub const BANK_WITH_DEBT: &str = "bank-with-debt";

/// The level of transactions that a bank may promise too.
pub(crate) const STRICT_SERIALIZABLE: &str = "strict-serializable";

#[rustfmt::skip]
const SPECS: &[(&str, Spec, &str)] = &[
    ("register", Spec::Register, "read, write, cas and delete of registers, or get and put: linearizable"),
    ("append", Spec::Append, "transactions of reads and appends on lists: the level of --level"),
    ("list-append", Spec::Append, "the same as append"),
    ("rw-register", Spec::RwRegister, "transactions of reads and writes on registers: the level of --level"),
    ("multi-register", Spec::MultiRegister, "reads and writes of several registers at once: linearizable"),
    ("set", Spec::Set, "add and read of whole sets: nothing is lost, and reads agree"),
    ("members", Spec::Members, "add, remove and contains of single elements, and reads of all: linearizable"),
    ("counter", Spec::Counter, "add and read: reads are sums that additions explain"),
    ("linearizable-counter", Spec::LinearizableCounter, "add and read: linearizable"),
    ("queue", Spec::Queue, "enqueue, dequeue and drain: what goes in comes out, once"),
    ("total-queue", Spec::TotalQueue, "as queue, and an element may be delivered again"),
    ("fifo-queue", Spec::FifoQueue, "enqueue, dequeue and drain: linearizable, the oldest first"),
    ("unordered-queue", Spec::UnorderedQueue, "enqueue, dequeue and drain: linearizable, in any order"),
    ("stack", Spec::Stack, "push and pop: linearizable, the newest first"),
    ("mutex", Spec::Mutex, "acquire and release: one holder at a time"),
    ("try-lock", Spec::TryLock, "as mutex, with a new holder in each acquire: refusals are right too"),
    ("log", Spec::Log, "append and read by offset: linearizable"),
    ("strings", Spec::Strings, "get, put and append of text: linearizable"),
    ("bank", Spec::Bank, "transfer and read of all accounts: the total stays"),
    ("long-fork", Spec::LongFork, "reads of several registers that are written once: no long fork"),
    ("unique-ids", Spec::UniqueIds, "generate: no id is given twice"),
    ("g2", Spec::G2, "insert of one of two rows that exclude each other: one of them fails"),
    ("kafka", Spec::Kafka, "send and poll of logs with offsets: no message is lost, doubled or passed over"),
    ("kv", Spec::Kv, "range, put, delete and txn on a store with revisions, as assay run records them"),
    ("txn", Spec::Txn, "transactions on registers with revisions, as assay run records them"),
    ("watch", Spec::Watch, "watches, as assay run records them"),
    ("lease", Spec::Lease, "leases, as assay run records them"),
    ("lock", Spec::Lock, "fenced locks, as assay run records them"),
    ("lock-unfenced", Spec::LockUnfenced, "locks without fencing tokens, as assay run records them"),
    ("election", Spec::Election, "elections, as assay run records them"),
    ("api", Spec::Api, "sessions on keys and leases of their own, as assay run records them"),
    ("comments", Spec::Set, "write of elements and read of all: as set"),
    ("g-set", Spec::GSet, "add and read of whole sets: reads may lag, and the final ones lack nothing"),
    ("broadcast", Spec::GSet, "the same as g-set"),
    ("g-counter", Spec::GCounter, "add and read: reads may lag, and the final ones are the sum"),
    ("pn-counter", Spec::GCounter, "the same as g-counter"),
    ("echo", Spec::Echo, "echo: each answer repeats its request"),
    (BANK_WITH_DEBT, Spec::Bank, "as bank, and a balance may be negative"),
    ("versioned-register", Spec::VersionedRegister, "read, and write and delete at a version that counts the writes: linearizable"),
    ("etag-register", Spec::EtagRegister, "as versioned-register, with any versions that answers tell"),
    ("conditional-log", Spec::ConditionalLog, "as log, with append at an expected length"),
];

/// The first 37 workloads, those of other tools first. [`names`] also has the later ones.
pub const ALL: [Workload; 37] = {
    let mut all = [Workload { name: "", meaning: "" }; 37];
    let mut at = 0;
    while at < all.len() {
        all[at] = Workload { name: SPECS[at].0, meaning: SPECS[at].2 };
        at += 1;
    }
    all
};

/// The workloads of `assay run` that are judged as one of [`ALL`] with another name.
pub(crate) const ALIASES: [(&str, &str); 5] = [
    ("lin-kv", "register"),
    ("txn-list-append", "append"),
    ("txn-rw-register", "rw-register"),
    ("roles", "set"),
    ("idempotency", "g-set"),
];

/// Returns [`ALL`] and the workloads that its fixed length leaves out.
pub fn all() -> impl Iterator<Item = Workload> {
    SPECS.iter().map(|&(name, _, meaning)| Workload { name, meaning })
}

/// Returns the names of all workloads, for a message.
pub fn names() -> String {
    Vec::from_iter(all().map(|workload| workload.name)).join(", ")
}

/// Returns whether there is a workload with this name, here or in `assay run`.
pub fn is_known(name: &str) -> bool {
    Spec::named(name) != Spec::Unknown || ALIASES.iter().any(|(alias, _)| *alias == name)
}
