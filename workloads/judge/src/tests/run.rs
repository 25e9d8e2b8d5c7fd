//! A sound run, with the means to spoil it.

use crate::*;
use checker::history::event::{Event, Header, OpError, What};
use evidence::complaint::ComplaintKind;
use evidence::crash::Crash;
use evidence::faults::{Fault, Takeover};
use evidence::gap::{Gap, GapKind};
use evidence::steps::Played;
use serde_json::{Value, json};
use std::time::Duration;

pub(super) const NODES: [&str; 3] = ["n1", "n2", "n3"];
/// The load lasts 10 s, with a request every 10 ms.
pub(super) const LOAD_MS: u64 = 10_000;
pub(super) const FAULT_MS: std::ops::Range<u64> = 2000..5000;

/// A request of the load.
#[derive(Clone, Copy)]
pub(super) struct Request {
    pub(super) ms: u64,
    pub(super) f: &'static str,
    pub(super) key: u64,
}

/// Three nodes, of which n1 is killed once.
pub(super) struct Run {
    pub(super) observed: Observations,
    pub(super) spec: &'static str,
    pub(super) functions: [&'static str; 3],
    /// The fault in the history, and the nodes that it hits.
    pub(super) family: &'static str,
    pub(super) hit: &'static [&'static str],
    /// Whether a request is refused.
    pub(super) fails: fn(Request) -> bool,
    /// The answer to each other request.
    pub(super) answer: Value,
    /// The result of the checker; `None` if it panics.
    pub(super) checked: Option<Conclusion>,
    pub(super) is_readable: bool,
}

pub(super) fn fault(name: &str) -> Fault {
    name.parse().unwrap()
}

pub(super) fn outcome(number: u64, name: &str, fate: Fate) -> FaultOutcome {
    let fault = fault(name);
    FaultOutcome {
        number,
        fault,
        fate,
        start_ms: 0,
        is_ordered: false,
        is_added: false,
        nodes: vec![0],
        ended_at_start: Vec::new(),
    }
}

impl Run {
    pub(super) fn sound() -> Run {
        let faults: evidence::faults::FaultSet = [fault("kill-one")].into_iter().collect();
        let terms = Terms {
            planned: faults.clone(),
            faults,
            has_failover: true,
            has_built_in_checks: true,
            deadline: Duration::from_secs(1),
            ..Terms::default()
        };
        let phase = Phase {
            faults: vec![outcome(0, "kill-one", Fate::Proved)],
            in_force: [(0, Duration::from_secs(3))].into(),
            ..Phase::default()
        };
        let sent = Some(Sent { due: 1000, invoked: 1000, took_s: 10.0 });
        let part = Part { name: "lin-kv".into(), phase: 1, rate_per_s: 100, sent, ..Part::default() };
        let observed = Observations {
            v: VERSION,
            terms,
            nodes: NODES.map(String::from).into(),
            phases: vec![phase],
            parts: vec![part],
            ..Observations::default()
        };
        Run {
            observed,
            spec: "register",
            functions: ["write", "read", "cas"],
            family: "kill",
            hit: &["n1"],
            fails: |_| false,
            answer: Value::Null,
            checked: Some(Conclusion::Valid),
            is_readable: true,
        }
    }

    pub(super) fn history(&self) -> History {
        let f = || self.family.to_owned();
        let value = json!({"fault": format!("{}-one", self.family), "nodes": self.hit, "leader": "n1"});
        let mut events = vec![
            (0, What::Phase { f: "load".into() }),
            (FAULT_MS.start, What::NemesisStart { f: f(), fault: 0, value, proof: json!({}) }),
            (FAULT_MS.end, What::NemesisEnd { f: f(), fault: 0, proof: json!({}) }),
        ];
        for p in 0..LOAD_MS / 10 {
            let request = Request { ms: p * 10, f: self.functions[p as usize / 3 % 3], key: p % 5 };
            let f = || request.f.to_owned();
            let key = || Some(request.key.to_string());
            let node = Some(NODES[p as usize % 3].to_owned());
            events.push((request.ms, What::Invoke { p, node, f: f(), key: key(), value: json!(p).into() }));
            let completion = if (self.fails)(request) {
                What::Fail {
                    p,
                    f: f(),
                    key: key(),
                    error: OpError { kind: "unavailable".into(), text: String::new() },
                }
            } else {
                What::Ok { p, f: f(), key: key(), value: self.answer.clone().into(), rev: None }
            };
            events.push((request.ms + 1, completion));
        }
        events.push((LOAD_MS, What::Phase { f: "heal".into() }));
        events.sort_by_key(|(ms, _)| *ms);
        let events = (0..).zip(events).map(|(i, (ms, what))| Event { i, t: ms * 1_000_000, what });
        History::new(Header::new(self.spec, "any"), events)
    }

    /// The observations pass through their file format first.
    pub(super) fn judged(&self) -> Results {
        let observed: Observations = serde_json::from_value(json!(self.observed)).unwrap();
        let history = self.history();
        let mut judge = Judge::new(&observed);
        for part in &observed.parts {
            judge.examine(
                part,
                if self.is_readable { Ok(&history) } else { Err("it is gone") },
                |_, workload| {
                    self.checked.iter().for_each(|verdict| {
                        workload.verdict = *verdict;
                        workload.checks.push(check("linearizable", *verdict));
                    });
                    self.checked.is_some()
                },
            );
        }
        let mut results = Results::default();
        judge.conclude(&mut results);
        results
    }

    pub(super) fn terms(&mut self) -> &mut Terms {
        &mut self.observed.terms
    }

    pub(super) fn phase(&mut self) -> &mut Phase {
        &mut self.observed.phases[0]
    }

    pub(super) fn gap(&mut self, kind: GapKind) -> &mut Gap {
        self.phase().gaps.push(Gap::new(kind, "a gap"));
        self.phase().gaps.last_mut().unwrap()
    }

    pub(super) fn outage(&mut self) {
        self.terms().must_recover = true;
        self.gap(GapKind::Unread("n1".into())).is_outage = true;
    }

    pub(super) fn crash(&mut self, status: &str) {
        let crash = Crash { node: "n1".into(), status: status.into(), log_tail: String::new(), cause: None };
        self.observed.ended.push(Ended { crash, sentence: "n1 ended by itself".into() });
    }

    pub(super) fn crash_under_load(&mut self) {
        (self.observed.answers.requests, self.observed.answers.timely) = (100, 100);
        self.crash("exit status: 1");
    }

    pub(super) fn breach(&mut self, kind: ComplaintKind) {
        self.observed.breaches.push(Breach { kind, sentence: "a breach".into() });
    }

    /// Adds a fault to the terms and to the plan.
    pub(super) fn plan(&mut self, name: &str, fate: Fate) {
        let faults = self.terms().faults.iter().chain([fault(name)]).collect();
        self.terms().faults = faults;
        self.terms().planned = self.terms().faults.clone();
        self.phase().faults.push(outcome(1, name, fate));
    }

    /// The fault hits the leader, and another node takes over after this time.
    pub(super) fn depose(&mut self, after_s: Option<u64>) -> &mut Takeover {
        let takeover = Takeover {
            is_leader_known: true,
            after: after_s.map(Duration::from_secs),
            ..Takeover::default()
        };
        self.phase().takeovers.entry(0).or_insert(takeover)
    }

    pub(super) fn steps(&mut self) -> &mut Played {
        self.terms().steps = Some(StepTerms::default());
        self.phase().played.insert(Played::default())
    }

    pub(super) fn bench(&mut self) -> &mut Bench {
        let faults = faults_of(&self.observed, 1, &self.history());
        let availability = Availability { due: 1000, served: 1000 };
        self.observed.bench.insert(Bench { faults, availability, possible: 1000, ..Bench::default() })
    }
}

pub(super) fn check(name: &str, verdict: Conclusion) -> Check {
    let kind = "lease-expired-early".to_owned();
    let anomalies = (verdict == Conclusion::Anomaly).then(|| Anomaly {
        kind,
        span_s: Some([3.0, 6.0]),
        ..Anomaly::default()
    });
    Check { name: name.into(), verdict, anomalies: anomalies.into_iter().collect(), ..Check::default() }
}
