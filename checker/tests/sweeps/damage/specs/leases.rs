//! The workloads that build on etcd's leases: `lease`, `lock`, `lock-unfenced` and `election`.

use serde_json::{Value, json};

use super::super::draw::Draw;
use super::super::operation::{Op, Outcome, Request, by_key, ok, request};
use super::super::reference::{Guarantee, Reference};
use super::etcd::{header, int, keeps_types, list};

const SECOND: i64 = 1_000_000_000;
/// The most that a new leader may add to the remaining time of a lease.
const NEW_LEADER_S: i64 = 10;

/// Returns whether the operations have an order that respects real time, and in which `step` accepts each. Those without
/// an answer may be left out.
fn has_order<S>(ops: &[&Op], state: &S, step: &impl Fn(&S, &Op) -> Vec<S>) -> bool {
    ops.iter().all(|op| !op.is_ok())
        || (0..ops.len()).filter(|at| !ops.iter().any(|other| other.precedes(ops[*at]))).any(|at| {
            let rest = [&ops[..at], &ops[at + 1..]].concat();
            step(state, ops[at]).iter().any(|next| has_order(&rest, next, step))
        })
}

fn effective(ops: &[Op]) -> Vec<&Op> {
    ops.iter().filter(|op| op.is_ok() || !op.is_fail() && !op.request.value.is_null()).collect()
}

/// Each operation reports the whole life of a lease.
pub(crate) struct Leases;

impl Reference for Leases {
    type State = ();

    fn new(_: &'static str, _: &mut Draw) -> Leases {
        Leases
    }

    fn request(&self, (): &(), draw: &mut Draw) -> Request {
        request(
            "lease",
            json!({"ttl_s": 2 + draw.below(3), "keys": 1 + draw.below(3), "revoked": draw.chance(30)}),
        )
    }

    fn outcomes(&self, (): &(), request: &Request) -> Vec<(Outcome, ())> {
        if request.f == "read" {
            let read =
                json!({"waited_ms": 2100, "ttl_s_max": 4, "keys": [], "countdown": [[2, 2], [1, 2], [0, 2]]});
            return vec![(ok(read), ())];
        }
        let ttl = int(&request.value["ttl_s"]);
        let attached = &["a", "ab", "x,y"][..int(&request.value["keys"]) as usize];
        let revoked = (request.value["revoked"] == true).then_some(2 * SECOND);
        let life = |late: i64| {
            ok(json!({
                "ttl_s": ttl, "renewed_ns": SECOND, "renewals": 1, "revoked_ns": revoked,
                "gone": attached.iter().map(|key| json!([key, 9])).collect::<Value>(),
                "gone_ns": revoked.unwrap_or((1 + ttl) * SECOND) + late,
                "attached": attached, "kept": ["b"], "told": {"ttl_s": ttl - 1, "granted_ttl_s": ttl, "keys": attached},
            }))
        };
        vec![(life(0), ()), (life(SECOND), ())]
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("read", Value::Null)]
    }

    fn keys(&self, _: &mut Draw) -> Vec<Option<String>> {
        vec![None]
    }

    fn is_well_formed(&self, changed: &Op, before: &Op) -> bool {
        let is_pair = |answer: &Value| list(&answer["countdown"]).iter().all(|pair| list(pair).len() == 2);
        keeps_types(changed, before) && changed.answer().is_none_or(is_pair)
    }

    fn needs_own_format(&self, _: &[Op]) -> bool {
        true
    }
}

impl Guarantee for Leases {
    fn allows(&self, ops: &[Op]) -> bool {
        let life_fits = |asked: &Value, life: &Value| {
            let ttl = int(&life["ttl_s"]);
            let told = &life["told"];
            let gone = list(&life["gone"]);
            let expires = int(&life["renewed_ns"]).saturating_add(ttl.saturating_mul(SECOND));
            let may_end = life["revoked_ns"].as_i64().map_or(expires, |revoked| revoked.min(expires));
            let attached = list(&life["attached"]);
            let times_gone = |key: &Value| gone.iter().filter(|pair| pair[0] == *key).count();
            let is_own = |pair: &Value| {
                (attached.is_empty() || attached.contains(&pair[0])) && times_gone(&pair[0]) == 1
            };
            ttl >= int(&asked["ttl_s"])
                && life["gone_ns"].as_i64().is_none_or(|gone| gone >= may_end)
                && gone.iter().all(|pair| {
                    is_own(pair) && pair[1] == gone[0][1] && attached.iter().all(|key| times_gone(key) == 1)
                })
                && list(&life["kept"]).iter().all(|key| times_gone(key) == 0)
                && (told.is_null()
                    || list(&told["keys"]) == attached
                        && told["granted_ttl_s"] == ttl
                        && int(&told["ttl_s"]) <= ttl.saturating_add(NEW_LEADER_S))
        };
        let read_fits = |read: &Value| {
            list(&read["countdown"]).iter().all(|pair| {
                pair[1] == read["countdown"][0][1]
                    && int(&pair[0]) <= int(&pair[1]).saturating_add(NEW_LEADER_S)
            })
        };
        ops.iter().all(|op| {
            op.answer().is_none_or(|answer| {
                if op.request.f == "read" { read_fits(answer) } else { life_fits(&op.request.value, answer) }
            })
        })
    }
}

/// Each holder of the lock adds an element to a list.
pub(crate) struct Lock {
    is_fenced: bool,
}

impl Reference for Lock {
    type State = Vec<i64>;

    fn new(spec: &'static str, _: &mut Draw) -> Lock {
        Lock { is_fenced: spec == "lock" }
    }

    fn request(&self, _: &Vec<i64>, draw: &mut Draw) -> Request {
        if draw.chance(35) { request("read", Value::Null) } else { request("hold", draw.serial()) }
    }

    /// A section makes three revisions: it takes the lock, writes the list and releases the lock.
    fn outcomes(&self, elements: &Vec<i64>, request: &Request) -> Vec<(Outcome, Vec<i64>)> {
        let now = 10 + 3 * elements.len() as i64;
        let Some(element) = request.value.as_i64() else {
            return vec![(Outcome::Ok(json!(elements), Some(now)), elements.clone())];
        };
        let hold = json!({"fence": now + 1, "from_ns": now + 1, "to_ns": now + 3, "wrote": now + 2});
        vec![(Outcome::Ok(hold, Some(now + 2)), [elements, &[element][..]].concat())]
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("read", Value::Null)]
    }

    fn keys(&self, draw: &mut Draw) -> Vec<Option<String>> {
        vec![Some(draw.keys[0].to_owned())]
    }

    fn is_well_formed(&self, changed: &Op, before: &Op) -> bool {
        keeps_types(changed, before)
    }

    fn needs_own_format(&self, _: &[Op]) -> bool {
        true
    }
}

#[derive(Clone, Default)]
struct Locked {
    elements: Vec<Value>,
    /// The newest revision so far, and that of the last acknowledged write.
    revision: i64,
    wrote: i64,
    /// Whether a holder without an answer wrote after `revision`.
    is_newer: bool,
}

impl Guarantee for Lock {
    fn allows(&self, ops: &[Op]) -> bool {
        let step = |state: &Locked, op: &Op| {
            let mut next = state.clone();
            next.elements.extend((op.request.f == "hold").then(|| op.request.value.clone()));
            (next.revision, next.is_newer) = (header(op).unwrap_or(state.revision), !op.is_ok());
            let fits = match op.answer() {
                None => true,
                Some(found) if op.request.f == "read" => {
                    *found == json!(state.elements)
                        && next.revision >= state.revision + i64::from(state.is_newer)
                }
                Some(hold) => {
                    let earlier = ops.iter().filter(|other| other.precedes(op)).filter_map(header);
                    let known = earlier.fold(state.wrote, i64::max);
                    next.wrote = int(&hold["wrote"]);
                    next.wrote == next.revision
                        && next.wrote > state.revision
                        && (known + 1..next.wrote).contains(&int(&hold["fence"]))
                }
            };
            Vec::from_iter(fits.then_some(next))
        };
        let holds = || ops.iter().filter(|op| op.request.f == "hold").filter_map(Op::answer).enumerate();
        let ends_before = |one: &Value, other: &Value| int(&one["to_ns"]) <= int(&other["from_ns"]);
        let overlap = holds().any(|(at, one)| {
            holds().take(at).any(|(_, other)| !ends_before(one, other) && !ends_before(other, one))
        });
        (self.is_fenced || !overlap) && has_order(&effective(ops), &Locked::default(), &step)
    }
}

/// A leader may resign or lose its lease at any time.
pub(crate) struct Election;

#[derive(Clone, Default, PartialEq, Eq, Hash)]
pub(crate) struct Office {
    term: i64,
    leader: Option<i64>,
}

impl Reference for Election {
    type State = Office;

    fn new(_: &'static str, _: &mut Draw) -> Election {
        Election
    }

    fn request(&self, _: &Office, draw: &mut Draw) -> Request {
        if draw.chance(50) { request("observe", Value::Null) } else { request("campaign", draw.serial()) }
    }

    fn outcomes(&self, office: &Office, request: &Request) -> Vec<(Outcome, Office)> {
        let outcome = |leader: Option<i64>| {
            let next = match (leader, request.value.as_i64()) {
                (None, Some(candidate)) => Office { term: office.term + 3, leader: Some(candidate) },
                _ => Office { leader, ..*office },
            };
            (ok(next.leader.map(|leader| json!({"term": next.term, "leader": leader}))), next)
        };
        [office.leader, office.leader, None].map(outcome).into()
    }

    fn final_requests(&self) -> Vec<Request> {
        vec![request("observe", Value::Null)]
    }

    fn keys(&self, draw: &mut Draw) -> Vec<Option<String>> {
        draw.keys.into_iter().take(1 + draw.below(2)).map(|key| Some(key.to_owned())).collect()
    }

    fn is_well_formed(&self, changed: &Op, before: &Op) -> bool {
        changed.answer().is_some_and(Value::is_null) || keeps_types(changed, before)
    }

    fn needs_own_format(&self, _: &[Op]) -> bool {
        true
    }
}

impl Guarantee for Election {
    fn allows(&self, ops: &[Op]) -> bool {
        by_key(ops).iter().all(|ops| {
            let wins = |op: &Op| {
                op.request.f == "campaign"
                    && op.answer().is_none_or(|seen| seen["leader"] == op.request.value)
            };
            let step = |office: &Office, op: &Op| {
                let seen = op.answer().unwrap_or(&Value::Null);
                let lost = op.request.f == "campaign" && !wins(op);
                if lost && !ops.iter().any(|other| wins(other) && other.may_affect(op)) {
                    Vec::new()
                } else if wins(op) {
                    // A campaign without an answer has one of the terms that were seen.
                    let terms =
                        ops.iter().filter_map(Op::answer).filter(|other| !op.is_ok() || *other == seen);
                    let terms = terms
                        .filter(|seen| seen["leader"] == op.request.value)
                        .map(|seen| int(&seen["term"]));
                    let later = terms.filter(|term| *term > office.term);
                    later.take(1).map(|term| Office { term, leader: op.request.value.as_i64() }).collect()
                } else if seen.is_null() {
                    vec![Office { leader: None, ..*office }]
                } else {
                    Vec::from_iter(
                        (*seen == json!({"term": office.term, "leader": office.leader}))
                            .then(|| office.clone()),
                    )
                }
            };
            has_order(&effective(ops), &Office::default(), &step)
        })
    }
}
