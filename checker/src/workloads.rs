//! The workloads that histories can have.

/// A workload: its operations and their guarantee.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Workload {
    /// Its name, as in [`Header::scenario`](crate::history::Header::scenario).
    pub name: &'static str,
    /// Its functions and its guarantee, in one line.
    pub meaning: &'static str,
}

const fn workload(name: &'static str, meaning: &'static str) -> Workload {
    Workload { name, meaning }
}

/// All workloads, those of other tools first.
pub const ALL: [Workload; 37] = [
    workload("register", "read, write, cas and delete of registers, or get and put: linearizable"),
    workload("append", "transactions of reads and appends on lists: the level of --level"),
    workload("list-append", "the same as append"),
    workload("rw-register", "transactions of reads and writes on registers: the level of --level"),
    workload("multi-register", "reads and writes of several registers at once: linearizable"),
    workload("set", "add and read of whole sets: nothing is lost, and reads agree"),
    workload("members", "add, remove and contains of single elements, and reads of all: linearizable"),
    workload("counter", "add and read: reads are sums that additions explain"),
    workload("linearizable-counter", "add and read: linearizable"),
    workload("queue", "enqueue, dequeue and drain: what goes in comes out, once"),
    workload("total-queue", "as queue, and an element may be delivered again"),
    workload("fifo-queue", "enqueue, dequeue and drain: linearizable, the oldest first"),
    workload("unordered-queue", "enqueue, dequeue and drain: linearizable, in any order"),
    workload("stack", "push and pop: linearizable, the newest first"),
    workload("mutex", "acquire and release: one holder at a time"),
    workload("try-lock", "as mutex, with a new holder in each acquire: refusals are right too"),
    workload("log", "append and read by offset: linearizable"),
    workload("strings", "get, put and append of text: linearizable"),
    workload("bank", "transfer and read of all accounts: the total stays"),
    workload("long-fork", "reads of several registers that are written once: no long fork"),
    workload("unique-ids", "generate: no id is given twice"),
    workload("g2", "insert of one of two rows that exclude each other: one of them fails"),
    workload("kafka", "send and poll of logs with offsets: no message is lost, doubled or passed over"),
    workload("kv", "range, put, delete and txn on a store with revisions, as assay run records them"),
    workload("txn", "transactions on registers with revisions, as assay run records them"),
    workload("watch", "watches, as assay run records them"),
    workload("lease", "leases, as assay run records them"),
    workload("lock", "fenced locks, as assay run records them"),
    workload("lock-unfenced", "locks without fencing tokens, as assay run records them"),
    workload("election", "elections, as assay run records them"),
    workload("api", "sessions on keys and leases of their own, as assay run records them"),
    workload("comments", "write of elements and read of all: as set"),
    workload("g-set", "add and read of whole sets: reads may lag, and the final ones lack nothing"),
    workload("broadcast", "the same as g-set"),
    workload("g-counter", "add and read: reads may lag, and the final ones are the sum"),
    workload("pn-counter", "the same as g-counter"),
    workload("echo", "echo: each answer repeats its request"),
];

/// The workloads of `assay run` that are judged as one of [`ALL`] with another name.
pub(crate) const ALIASES: [(&str, &str); 4] = [
    ("lin-kv", "register"),
    ("txn-list-append", "append"),
    ("txn-rw-register", "rw-register"),
    ("roles", "set"),
];

/// Returns the names of all workloads, for a message.
pub fn names() -> String {
    ALL.map(|workload| workload.name).join(", ")
}

/// Returns whether there is a workload with this name, here or in `assay run`.
pub fn is_known(name: &str) -> bool {
    ALL.iter().any(|workload| workload.name == name) || ALIASES.iter().any(|(alias, _)| *alias == name)
}
