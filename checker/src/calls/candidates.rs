//! The states that the store may have, given the calls so far.

use super::facts::{Expected, Facts};
use super::pattern::fits;
use super::record::{BEHIND_COMPACTION, Call, Caller, Turn};
use super::reference::{Input, Prediction, State, alarm_after, withdrawal};
use super::refusal::Refusal;
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::VecDeque;

/// Maximum number of candidates. The workload limits its writes of unknown outcome so that a few dozen are usual.
const CANDIDATES_MAX: usize = 5_000;
/// Maximum number of right answers in a message.
const SHOWN_MAX: usize = 3;
/// Maximum length of a request or response in a message, in characters.
const CHARS_MAX: usize = 700;

/// Why a turn was not accepted.
#[derive(Debug, PartialEq, Eq)]
pub enum Objection {
    /// Names the request, the observed answer and the expected one.
    WrongAnswer(String),
    /// The check cannot decide.
    TooManyCandidates,
}

#[derive(Clone)]
struct Candidate {
    state: State,
    /// For each doubt, how often it may still take effect.
    left: Vec<u32>,
}

/// The check of a sequence of turns.
#[derive(Clone)]
pub struct Candidates {
    /// Includes every state that doubts can lead to.
    candidates: Vec<Candidate>,
    /// The distinct writes of unknown outcome.
    doubts: Vec<Call>,
    /// Number of doubtful changes of users and roles in earlier episodes.
    old_doubts: u64,
    episode: u64,
    facts: Facts,
}

impl Default for Candidates {
    fn default() -> Candidates {
        let candidates = vec![Candidate { state: State::default(), left: Vec::new() }];
        Candidates { candidates, doubts: Vec::new(), old_doubts: 0, episode: 0, facts: Facts::default() }
    }
}

impl Candidates {
    /// Judges the calls of the next turn.
    ///
    /// # Errors
    /// The first objection. Later turns cannot be judged then.
    pub fn follow(&mut self, turn: &Turn) -> Result<(), Objection> {
        if turn.episode != self.episode {
            self.begin_episode(turn.episode)?;
        }
        self.facts.begin_turn(turn.scope);
        self.candidates.iter_mut().for_each(|candidate| candidate.state.end_watches());
        let mut calls = turn.calls.iter();
        while let Some(call) = calls.next() {
            let next = call.overlaps_next.then(|| calls.next()).flatten();
            let calls: Vec<&Call> = [call].into_iter().chain(next).collect();
            for call in &calls {
                if self.is_doubt(call) {
                    self.add_doubt((*call).clone());
                    withdrawal(call).into_iter().for_each(|call| self.add_doubt(call));
                    self.candidates = self.with_doubts(self.candidates.clone())?;
                }
            }
            self.candidates = match next {
                None => self.after(&self.candidates, call)?,
                Some(next) => self.after_both(call, next)?,
            };
            for call in calls {
                self.facts.note(call, next.is_some()).map_err(|Expected(expected)| wrong(call, &expected))?;
                self.require_answer(call)?;
                if let Some(alarm) = alarm_after(call, self.facts.member) {
                    self.add_doubt(alarm);
                    self.candidates = self.with_doubts(self.candidates.clone())?;
                }
            }
        }
        Ok(())
    }

    /// In a calm run, a call may end without an answer only if it may have had to wait, or to be refused.
    fn require_answer(&self, call: &Call) -> Result<(), Objection> {
        let is_overtaken =
            || call.error.as_ref().is_some_and(|error| error.text.ends_with(BEHIND_COMPACTION));
        let is_due =
            |candidate: &Candidate| candidate.state.clone().predict(self.input(call)).outcome.is_ok();
        if self.facts.scope.is_calm
            && !call.is_answered()
            && !is_overtaken()
            && self.candidates.iter().all(is_due)
        {
            return Err(wrong(call, "a response, since nothing fails in this run"));
        }
        Ok(())
    }

    /// etcd may report its quota after it has applied a write. A store of the run's own reaches it only by ballast.
    fn is_doubt(&self, call: &Call) -> bool {
        call.is_in_doubt() || !self.facts.scope.own_store && call.refusal() == Some(Refusal::NoSpace)
    }

    fn add_doubt(&mut self, call: Call) {
        let is_same = |known: &Call| known.method == call.method && known.request == call.request;
        let at = self.doubts.iter().position(is_same).unwrap_or(self.doubts.len());
        if at == self.doubts.len() {
            self.doubts.push(call);
        }
        for candidate in &mut self.candidates {
            candidate.left.resize(self.doubts.len(), 0);
            candidate.left[at] += 1;
        }
    }

    /// Forgets the names of the previous episode, and the doubts about them.
    fn begin_episode(&mut self, episode: u64) -> Result<(), Objection> {
        self.episode = episode;
        for at in (0..self.doubts.len()).rev() {
            let left = self.candidates.iter().map(|candidate| candidate.left[at]).max().unwrap_or(0);
            if left == 0 || !self.doubts[at].is_global() {
                self.old_doubts += u64::from(left) * u64::from(self.doubts.remove(at).is_auth_change());
                self.candidates.iter_mut().for_each(|candidate| _ = candidate.left.remove(at));
            }
        }
        let mut candidates = std::mem::take(&mut self.candidates);
        candidates.iter_mut().for_each(|candidate| candidate.state.end_episode());
        self.candidates = self.with_doubts(candidates)?;
        Ok(())
    }

    fn input<'a>(&'a self, call: &'a Call) -> Input<'a> {
        let has_doubts = !self.doubts.is_empty() || self.old_doubts > 0;
        Input { call, facts: &self.facts, has_doubts, old_doubts: self.old_doubts }
    }

    /// The candidates that explain a call, after it.
    fn after(&self, before: &[Candidate], call: &Call) -> Result<Vec<Candidate>, Objection> {
        if !call.is_answered() {
            return Ok(before.to_vec());
        }
        let mut after = Vec::new();
        let mut right = Vec::new();
        let mut is_changed = false;
        for Candidate { state: old, left } in before {
            let mut state = old.clone();
            let prediction = state.predict(self.input(call));
            if explains(&prediction, call) {
                let state = if call.response.is_some() { state } else { old.clone() };
                is_changed |= state != *old;
                after.push(Candidate { state, left: left.clone() });
            } else {
                right.push(prediction);
            }
        }
        if after.is_empty() {
            let mut right: Vec<String> = right.iter().map(|prediction| describe(prediction, call)).collect();
            right.sort();
            right.dedup();
            let more = if right.len() > SHOWN_MAX { ", or ..." } else { "" };
            right.truncate(SHOWN_MAX);
            return Err(wrong(call, &format!("{}{more}", right.join(", or "))));
        }
        if is_changed || !right.is_empty() { self.with_doubts(after) } else { Ok(after) }
    }

    /// The candidates that explain two concurrent calls in either order.
    fn after_both(&self, one: &Call, other: &Call) -> Result<Vec<Candidate>, Objection> {
        let in_order = |first, second| self.after(&self.after(&self.candidates, first)?, second);
        match (in_order(other, one), in_order(one, other)) {
            (Err(Objection::TooManyCandidates), _) | (_, Err(Objection::TooManyCandidates)) => {
                Err(Objection::TooManyCandidates)
            }
            (Ok(some), Ok(more)) => self.with_doubts([some, more].concat()),
            (Err(_), Ok(some)) => Ok(some),
            (result, Err(_)) => result,
        }
    }

    /// Adds all candidates that doubts lead to, and removes those that another one makes redundant.
    fn with_doubts(&self, mut open: Vec<Candidate>) -> Result<Vec<Candidate>, Objection> {
        let covers = |one: &Candidate, other: &Candidate| {
            one.left.iter().zip(&other.left).all(|(one, other)| one >= other) && one.state == other.state
        };
        // Those with the most doubts left come first, because they cover the others.
        open.sort_by_key(|candidate| Reverse(candidate.left.iter().sum::<u32>()));
        let (mut open, mut all) = (VecDeque::from(open), Vec::<Candidate>::new());
        while let Some(candidate) = open.pop_front() {
            if all.iter().any(|known| covers(known, &candidate)) {
                continue;
            }
            for (at, doubt) in self.doubts.iter().enumerate().filter(|(at, _)| candidate.left[*at] > 0) {
                let mut next = candidate.clone();
                next.state.take_effect(self.input(doubt));
                next.left[at] -= 1;
                if next.state != candidate.state {
                    open.push_back(next);
                }
            }
            all.retain(|known| !covers(&candidate, known));
            all.push(candidate);
            if all.len() > CANDIDATES_MAX {
                return Err(Objection::TooManyCandidates);
            }
        }
        Ok(all)
    }
}

fn explains(prediction: &Prediction, call: &Call) -> bool {
    let Some(refusal) = call.refusal() else {
        return prediction.outcome.as_ref().is_ok_and(|pattern| fits(pattern, call.answer()));
    };
    // etcd passes on some errors without their code.
    let code = call.error.as_ref().and_then(|error| error.code.as_deref());
    code.is_none_or(|code| code == refusal.code() || code == "Unknown")
        && (prediction.outcome.as_ref().is_err_and(|reasons| reasons.contains(&refusal))
            || prediction.tolerated.contains(&refusal))
}

fn describe(prediction: &Prediction, call: &Call) -> String {
    match &prediction.outcome {
        Ok(pattern) => shorten(pattern),
        Err(reasons) => {
            let reason = reasons.iter().find(|reason| Some(**reason) == call.refusal()).or(reasons.first());
            reason.map_or("no answer yet".into(), |it| format!("the refusal {:?} ({})", it.text(), it.code()))
        }
    }
}

fn wrong(call: &Call, expected: &str) -> Objection {
    let observed = match &call.error {
        Some(error) => format!("refused with {:?} ({})", error.text, error.code.as_deref().unwrap_or("-")),
        None => format!("answered {}", shorten(call.answer())),
    };
    let caller = match call.caller {
        Caller::Harness => String::new(),
        Caller::Nobody => " without a token".into(),
        Caller::Forged => " with a forged token".into(),
        Caller::Token(number) => format!(" with token {number}"),
    };
    let (method, request) = (&call.method, shorten(&call.request));
    Objection::WrongAnswer(format!("{method} {request}{caller} was {observed}; expected {expected}"))
}

fn shorten(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(CHARS_MAX) {
        Some((at, _)) => format!("{}...", &text[..at]),
        None => text,
    }
}
