//! The check by revisions and brute force agree on small random histories of a whole store.

use checker::Options;
use checker::budget::Budget;
use checker::history::OpId;
use checker::linearizability::Call;
use checker::revision::{self, InitialStore, Outcome, Replay, Stamp, Step};
use checker::spec::kv::{Answer, Kv, KvOp, Store};
use checker::spec::kv_types::{
    DeleteRequest, KeyRange, PutRequest, RangeRequest, Request, Response, TxnRequest,
};
use checker::spec::register::{Action, Found, RegisterOp};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::engines::{answer_kv, ask_kv};
use crate::simulated_store::may_be_refused;
use crate::support::random_histories::{self, Shape};
use crate::{brute_force, busy_stores};

pub(crate) const BEGINNING: InitialStore = InitialStore { revision: None, shared: false };

/// Runs the check by revisions on linearizable and serializable calls; `None` if it cannot decide.
pub(crate) fn by_revision(
    calls: &[Call<KvOp>],
    serializable: &[Call<KvOp>],
    beginning: InitialStore,
) -> Option<bool> {
    let steps = revision::from_kv(calls, serializable).expect("every answer has a revision");
    let stamps: Vec<Stamp> = steps
        .iter()
        .filter(|step| step.rev > 0 && !step.is_compaction())
        .map(|step| Stamp {
            id: step.id,
            process: 0,
            rev: step.rev,
            write: step.is_write(),
            stale_allowed: step.stale_allowed,
            invoked: step.invoked,
            returned: step.returned,
        })
        .collect();
    let ordered = revision::backwards(&stamps).is_empty() && revision::twice(&stamps).is_empty();
    let placed = revision::compactions(&steps).is_empty();
    match revision::replay(&steps, beginning, &Budget::new(&Options::default())) {
        Outcome::Fits(_) => Some(ordered && placed),
        Outcome::Wrong(..) => Some(false),
        Outcome::Undecided(..) => None,
    }
}

#[test]
fn the_order_of_revisions_agrees_with_brute_force() {
    let shapes = [
        Shape { calls: 7, processes: 3, info_percent: 0 },
        Shape { calls: 7, processes: 5, info_percent: 20 },
        Shape { calls: 7, processes: 4, info_percent: 50 },
    ];
    random_histories::trials(3000, &shapes, 10, |seed, rng, shape| {
        let ask = |rng: &mut _| KvOp { request: ask_kv(rng, 0), answer: None };
        let mut calls = random_histories::linearizable(&Kv::default(), shape, rng, ask, answer_kv);
        assert_eq!(by_revision(&calls, &[], BEGINNING), Some(true), "seed {seed} was made legal: {calls:#?}");
        for call in &mut calls {
            let Some(answer) = &mut call.op.answer else { continue };
            match (rng.random_range(0..12), &mut answer.response) {
                (0, _) => answer.rev = answer.rev.map(|rev| rev + 1),
                (1, _) => answer.rev = answer.rev.map(|rev| (rev - 1).max(1)),
                (2, Response::Range { kvs, .. }) if !kvs.is_empty() => kvs[0].value = "9".to_owned(),
                (3, Response::Range { kvs, .. }) if !kvs.is_empty() => kvs.last_mut().unwrap().version += 1,
                _ => {}
            }
        }
        let brute = brute_force::linearizable(&Kv::default(), &calls);
        let found = by_revision(&calls, &[], BEGINNING);
        if found != Some(true) || !may_be_refused(&calls) {
            assert_eq!(found, Some(brute), "seed {seed}: {calls:#?}");
        }
        brute
    });
}

/// Generates a request of a burst: mostly deletions of ranges, alone and in transactions, between puts and reads of all
/// keys.
fn ask_burst(rng: &mut ChaCha8Rng) -> Request {
    let key = ["a", "b", "c"][rng.random_range(0..3)].to_owned();
    let all = || KeyRange { key: "a".to_owned(), end: Some("\0".to_owned()) };
    let some = KeyRange { key: key.clone(), end: Some(["b", "c", "d"][rng.random_range(0..3)].to_owned()) };
    let put = |value: i64| PutRequest { key: key.clone(), value: value.to_string(), prev_kv: false };
    let delete = |keys| Request::Delete(DeleteRequest { keys, prev_kv: true });
    match rng.random_range(0..8) {
        0..2 => Request::Put(put(rng.random_range(0..3))),
        2..4 => delete(some),
        4 => delete(all()),
        5 => {
            let success = vec![delete(some), Request::Put(put(rng.random_range(0..3)))];
            Request::Txn(TxnRequest { compare: Vec::new(), success, failure: Vec::new() })
        }
        _ => Request::Range(RangeRequest { keys: all(), ..RangeRequest::default() }),
    }
}

#[test]
fn unknown_range_deletions_agree_with_brute_force() {
    let shapes = [
        Shape { calls: 7, processes: 6, info_percent: 60 },
        Shape { calls: 8, processes: 7, info_percent: 80 },
        Shape { calls: 7, processes: 3, info_percent: 40 },
    ];
    random_histories::trials(1500, &shapes, 10, |seed, rng, shape| {
        let ask = |rng: &mut _| KvOp { request: ask_burst(rng), answer: None };
        let mut calls = random_histories::linearizable(&Kv::default(), shape, rng, ask, answer_kv);
        assert_eq!(by_revision(&calls, &[], BEGINNING), Some(true), "seed {seed} was made legal: {calls:#?}");
        for call in &mut calls {
            let Some(answer) = &mut call.op.answer else { continue };
            match (rng.random_range(0..5), &mut answer.response) {
                (0, _) => answer.rev = answer.rev.map(|rev| rev + 1),
                (1, _) => answer.rev = answer.rev.map(|rev| (rev - 1).max(1)),
                (2, Response::Range { kvs, count, .. }) if !kvs.is_empty() => {
                    kvs.remove(rng.random_range(0..kvs.len()));
                    *count -= 1;
                }
                (3, Response::Delete { deleted, prevs }) if *deleted > 0 => {
                    prevs.pop();
                    *deleted -= 1;
                }
                _ => {}
            }
        }
        let brute = brute_force::linearizable(&Kv::default(), &calls);
        assert_eq!(by_revision(&calls, &[], BEGINNING), Some(brute), "seed {seed}: {calls:#?}");
        brute
    });
}

/// Generates a request with reads of old revisions, which count the keys of a range, between writes and reads of the
/// newest state.
fn ask_past(rng: &mut ChaCha8Rng) -> Request {
    let key = ["a", "b"][rng.random_range(0..2)].to_owned();
    let one = KeyRange { key: key.clone(), end: None };
    let wide = KeyRange { key: key.clone(), end: Some(["b", "c"][rng.random_range(0..2)].to_owned()) };
    let value = rng.random_range(0..3).to_string();
    match rng.random_range(0..8) {
        0..3 => Request::Put(PutRequest { key, value, prev_kv: false }),
        3..5 => Request::Delete(DeleteRequest { keys: one, prev_kv: false }),
        5 => Request::Range(RangeRequest { keys: one, ..RangeRequest::default() }),
        look => {
            let revision = rng.random_range(1..5);
            let range = RangeRequest { keys: wide, revision, ..RangeRequest::default() };
            Request::Range(RangeRequest { count_only: look == 6, limit: i64::from(look == 7), ..range })
        }
    }
}

#[test]
fn reads_at_old_revisions_agree_with_brute_force() {
    let shapes = [
        Shape { calls: 8, processes: 6, info_percent: 50 },
        Shape { calls: 8, processes: 3, info_percent: 40 },
    ];
    random_histories::trials(1500, &shapes, 5, |seed, rng, shape| {
        let ask = |rng: &mut _| KvOp { request: ask_past(rng), answer: None };
        let mut calls = random_histories::linearizable(&Kv::default(), shape, rng, ask, answer_kv);
        assert_eq!(by_revision(&calls, &[], BEGINNING), Some(true), "seed {seed} was made legal: {calls:#?}");
        for call in &mut calls {
            let (Request::Range(range), Some(answer)) = (&call.op.request, &mut call.op.answer) else {
                continue;
            };
            match &mut answer.response {
                Response::Range { kvs, count, more } if range.revision > 0 && rng.random() => {
                    *count = if *count == 0 { 1 } else { *count - 1 };
                    kvs.truncate(*count as usize);
                    *more = !range.count_only && *count > kvs.len() as i64;
                }
                _ => {}
            }
        }
        let brute = brute_force::linearizable(&Kv::default(), &calls);
        assert_eq!(by_revision(&calls, &[], BEGINNING), Some(brute), "seed {seed}: {calls:#?}");
        brute
    });
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Effect {
    Answered,
    /// It took effect, but there was no response.
    Unknown,
    Never,
}

impl Effect {
    fn of_unknown(is_done: bool) -> Effect {
        if is_done { Effect::Unknown } else { Effect::Never }
    }
}

/// Returns a store's responses to requests, one after the other.
pub(crate) fn in_turn(asked: impl IntoIterator<Item = (Value, Effect)>) -> Vec<Call<KvOp>> {
    let mut store = Store::new();
    let call = |(at, (json, effect)): (u32, (Value, Effect))| {
        let request: Request = serde_json::from_value(json).expect("it is a request");
        let reply = (effect != Effect::Never).then(|| store.apply(&request).expect("none is refused"));
        let answer = reply.filter(|_| effect == Effect::Answered);
        let answer = answer.map(|reply| Answer { response: reply.response, rev: Some(reply.rev) });
        let invoked = 2 * u64::from(at);
        let returned = answer.is_some().then_some(invoked + 1);
        Call { id: OpId(at), op: KvOp { request, answer }, invoked, returned }
    };
    (0..).zip(asked).map(call).collect()
}

/// One nested transaction can put a key and the next one can delete it, at the same revision.
#[test]
fn put_and_delete_at_one_revision_are_explained() {
    let txn = |success: Value| json!({"txn": {"success": success}});
    let put = json!({"put": {"key": "a", "value": "1"}});
    let delete = json!({"delete": {"key": "a"}});
    let both = txn(json!([txn(json!([put])), txn(json!([delete]))]));
    let calls = in_turn([
        (both, Effect::Unknown),
        (json!({"put": {"key": "b", "value": "1"}}), Effect::Answered),
        (json!({"range": {"key": "a", "end": "\0"}}), Effect::Answered),
    ]);
    assert_eq!(by_revision(&calls, &[], BEGINNING), Some(true), "{calls:#?}");
}

/// The branch that a nested transaction took depends on more keys than it wrote.
#[test]
fn compares_of_a_nested_txn_are_considered() {
    let version = json!({"key": "a", "end": "d", "op": "=", "version": 1});
    let inner = json!({"txn": {
        "compare": [version],
        "failure": [{"put": {"key": "c", "value": "2"}}],
    }});
    let calls = in_turn([
        (json!({"put": {"key": "b", "value": "1"}}), Effect::Answered),
        (json!({"put": {"key": "c", "value": "1"}}), Effect::Answered),
        (json!({"put": {"key": "b", "value": "2"}}), Effect::Unknown),
        (json!({"range": {"key": "c"}}), Effect::Answered),
        (json!({"txn": {"success": [inner, {"range": {"key": "c"}}]}}), Effect::Answered),
    ]);
    let beginning = InitialStore { shared: true, ..BEGINNING };
    assert_eq!(by_revision(&calls, &[], beginning), Some(true), "{calls:#?}");
}

/// One of two operations without a response created revision 3. Only a late read of that revision tells which one,
/// after the full state of all keys has been shown.
#[test]
fn later_responses_do_not_hide_a_wrong_old_read() {
    let of = |gone: usize| {
        in_turn([
            (json!({"put": {"key": "k", "value": "1"}}), Effect::Answered),
            (json!({"delete": {"key": "k"}}), Effect::of_unknown(gone == 1)),
            (json!({"put": {"key": "z", "value": "5"}}), Effect::of_unknown(gone == 2)),
            (json!({"put": {"key": "k", "value": "2"}}), Effect::Answered),
            (json!({"delete": {"key": "k"}}), Effect::Answered),
            (json!({"range": {"key": "k"}}), Effect::Answered),
            (json!({"range": {"key": "k", "end": "l", "revision": 3, "count_only": true}}), Effect::Answered),
        ])
    };
    for maker in [1, 2] {
        let mut calls = of(maker);
        assert_eq!(by_revision(&calls, &[], BEGINNING), Some(true), "operation {maker} made it");
        let answer = calls.last_mut().and_then(|call| call.op.answer.as_mut()).expect("it was answered");
        let Response::Range { count, .. } = &mut answer.response else { panic!("it is a range") };
        *count = 7;
        assert_eq!(by_revision(&calls, &[], BEGINNING), Some(false), "nobody can have put seven keys");
    }
}

/// Generates a history of a store that is shared with other clients. Bursts of operations without a response, `each`
/// for every key, take effect late, in an order that only versions and compares tell. With `fresh`, no key has a
/// response before the first burst.
fn late_bursts(seed: u64, keys: usize, each: i64, fresh: bool) -> Vec<Step<'static>> {
    let mut rng = random_histories::rng(seed);
    let mut script = Burst { steps: Vec::new(), clock: 0, rev: 1 };
    // For each key: the revision of its latest write, its version and its value.
    let mut registers = vec![(0, 0, 0); keys];
    for burst in 1..4 {
        let is_first = fresh && burst == 1;
        for (key, register) in registers.iter_mut().enumerate().filter(|_| !is_first) {
            script.write(key, burst * 1_000, register);
        }
        // Writes, each followed by a compare-and-swap of the written value, all without a response.
        for key in 0..keys {
            for at in 1..=each {
                let value = burst * 1_000 + at;
                script.unknown(key, (at % 2 == 0).then_some(value - 1), value);
            }
        }
        for (key, register) in registers.iter_mut().enumerate().filter(|_| !is_first) {
            script.write(key, burst * 1_000 + 500, register);
        }
        // The operations of each key take effect in order, interleaved with those of other keys and clients.
        let mut next = vec![0; keys];
        while next.iter().any(|next| *next < each) {
            let key = rng.random_range(0..keys);
            script.rev += rng.random_range(0..2);
            if next[key] < each {
                next[key] += 1;
                script.rev += 1;
                let (_, version, _) = registers[key];
                registers[key] = (script.rev, version + 1, burst * 1_000 + next[key]);
                if next[key] == each {
                    let found = registers[key];
                    script.read(key, found);
                }
            }
        }
    }
    script.steps
}

/// Builds the steps of a history one after the other.
struct Burst {
    steps: Vec<Step<'static>>,
    clock: u64,
    rev: i64,
}

impl Burst {
    fn push(&mut self, op: RegisterOp, answered: bool) {
        self.clock += 2;
        let id = OpId(self.steps.len() as u32);
        let returned = answered.then_some(self.clock + 1);
        let call = Call { id, op, invoked: self.clock, returned };
        let rev = self.rev;
        let steps = revision::from_register(&[call], &[], |_| Some(rev)).expect("a revision is given");
        self.steps.extend(steps);
    }

    fn write(&mut self, key: usize, value: i64, register: &mut (i64, i64, i64)) {
        self.rev += 1;
        *register = (self.rev, register.1 + 1, value);
        let action = Action::Write { value, rev: None };
        self.push(RegisterOp { key: format!("k{key}").into(), action }, true);
    }

    fn unknown(&mut self, key: usize, old: Option<i64>, new: i64) {
        let action = match old {
            Some(old) => Action::Cas { old: Some(old), new, swapped: None, rev: None },
            None => Action::Write { value: new, rev: None },
        };
        self.push(RegisterOp { key: format!("k{key}").into(), action }, false);
    }

    fn read(&mut self, key: usize, (mod_revision, version, value): (i64, i64, i64)) {
        let found = Found { value, mod_revision: Some(mod_revision), version: Some(version) };
        self.push(RegisterOp { key: format!("k{key}").into(), action: Action::Read(Some(found)) }, true);
    }
}

/// Replays the steps of a legal history.
fn replay(steps: &[Step<'_>], beginning: InitialStore, seed: u64) -> Replay {
    match revision::replay(steps, beginning, &Budget::new(&Options::default())) {
        Outcome::Fits(replay) => replay,
        other => panic!("seed {seed} was executed: {other:?}"),
    }
}

fn replay_calls(calls: &[Call<KvOp>], seed: u64) -> Replay {
    replay(&revision::from_kv(calls, &[]).expect("every answer has a revision"), BEGINNING, seed)
}

#[test]
fn late_unknown_operations_are_explained_by_key() {
    for seed in 0..40 {
        let steps = late_bursts(seed, 12, 6, seed % 2 == 1);
        let beginning = InitialStore { revision: Some(1), shared: true };
        let taken_back = replay(&steps, beginning, seed).taken_back;
        assert!(taken_back < 500, "seed {seed}: {taken_back} were taken back");
    }
}

/// A read of an old state is explained by the writes up to that state, regardless of later operations without a
/// response.
#[test]
fn later_writes_are_not_blamed_for_an_old_read() {
    let put = |key: &str| json!({"put": {"key": key, "value": "v"}});
    let mut asked = Vec::from_iter((1..=3).map(|at| (put(&format!("k/a{at}")), Effect::Answered)));
    // Fourteen operations without a response; the search tries the last ones first.
    asked.extend((0..8).map(|at| (put(&format!("z/{at}")), Effect::Unknown)));
    asked.extend((1..=3).map(|at| (json!({"delete": {"key": format!("k/a{at}")}}), Effect::Unknown)));
    asked.extend((1..=3).map(|at| (put(&format!("k/b{at}")), Effect::Unknown)));
    let count = json!({"range": {"key": "k/", "end": "k0", "revision": 7, "count_only": true}});
    asked.extend([(put("end"), Effect::Answered), (count, Effect::Answered)]);
    let mut calls = in_turn(asked);
    // Only the three deletions, placed first, explain this answer.
    let response = Response::Range { kvs: Vec::new(), count: 0, more: false };
    calls.last_mut().expect("the count").op.answer = Some(Answer { response, rev: Some(19) });
    let taken_back = replay_calls(&calls, 0).taken_back;
    assert!(taken_back < 200, "{taken_back} were taken back");
}

fn asked(request: Value) -> Request {
    serde_json::from_value(request).expect("it is a request")
}

/// Generates bursts of operations without a response, of which every second one takes effect, in the order of
/// invocation. This happens if a member receives requests, is paused, and continues after the clients have timed out.
/// All keys are read between the bursts; with `looks`, also at each revision of the burst.
fn bursts_in_order(seed: u64, looks: bool) -> Vec<Call<KvOp>> {
    let mut rng = random_histories::rng(seed);
    let mut store = Store::new();
    let mut calls: Vec<Call<KvOp>> = Vec::new();
    let mut call = |request: Request, store: Option<&mut Store>, is_answered: bool| {
        let reply = store.map(|store| store.apply(&request).expect("none is refused"));
        let answer = reply.filter(|_| is_answered);
        let answer = answer.map(|reply| Answer { response: reply.response, rev: Some(reply.rev) });
        let invoked = 2 * calls.len() as u64;
        let returned = answer.is_some().then_some(invoked + 1);
        calls.push(Call { id: OpId(calls.len() as u32), op: KvOp { request, answer }, invoked, returned });
    };
    let mut values = 0;
    for _ in 0..3 {
        let mut burst_after = 0;
        for unknown in [false, true] {
            burst_after = store.rev();
            for _ in 0..24 {
                let key = format!("k{}", rng.random_range(0..8));
                values += 1;
                let request = match rng.random_range(0..10) {
                    0 => json!({"delete": {"key": key, "end": format!("k{}", rng.random_range(0..9))}}),
                    1..=3 => json!({"delete": {"key": key}}),
                    _ => json!({"put": {"key": key, "value": values.to_string()}}),
                };
                let takes_effect = !unknown || rng.random_range(0..2) == 0;
                call(asked(request), takes_effect.then_some(&mut store), !unknown);
            }
        }
        for revision in (burst_after + 1..=store.rev()).filter(|_| looks) {
            let look = json!({"range": {"key": "k", "end": "l", "revision": revision}});
            call(asked(look), Some(&mut store), true);
        }
        call(asked(json!({"range": {"key": "k", "end": "l"}})), Some(&mut store), true);
    }
    calls
}

#[test]
fn required_writes_are_placed_in_free_revisions() {
    let (mut all_taken_back, mut all_resolved) = (0, 0);
    for seed in 0..5 {
        let calls = busy_stores::make(20_000, 100, 2, seed);
        let replay = replay_calls(&calls, seed);
        all_taken_back += replay.taken_back;
        all_resolved += replay.resolved;
    }
    assert!(all_taken_back < all_resolved / 2, "{all_taken_back} of {all_resolved} were taken back");
}

#[test]
fn reads_of_each_revision_avoid_backtracking() {
    for seed in 0..50 {
        let taken_back = replay_calls(&bursts_in_order(seed, true), seed).taken_back;
        assert!(taken_back < 20, "seed {seed}: {taken_back} were taken back");
    }
}

#[test]
fn ordered_bursts_are_explained() {
    for seed in 0..25 {
        let taken_back = replay_calls(&bursts_in_order(seed, false), seed).taken_back;
        assert!(taken_back < 20_000, "seed {seed}: {taken_back} were taken back");
    }
}

/// Simulates three members that queue requests while they are paused, and forward them one member after the other after
/// the clients have timed out. Then come operations with responses, each followed by a read of all keys.
fn kept_by_members(seed: u64) -> Replay {
    let mut rng = random_histories::rng(seed);
    let mut store = Store::new();
    let mut value = 0;
    let mut ask = |rng: &mut ChaCha8Rng| {
        value += 1;
        let key = format!("k{}", rng.random_range(0..8));
        let other = format!("k{}", rng.random_range(0..8));
        let end = format!("k{}", rng.random_range(0..9));
        let put = json!({"put": {"key": key, "value": format!("v{value}")}});
        asked(match rng.random_range(0..10) {
            0 => json!({"delete": {"key": key, "end": end}}),
            1 | 2 => json!({"delete": {"key": key}}),
            3..=5 => {
                let compare = [json!({"key": other, "op": "=", "version": rng.random_range(0..2)})];
                let delete = json!({"delete": {"key": other}});
                json!({"txn": {"compare": compare, "success": [put], "failure": [delete]}})
            }
            _ => put,
        })
    };
    let kept: Vec<Request> = (0..150).map(|_| ask(&mut rng)).collect();
    let mut calls: Vec<Call<KvOp>> = (0..)
        .zip(&kept)
        .map(|(at, request)| {
            let op = KvOp { request: request.clone(), answer: None };
            Call { id: OpId(at), op, invoked: u64::from(at) + 1, returned: None }
        })
        .collect();
    for member in 0..3 {
        for request in kept.iter().skip(member).step_by(3) {
            store.apply(request).expect("none is refused");
        }
    }
    let everything = json!({"range": {"key": "k", "end": "l"}});
    for _ in 0..40 {
        for request in [ask(&mut rng), asked(everything.clone())] {
            let reply = store.apply(&request).expect("none is refused");
            let answer = Some(Answer { response: reply.response, rev: Some(reply.rev) });
            let invoked = 2 * calls.len() as u64;
            let op = KvOp { request, answer };
            calls.push(Call { id: OpId(calls.len() as u32), op, invoked, returned: Some(invoked + 1) });
        }
    }
    let mut steps = revision::from_kv(&calls, &[]).expect("every answer has a revision");
    for (at, step) in (0..).zip(&mut steps) {
        step.member = 1 + at % 3;
    }
    replay(&steps, BEGINNING, seed)
}

#[test]
fn queued_requests_of_members_are_explained() {
    for seed in 0..20 {
        let taken_back = kept_by_members(seed).taken_back;
        assert!(taken_back < 2_000, "seed {seed}: {taken_back} were taken back");
    }
}
