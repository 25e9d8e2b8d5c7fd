//! Searches with stateright's engines. Their generic code is compiled here, since this crate is optimised in every build.

use stateright::{Checker, Model, Property};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};
use std::time::Instant;

use super::{ALWAYS, Action, RaftModel, Search, State, properties};

/// The result of a search with stateright.
pub struct Explored {
    /// Number of different states.
    pub distinct: usize,
    /// Number of states, with repetitions.
    pub generated: usize,
    /// Length of the longest path.
    pub depth: usize,
    /// Whether every state within the bounds was checked.
    pub is_finished: bool,
    /// The path to a violated property.
    pub found: Option<Vec<Action>>,
}

impl Explored {
    /// Ignores `symmetry`.
    pub fn search(search: &Search) -> Explored {
        let model = Limited {
            model: RaftModel { bounds: search.bounds.clone() },
            states_max: search.states_max.unwrap_or(usize::MAX),
            deadline: search.time_max.and_then(|limit| Instant::now().checked_add(limit)),
            expanded: AtomicUsize::new(0),
            is_over: AtomicBool::new(false),
        };
        let depth_max = search.depth_max.unwrap_or(usize::MAX);
        // Stateright gives the initial state the depth 1, and skips the states at its limit.
        let builder = model.checker().threads(search.threads).target_max_depth(depth_max.saturating_add(1));
        let explored = if search.depth_first {
            Explored::of(&builder.spawn_dfs().join())
        } else {
            Explored::of(&builder.spawn_bfs().join())
        };
        Explored { depth: explored.depth.min(depth_max), ..explored }
    }

    fn of(checker: &impl Checker<Limited>) -> Explored {
        let model = checker.model();
        model.is_over.store(true, Relaxed);
        let broken = checker.discoveries().into_iter().find(|(name, _)| ALWAYS.contains(name));
        Explored {
            distinct: checker.unique_state_count(),
            generated: checker.state_count(),
            depth: checker.max_depth(),
            is_finished: model.expanded.load(Relaxed) == checker.unique_state_count(),
            found: broken.map(|(_, path)| path.into_actions()),
        }
    }
}

/// A model that counts the states whose successors were generated, and has no further successors after a limit.
///
/// Stateright does not tell why a search has ended. Its own limit of states also counts repeated ones, and a single thread never
/// looks at its time limit.
struct Limited {
    model: RaftModel,
    states_max: usize,
    deadline: Option<Instant>,
    expanded: AtomicUsize,
    /// After the search, stateright asks for actions again to rebuild the path to a discovery.
    is_over: AtomicBool,
}

impl Model for Limited {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        self.model.init_states()
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if !self.is_over.load(Relaxed) {
            let is_late = self.deadline.is_some_and(|deadline| Instant::now() >= deadline);
            if is_late || self.expanded.load(Relaxed) >= self.states_max {
                return;
            }
            self.expanded.fetch_add(1, Relaxed);
        }
        self.model.actions(state, actions);
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        self.model.next_state(state, action)
    }

    fn properties(&self) -> Vec<Property<Limited>> {
        properties::all(&self.model.bounds)
    }
}
