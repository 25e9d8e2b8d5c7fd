//! Applies requests to a store.

use std::cmp::Ordering;
use std::sync::Arc;
use std::{fmt, slice};

use super::super::kv_types::{
    Compare, CompareOp, CompareTarget, DeleteRequest, KeyRange, PutRequest, RangeRequest, Request, Response,
    TxnRequest,
};
use super::duplicates::writes_twice;
use super::store::{Pair, Store};

/// A response and the store's revision after it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    /// The response.
    pub response: Response,
    /// The store's revision right after the request.
    pub rev: i64,
}

/// Why a request is rejected. A rejected request changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refused {
    /// The requested revision has been compacted.
    Compacted {
        /// The oldest readable revision.
        oldest: i64,
    },
    /// The requested revision does not exist yet.
    Future {
        /// The newest revision.
        newest: i64,
    },
    /// The request is malformed: it has a compaction inside a transaction, or writes a key twice.
    Malformed,
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Refused::Compacted { oldest } => write!(f, "refused: compacted below revision {oldest}"),
            Refused::Future { newest } => write!(f, "refused: the newest revision is {newest}"),
            Refused::Malformed => f.write_str("refused: malformed"),
        }
    }
}

/// The branch that a transaction takes, and the branches of the transactions nested in it. All compares are evaluated
/// before anything is written.
struct Path {
    succeeded: bool,
    nested: Vec<Path>,
}

impl Store {
    /// Applies a request and returns the response.
    ///
    /// # Errors
    /// [`Refused`], as etcd refuses. Source: etcd API reference v3, service KV.
    pub fn apply(&mut self, request: &Request) -> Result<Reply, Refused> {
        if let Request::Compact { revision } = request {
            return self.compact(*revision);
        }
        if writes_twice(request) {
            return Err(Refused::Malformed);
        }
        let paths = self.plan(slice::from_ref(request))?;
        let begin = self.rev();
        let mut turn = Application { store: self, begin, writes: false };
        let response = turn.run(request, &mut paths.iter());
        let rev = turn.visible();
        self.end_revision(rev);
        Ok(Reply { response, rev })
    }

    /// Returns whether a request may change something now; `false` only if it certainly does not.
    pub(crate) fn may_change(&self, request: &Request) -> bool {
        match request {
            Request::Range(_) => false,
            Request::Put(_) | Request::Compact { .. } => true,
            Request::Delete(delete) => self.range_at(&delete.keys, self.rev()).next().is_some(),
            Request::Txn(txn) => {
                let succeeded = self.compares_then(&txn.compare, self.rev());
                let branch = txn.branch(succeeded);
                branch.iter().any(|request| self.may_change(request))
            }
        }
    }

    /// Returns whether this would be the response to a range request now. Compares with the stored pairs directly,
    /// without building a response.
    pub(crate) fn answers_range(&self, request: &RangeRequest, answer: &Response) -> bool {
        let RangeRequest { keys, revision, count_only, keys_only, .. } = request;
        let Response::Range { kvs, count, more } = answer else { return false };
        if self.readable(*revision).is_err() {
            return false;
        }
        let at = if *revision > 0 { *revision } else { self.rev() };
        if !request.selection.is_everything() {
            return answer_range(self, request, at) == *answer;
        }
        let most = if *count_only { 0 } else { limit(request) };
        let mut found = 0;
        for (key, pair) in self.range_at(keys, at) {
            if found < most && !kvs.get(found).is_some_and(|shown| pair.is_shown(key, *keys_only, shown)) {
                return false;
            }
            found += 1;
        }
        let shown = found.min(most);
        kvs.len() == shown && *count == found as i64 && *more == (!count_only && shown < found)
    }

    /// Answers a range request as if `rev` were the newest revision, ignoring compactions.
    pub(crate) fn range_then(&self, request: &RangeRequest, rev: i64) -> Response {
        let at = if request.revision > 0 { request.revision } else { rev };
        answer_range(self, request, at)
    }

    /// Returns whether all compares of a transaction hold at revision `rev`.
    pub(crate) fn compares_then(&self, compares: &[Compare], rev: i64) -> bool {
        compares.iter().all(|compare| self.holds(compare, rev))
    }

    fn compact(&mut self, revision: i64) -> Result<Reply, Refused> {
        if revision <= self.compacted() {
            return Err(Refused::Compacted { oldest: self.compacted() });
        }
        if revision > self.rev() {
            return Err(Refused::Future { newest: self.rev() });
        }
        self.set_compacted(revision);
        Ok(Reply { response: Response::Compact {}, rev: self.rev() })
    }

    /// Evaluates all compares of the branches taken, and rejects the request if one of their range requests would be
    /// rejected.
    fn plan(&self, requests: &[Request]) -> Result<Vec<Path>, Refused> {
        let mut paths = Vec::new();
        for request in requests {
            match request {
                Request::Range(range) => self.readable(range.revision)?,
                Request::Put(_) | Request::Delete(_) => {}
                Request::Compact { .. } => return Err(Refused::Malformed),
                Request::Txn(txn) => {
                    let succeeded = self.compares_then(&txn.compare, self.rev());
                    let nested = self.plan(txn.branch(succeeded))?;
                    paths.push(Path { succeeded, nested });
                }
            }
        }
        Ok(paths)
    }

    fn readable(&self, revision: i64) -> Result<(), Refused> {
        if revision > self.rev() {
            return Err(Refused::Future { newest: self.rev() });
        }
        if revision > 0 && revision < self.compacted() {
            return Err(Refused::Compacted { oldest: self.compacted() });
        }
        Ok(())
    }

    fn holds(&self, compare: &Compare, rev: i64) -> bool {
        let mut found = false;
        for (_, pair) in self.range_at(&compare.keys, rev) {
            found = true;
            if !pair_holds(pair, compare) {
                return false;
            }
        }
        found || missing_holds(compare)
    }
}

fn pair_holds(pair: &Pair, compare: &Compare) -> bool {
    let ordering = match &compare.target {
        CompareTarget::Version(operand) => pair.version.cmp(operand),
        CompareTarget::CreateRevision(operand) => pair.create_revision.cmp(operand),
        CompareTarget::ModRevision(operand) => pair.mod_revision.cmp(operand),
        CompareTarget::Value(operand) => (*pair.value).cmp(operand.as_str()),
        CompareTarget::Lease(operand) => 0.cmp(operand),
    };
    ordering_holds(ordering, compare.op)
}

/// A missing key compares as 0. A compare with its value always fails.
fn missing_holds(compare: &Compare) -> bool {
    match &compare.target {
        CompareTarget::Value(_) => false,
        CompareTarget::Version(operand)
        | CompareTarget::CreateRevision(operand)
        | CompareTarget::ModRevision(operand)
        | CompareTarget::Lease(operand) => ordering_holds(0.cmp(operand), compare.op),
    }
}

fn ordering_holds(ordering: Ordering, op: CompareOp) -> bool {
    match op {
        CompareOp::Equal => ordering.is_eq(),
        CompareOp::NotEqual => ordering.is_ne(),
        CompareOp::Greater => ordering.is_gt(),
        CompareOp::Less => ordering.is_lt(),
    }
}

/// A request that is being applied. All its writes share one revision, and it reads its own writes.
struct Application<'a> {
    store: &'a mut Store,
    begin: i64,
    writes: bool,
}

impl Application<'_> {
    fn visible(&self) -> i64 {
        self.begin + i64::from(self.writes)
    }

    fn run(&mut self, request: &Request, paths: &mut slice::Iter<'_, Path>) -> Response {
        match request {
            Request::Range(range) => {
                let at = if range.revision > 0 { range.revision } else { self.visible() };
                answer_range(self.store, range, at)
            }
            Request::Put(put) => self.put(put),
            Request::Delete(delete) => self.delete(delete),
            Request::Txn(txn) => {
                let path = paths.next().expect("a path was planned for every transaction on the way");
                self.txn(txn, path)
            }
            Request::Compact { .. } => unreachable!("the plan refuses a compaction inside a transaction"),
        }
    }

    fn txn(&mut self, txn: &TxnRequest, path: &Path) -> Response {
        let branch = if path.succeeded { &txn.success } else { &txn.failure };
        let mut nested = path.nested.iter();
        let responses = branch.iter().map(|request| self.run(request, &mut nested)).collect();
        Response::Txn { succeeded: path.succeeded, responses }
    }

    fn put(&mut self, put: &PutRequest) -> Response {
        let prev = if put.prev_kv { self.store.get(&put.key) } else { None };
        let prev = prev.map(|pair| pair.to_key_value(&put.key, false));
        self.writes = true;
        self.store.write(&put.key, self.begin + 1, Some(Arc::from(put.value.as_str())));
        Response::Put { prev }
    }

    fn delete(&mut self, delete: &DeleteRequest) -> Response {
        let found: Vec<(Arc<str>, Pair)> = self
            .store
            .range_at(&delete.keys, self.visible())
            .map(|(key, pair)| (key.clone(), pair.clone()))
            .collect();
        self.writes |= !found.is_empty();
        for (key, _) in &found {
            self.store.write(key, self.begin + 1, None);
        }
        let deleted = found.len() as i64;
        let prevs = if delete.prev_kv {
            found.iter().map(|(key, pair)| pair.to_key_value(key, false)).collect()
        } else {
            Vec::new()
        };
        Response::Delete { deleted, prevs }
    }
}

fn answer_range(store: &Store, request: &RangeRequest, at: i64) -> Response {
    let RangeRequest { keys, count_only, keys_only, .. } = request;
    if *count_only {
        return Response::Range { kvs: Vec::new(), count: count(store, keys, at), more: false };
    }
    let limit = limit(request);
    if !request.selection.is_everything() {
        return answer_selection(store, request, at, limit);
    }
    let mut kvs = Vec::new();
    let mut count = 0;
    for (key, pair) in store.range_at(keys, at) {
        count += 1;
        if kvs.len() < limit {
            kvs.push(pair.to_key_value(key, *keys_only));
        }
    }
    let more = kvs.len() < count;
    Response::Range { kvs, count: count as i64, more }
}

/// Answers a range request with filters or a sort order. They apply before the limit, and do not change the count.
fn answer_selection(store: &Store, request: &RangeRequest, at: i64, limit: usize) -> Response {
    let mut found: Vec<(&Arc<str>, &Pair)> = store.range_at(&request.keys, at).collect();
    let count = found.len() as i64;
    found.retain(|(_, pair)| request.selection.includes(pair));
    found.sort_by(|(a_key, a), (b_key, b)| request.selection.compare((a_key, a), (b_key, b)));
    let more = found.len() > limit;
    let kvs = found.iter().take(limit).map(|(key, pair)| pair.to_key_value(key, request.keys_only)).collect();
    Response::Range { kvs, count, more }
}

/// Returns the maximum number of pairs in the response.
fn limit(request: &RangeRequest) -> usize {
    usize::try_from(request.limit).ok().filter(|limit| *limit > 0).unwrap_or(usize::MAX)
}

fn count(store: &Store, keys: &KeyRange, at: i64) -> i64 {
    store.range_at(keys, at).count() as i64
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    fn request(json: Value) -> Request {
        serde_json::from_value(json).expect("a request")
    }

    fn put(key: &str) -> Value {
        json!({"put": {"key": key, "value": "v"}})
    }

    /// Sends a request to a store that holds `a` and `b`, written at revisions 2 and 3.
    fn asked(json: Value) -> Result<Reply, Refused> {
        let mut store = Store::new();
        for key in ["a", "b"] {
            store.apply(&request(put(key))).expect("a put is not refused");
        }
        store.apply(&request(json))
    }

    #[test]
    fn txn_writing_a_key_twice_is_rejected_in_either_branch() {
        let txn = |success: Value, failure: Value| json!({"txn": {"success": success, "failure": failure}});
        let delete = |key: &str| json!({"delete": {"key": key}});
        let all = json!({"delete": {"key": "a", "end": "\0"}});
        for (json, refused) in [
            (txn(json!([put("a"), put("a")]), json!([])), true),
            (txn(json!([put("a"), delete("a")]), json!([])), true),
            // etcd's check takes a deletion without an upper end for an empty one.
            (txn(json!([all, put("x")]), json!([])), false),
            (txn(json!([]), json!([put("a"), put("a")])), true),
            (txn(json!([put("a"), txn(json!([put("a")]), json!([]))]), json!([])), true),
            (txn(json!([delete("a"), delete("a")]), json!([])), false),
            (txn(json!([put("a")]), json!([put("a")])), false),
            (txn(json!([txn(json!([put("a")]), json!([put("a")]))]), json!([])), false),
        ] {
            assert_eq!(asked(json.clone()) == Err(Refused::Malformed), refused, "{json}");
        }
    }

    #[test]
    fn answers_range_agrees_with_apply() {
        let mut store = Store::new();
        for key in ["a", "b", "c"] {
            store.apply(&request(put(key))).expect("a put is not refused");
        }
        let mut ranges = Vec::new();
        for (key, end) in [("a", None), ("a", Some("c")), ("b", Some("\0")), ("x", None), ("c", Some("a"))] {
            for (limit, revision) in [(0, 0), (1, 0), (2, 3), (0, 2), (0, 9)] {
                for (count_only, keys_only) in [(false, false), (true, false), (false, true)] {
                    let keys = KeyRange { key: key.to_owned(), end: end.map(str::to_owned) };
                    let serializable = false;
                    ranges.push(RangeRequest {
                        keys,
                        limit,
                        revision,
                        count_only,
                        keys_only,
                        serializable,
                        ..RangeRequest::default()
                    });
                }
            }
        }
        let given = |range: &RangeRequest| store.clone().apply(&Request::Range(range.clone()));
        for asked in &ranges {
            for answered in &ranges {
                let Ok(Reply { response, .. }) = given(answered) else { continue };
                let same = given(asked).is_ok_and(|reply| reply.response == response);
                assert_eq!(store.answers_range(asked, &response), same, "{asked:?} answered {response:?}");
            }
        }
    }

    #[test]
    fn missing_key_compares_as_zero() {
        for (compare, holds) in [
            (json!({"key": "x", "op": "=", "version": 0}), true),
            (json!({"key": "x", "op": "<", "mod_revision": 1}), true),
            (json!({"key": "x", "op": "!=", "create_revision": 0}), false),
            (json!({"key": "x", "op": "=", "lease": 0}), true),
            (json!({"key": "x", "op": "!=", "value": "v"}), false),
            (json!({"key": "a", "op": "=", "value": "v"}), true),
            (json!({"key": "a", "end": "\0", "op": ">", "mod_revision": 1}), true),
            (json!({"key": "a", "end": "\0", "op": ">", "mod_revision": 2}), false),
        ] {
            let reply = asked(json!({"txn": {"compare": [compare.clone()]}})).expect("not refused");
            let want = Response::Txn { succeeded: holds, responses: Vec::new() };
            assert_eq!(reply.response, want, "{compare}");
        }
    }

    #[test]
    fn txn_reads_see_own_writes_but_compares_do_not() {
        let nested =
            json!({"txn": {"compare": [{"key": "x", "op": "=", "version": 0}], "success": [put("y")]}});
        let range = json!({"range": {"key": "x"}});
        let reply = asked(json!({"txn": {"success": [put("x"), nested, range]}})).expect("not refused");
        assert_eq!(reply.rev, 4, "all of it is one revision");
        let Response::Txn { responses, .. } = reply.response else { panic!("a transaction's answer") };
        assert!(matches!(responses[1], Response::Txn { succeeded: true, .. }), "{responses:?}");
        assert!(matches!(&responses[2], Response::Range { count: 1, .. }), "{responses:?}");
    }

    #[test]
    fn compacted_or_future_revision_rejects_request() {
        let mut store = Store::new();
        for _ in 0..4 {
            store.apply(&request(put("a"))).expect("a put is not refused");
        }
        store.apply(&request(json!({"compact": {"revision": 3}}))).expect("there is such a revision");
        let at = |revision: i64| json!({"range": {"key": "a", "revision": revision}});
        for (json, want) in [
            (at(2), Err(Refused::Compacted { oldest: 3 })),
            (at(3), Ok(5)),
            (at(6), Err(Refused::Future { newest: 5 })),
            (json!({"compact": {"revision": 3}}), Err(Refused::Compacted { oldest: 3 })),
            (json!({"compact": {"revision": 6}}), Err(Refused::Future { newest: 5 })),
            (json!({"txn": {"success": [put("b"), at(2)]}}), Err(Refused::Compacted { oldest: 3 })),
            (json!({"txn": {"success": [put("b")], "failure": [at(2)]}}), Ok(6)),
            (json!({"delete": {"key": "x"}}), Ok(6)),
        ] {
            let before = store.clone();
            let reply = store.apply(&request(json.clone())).map(|reply| reply.rev);
            assert_eq!(reply, want, "{json}");
            assert!(reply.is_ok() || store == before, "a refusal changes nothing: {json}");
        }
    }
}
