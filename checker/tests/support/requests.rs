//! Random requests of the `kv` workload.

use checker::spec::kv_types::{
    Compare, CompareOp, CompareTarget, DeleteRequest, KeyRange, PutRequest, RangeRequest, Request, TxnRequest,
};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;

/// Generates requests with a mix like that of the harness: puts of unique values to few keys.
pub fn mixed(unique_percent: u32) -> impl FnMut(&mut ChaCha8Rng, i64) -> Request {
    let mut written = 0_u64;
    move |rng, newest| {
        let key = |rng: &mut ChaCha8Rng| format!("k{:02}", rng.random_range(0..12));
        let mut value = |rng: &mut ChaCha8Rng| {
            written += 1;
            if rng.random_ratio(unique_percent, 100) {
                format!("v{written}")
            } else {
                (written % 3).to_string()
            }
        };
        let one = |rng: &mut ChaCha8Rng| KeyRange { key: key(rng), end: None };
        match rng.random_range(0..100) {
            0..30 => Request::Put(PutRequest { key: key(rng), value: value(rng), prev_kv: rng.random() }),
            30..40 => Request::Delete(DeleteRequest { keys: one(rng), prev_kv: rng.random() }),
            40..43 => {
                let keys = KeyRange { key: key(rng), end: Some(key(rng)) };
                Request::Delete(DeleteRequest { keys, prev_kv: true })
            }
            43..60 => Request::Range(RangeRequest { keys: one(rng), ..RangeRequest::default() }),
            60..70 => {
                let keys = KeyRange { key: "k".to_owned(), end: Some("\0".to_owned()) };
                let limit = rng.random_range(0..8);
                Request::Range(RangeRequest {
                    keys,
                    limit,
                    count_only: rng.random_bool(0.2),
                    ..RangeRequest::default()
                })
            }
            70..75 => {
                let revision = (newest - rng.random_range(0..20)).max(1);
                Request::Range(RangeRequest { keys: one(rng), revision, ..RangeRequest::default() })
            }
            75..76 => Request::Compact { revision: (newest - 50).max(1) },
            _ => {
                let target = match rng.random_range(0..3) {
                    0 => CompareTarget::Version(0),
                    1 => CompareTarget::ModRevision(newest - rng.random_range(0..10)),
                    _ => CompareTarget::Value("1".to_owned()),
                };
                let ops = [CompareOp::Equal, CompareOp::NotEqual, CompareOp::Greater, CompareOp::Less];
                let compare = vec![Compare { keys: one(rng), op: ops[rng.random_range(0..4)], target }];
                let put = Request::Put(PutRequest { key: key(rng), value: value(rng), prev_kv: false });
                let read = Request::Range(RangeRequest { keys: one(rng), ..RangeRequest::default() });
                let delete = Request::Delete(DeleteRequest {
                    keys: KeyRange { key: "z".to_owned(), end: None },
                    prev_kv: false,
                });
                Request::Txn(TxnRequest { compare, success: vec![put, read], failure: vec![delete] })
            }
        }
    }
}
