//! Assembles events into operations, faults, observations and phases.

use std::any::Any;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io::BufRead;
use std::panic::RefUnwindSafe;
use std::path::Path;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};
use serde_json::Value;

use super::clients::{client, only_reads, process_after};
use super::codes::Codes;
use super::conventions::Conventions;
use super::event::{Event, Header, OpError, ProcessId, What};
use super::file::{ReadError, Reader, Torn};
use super::json::Json;
use super::late::{self, LATE};
use super::lint::{Problem, ProblemKind};
use super::operation::{Fault, Moment, OpId, Operation, Outcome};
use super::origin::Origin;
use crate::quorum_levels::QuorumLevel;
use crate::workloads::{STRICT_SERIALIZABLE, Spec};

/// The `f` of an observation that lists the `i` of the invocations of final reads.
const FINAL_READS: &str = "final-reads";

/// The `f` of an observation beside a test's own client: `true` once no server runs, and `false` before one may start again.
pub const ALL_DOWN: &str = "all-down";

/// The event that marks earlier operations as final, for a recorder that learns only at the end which reads were the last ones.
pub fn final_reads(node: &str, invocations: impl IntoIterator<Item = u64>) -> What {
    What::Observe {
        node: node.to_owned(),
        f: FINAL_READS.to_owned(),
        value: invocations.into_iter().collect(),
    }
}

/// The state that a member reported to the runner.
#[derive(Clone, Debug, PartialEq)]
pub struct Observation {
    /// When it was recorded.
    pub at: Moment,
    /// The member.
    pub node: String,
    /// The kind of observation: `status`, `hashkv`, ...
    pub f: String,
    /// The reported state.
    pub value: Value,
}

/// The beginning of a phase of the run.
#[derive(Clone, Debug, PartialEq)]
pub struct Phase {
    /// When it began.
    pub at: Moment,
    /// Its name: `load`, `heal`, `final`.
    pub f: String,
}

/// Data that a history carries for another layer.
pub(super) trait Opaque: Any + Debug + Send + Sync + RefUnwindSafe {}

/// A complete history: the events of a run, paired into operations.
///
/// Building a history never fails. Errors in the events are kept in [`History::problems`], and a history with problems
/// is never reported as valid.
#[derive(Clone, Debug)]
pub struct History {
    pub(super) header: Header,
    operations: Vec<Operation>,
    faults: Vec<Fault>,
    observations: Vec<Observation>,
    phases: Vec<Phase>,
    problems: Vec<Problem>,
    pub(super) torn: Option<Torn>,
    events: u64,
    origin: Origin,
    pub(super) conventions: Conventions,
    /// Hints with which the import can interpret the file in other ways. Only the import knows their type.
    pub(super) hints: Option<Arc<dyn Opaque>>,
    /// The operations that their recorder marked as final.
    pub(super) finals: FxHashSet<OpId>,
    has_own_client: bool,
    /// Copies of timed-out operations, taken before their late answer arrived.
    pub(super) timed_out: Vec<Operation>,
    pub(super) initial: Option<Value>,
    pub(super) level: Option<String>,
    codes: Codes,
}

impl History {
    /// Builds a history from events in memory.
    pub fn new(header: Header, events: impl IntoIterator<Item = Event>) -> History {
        let mut builder = Builder::new(header);
        for (n, event) in events.into_iter().enumerate() {
            // Line 1 is the header.
            builder.push(n as u64 + 2, event);
        }
        builder.finish()
    }

    /// Reads a history from a file. An incomplete last line is not an error; see [`History::torn`].
    ///
    /// # Errors
    /// [`ReadError`] with the line, if the file cannot be read or a line cannot be parsed.
    pub fn load(path: &Path) -> Result<History, ReadError> {
        History::read(Reader::open(path)?.accept_torn())
    }

    /// Reads a history to its end.
    ///
    /// # Errors
    /// [`ReadError`] with the line, if the input cannot be read or a line cannot be parsed.
    pub fn read(mut reader: Reader<impl BufRead>) -> Result<History, ReadError> {
        let mut builder = Builder::new(reader.header().clone());
        while let Some((line, event)) = reader.next_event()? {
            builder.push(line, event);
        }
        let mut history = builder.finish();
        history.torn = reader.torn().cloned();
        history.level = reader.level;
        history.origin.unknown_fields = reader.unknown_fields;
        history.origin.stored = true;
        Ok(history)
    }

    pub(crate) fn with_level_of(self, reader: Reader<impl BufRead>) -> History {
        History { level: reader.level, ..self }
    }

    /// Returns the initial value of every register or counter, as set by [`History::with_initial`].
    pub fn initial(&self) -> Option<&Value> {
        self.initial.as_ref()
    }

    /// Returns the consistency level that the header names, if the workload has a choice of levels.
    pub fn level(&self) -> Option<&str> {
        let spec = self.spec();
        self.level.as_deref().filter(|level| {
            spec.has_levels()
                || spec.has_quorum_levels() && QuorumLevel::named(level).is_some()
                || spec == Spec::Bank && *level == STRICT_SERIALIZABLE
        })
    }

    pub(crate) fn spec(&self) -> Spec {
        Spec::named(&self.header.scenario)
    }

    /// Returns where the history comes from and how its file was read.
    pub fn origin(&self) -> &Origin {
        &self.origin
    }

    pub(super) fn origin_mut(&mut self) -> &mut Origin {
        &mut self.origin
    }

    pub(crate) fn conventions(&self) -> Conventions {
        self.conventions
    }

    /// Returns whether the store is known to have held the initial value, or else nothing, at the start.
    pub(crate) fn is_start_known(&self) -> bool {
        self.initial.is_some() || self.origin.starts_empty()
    }

    /// Returns whether an operation belongs to the final reads, which begin after all faults are healed and the store had
    /// time to converge: it was invoked in the phase `final`, or has a mark such as Jepsen's `:final? true`.
    pub(crate) fn is_final(&self, operation: &Operation) -> bool {
        self.phases.iter().any(|phase| phase.f == "final" && phase.at.i < operation.invoked.i)
            || self.finals.contains(&operation.id)
    }

    /// Returns whether a test has sent the requests with its own client. Only its recorder uses [`final_reads`].
    pub(crate) fn has_own_client(&self) -> bool {
        self.has_own_client
    }

    pub(crate) fn header_line(&self) -> Option<u64> {
        (!self.origin.foreign).then_some(1)
    }

    /// Returns the name that the file gives a client, if it is not its number.
    pub(crate) fn client_name(&self, client: ProcessId) -> Option<&str> {
        self.origin.clients.get(&client).map(String::as_str)
    }

    /// Returns the codes that stand for values other than whole numbers.
    pub(crate) fn codes(&self) -> &Codes {
        &self.codes
    }

    /// Returns the description of the run.
    pub fn header(&self) -> &Header {
        &self.header
    }

    /// Returns the operations, in order of invocation; `operations()[id.index()]` has the id `id`.
    pub fn operations(&self) -> &[Operation] {
        &self.operations
    }

    pub(super) fn operations_mut(&mut self) -> &mut [Operation] {
        &mut self.operations
    }

    /// Makes the outcomes of failed calls unknown. As after any such call, its client goes on as a new process.
    pub(super) fn leave_open(&mut self, failed: &[OpId]) {
        if failed.is_empty() {
            return;
        }
        for id in failed {
            let call = &mut self.operations[id.index()];
            if let Outcome::Fail { at, error } = &mut call.outcome {
                call.outcome = Outcome::Info { at: Some(*at), error: Some(std::mem::take(error)) };
            }
        }
        let mut left_open: FxHashMap<ProcessId, u64> = FxHashMap::default();
        for call in &mut self.operations {
            let Some(client) = client(call.process) else { continue };
            let count = left_open.entry(client).or_default();
            call.process = process_after(client, *count);
            *count += u64::from(call.is_info() && !only_reads(call));
        }
    }

    /// Makes `"1"` another value than `1`.
    pub(super) fn tell_texts_from_numbers(&mut self) {
        self.codes = Codes::exact();
    }

    /// Returns the history with timeouts in place of the late answers. Figures of availability use it, since the clients
    /// had given up by then.
    pub fn as_clients_saw_it(&self) -> Cow<'_, History> {
        let mut history = Cow::Borrowed(self);
        for operation in self.timed_out.iter().rev() {
            history.to_mut().operations_mut()[operation.id.index()] = operation.clone();
        }
        history
    }

    /// Returns the history with only these operations, numbered anew. `ids` must be sorted.
    pub(crate) fn excerpt(&self, ids: &[OpId]) -> History {
        let renumbered = || (0..).map(OpId).zip(ids);
        History {
            header: self.header.clone(),
            operations: renumbered()
                .map(|(id, old)| Operation { id, ..self.operation(*old).clone() })
                .collect(),
            faults: self.faults.clone(),
            observations: self.observations.clone(),
            phases: self.phases.clone(),
            problems: Vec::new(),
            torn: None,
            events: self.events,
            origin: self.origin.clone(),
            conventions: self.conventions,
            hints: None,
            finals: renumbered().filter(|(_, old)| self.finals.contains(old)).map(|(id, _)| id).collect(),
            has_own_client: self.has_own_client,
            timed_out: Vec::new(),
            initial: self.initial.clone(),
            level: self.level.clone(),
            codes: self.codes.clone(),
        }
    }

    /// Returns the name or number of an operation's client in the file; `None` if the file names no client.
    pub fn client_of(&self, operation: &Operation) -> Option<String> {
        let number = client(operation.process)?;
        Some(self.origin.clients.get(&number).cloned().unwrap_or_else(|| number.to_string()))
    }

    /// Returns the operation with this identifier.
    pub fn operation(&self, id: OpId) -> &Operation {
        &self.operations[id.index()]
    }

    /// Returns the faults, in the order in which they took effect.
    pub fn faults(&self) -> &[Fault] {
        &self.faults
    }

    /// Returns the states that members reported, in order.
    pub fn observations(&self) -> &[Observation] {
        &self.observations
    }

    /// Returns the store's revision at the start of the load, if the runner recorded it: the `revision` of an
    /// observation `base`.
    pub(crate) fn base_revision(&self) -> Option<i64> {
        let base = self.observations.iter().find(|observation| observation.f == "base")?;
        // Ignore numbers that cannot be the revision of a store.
        base.value.get("revision")?.as_i64().filter(|revision| (1..1 << 60).contains(revision))
    }

    /// Returns whether other processes may have written to the store during the run. The runner records in an
    /// observation `base` whether the load is `alone`. A stored run without that field, such as a benchmark's, may have
    /// shared the store.
    pub(crate) fn is_shared(&self) -> bool {
        let base = self.observations.iter().find(|observation| observation.f == "base");
        let alone = base.and_then(|base| base.value.get("alone")?.as_bool());
        !alone.unwrap_or(!self.origin.stored)
    }

    /// Returns whether the recorder allows nodes that never exchange their writes, as Maelstrom does at weak levels.
    pub(crate) fn may_diverge(&self) -> bool {
        self.observations
            .iter()
            .any(|observation| observation.f == "base" && observation.value["may_diverge"] == true)
    }

    /// Returns the phases, in order.
    pub fn phases(&self) -> &[Phase] {
        &self.phases
    }

    /// Returns the errors in the events themselves.
    pub fn problems(&self) -> &[Problem] {
        &self.problems
    }

    /// Returns the incomplete last line of the file, if there was one.
    pub fn torn(&self) -> Option<&Torn> {
        self.torn.as_ref()
    }

    /// Returns the number of events.
    pub fn events(&self) -> u64 {
        self.events
    }

    /// Counts the observations that are neither operations nor faults.
    pub(crate) fn count_rest(&mut self) {
        for seen in &self.observations {
            *self.origin.rest.entry(format!("{} of {}", seen.f, seen.node)).or_default() += 1;
        }
    }

    /// Counts lines of a file that are not events.
    pub(crate) fn count_others(&mut self, what: &str, lines: u64) {
        if lines > 0 {
            self.origin.rest.insert(what.to_owned(), lines);
        }
    }

    /// Returns the faults that were active between two times, in nanoseconds.
    pub(crate) fn faults_between(&self, from_t: u64, to_t: u64) -> impl Iterator<Item = &Fault> {
        self.faults.iter().filter(move |fault| fault.overlaps(from_t, to_t))
    }
}

/// Builds a history from single events.
#[derive(Debug)]
pub struct Builder {
    history: History,
    /// Open operations, by the client's number in the file.
    open: FxHashMap<ProcessId, OpId>,
    /// Number of calls that each client left open, apart from reads.
    left_open: FxHashMap<ProcessId, u64>,
    open_faults: BTreeMap<u64, usize>,
    last_t: u64,
}

pub(super) enum End {
    Ok(Json, Option<i64>),
    Fail(OpError),
    Info(OpError),
}

impl Builder {
    /// Starts a history.
    pub fn new(header: Header) -> Builder {
        Builder {
            history: History {
                header,
                operations: Vec::new(),
                faults: Vec::new(),
                observations: Vec::new(),
                phases: Vec::new(),
                problems: Vec::new(),
                torn: None,
                events: 0,
                origin: Origin::default(),
                conventions: Conventions::RUN,
                hints: None,
                finals: FxHashSet::default(),
                has_own_client: false,
                timed_out: Vec::new(),
                initial: None,
                level: None,
                codes: Codes::default(),
            },
            open: FxHashMap::default(),
            left_open: FxHashMap::default(),
            open_faults: BTreeMap::new(),
            last_t: 0,
        }
    }

    /// Starts a history that another tool recorded.
    pub(super) fn foreign(header: Header) -> Builder {
        let mut builder = Builder::new(header);
        builder.history.origin.foreign = true;
        builder.history.conventions = Conventions::EVENTS;
        builder
    }

    /// Adds the next event; `line` is its line in the file.
    pub fn push(&mut self, line: u64, event: Event) {
        // The importers of other formats have checked the order.
        let foreign = self.history.origin.foreign;
        if !foreign {
            self.check_order(line, &event);
        }
        let at = Moment { i: if foreign { event.i } else { self.history.events }, t: event.t };
        let mut complete = |p, f: String, key: Option<String>, end| {
            if let Some(id) = self.complete(line, at, p, end) {
                self.compare_call(line, p, id, &f, key.as_deref());
            }
        };
        match event.what {
            What::Invoke { p, node, f, key, value } => {
                return self.invoke(line, Invocation { at, client: p, node, f, key, value });
            }
            What::Ok { p, f, key, value, rev } => return complete(p, f, key, End::Ok(value, rev)),
            What::Fail { p, f, key, error } => return complete(p, f, key, End::Fail(error)),
            What::Info { p, f, key, error } => return complete(p, f, key, End::Info(error)),
            What::NemesisStart { f, fault, value, proof } => {
                let started =
                    Fault { number: fault, f, value, start: at, end: None, proof, errors: Vec::new() };
                self.open_faults.insert(fault, self.history.faults.len());
                self.history.faults.push(started);
            }
            What::NemesisEnd { fault, proof, .. } => match self.open_faults.remove(&fault) {
                Some(index) => self.history.faults[index].close(at, &proof),
                None => self.problem(line, ProblemKind::FaultEndsUnstarted { fault }),
            },
            What::NemesisError { f, fault, error } => self.fault_error(at, f, fault, error),
            What::Observe { node, f, value } => self.observe(Observation { at, node, f, value }),
            What::Phase { f } => self.history.phases.push(Phase { at, f }),
        }
        self.history.events += 1;
    }

    /// Gives access to the header, for callers that know its content only at the end.
    pub(crate) fn header_mut(&mut self) -> &mut Header {
        &mut self.history.header
    }

    pub(crate) fn operations(&self) -> &[Operation] {
        &self.history.operations
    }

    /// Returns whether the events had no errors so far.
    pub(crate) fn is_sound(&self) -> bool {
        self.history.problems.is_empty()
    }

    /// Gives importers access to the operations so far.
    pub(super) fn operations_mut(&mut self) -> &mut [Operation] {
        &mut self.history.operations
    }

    pub(super) fn origin_mut(&mut self) -> &mut Origin {
        &mut self.history.origin
    }

    /// Changes the times of all events, but not their order.
    pub(crate) fn change_times(&mut self, change: impl Fn(u64) -> u64) {
        let change = |at: &mut Moment| at.t = change(at.t);
        let History { operations, faults, observations, .. } = &mut self.history;
        for operation in operations {
            change(&mut operation.invoked);
            if let Outcome::Ok { at, .. } | Outcome::Fail { at, .. } | Outcome::Info { at: Some(at), .. } =
                &mut operation.outcome
            {
                change(at);
            }
        }
        faults
            .iter_mut()
            .flat_map(|fault| [Some(&mut fault.start), fault.end.as_mut()])
            .flatten()
            .for_each(change);
        observations.iter_mut().for_each(|seen| change(&mut seen.at));
    }

    /// Converts observations that describe faults into faults.
    pub(crate) fn name_faults(&mut self, faults: impl FnOnce(&mut Vec<Observation>) -> Vec<Fault>) {
        self.history.faults = faults(&mut self.history.observations);
    }

    pub(crate) fn open_call(&self, client: ProcessId) -> Option<&Operation> {
        self.open.get(&client).map(|id| &self.history.operations[id.index()])
    }

    /// Completes the history. Operations without a completion have an unknown outcome.
    pub fn finish(self) -> History {
        self.history
    }

    fn check_order(&mut self, line: u64, event: &Event) {
        let want = self.history.events;
        if event.i != want {
            self.problem(line, ProblemKind::Gap { want, found: event.i });
        }
        if event.t < self.last_t {
            self.problem(line, ProblemKind::TimeGoesBack { before_ns: self.last_t, now_ns: event.t });
        }
        self.last_t = self.last_t.max(event.t);
    }

    pub(super) fn invoke(&mut self, line: u64, invocation: Invocation) {
        self.history.events += 1;
        let Invocation { at, client, node, f, key, value } = invocation;
        let id = OpId(u32::try_from(self.history.operations.len()).unwrap_or(u32::MAX));
        if let Some(open) = self.open.insert(client, id) {
            // Other tools may record nothing about a call that timed out.
            if self.history.origin.foreign {
                self.leave_open(client, open);
            } else {
                self.problem(line, ProblemKind::TwoAtOnce { process: client, open });
            }
        }
        let left_open = if self.left_open.is_empty() { None } else { self.left_open.get(&client) };
        let process = process_after(client, left_open.copied().unwrap_or(0));
        let outcome = Outcome::Info { at: None, error: None };
        self.history.operations.push(Operation { id, process, node, f, key, value, invoked: at, outcome });
    }

    fn leave_open(&mut self, client: ProcessId, call: OpId) {
        if !only_reads(&self.history.operations[call.index()]) {
            *self.left_open.entry(client).or_default() += 1;
        }
    }

    /// Adds the completion of a client's open call, and returns the identifier of the call.
    pub(super) fn complete(&mut self, line: u64, at: Moment, process: ProcessId, end: End) -> Option<OpId> {
        self.history.events += 1;
        let Some(id) = self.open.remove(&process) else {
            self.problem(line, ProblemKind::CompletionWithoutInvocation { process });
            return None;
        };
        if matches!(end, End::Info(_)) {
            self.leave_open(process, id);
        }
        let operation = &mut self.history.operations[id.index()];
        operation.outcome = match end {
            End::Ok(value, rev) => Outcome::Ok { at, value, rev },
            End::Fail(error) => Outcome::Fail { at, error },
            End::Info(error) => Outcome::Info { at: Some(at), error: Some(error) },
        };
        Some(id)
    }

    /// Compares the function and key of a completion with those of its call.
    pub(super) fn compare_call(
        &mut self,
        line: u64,
        process: ProcessId,
        id: OpId,
        f: &str,
        key: Option<&str>,
    ) {
        let operation = &self.history.operations[id.index()];
        if operation.f != f || operation.key.as_deref() != key {
            let invoked = format!("{} {}", operation.f, operation.key.as_deref().unwrap_or("-"));
            let completed = format!("{f} {}", key.unwrap_or("-"));
            self.problem(line, ProblemKind::CompletesAnother { process, invoked, completed });
        }
    }

    fn observe(&mut self, seen: Observation) {
        let History { operations, observations, timed_out, finals, has_own_client, .. } = &mut self.history;
        if seen.f == FINAL_READS {
            *has_own_client = true;
            let positions = seen.value.as_array().into_iter().flatten().filter_map(Value::as_u64);
            let index =
                |position| operations.binary_search_by_key(&position, |operation| operation.invoked.i).ok();
            finals.extend(positions.filter_map(index).map(|index| operations[index].id));
        } else if seen.f == LATE
            && let Some(operation) = late::apply(operations, seen.at, &seen.value, timed_out.len())
        {
            timed_out.push(operation);
        } else {
            observations.push(seen);
        }
    }

    fn fault_error(&mut self, at: Moment, f: String, number: u64, error: String) {
        match self.open_faults.get(&number) {
            Some(&index) => self.history.faults[index].errors.push(error),
            // The fault never took effect. It is kept with its error, with a duration of 0.
            None => self.history.faults.push(Fault {
                number,
                f,
                value: Value::Null,
                start: at,
                end: Some(at),
                proof: Value::Null,
                errors: vec![error],
            }),
        }
    }

    fn problem(&mut self, line: u64, kind: ProblemKind) {
        self.history.problems.push(Problem { line: Some(line), kind });
    }
}

pub(super) struct Invocation {
    pub(super) at: Moment,
    pub(super) client: ProcessId,
    pub(super) node: Option<String>,
    pub(super) f: String,
    pub(super) key: Option<String>,
    pub(super) value: Json,
}
