//! Explains each consistency level, with a small history that violates it.

use std::fmt::Write as _;

/// A step of an example: function, key, and the value written or read, in EDN.
type Step = (&'static str, &'static str, &'static str);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum When {
    InTurn,
    Together,
}

#[derive(Clone, Copy, Debug)]
struct ExampleTxn {
    process: u32,
    steps: &'static [Step],
    aborts: bool,
}

/// The description of a consistency level.
#[derive(Clone, Copy, Debug)]
pub struct Example {
    /// The level's name.
    pub level: &'static str,
    /// Its guarantee.
    pub means: &'static str,
    /// The violating history, in words.
    pub broken: &'static str,
    when: When,
    txns: &'static [ExampleTxn],
}

const fn txn(process: u32, steps: &'static [Step]) -> ExampleTxn {
    ExampleTxn { process, steps, aborts: false }
}

const STALE: &[ExampleTxn] = &[txn(0, &[("append", "x", "1")]), txn(1, &[("r", "x", "[]")])];
const STALE_OF_OWN: &[ExampleTxn] = &[txn(0, &[("append", "x", "1")]), txn(0, &[("r", "x", "[]")])];
const LOST_UPDATE: &[ExampleTxn] = &[
    txn(0, &[("append", "x", "1")]),
    txn(1, &[("r", "x", "[1]"), ("append", "x", "2")]),
    txn(2, &[("r", "x", "[1]"), ("append", "x", "3")]),
];
const WRITE_SKEW: &[ExampleTxn] =
    &[txn(0, &[("r", "y", "[]"), ("append", "x", "1")]), txn(1, &[("r", "x", "[]"), ("append", "y", "1")])];
const HALF_SEEN: &[ExampleTxn] =
    &[txn(0, &[("append", "x", "1"), ("append", "y", "1")]), txn(1, &[("r", "x", "[1]"), ("r", "y", "[]")])];

/// The first 25 levels, from strong to weak; [`of`] also knows later ones.
/// `linearizable` is strict serializability of single operations.
pub const ALL: [Example; 25] = [
    Example {
        level: "strict-serializable",
        means: "Transactions appear to happen one at a time, each between its call and its answer.",
        broken: "T1 appends 1 to x and is answered; then T2 begins and finds x empty. It must see what was answered before.",
        when: When::InTurn,
        txns: STALE,
    },
    Example {
        level: "strong-session-serializable",
        means: "Transactions appear to happen one at a time, in an order that keeps that of each process.",
        broken: "A process appends 1 to x, and then finds x empty. It must see what it did itself.",
        when: When::InTurn,
        txns: STALE_OF_OWN,
    },
    Example {
        level: "strong-snapshot-isolation",
        means: "Snapshot isolation, and a snapshot holds all that was answered before the transaction began.",
        broken: "T1 appends 1 to x and is answered; then T2 begins and finds x empty. Its snapshot is too old.",
        when: When::InTurn,
        txns: STALE,
    },
    Example {
        level: "strong-read-committed",
        means: "Read committed, in an order of transactions that real time agrees with.",
        broken: "T1 reads 1 in x and is answered; then T2 begins and appends that 1. T1 saw what came later.",
        when: When::InTurn,
        txns: &[txn(0, &[("r", "x", "[1]")]), txn(1, &[("append", "x", "1")])],
    },
    Example {
        level: "strong-read-uncommitted",
        means: "Writes of transactions do not interleave, in an order that real time agrees with.",
        broken: "T1 appends 1 to x and is answered; then T2 begins and appends 2; x ends as [2 1]. T2 came later.",
        when: When::InTurn,
        txns: &[
            txn(0, &[("append", "x", "1")]),
            txn(1, &[("append", "x", "2")]),
            txn(2, &[("r", "x", "[2 1]")]),
        ],
    },
    Example {
        level: "strong-session-snapshot-isolation",
        means: "Snapshot isolation, and a snapshot holds all that its process did before.",
        broken: "A process appends 1 to x, and then finds x empty. Its snapshot is older than its own write.",
        when: When::InTurn,
        txns: STALE_OF_OWN,
    },
    Example {
        level: "strong-session-causal",
        means: "A transaction that sees a write sees all that its writer had seen, and all that a process saw or did is a cause \
                of all that it does later. `causal` is another name of this level.",
        broken: "A process appends to x and then to y; another one sees the append to y, and then finds x empty.",
        when: When::InTurn,
        txns: &[
            txn(0, &[("append", "x", "1")]),
            txn(0, &[("append", "y", "1")]),
            txn(1, &[("r", "y", "[1]")]),
            txn(1, &[("r", "x", "[]")]),
        ],
    },
    Example {
        level: "strong-session-read-atomic",
        means: "Read atomic, and a transaction sees what its process wrote before.",
        broken: "A process appends 1 to x, and then finds x empty.",
        when: When::InTurn,
        txns: STALE_OF_OWN,
    },
    Example {
        level: "strong-session-monotonic-atomic-view",
        means: "Monotonic atomic view, in an order of transactions that keeps that of each process.",
        broken: "A process writes 1 to x, and then 2 to x and y. T3 reads 2 in y, and then still 1 in x.",
        when: When::InTurn,
        txns: &[
            txn(0, &[("w", "x", "1")]),
            txn(0, &[("w", "x", "2"), ("w", "y", "2")]),
            txn(1, &[("r", "y", "2"), ("r", "x", "1")]),
        ],
    },
    Example {
        level: "strong-session-read-committed",
        means: "Read committed, in an order of transactions that keeps that of each process.",
        broken: "A process reads 1 in x, and appends that 1 only later.",
        when: When::InTurn,
        txns: &[txn(0, &[("r", "x", "[1]")]), txn(0, &[("append", "x", "1")])],
    },
    Example {
        level: "strong-session-read-uncommitted",
        means: "Writes of transactions do not interleave, in an order that keeps that of each process.",
        broken: "A process appends 1 to x and then 2; x ends as [2 1].",
        when: When::InTurn,
        txns: &[
            txn(0, &[("append", "x", "1")]),
            txn(0, &[("append", "x", "2")]),
            txn(1, &[("r", "x", "[2 1]")]),
        ],
    },
    Example {
        level: "linearizable",
        means: "Operations on one object appear to happen one at a time, each between its call and its answer: \
                strict-serializable, for single operations.",
        broken: "A write of 1 is answered, then one of 2; then a read begins and finds 1. The read is stale.",
        when: When::InTurn,
        txns: &[txn(0, &[("w", "x", "1")]), txn(0, &[("w", "x", "2")]), txn(1, &[("r", "x", "1")])],
    },
    Example {
        level: "serializable",
        means: "Transactions appear to happen one at a time, in some order that real time need not agree with.",
        broken: "T1 finds y empty and appends to x; T2 finds x empty and appends to y (write skew). The second, whichever it \
                 was, must have seen the first.",
        when: When::Together,
        txns: WRITE_SKEW,
    },
    Example {
        level: "snapshot-isolation",
        means: "A transaction reads from one snapshot, and of two that overlap and write the same key only one commits.",
        broken: "T2 and T3 both read [1] in x and append to it (lost update). Only one of them may commit.",
        when: When::Together,
        txns: LOST_UPDATE,
    },
    Example {
        level: "parallel-snapshot-isolation",
        means: "As snapshot isolation, but two readers may see two independent writes in different orders.",
        broken: "T2 and T3 both read [1] in x and append to it (lost update).",
        when: When::Together,
        txns: LOST_UPDATE,
    },
    Example {
        level: "repeatable-read",
        means: "What a transaction read does not change before it ends: no cycle of dependencies through single keys.",
        broken: "T1 finds y empty and appends to x; T2 finds x empty and appends to y. Each missed what the other wrote.",
        when: When::Together,
        txns: WRITE_SKEW,
    },
    Example {
        level: "prefix",
        means: "A transaction sees what some prefix of one common order of commits made.",
        broken: "T3 sees T1's write and not T2's; T4 sees T2's and not T1's (long fork). No common order has both prefixes.",
        when: When::Together,
        txns: &[
            txn(0, &[("append", "x", "1")]),
            txn(1, &[("append", "y", "1")]),
            txn(2, &[("r", "x", "[1]"), ("r", "y", "[]")]),
            txn(3, &[("r", "x", "[]"), ("r", "y", "[1]")]),
        ],
    },
    Example {
        level: "causal-cerone",
        means: "A transaction that sees a write sees all that its writer had seen. The order within a process does not count.",
        broken: "T1 appends to x; T2 sees that and appends to y; T3 sees the append to y, and finds x empty: an effect without \
                 its cause.",
        when: When::Together,
        txns: &[
            txn(0, &[("append", "x", "1")]),
            txn(1, &[("r", "x", "[1]"), ("append", "y", "1")]),
            txn(2, &[("r", "y", "[1]"), ("r", "x", "[]")]),
        ],
    },
    Example {
        level: "read-atomic",
        means: "All writes of a transaction become visible together.",
        broken: "T1 appends to x and y; T2 sees the append to x, and finds y empty (fractured read).",
        when: When::Together,
        txns: HALF_SEEN,
    },
    Example {
        level: "monotonic-atomic-view",
        means: "Once a transaction has seen a write of another, it sees all writes of that one from then on.",
        broken: "T1 appends to x and y; T2 sees the append to x, and then finds y empty.",
        when: When::Together,
        txns: HALF_SEEN,
    },
    Example {
        level: "consistent-view",
        means: "What a transaction reads fits together: no cycle of dependencies with one anti-dependency in it (PL-2+).",
        broken: "T1 appends to x and y; T2 sees the append to x, and finds y empty (read skew).",
        when: When::Together,
        txns: HALF_SEEN,
    },
    Example {
        level: "update-atomic",
        means: "Read atomic, and of two transactions that read one version of a key and write it only one commits.",
        broken: "T2 and T3 both read [1] in x and append to it. One of the updates is lost.",
        when: When::Together,
        txns: LOST_UPDATE,
    },
    Example {
        level: "cursor-stability",
        means: "What a transaction read and then writes was not written by others in between.",
        broken: "T2 and T3 both read [1] in x and append to it. One of the updates is lost.",
        when: When::Together,
        txns: LOST_UPDATE,
    },
    Example {
        level: "read-committed",
        means: "Only what was committed is read, and only as it was at the end of its transaction.",
        broken: "T1 appends 1 to x and aborts; T2 reads 1 in x (G1a).",
        when: When::Together,
        txns: &[
            ExampleTxn { process: 0, steps: &[("append", "x", "1")], aborts: true },
            txn(1, &[("r", "x", "[1]")]),
        ],
    },
    Example {
        level: "read-uncommitted",
        means: "Writes of transactions do not interleave: one order of transactions agrees with the writes of all keys.",
        broken: "T1 and T2 both append to x and y; x ends as [1 2] and y as [2 1] (G0). The keys disagree on which came last.",
        when: When::Together,
        txns: &[
            txn(0, &[("append", "x", "1"), ("append", "y", "1")]),
            txn(1, &[("append", "x", "2"), ("append", "y", "2")]),
            txn(2, &[("r", "x", "[1 2]"), ("r", "y", "[2 1]")]),
        ],
    },
];

const PER_KEY: Example = Example {
    level: super::levels::PER_KEY,
    means: "Serializable, and each key on its own is linearizable: no read is stale. Writes of different keys may appear in \
            another order than they happened, even those of one process.",
    broken: "T1 appends 1 to x and is answered; then T2 begins and finds x empty. It uses the same key, so it must follow T1.",
    when: When::InTurn,
    txns: STALE,
};

/// Returns the examples of all levels, from strong to weak.
pub fn all() -> impl Iterator<Item = &'static Example> {
    ALL.iter().take(1).chain([&PER_KEY]).chain(ALL.iter().skip(1))
}

/// Returns the example of a level.
pub fn of(level: &str) -> Option<&'static Example> {
    all().find(|example| Some(example.level) == super::levels::named(level))
}

impl Example {
    /// Returns the history that violates the level, in EDN with one event per line.
    pub fn history(&self) -> String {
        let mut out = String::new();
        let mut event = |kind: &str, txn: &ExampleTxn| {
            let step = |(f, key, value): &Step| {
                let value = if kind == "ok" || *f != "r" { value } else { "nil" };
                format!("[:{f} :{key} {value}]")
            };
            let steps: Vec<String> = txn.steps.iter().map(step).collect();
            let (process, steps) = (txn.process, steps.join(" "));
            // Writing to a string cannot fail.
            let _ = writeln!(out, "{{:process {process}, :type :{kind}, :f :txn, :value [{steps}]}}");
        };
        let end = |txn: &ExampleTxn| if txn.aborts { "fail" } else { "ok" };
        match self.when {
            When::InTurn => self.txns.iter().for_each(|txn| {
                event("invoke", txn);
                event(end(txn), txn);
            }),
            When::Together => {
                self.txns.iter().for_each(|txn| event("invoke", txn));
                self.txns.iter().for_each(|txn| event(end(txn), txn));
            }
        }
        out
    }
}
