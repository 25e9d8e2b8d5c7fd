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
pub mod transactions;
mod watches;

use super::trial::{Trial, trial};

/// Makes and judges the damaged history of a spec and a seed.
type Test = fn(&'static str, u64) -> Option<Trial>;

pub const ALL: &[(&str, Test)] = &[
    ("register", trial::<registers::Register>),
    ("multi-register", trial::<registers::MultiRegister>),
    ("long-fork", trial::<registers::LongFork>),
    ("set", trial::<sets::Set>),
    ("comments", trial::<sets::Set>),
    ("members", trial::<sets::Set>),
    ("counter", trial::<counters::Counter>),
    ("linearizable-counter", trial::<counters::Counter>),
    ("queue", trial::<queues::Queue>),
    ("total-queue", trial::<queues::Queue>),
    ("fifo-queue", trial::<queues::Queue>),
    ("unordered-queue", trial::<queues::Queue>),
    ("stack", trial::<queues::Queue>),
    ("mutex", trial::<locks::Mutex>),
    ("try-lock", trial::<locks::TryLock>),
    ("log", trial::<logs::Log>),
    ("versioned-register", trial::<conditional::Conditional>),
    ("etag-register", trial::<conditional::Conditional>),
    ("conditional-log", trial::<conditional::Conditional>),
    ("strings", trial::<logs::Strings>),
    ("bank", trial::<bank::Bank>),
    ("bank-with-debt", trial::<bank::Bank>),
    ("unique-ids", trial::<ids::UniqueIds>),
    ("g2", trial::<ids::ExclusiveRows>),
    ("g-set", trial::<sets::Set>),
    ("broadcast", trial::<sets::Set>),
    ("g-counter", trial::<counters::Counter>),
    ("pn-counter", trial::<counters::Counter>),
    ("kafka", trial::<kafka::Kafka>),
    ("echo", trial::<echo::Echo>),
    ("append", trial::<transactions::Transactions>),
    ("list-append", trial::<transactions::Transactions>),
    ("txn", trial::<transactions::Transactions>),
    ("rw-register", trial::<transactions::Transactions>),
    ("kv", trial::<kv::Kv>),
    ("api", trial::<sessions::Sessions>),
    ("watch", trial::<watches::Watches>),
    ("lease", trial::<leases::Leases>),
    ("lock", trial::<leases::Lock>),
    ("lock-unfenced", trial::<leases::Lock>),
    ("election", trial::<leases::Election>),
];
