//! Every bug planted in the store changes its responses, and only if it is planted.

use super::requests::{Show, bytes, compare, delete, get, no, put, range, txn, yes};
use crate::mvcc::{Scrub, Store};
use crate::plant::{Area, Plant, choose_for_thread};
use crate::proto::etcdserverpb::compare::{CompareResult, TargetUnion};
use crate::proto::etcdserverpb::range_request::{SortOrder, SortTarget};
use crate::proto::etcdserverpb::{DeleteRangeRequest, PutRequest, RangeRequest};

/// The responses of a store with this bug to a few requests, and its content afterwards.
fn answers(plant: Option<Plant>) -> String {
    let _chosen = choose_for_thread(plant);
    let mut store = Store::new();
    let none = |_| false;
    let mut answers = Vec::new();
    answers.push(store.put(&put("a", "1"), &none).show());
    answers.push(store.delete_range(&delete("a")).show());
    answers.push(store.put(&put("a", "2"), &none).show());
    let unequal = vec![compare("a", CompareResult::Equal, TargetUnion::Value(bytes("9")))];
    answers.push(store.txn(&txn(unequal, vec![put("a", "3").into()], vec![]), &none).show());
    answers.push(store.txn(&txn(no(), vec![get("a").into()], vec![]), &none).show());
    answers.push(store.txn(&txn(yes(), vec![put("a", "4").into(), get("a").into()], vec![]), &none).show());
    answers.push(store.put(&put("b", "1"), &none).show());
    answers.push(store.delete_range(&delete("b")).show());
    answers.push(store.put(&put("c", "1"), &none).show());
    answers.push(store.range(&range("\0", "\0")).show());
    answers.push(store.range(&range("a", "c")).show());
    answers.push(store.range(&RangeRequest { limit: 2, ..range("\0", "\0") }).show());
    answers.push(store.range(&RangeRequest { revision: 99, ..range("a", "") }).show());
    // The versions of `a` that a reader at this revision needs.
    answers.push(format!("{:?}", store.compact(4).map(drop)));
    answers.push(store.delete_range(&delete("c")).show());
    while store.scrub(100) == Scrub::More {}
    answers.push(store.range(&RangeRequest { revision: 2, ..range("a", "") }).show());
    answers.push(store.range(&RangeRequest { revision: 4, ..range("\0", "\0") }).show());
    answers.push(store.range(&range("\0", "\0")).show());
    // Only the last of four keys passes the filter.
    for key in ["b", "c", "d"] {
        answers.push(store.put(&put(key, "5"), &none).show());
    }
    let newest = RangeRequest { limit: 1, min_mod_revision: store.revision(), ..range("\0", "\0") };
    answers.push(store.range(&newest).show());
    let created = RangeRequest { min_create_revision: store.revision(), ..range("\0", "\0") };
    answers.push(store.range(&created).show());
    let latest = RangeRequest {
        limit: 1,
        sort_target: SortTarget::Mod.into(),
        sort_order: SortOrder::Descend.into(),
        ..range("\0", "\0")
    };
    answers.push(store.range(&latest).show());
    answers.push(store.put(&PutRequest { ignore_value: true, ..put("d", "") }, &none).show());
    answers.push(store.range(&range("d", "")).show());
    let missing = vec![compare("x", CompareResult::Equal, TargetUnion::Version(5))];
    answers.push(store.txn(&txn(missing, vec![], vec![]), &none).show());
    let several = DeleteRangeRequest { range_end: bytes("e"), prev_kv: true, ..delete("b") };
    answers.push(store.delete_range(&several).show());
    answers.push(store.range(&range("\0", "\0")).show());
    answers.join("\n")
}

#[test]
fn plants_of_the_store_change_its_answers() {
    let right = answers(None);
    for plant in Plant::ALL.iter().copied().filter(|plant| plant.area() == Area::Store) {
        let planted = answers(Some(plant));
        assert!(planted != right, "{plant}:\n{planted}\nwithout it:\n{right}");
    }
}
