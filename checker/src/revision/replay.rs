//! Applies the operations in the order of their revisions and compares every response with the store's.
//!
//! An operation with unknown outcome created each revision that no response reports. If several operations fit, one is
//! chosen. When a response does not fit, the newest choice that may have caused it is changed ([`ConflictFinder`]);
//! irrelevant choices are skipped (conflict-directed backjumping: Prosser, "Hybrid algorithms for the constraint
//! satisfaction problem", 1993). So a contradiction is reported only if every choice leads to one.

use rustc_hash::FxHashMap;

use super::alternatives::{Alternatives, ConflictSet, Remaining};
use super::candidates::{Candidates, UsedSteps};
use super::conflicts::{ConflictFinder, Creation};
use super::cursor::{Creator, Cursor, First, Strategy};
use super::differences::{Difference, differences};
use super::keys::mentioned;
use super::step::{Expectation, Step};
use crate::budget::{Budget, Pace, Stop};
use crate::history::OpId;
use crate::spec::kv::{Mark, Refused, Reply, Store, may_put_deleted};
use crate::spec::kv_types::Request;

/// Cost of one iteration of the replay, in steps of a [`Pace`].
const STEPS_OF_A_TURN: usize = 16;
/// Maximum number of open choices before the replay gives up.
const CHOICES_MAX: usize = 1 << 20;
/// Maximum number of choices taken back before the replay gives up.
const TAKEN_BACK_MAX: u64 = 1_000_000;

/// After this many choices taken back without progress, the current run of missing revisions is restarted with the next
/// search strategy. The limit doubles each time, so that a search that needs many attempts gets them.
const TAKEN_BACK_FIRST: u64 = 500;

/// Minimum length of a run of unreported revisions that counts as crowded. In such a run most in-flight requests took
/// effect, so a step that is used for one revision is missing for another.
const CROWD: i64 = 12;

/// The initial state of the store, and whether it is shared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InitialStore {
    /// The store's revision before the first step; `None` if unknown.
    pub revision: Option<i64>,
    /// Whether other clients write too, but not to the keys of the steps. Revisions that no step explains are then
    /// attributed to them.
    pub shared: bool,
}

/// The result of a replay.
#[derive(Debug)]
pub enum Outcome {
    /// Every response fits.
    Fits(Replay),
    /// A response fits under no choice. The replay is the one that got furthest.
    Wrong(Contradiction, Replay),
    /// The budget ran out while choices were open; the number is how many responses had been replayed.
    Undecided(Stop, u64),
}

/// A complete or partial replay.
#[derive(Clone, Debug)]
pub struct Replay {
    /// The store at the end, with its full history.
    pub store: Store,
    /// The operation that created each revision.
    pub writers: FxHashMap<i64, OpId>,
    /// Number of operations with unknown outcome that took effect.
    pub resolved: u64,
    /// Number of choices taken back.
    pub taken_back: u64,
}

/// The contradiction that the replay found.
#[derive(Clone, Debug, PartialEq)]
pub enum Contradiction {
    /// The response differs from the store's.
    Answer {
        /// The operation's index among the steps.
        step: usize,
        /// The store's response at the operation's place.
        given: Box<Result<Reply, Refused>>,
    },
    /// No operation can have created a revision.
    Unexplained {
        /// The revision.
        revision: i64,
        /// An operation whose response reports this revision or a later one.
        shown_by: OpId,
    },
}

/// Replays `steps`. For compactions it only checks that their revision existed.
pub fn replay(steps: &[Step<'_>], initial: InitialStore, budget: &Budget) -> Outcome {
    // The search for the writers of unexplained revisions assumes that a created key was absent before its revision.
    let is_open = steps.iter().any(|step| step.returned == u64::MAX);
    if is_open && steps.iter().any(|step| may_put_deleted(&step.request)) {
        return Outcome::Undecided(Stop::Ambiguous, 0);
    }
    match Replayer::new(steps, initial, budget) {
        Ok(replayer) => replayer.run(),
        Err(stop) => Outcome::Undecided(stop, 0),
    }
}

/// A decision on which step created a revision.
struct Choice {
    /// Position in the order at which the choice was made, and the state of the store before it.
    position: usize,
    before: Mark,
    revision: i64,
    chosen: Creator,
    /// The alternatives not yet tried.
    rest: Cursor,
    /// The restrictions on the alternatives.
    remaining: Remaining,
    /// Earlier choices that may have caused later contradictions as well.
    conflicts: ConflictSet,
}

struct Replayer<'a> {
    steps: &'a [Step<'a>],
    initial: InitialStore,
    pace: Pace<'a>,
    candidates: Candidates<'a>,
    conflict_finder: ConflictFinder<'a>,
    used: UsedSteps,
    choices: Vec<Choice>,
    /// The same choices, as [`ConflictFinder`] needs them.
    made: Vec<Creation>,
    /// The latest choice for each revision.
    last: FxHashMap<i64, Creator>,
    taken_back: u64,
    furthest: Option<Furthest>,
    /// Whether the history tells which member received each request.
    has_members: bool,
    /// The current search strategy, counted from 0; the number of choices taken back at which to switch to the next
    /// one; and the distance between switches.
    strategy: usize,
    switch_at: u64,
    switch_after: u64,
}

/// The contradiction at the furthest position so far, and the choices that led to it.
struct Furthest {
    position: usize,
    wrong: Contradiction,
    made: Vec<Creation>,
}

enum Progress {
    /// One missing revision was filled.
    Gap,
    Step,
}

enum Interruption {
    Contradiction(Contradiction),
    Stop(Stop),
}

impl From<Stop> for Interruption {
    fn from(stop: Stop) -> Interruption {
        Interruption::Stop(stop)
    }
}

impl<'a> Replayer<'a> {
    fn new(steps: &'a [Step<'a>], initial: InitialStore, budget: &'a Budget) -> Result<Replayer<'a>, Stop> {
        let mut pace = budget.pace();
        let candidates = Candidates::new(steps, initial.shared, &mut pace)?;
        let conflict_finder = ConflictFinder::new(steps, candidates.order());
        // With other clients' writes in between, the order of arrival predicts nothing.
        let members = !initial.shared && steps.iter().any(|step| step.member > 0);
        Ok(Replayer {
            steps,
            initial,
            pace,
            candidates,
            conflict_finder,
            used: UsedSteps::default(),
            made: Vec::new(),
            last: FxHashMap::default(),
            choices: Vec::new(),
            taken_back: 0,
            furthest: None,
            has_members: members,
            strategy: 0,
            switch_at: TAKEN_BACK_FIRST,
            switch_after: TAKEN_BACK_FIRST,
        })
    }

    fn run(mut self) -> Outcome {
        let mut store = self.empty_store();
        let mut position = 0;
        while position < self.candidates.order().len() {
            let done = self
                .check_limits()
                .map_err(Interruption::Stop)
                .and_then(|()| self.do_next(&mut store, position));
            let wrong = match done {
                Ok(Progress::Gap) => continue,
                Ok(Progress::Step) => {
                    position += 1;
                    if self.furthest.as_ref().is_some_and(|furthest| furthest.position < position) {
                        // Return to the first strategy once the replay is past the point of the last contradiction.
                        self.strategy = 0;
                    }
                    continue;
                }
                Err(Interruption::Contradiction(wrong)) => wrong,
                Err(Interruption::Stop(stop)) => return self.undecided(stop, position),
            };
            let conflicts = self.find_conflicts(&wrong, position);
            if self.furthest.as_ref().is_none_or(|furthest| furthest.position < position) {
                self.furthest = Some(Furthest { position, wrong, made: self.made.clone() });
                (self.switch_after, self.switch_at) = (TAKEN_BACK_FIRST, self.taken_back + TAKEN_BACK_FIRST);
            }
            match self.take_back(conflicts, &mut store, position) {
                Ok(Some(at)) => position = self.switch_strategy(&mut store, at),
                Ok(None) => {
                    let furthest = self.furthest.take().expect("a contradiction was just found");
                    let store = self.rebuild_store(&furthest);
                    let replay = self.result(store, &furthest.made, furthest.position);
                    return Outcome::Wrong(furthest.wrong, replay);
                }
                Err(stop) => return self.undecided(stop, position),
            }
        }
        let replay = self.result(store, &self.made, position);
        Outcome::Fits(replay)
    }

    fn undecided(&self, stop: Stop, position: usize) -> Outcome {
        let done = self.furthest.as_ref().map_or(position, |furthest| furthest.position.max(position));
        Outcome::Undecided(stop, done as u64)
    }

    fn check_limits(&mut self) -> Result<(), Stop> {
        if self.taken_back > TAKEN_BACK_MAX || self.choices.len() > CHOICES_MAX {
            return Err(Stop::Ambiguous);
        }
        self.pace.steps(STEPS_OF_A_TURN)
    }

    fn empty_store(&self) -> Store {
        if let Some(revision) = self.initial.revision {
            return Store::at(revision);
        }
        // The initial revision is unknown: earlier writes by other clients do not matter to these steps and are
        // skipped.
        Store::new()
    }

    /// Replays the step at a position, or fills one missing revision before it.
    fn do_next(&mut self, store: &mut Store, position: usize) -> Result<Progress, Interruption> {
        let index = self.candidates.order()[position];
        let step = &self.steps[index];
        let writes = step.is_write();
        if store.rev() < step.proves() - i64::from(writes) {
            return self.fill_gap(store, position);
        }
        if step.is_compaction() {
            return Ok(Progress::Step);
        }
        let given = if step.stale_allowed && step.proves() < self.initial.revision.unwrap_or_default() {
            // A lagging member may respond with a state from before the first of these steps.
            Store::at(step.proves()).apply(&step.request)
        } else if let (Request::Range(range), Expectation::Response(answer)) = (&*step.request, &step.expect)
            && store.rev() == step.rev
            && store.answers_range(range, answer)
        {
            return Ok(Progress::Step);
        } else {
            let before = store.mark();
            let given = store.apply(&step.request);
            if !writes && store.rev() > before.rev() {
                // The response reports no change, so it is wrong. The store is reported as it was before the request.
                store.take_back(&step.request, before);
                store.go_back(before);
            }
            given
        };
        match &given {
            Ok(reply) if reply.rev == step.rev && step.fits(reply) => Ok(Progress::Step),
            Ok(_) | Err(_) => Err(Interruption::Contradiction(Contradiction::Answer {
                step: index,
                given: Box::new(given),
            })),
        }
    }

    fn fill_gap(&mut self, store: &mut Store, position: usize) -> Result<Progress, Interruption> {
        let revision = store.rev() + 1;
        let step = &self.steps[self.candidates.order()[position]];
        let last = step.proves() - i64::from(step.is_write());
        if let Some(others) = self.candidates.attributable_to_others(revision, last, position) {
            store.skip_to(others);
            return Ok(Progress::Gap);
        }
        // The last revision before the gap that a response reports.
        let known = position.checked_sub(1).map_or(self.initial.revision.unwrap_or_default(), |before| {
            self.steps[self.candidates.order()[before]].proves()
        });
        let crowded = last.saturating_sub(known) >= CROWD;
        let strategies = First::strategies(crowded, self.has_members);
        let first = strategies[self.strategy % strategies.len()];
        let queued = match first {
            First::Queued => {
                self.candidates.next_queued(store, position, &self.made, &self.used, &mut self.pace)?
            }
            First::Newest | First::Oldest => Vec::new(),
        };
        let last = self.last.get(&revision).copied();
        let mut rest = self.candidates.cursor(revision, position, last, Strategy { first, queued, crowded });
        let remaining = Remaining::default();
        let Some(chosen) =
            self.candidates.next(store, revision, &mut rest, (&self.used, &remaining), &mut self.pace)?
        else {
            return Err(Interruption::Contradiction(Contradiction::Unexplained {
                revision,
                shown_by: step.id,
            }));
        };
        let (before, conflicts) = (store.mark(), ConflictSet::default());
        self.choose(store, Choice { position, before, revision, chosen, rest, remaining, conflicts });
        Ok(Progress::Gap)
    }

    fn choose(&mut self, store: &mut Store, choice: Choice) {
        match choice.chosen {
            Creator::Other => store.skip_to(store.rev() + 1),
            Creator::Step(index) => {
                self.apply_unknown(store, index);
                self.candidates.note_chosen(index, choice.revision);
                self.used.insert(index, self.choices.len());
            }
        }
        let Choice { chosen: by, revision, position, .. } = choice;
        self.last.insert(revision, by);
        self.made.push(Creation { by, revision, position });
        self.choices.push(choice);
    }

    /// Takes back the newest choice and everything replayed since, up to and including a position.
    fn undo_choice(&mut self, store: &mut Store, position: usize) -> Option<Choice> {
        let choice = self.choices.pop()?;
        self.made.pop();
        for index in &self.candidates.order()[choice.position..=position] {
            if self.steps[*index].is_write() {
                store.take_back(&self.steps[*index].request, choice.before);
            }
        }
        if let Creator::Step(index) = choice.chosen {
            self.used.remove(&index);
            store.take_back(&self.steps[index].request, choice.before);
        }
        store.go_back(choice.before);
        Some(choice)
    }

    /// Returns the choices that may have caused the contradiction.
    fn find_conflicts(&self, wrong: &Contradiction, position: usize) -> ConflictSet {
        match wrong {
            Contradiction::Answer { step, given } => {
                // Of several reasons, the one whose newest choice is oldest allows the longest jump back.
                let differences = differences(&self.steps[*step], given);
                let conflicts = differences.iter().map(|difference| self.conflicts_of(difference, position));
                conflicts.min_by_key(ConflictSet::newest).unwrap_or_default()
            }
            Contradiction::Unexplained { revision, .. } => {
                self.conflicts_of_dead_end(*revision, position, &Remaining::default())
            }
        }
    }

    /// Returns the choices that leave no other candidate for a revision.
    fn conflicts_of_dead_end(&self, revision: i64, position: usize, remaining: &Remaining) -> ConflictSet {
        let mut conflicts = ConflictSet::default();
        let mut keys = Vec::new();
        for index in self.candidates.possible(revision, position, remaining) {
            match self.used.get(&index) {
                Some(choice) => conflicts.add(*choice, Alternatives::anything()),
                None => keys.extend(mentioned(&self.steps[index].request)),
            }
        }
        // The remaining candidates may also have failed because of the state before them.
        keys.extend(self.candidates.snapshots.after(revision).map(|snapshot| snapshot.keys().clone()));
        keys.sort_by(|a, b| (&a.key, &a.end).cmp(&(&b.key, &b.end)));
        keys.dedup();
        conflicts.extend(self.conflicts_of(&Difference::now(keys), position));
        conflicts
    }

    fn conflicts_of(&self, difference: &Difference, position: usize) -> ConflictSet {
        self.conflict_finder.conflicts_of(&self.made, &self.used, &self.candidates, difference, position)
    }

    /// Takes back choices, starting at a position, until a blamed choice has an alternative, and chooses that. Returns
    /// the position at which to continue; `None` if no alternative is left.
    fn take_back(
        &mut self,
        mut conflicts: ConflictSet,
        store: &mut Store,
        mut position: usize,
    ) -> Result<Option<usize>, Stop> {
        loop {
            let Some((newest, alternatives)) = conflicts.pop_newest() else { return Ok(None) };
            let mut choice = loop {
                let choice = self.undo_choice(store, position).expect("a blamed choice is one that was made");
                position = choice.position;
                if self.choices.len() == newest {
                    break choice;
                }
            };
            self.taken_back += 1;
            choice.conflicts.extend(conflicts);
            if choice.remaining.and(alternatives) {
                choice.rest.narrow();
            }
            let Choice { revision, rest, remaining, .. } = &mut choice;
            let remaining = (&self.used, &*remaining);
            if let Some(next) = self.candidates.next(store, *revision, rest, remaining, &mut self.pace)? {
                choice.chosen = next;
                self.choose(store, choice);
                return Ok(Some(position));
            }
            conflicts = choice.conflicts;
            conflicts.extend(self.conflicts_of_dead_end(choice.revision, choice.position, &choice.remaining));
        }
    }

    /// After many choices taken back without progress, restarts the run of missing revisions that ends with the newest
    /// choice, with the next search strategy. This forgets which candidates were tried there, so it allows no
    /// conclusion. Returns the position at which to continue.
    fn switch_strategy(&mut self, store: &mut Store, mut position: usize) -> usize {
        if self.taken_back < self.switch_at {
            return position;
        }
        self.switch_after *= 2;
        self.switch_at = self.taken_back + self.switch_after;
        self.strategy += 1;
        loop {
            let Some(choice) = self.undo_choice(store, position) else { return position };
            position = choice.position;
            self.last.remove(&choice.revision);
            if self.made.last().is_none_or(|before| before.revision + 1 < choice.revision) {
                return position;
            }
        }
    }

    /// Rebuilds the store as it was at a contradiction.
    fn rebuild_store(&self, furthest: &Furthest) -> Store {
        let Furthest { position, wrong, made } = furthest;
        let mut store = self.empty_store();
        let mut made = made.iter().peekable();
        for (at, index) in self.candidates.order()[..=*position].iter().enumerate() {
            while let Some(made) = made.next_if(|made| made.position == at) {
                store.skip_to(made.revision - 1);
                match made.by {
                    Creator::Other => store.skip_to(made.revision),
                    Creator::Step(creator) => self.apply_unknown(&mut store, creator),
                }
            }
            if at == *position
                && let Contradiction::Unexplained { revision, .. } = wrong
            {
                store.skip_to(revision - 1);
                return store;
            }
            let step = &self.steps[*index];
            store.skip_to(store.rev().max(step.proves() - i64::from(step.is_write())));
            if step.is_write() {
                // The last request may be rejected, because it does not fit.
                let _ = store.apply(&step.request);
            }
        }
        store
    }

    fn apply_unknown(&self, store: &mut Store, creator: usize) {
        let applied = store.apply(&self.steps[creator].request);
        assert!(applied.is_ok(), "a maker was tried on this store: {:?}", self.steps[creator]);
    }

    fn result(&self, store: Store, made: &[Creation], position: usize) -> Replay {
        let answered = self.candidates.order()[..position].iter().map(|index| &self.steps[*index]);
        // About every second response belongs to a write.
        let mut writers = FxHashMap::with_capacity_and_hasher(position / 2, Default::default());
        writers.extend(answered.filter(|step| step.is_write()).map(|step| (step.rev, step.id)));
        let mut resolved = 0;
        for made in made {
            if let Creator::Step(index) = made.by {
                writers.insert(made.revision, self.steps[index].id);
                resolved += 1;
            }
        }
        Replay { store, writers, resolved, taken_back: self.taken_back }
    }
}
