//! Draws the steps of a session. They do not depend on the store's answers.

use crate::Space;
use checker::session::{Put, Range, Request, Txn, ValueOrder, Watch};
use checker::spec::kv_types::{Compare, CompareOp, CompareTarget, DeleteRequest, KeyRange};
use generator::{Purpose, rng};
use rand::RngExt as _;
use rand::seq::IndexedRandom as _;
use rand_chacha::ChaCha8Rng;
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

/// Numbers of keys. The larger ones exceed the leaves and batches of typical stores.
const KEYS: [u32; 12] = [2, 2, 3, 3, 4, 4, 6, 6, 8, 8, 40, 200];
/// Maximum number of puts in a transaction; etcd allows 128.
const BULK_MAX: u32 = 100;
/// Paddings of large values, in bytes. Stores often keep such values in another way.
const PADDINGS: [usize; 2] = [600, 5_000];
const WATCHES_MAX: i64 = 4;

#[derive(Clone, Debug)]
pub(super) enum Step {
    Request(Request),
    /// Watches from the session's first revision, or from the next one.
    Watch {
        watch: Watch,
        from_start: bool,
    },
    Cancel(i64),
    /// Compacts at the latest revision that the session has seen.
    Compact,
}

pub(super) struct Script {
    rng: ChaCha8Rng,
    space: Space,
    own_store: bool,
    keys: u32,
    leases: [i64; 2],
    values: u32,
    watches: i64,
}

impl Script {
    pub(super) fn new(space: Space, seed: u32, own_store: bool) -> Script {
        let mut rng = rng(seed.into(), Purpose::Workload("api script"));
        let keys = *KEYS.choose(&mut rng).expect("there are some");
        // The prefix is unique, also among the runs against a store, whose leases may still exist.
        let lease = |number| BuildHasherDefault::<DefaultHasher>::new().hash_one((space.prefix(), number));
        let leases = [0, 1].map(|number| (lease(number) >> 1).cast_signed().max(1));
        Script { rng, space, own_store, keys, leases, values: 0, watches: 0 }
    }

    /// Fills the keys, draws `count` steps, and then reads and removes everything.
    pub(super) fn steps(mut self, count: usize) -> Vec<Step> {
        let mut requests = vec![Request::Grant(self.leases[0])];
        requests.extend(self.fill());
        let mut steps: Vec<Step> = requests.into_iter().map(Step::Request).collect();
        steps.extend((0..count).map(|_| self.step()));
        let all = self.all();
        let read = Request::Range(Range { keys: all.clone(), limit: 0, keys_only: false, by_value: None });
        let delete = Request::Delete(DeleteRequest { keys: all, prev_kv: true });
        let [one, other] = self.leases.map(Request::Revoke);
        steps.extend([read, one, delete, other].map(Step::Request));
        steps
    }

    /// Puts most keys, under the first lease or without one.
    fn fill(&mut self) -> Vec<Request> {
        let lease = if self.rng.random() { self.leases[0] } else { 0 };
        let keys: Vec<u32> = (0..self.keys).filter(|_| self.rng.random_ratio(4, 5)).collect();
        let bulks = keys.chunks(BULK_MAX as usize).map(|keys| {
            let put = |key: &u32| {
                Request::Put(Put { key: self.name(*key), value: self.value(), lease, ..Put::default() })
            };
            Request::Txn(Txn { success: keys.iter().map(put).collect(), ..Txn::default() })
        });
        bulks.collect()
    }

    fn step(&mut self) -> Step {
        Step::Request(match self.rng.random_range(0..100) {
            0..14 if self.watches < WATCHES_MAX => return self.watch(),
            14..18 if self.watches > 0 => return Step::Cancel(self.rng.random_range(1..=self.watches)),
            18..19 => return Step::Compact,
            19..27 => Request::Grant(self.lease()),
            27..32 => Request::Revoke(self.lease()),
            32..55 => Request::Txn(self.txn()),
            _ => self.operation(),
        })
    }

    /// A range, a put or a deletion.
    fn operation(&mut self) -> Request {
        match self.rng.random_range(0..10) {
            0..3 => Request::Range(self.range()),
            3..9 => Request::Put(self.put()),
            _ => Request::Delete(DeleteRequest { keys: self.keys(), prev_kv: self.rng.random() }),
        }
    }

    fn name(&self, key: u32) -> String {
        self.space.key(&format!("{key:03}"))
    }

    fn key(&mut self) -> String {
        let key = self.rng.random_range(0..self.keys);
        self.name(key)
    }

    fn all(&self) -> KeyRange {
        KeyRange { key: self.space.prefix().to_owned(), end: Some(self.space.end()) }
    }

    fn keys(&mut self) -> KeyRange {
        match self.rng.random_range(0..4) {
            0 => self.all(),
            1 => {
                let first = self.rng.random_range(0..self.keys);
                let end = self.rng.random_range(first + 1..=self.keys);
                KeyRange { key: self.name(first), end: Some(self.name(end)) }
            }
            _ => KeyRange { key: self.key(), end: None },
        }
    }

    fn lease(&mut self) -> i64 {
        self.leases[usize::from(self.rng.random_ratio(1, 3))]
    }

    /// A new value. Its digits alone decide its order, whatever its padding.
    fn value(&mut self) -> String {
        self.values += 1;
        // A multiplier without a common factor permutes the numbers, so that values are not in the order of their puts.
        let value = format!("v{:04}", self.values * 3_571 % 10_000);
        match PADDINGS.choose(&mut self.rng).filter(|_| self.rng.random_ratio(1, self.keys + 1)) {
            Some(padding) => format!("{value}*{padding}"),
            None => value,
        }
    }

    fn put(&mut self) -> Put {
        let ignore_value = self.rng.random_ratio(1, 5);
        let ignore_lease = self.rng.random_ratio(1, 5);
        Put {
            key: self.key(),
            value: if ignore_value { String::new() } else { self.value() },
            lease: if !ignore_lease && self.rng.random() { self.lease() } else { 0 },
            prev_kv: self.rng.random(),
            ignore_value,
            ignore_lease,
        }
    }

    fn range(&mut self) -> Range {
        let orders =
            [None, None, Some(ValueOrder::None), Some(ValueOrder::Ascend), Some(ValueOrder::Descend)];
        let by_value = *orders.choose(&mut self.rng).expect("there are some");
        // Without an explicit order, etcd applies the limit before it sorts.
        let is_limited = by_value != Some(ValueOrder::None) && self.rng.random_ratio(1, 3);
        Range {
            keys: self.keys(),
            limit: if is_limited { self.rng.random_range(1..=self.keys) as usize } else { 0 },
            // The API does not say whether values that are left out still decide the order.
            keys_only: by_value.is_none() && self.rng.random(),
            by_value,
        }
    }

    /// With few keys, a branch often writes one of them twice, which the store must refuse.
    fn txn(&mut self) -> Txn {
        let [compares, successes, failures] = [(); 3].map(|()| self.rng.random_range(0..3));
        Txn {
            compare: (0..compares).map(|_| self.compare()).collect(),
            success: (0..=successes).map(|_| self.operation()).collect(),
            failure: (0..failures).map(|_| self.operation()).collect(),
        }
    }

    fn compare(&mut self) -> Compare {
        let ops = [CompareOp::Equal, CompareOp::NotEqual, CompareOp::Greater, CompareOp::Less];
        let target = match self.rng.random_range(0..6) {
            0 => CompareTarget::Version(self.rng.random_range(0..3)),
            1 => CompareTarget::CreateRevision(0),
            2 => CompareTarget::Value(format!("v{:04}", self.rng.random_range(0..10_000))),
            3 => CompareTarget::Lease(0),
            _ => CompareTarget::Lease(self.lease()),
        };
        Compare { keys: self.keys(), op: *ops.choose(&mut self.rng).expect("there are some"), target }
    }

    fn watch(&mut self) -> Step {
        self.watches += 1;
        let keys = match self.rng.random_range(0..8) {
            0 if self.own_store => KeyRange { key: self.key(), end: Some("\0".to_owned()) },
            0..4 => self.all(),
            _ => self.keys(),
        };
        let [no_put, no_delete] = [(); 2].map(|()| self.rng.random_ratio(1, 8));
        let watch = Watch { id: self.watches, keys, no_put, no_delete, prev_kv: self.rng.random() };
        Step::Watch { watch, from_start: self.rng.random() }
    }
}
