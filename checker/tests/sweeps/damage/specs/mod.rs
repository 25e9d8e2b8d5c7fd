//! The reference and the guarantee of each spec.
mod bank;
mod conditional;
mod counters;
mod echo;
mod etcd;
mod ids;
mod kafka;
mod kv;
mod leases;
mod locks;
mod logs;
mod queues;
mod registers;
mod sessions;
mod sets;
pub(crate) mod transactions;
mod watches;

use super::reference::Guarantee;
use super::subject::{Subject, Variant};
use super::trial::{Trial, trial};

/// Each function takes the name of a spec and a seed.
pub(crate) struct Tests {
    pub trial: fn(&'static str, u64) -> Option<Trial>,
    pub subject: fn(&'static str, u64, Variant) -> Option<Subject>,
}

impl Tests {
    const fn of<R: Guarantee + 'static>() -> Tests {
        Tests { trial: trial::<R>, subject: Subject::new::<R> }
    }
}

pub(crate) const ALL: &[(&str, Tests)] = &[
    ("register", Tests::of::<registers::Register>()),
    ("multi-register", Tests::of::<registers::MultiRegister>()),
    ("long-fork", Tests::of::<registers::LongFork>()),
    ("set", Tests::of::<sets::Set>()),
    ("comments", Tests::of::<sets::Set>()),
    ("members", Tests::of::<sets::Set>()),
    ("counter", Tests::of::<counters::Counter>()),
    ("linearizable-counter", Tests::of::<counters::Counter>()),
    ("queue", Tests::of::<queues::Queue>()),
    ("total-queue", Tests::of::<queues::Queue>()),
    ("fifo-queue", Tests::of::<queues::Queue>()),
    ("unordered-queue", Tests::of::<queues::Queue>()),
    ("stack", Tests::of::<queues::Queue>()),
    ("mutex", Tests::of::<locks::Mutex>()),
    ("try-lock", Tests::of::<locks::TryLock>()),
    ("log", Tests::of::<logs::Log>()),
    ("versioned-register", Tests::of::<conditional::Conditional>()),
    ("etag-register", Tests::of::<conditional::Conditional>()),
    ("conditional-log", Tests::of::<conditional::Conditional>()),
    ("strings", Tests::of::<logs::Strings>()),
    ("bank", Tests::of::<bank::Bank>()),
    ("bank-with-debt", Tests::of::<bank::Bank>()),
    ("unique-ids", Tests::of::<ids::UniqueIds>()),
    ("g2", Tests::of::<ids::ExclusiveRows>()),
    ("g-set", Tests::of::<sets::Set>()),
    ("broadcast", Tests::of::<sets::Set>()),
    ("g-counter", Tests::of::<counters::Counter>()),
    ("pn-counter", Tests::of::<counters::Counter>()),
    ("kafka", Tests::of::<kafka::Kafka>()),
    ("echo", Tests::of::<echo::Echo>()),
    ("append", Tests::of::<transactions::Transactions>()),
    ("list-append", Tests::of::<transactions::Transactions>()),
    ("txn", Tests::of::<transactions::Transactions>()),
    ("rw-register", Tests::of::<transactions::Transactions>()),
    ("kv", Tests::of::<kv::Kv>()),
    ("api", Tests::of::<sessions::Sessions>()),
    ("watch", Tests::of::<watches::Watches>()),
    ("lease", Tests::of::<leases::Leases>()),
    ("lock", Tests::of::<leases::Lock>()),
    ("lock-unfenced", Tests::of::<leases::Lock>()),
    ("election", Tests::of::<leases::Election>()),
];
