//! The exact search: just-in-time linearization over sets of configurations.
//!
//! An operation is linearized only when a return requires it (Lowe, "Testing for linearizability", 2017). All
//! configurations at one moment are held in one [`Frontier`], so memory depends on the number of concurrently open
//! operations and not on the length of the history. Where nothing is open, the frontier shrinks to the possible states.
//! The search keeps a narrow frontier. If it survives, the history is legal, even if configurations were dropped. If it
//! dies after configurations were dropped, the search goes back and tries again with a wider one ([`Backtrack`]). A narrow
//! frontier uses an indeterminate operation only if no order does without it.
//!
//! Sound reductions: reads that fit are linearized at once, since they change nothing. Among interchangeable open
//! operations, the one that returns first is linearized first; among interchangeable indeterminate operations, the
//! oldest. A configuration is dropped if another one reaches the same with fewer indeterminate operations. An operation
//! waits for open operations with an earlier place, if responses tell the places.

mod guide;

use super::SequentialSpec;
use super::backtrack::{Backtrack, Moment};
use super::call::Call;
use super::frontier::{Bit, Frontier, Layout};
use super::table::{Class, Problem, SEVERAL, StateId, Table, Transitions};
use crate::budget::{Budget, Stop};
use crate::history::OpId;
use guide::{Guide, RankedWrite};

/// Width of the frontier where nothing has failed.
pub(crate) const WIDTH_FIRST: usize = 8;
/// Number of interned states at which unreferenced ones are dropped.
const STATES_KEPT: usize = 1 << 16;
/// Number of calls that are announced before their invocation.
pub(crate) const CALLS_AHEAD: usize = 8;
const STEPS_PER_LOOK: u32 = 512;

/// The result of a search.
#[derive(Clone, Debug, PartialEq)]
pub enum Decision<State> {
    /// An order exists.
    Legal,
    /// No order exists.
    Illegal(DeadEnd<State>),
    /// The budget ran out first.
    Undecided {
        /// The exhausted resource.
        stop: Stop,
        /// Number of returns that were explained.
        done: u64,
    },
}

/// The point at which every order fails.
#[derive(Clone, Debug, PartialEq)]
pub struct DeadEnd<State> {
    /// The operation whose response is impossible at its return.
    pub id: OpId,
    /// The possible states just before that return.
    pub states: Vec<State>,
    /// Operations that prove the end on their own, if known; otherwise empty.
    pub shown_by: Vec<OpId>,
}

/// Decides whether the calls on one part are linearizable.
pub fn search<S: SequentialSpec>(spec: &S, calls: &[Call<S::Op>], budget: &Budget) -> Decision<S::State> {
    search_from_width(spec, calls, budget, WIDTH_FIRST)
}

/// Like [`search`], with another initial width of the frontier. The width does not affect the answer.
pub fn search_from_width<S: SequentialSpec>(
    spec: &S,
    calls: &[Call<S::Op>],
    budget: &Budget,
    width: usize,
) -> Decision<S::State> {
    let mut table = Table::new(spec, calls);
    let start = Configuration { state: table.number(spec.init()), used: Vec::new() };
    match explore(&mut table, &[start], budget, width.max(1)) {
        Ok(_) => Decision::Legal,
        Err(end) => end.decision(&table, calls),
    }
}

/// A possible configuration at a moment when only operations of unknown outcome are open: a state, and the operations
/// of unknown outcome that led to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct QuiescentState<State> {
    /// The state.
    pub state: State,
    /// The operations without a return that have taken effect.
    pub used: Vec<OpId>,
}

/// Decides calls that begin at one of `borders`. Returns all borders that they can lead to.
///
/// # Errors
/// The decision, if it is not [`Decision::Legal`].
pub(crate) fn search_between<S: SequentialSpec>(
    spec: &S,
    borders: &[QuiescentState<S::State>],
    calls: &[Call<S::Op>],
    budget: &Budget,
) -> Result<Vec<QuiescentState<S::State>>, Decision<S::State>> {
    let mut table = Table::new(spec, calls);
    let start: Vec<Configuration> = borders
        .iter()
        .map(|QuiescentState { state, used }| {
            let is_used = |call: &Call<S::Op>| call.returned.is_none() && used.contains(&call.id);
            let used = (0..calls.len()).filter(|call| is_used(&calls[*call])).collect();
            Configuration { state: table.number(state.clone()), used }
        })
        .collect();
    // The width is unlimited: a configuration dropped here would be missing for good.
    match explore(&mut table, &start, budget, usize::MAX) {
        Ok(end) => Ok(end
            .into_iter()
            .map(|Configuration { state, used }| {
                let used = used.into_iter().map(|call| calls[call].id).collect();
                QuiescentState { state: table.state(state).clone(), used }
            })
            .collect()),
        Err(end) => Err(end.decision(&table, calls)),
    }
}

/// A [`QuiescentState`] in numbers.
pub(crate) struct Configuration {
    pub(crate) state: StateId,
    pub(crate) used: Vec<usize>,
}

pub(crate) enum End {
    /// The response of a call is impossible in all these states.
    DeadEnd { call: usize, states: Vec<StateId> },
    /// The budget ran out. `done` is the number of returns that were explained.
    Stopped { stop: Stop, done: u64 },
}

impl End {
    fn decision<S: SequentialSpec>(self, table: &Table<'_, S>, calls: &[Call<S::Op>]) -> Decision<S::State> {
        match self {
            End::DeadEnd { call, states } => {
                let states = states.into_iter().map(|id| table.state(id).clone()).collect();
                Decision::Illegal(DeadEnd { id: calls[call].id, states, shown_by: Vec::new() })
            }
            End::Stopped { stop, done } => Decision::Undecided { stop, done },
        }
    }
}

/// Searches from one of the configurations in `start` to the end of the calls. Returns the configurations there.
pub(crate) fn explore(
    problem: &mut dyn Problem,
    start: &[Configuration],
    budget: &Budget,
    width: usize,
) -> Result<Vec<Configuration>, End> {
    let mut search = Search::new(problem, budget, width);
    let start = search.start_at(start);
    let end = search.run(start);
    budget.give_back(search.taken);
    end.map(|frontier| search.configurations(&frontier))
}

#[derive(Clone, Copy, Debug)]
struct OpenCall {
    call: usize,
    bit: Bit,
    class: Class,
    returned: u64,
    place: Option<i64>,
}

/// Interchangeable indeterminate operations, oldest first.
#[derive(Clone, Debug)]
struct IndeterminateClass {
    class: Class,
    bits: Vec<Bit>,
}

#[derive(Clone, Copy, Debug)]
enum Boundary {
    Invoke(usize),
    Return(usize),
}

/// The operations that are open at an event.
#[derive(Clone, Debug, Default)]
struct OpenCalls {
    /// Open operations that write, sorted by return.
    writes: Vec<OpenCall>,
    reads: Vec<OpenCall>,
    infos: Vec<IndeterminateClass>,
    /// Writes of the guessed order, sorted by rank.
    ranked: Vec<RankedWrite>,
}

struct Search<'a> {
    budget: &'a Budget,
    transitions: Transitions<'a>,
    layout: Layout,
    bits: Vec<Bit>,
    events: Vec<Boundary>,
    width: usize,
    backtrack: Backtrack<OpenCalls>,
    guide: Guide,
    steps: u32,
    taken: usize,
    /// Buffer for the configuration under construction.
    row: Vec<u64>,
}

impl<'a> Search<'a> {
    fn new(problem: &'a mut dyn Problem, budget: &'a Budget, width: usize) -> Search<'a> {
        let mut order: Vec<(u64, Boundary)> = Vec::with_capacity(2 * problem.calls());
        for call in 0..problem.calls() {
            let returned = problem.returned(call);
            // A read without a response constrains nothing.
            if returned.is_none() && problem.is_read_only(problem.class(call)) {
                continue;
            }
            order.push((problem.invoked(call), Boundary::Invoke(call)));
            if let Some(returned) = returned {
                order.push((returned, Boundary::Return(call)));
            }
        }
        let events = in_order(order);
        let (bits, layout) = assign_bits(problem, &events);
        let row = vec![0; layout.stride()];
        Search {
            budget,
            guide: Guide::new(problem),
            transitions: Transitions::new(problem),
            layout,
            bits,
            events,
            width,
            backtrack: Backtrack::new(width),
            steps: 0,
            taken: 0,
            row,
        }
    }

    fn start_at(&mut self, start: &[Configuration]) -> Frontier {
        let mut frontier = Frontier::new(self.layout);
        for Configuration { state, used } in start {
            self.row.fill(0);
            for call in used {
                self.bits[*call].set(&mut self.row);
            }
            frontier.insert(&self.row, *state);
        }
        frontier
    }

    fn configurations(&self, frontier: &Frontier) -> Vec<Configuration> {
        let problem = self.transitions.problem();
        let infos: Vec<usize> = (0..problem.calls())
            .filter(|call| problem.returned(*call).is_none() && !problem.is_read_only(problem.class(*call)))
            .collect();
        (0..frontier.len())
            .filter(|index| frontier.is_alive(*index))
            .map(|index| {
                let row = frontier.row(index);
                let used = infos.iter().copied().filter(|call| self.bits[*call].is_set(row)).collect();
                Configuration { state: frontier.state(index), used }
            })
            .collect()
    }

    /// Runs to the end of the calls and returns the remaining configurations.
    ///
    /// # Errors
    /// If the configurations come to a dead end, or the budget ends.
    fn run(&mut self, mut frontier: Frontier) -> Result<Frontier, End> {
        let mut open = Frontier::new(self.layout);
        let mut spare = Frontier::new(self.layout);
        let mut window = OpenCalls::default();
        let (mut event, mut done) = (0, 0);
        let mut is_complete = true;
        while event < self.events.len() {
            let returns = match self.events[event] {
                Boundary::Invoke(call) => {
                    self.open(&mut window, call);
                    event += 1;
                    continue;
                }
                Boundary::Return(call) => call,
            };
            self.forget_states(&mut frontier);
            self.announce(&window, event, done);
            self.width = self.backtrack.width_at(done);
            let is_guided = self.backtrack.is_narrow() && self.guide.is_trusted(done);
            if is_guided {
                self.follow_guess(&window, &frontier, (event, returns), &mut spare);
            }
            let kept_all = if is_guided && !spare.is_empty() {
                false
            } else {
                self.seed_guesses(&window, &frontier, event, &mut open);
                self.advance(&window, &frontier, returns, &mut open, &mut spare)
                    .map_err(|stop| End::Stopped { stop, done })?
            };
            if !kept_all && self.backtrack.wants(done) {
                self.backtrack.save(Moment {
                    event,
                    done,
                    window: window.clone(),
                    frontier: frontier.clone(),
                    is_complete,
                });
            }
            is_complete &= kept_all;
            if !spare.is_empty() {
                std::mem::swap(&mut frontier, &mut spare);
                window.close(returns);
                self.guide.close(&mut window, returns);
                event += 1;
                done += 1;
                continue;
            }
            if is_guided {
                self.guide.count_failure();
            }
            // The frontier died. If nothing was dropped, there is no order.
            let Some(back) = self.backtrack.back_from(done) else {
                assert!(is_complete, "only a frontier that has dropped nothing proves a dead end");
                return Err(End::DeadEnd { call: returns, states: states_of(&frontier) });
            };
            Moment { event, done, window, frontier, is_complete } = back;
        }
        Ok(frontier)
    }

    fn announce(&mut self, window: &OpenCalls, event: usize, done: u64) {
        let answered = window.writes.iter().chain(&window.reads).map(|open| open.class);
        let mut open = answered.chain(window.infos.iter().map(|infos| infos.class));
        let mut next = invoked(&self.events[event..]).take(CALLS_AHEAD);
        self.transitions.problem_mut().expect(done, &mut open, &mut next);
    }

    fn open(&mut self, window: &mut OpenCalls, call: usize) {
        let problem = self.transitions.problem();
        let (bit, class) = (self.bits[call], problem.class(call));
        self.guide.open(window, call, bit);
        match problem.returned(call) {
            None => match window.infos.iter_mut().find(|infos| infos.class == class) {
                Some(infos) => infos.bits.push(bit),
                None => window.infos.push(IndeterminateClass { class, bits: vec![bit] }),
            },
            Some(returned) => {
                let open = OpenCall { call, bit, class, returned, place: problem.place(call) };
                if problem.is_read_only(class) {
                    window.reads.push(open);
                } else {
                    let at = window.writes.partition_point(|other| other.returned < returned);
                    window.writes.insert(at, open);
                }
            }
        }
    }

    /// Begins `open` anew. After a failure, a model gets a guess first: each open, idempotent write whose result no later read fits takes effect
    /// now. Among dozens of open writes, the search would try too many subsets before this one.
    fn seed_guesses(&mut self, window: &OpenCalls, before: &Frontier, event: usize, open: &mut Frontier) {
        open.clear();
        let problem = self.transitions.problem();
        if self.width <= WIDTH_FIRST || self.width == usize::MAX || !problem.is_opaque() {
            return;
        }
        let later = invoked(&self.events[event..]).take(2 * (window.writes.len() + window.reads.len()));
        let reads: Vec<Class> =
            later.map(|call| problem.class(call)).filter(|class| problem.is_read_only(*class)).collect();
        let is_wanted = |transitions: &mut Transitions<'_>, state| {
            reads.iter().any(|read| transitions.step(state, *read).is_some())
        };
        for index in (0..before.len()).filter(|index| before.is_alive(*index)).take(WIDTH_FIRST) {
            let mut state = before.state(index);
            if is_wanted(&mut self.transitions, state) {
                continue;
            }
            self.load(before.row(index));
            for write in &window.writes {
                self.apply_reads(state, window);
                if !write.bit.is_set(&self.row)
                    && let Some(next) = self.transitions.step(state, write.class)
                    && next & SEVERAL == 0
                    && self.transitions.step(next, write.class) == Some(next)
                    && !is_wanted(&mut self.transitions, next)
                {
                    write.bit.set(&mut self.row);
                    state = next;
                }
            }
            self.add_open(open, state, window);
        }
    }

    /// Collects in `after` the configurations after the return of a call. Returns whether they are complete.
    fn advance(
        &mut self,
        window: &OpenCalls,
        before: &Frontier,
        returns: usize,
        open: &mut Frontier,
        after: &mut Frontier,
    ) -> Result<bool, Stop> {
        after.clear();
        let bit = self.bits[returns];
        for index in (0..before.len()).filter(|index| before.is_alive(*index)) {
            self.load(before.row(index));
            self.add_open(open, before.state(index), window);
        }
        // Wide enough for the closure of a full frontier, so that the width bounds the memory.
        let (after_max, open_max) = (self.width, self.width.saturating_mul(8));
        let saved = self.backtrack.len();
        let mut complete = true;
        let mut index = 0;
        // Configurations up to here have been extended by everything but indeterminate operations.
        let mut extended = 0;
        if self.backtrack.is_narrow() && !window.infos.is_empty() {
            while extended < open.len() && open.len() < open_max {
                self.check_budget(open.len() + after.len() + saved)?;
                if open.is_alive(extended) {
                    self.extend(window, open, extended, returns, after);
                }
                extended += 1;
            }
            if !after.is_empty() {
                return Ok(false);
            }
        }
        while index < open.len() {
            self.check_budget(open.len() + after.len() + saved)?;
            if !open.is_alive(index) {
                index += 1;
                continue;
            }
            if index >= extended {
                self.extend(window, open, index, returns, after);
            }
            if !bit.is_set(open.row(index)) {
                self.extend_by_infos(window, open, index);
            }
            index += 1;
            if index < open.len() && (after.len() >= after_max || open.len() >= open_max) {
                complete = false;
                if after.len() >= after_max {
                    break;
                }
                // The limit is reached: finish the known configurations and add no new ones.
                self.finish_known(open, index, returns, after);
                break;
            }
        }
        Ok(complete)
    }

    /// Extends a configuration by one operation: either the returning one, or one that may come before it. If it has the
    /// returning one already, it is among those after the return.
    fn extend(
        &mut self,
        window: &OpenCalls,
        open: &mut Frontier,
        index: usize,
        returns: usize,
        after: &mut Frontier,
    ) {
        let state = open.state(index);
        let returning = self.bits[returns];
        if returning.is_set(open.row(index)) {
            self.load(open.row(index));
            self.add_after(after, state, returning);
            return;
        }
        for (at, write) in window.writes.iter().enumerate() {
            let row = open.row(index);
            if write.bit.is_set(row)
                || shadowed(&window.writes[..at], write.class, row)
                || too_soon(&window.writes, write.place, row)
            {
                continue;
            }
            let Some(next) = self.transitions.step(state, write.class) else { continue };
            self.load(row);
            if write.call == returns && next & SEVERAL == 0 {
                self.apply_reads(next, window);
                self.add_after(after, next, write.bit);
            } else {
                write.bit.set(&mut self.row);
                self.add_open(open, next, window);
            }
        }
    }

    /// Extends a configuration by one indeterminate operation.
    fn extend_by_infos(&mut self, window: &OpenCalls, open: &mut Frontier, index: usize) {
        let state = open.state(index);
        for infos in &window.infos {
            let row = open.row(index);
            let Some(unused) = infos.bits.iter().find(|bit| !bit.is_set(row)) else { continue };
            if shadowed(&window.writes, infos.class, row) {
                continue;
            }
            match self.transitions.step(state, infos.class) {
                Some(next) if next != state => {
                    self.load(row);
                    unused.set(&mut self.row);
                    self.add_open(open, next, window);
                }
                Some(_) | None => {}
            }
        }
    }

    /// Completes the known configurations that have linearized the returning call or can do so in one step.
    fn finish_known(&mut self, open: &Frontier, from: usize, returns: usize, after: &mut Frontier) {
        let bit = self.bits[returns];
        let class = self.transitions.problem().class(returns);
        for index in (from..open.len()).filter(|index| open.is_alive(*index)) {
            let state = open.state(index);
            let next =
                if bit.is_set(open.row(index)) { Some(state) } else { self.transitions.step(state, class) };
            // The frontier is incomplete here anyway.
            if let Some(next) = next.filter(|next| next & SEVERAL == 0) {
                self.load(open.row(index));
                self.add_after(after, next, bit);
            }
            if after.len() >= self.width {
                break;
            }
        }
    }

    fn load(&mut self, row: &[u64]) {
        self.row.clear();
        self.row.extend_from_slice(row);
    }

    /// Adds the loaded row to the configurations before the return.
    fn add_open(&mut self, open: &mut Frontier, state: StateId, window: &OpenCalls) {
        if state & SEVERAL != 0 {
            return self.add_each_open(open, state, window);
        }
        self.apply_reads(state, window);
        open.insert(&self.row, state);
    }

    #[cold]
    fn add_each_open(&mut self, open: &mut Frontier, several: StateId, window: &OpenCalls) {
        let row = self.row.clone();
        let states = self.transitions.problem().choices(several).to_vec();
        for state in states {
            self.load(&row);
            self.add_open(open, state, window);
        }
    }

    /// Adds the loaded row to the configurations after the return, and frees the returned call's bit for reuse.
    fn add_after(&mut self, after: &mut Frontier, state: StateId, returned: Bit) {
        returned.clear(&mut self.row);
        after.insert(&self.row, state);
    }

    /// Linearizes in the loaded row all open reads that fit the state.
    fn apply_reads(&mut self, state: StateId, window: &OpenCalls) {
        for read in &window.reads {
            if !read.bit.is_set(&self.row) && self.transitions.step(state, read.class).is_some() {
                read.bit.set(&mut self.row);
            }
        }
    }

    fn check_budget(&mut self, held: usize) -> Result<(), Stop> {
        self.steps += 1;
        if held > self.taken {
            let more = (held - self.taken).max(1024);
            self.budget.take(more)?;
            self.taken += more;
        }
        if self.steps >= STEPS_PER_LOOK {
            self.steps = 0;
            self.budget.go_on()?;
        }
        Ok(())
    }

    /// Drops states that no configuration refers to, once there are many.
    fn forget_states(&mut self, frontier: &mut Frontier) {
        let kept = frontier.len() + self.backtrack.len();
        if self.transitions.problem().states() < STATES_KEPT.max(4 * kept) {
            return;
        }
        let mut frontiers: Vec<&mut Frontier> =
            std::iter::once(frontier).chain(self.backtrack.frontiers()).collect();
        let mut ids: Vec<StateId> =
            frontiers.iter_mut().flat_map(|frontier| frontier.states_mut().to_vec()).collect();
        self.transitions.keep_only(&mut ids);
        let mut rest = &ids[..];
        for frontier in frontiers {
            let (own, others) = rest.split_at(frontier.len());
            frontier.states_mut().copy_from_slice(own);
            frontier.rehash();
            rest = others;
        }
    }
}

fn invoked(events: &[Boundary]) -> impl Iterator<Item = usize> {
    events.iter().filter_map(|event| match event {
        Boundary::Invoke(call) => Some(*call),
        Boundary::Return(_) => None,
    })
}

fn states_of(frontier: &Frontier) -> Vec<StateId> {
    let alive = (0..frontier.len()).filter(|index| frontier.is_alive(*index));
    let mut ids: Vec<StateId> = alive.map(|index| frontier.state(index)).collect();
    ids.sort_unstable();
    ids.dedup();
    ids
}

/// Sorts events by their positions. Those of imported histories may share one, and are concurrent then: calls open before
/// others return.
fn in_order(mut order: Vec<(u64, Boundary)>) -> Vec<Boundary> {
    order.sort_by_key(|(at, event)| (*at, matches!(event, Boundary::Return(_))));
    order.into_iter().map(|(_, event)| event).collect()
}

impl OpenCalls {
    fn close(&mut self, call: usize) {
        self.writes.retain(|open| open.call != call);
        self.reads.retain(|open| open.call != call);
    }
}

/// Returns whether an interchangeable operation that returns earlier is still to be linearized.
fn shadowed(sooner: &[OpenCall], class: Class, row: &[u64]) -> bool {
    sooner.iter().any(|other| other.class == class && !other.bit.is_set(row))
}

/// Returns whether an operation with an earlier place is still to be linearized.
fn too_soon(writes: &[OpenCall], place: Option<i64>, row: &[u64]) -> bool {
    place.is_some_and(|place| {
        writes.iter().any(|other| other.place.is_some_and(|other| other < place) && !other.bit.is_set(row))
    })
}

/// Assigns a bit to each call. Bits of calls that have returned are reused.
fn assign_bits(problem: &dyn Problem, events: &[Boundary]) -> (Vec<Bit>, Layout) {
    let is_read = |call: usize| problem.is_read_only(problem.class(call));
    let mut slots = vec![0; problem.calls()];
    let mut free: [Vec<usize>; 2] = [Vec::new(), Vec::new()];
    let mut used = [0, 0];
    let mut infos = 0;
    for event in events {
        match *event {
            Boundary::Invoke(call) if problem.returned(call).is_none() => {
                slots[call] = infos;
                infos += 1;
            }
            Boundary::Invoke(call) => {
                let kind = usize::from(is_read(call));
                slots[call] = free[kind].pop().unwrap_or_else(|| {
                    used[kind] += 1;
                    used[kind] - 1
                });
            }
            Boundary::Return(call) => free[usize::from(is_read(call))].push(slots[call]),
        }
    }
    let layout = Layout::for_bits(used[0], used[1], infos);
    let bit = |call: usize| match (problem.returned(call), is_read(call)) {
        (None, _) => layout.info_bit(slots[call]),
        (Some(_), true) => layout.read_bit(slots[call]),
        (Some(_), false) => layout.write_bit(slots[call]),
    };
    ((0..problem.calls()).map(bit).collect(), layout)
}
