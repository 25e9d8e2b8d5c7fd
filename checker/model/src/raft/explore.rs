//! Searches with stateright's engines. Their generic code is compiled here, since this crate is optimised in every build.

use stateright::{Checker, CheckerBuilder};

use super::{ALWAYS, Action, RaftModel};

#[doc(hidden)]
pub struct Explored {
    pub distinct: usize,
    pub generated: usize,
    pub depth: usize,
    /// The path to a violated property.
    pub found: Option<Vec<Action>>,
}

impl Explored {
    pub fn depth_first(builder: CheckerBuilder<RaftModel>) -> Explored {
        Explored::of(&builder.spawn_dfs().join())
    }

    pub fn breadth_first(builder: CheckerBuilder<RaftModel>) -> Explored {
        Explored::of(&builder.spawn_bfs().join())
    }

    fn of(checker: &impl Checker<RaftModel>) -> Explored {
        let broken = checker.discoveries().into_iter().find(|(name, _)| ALWAYS.contains(name));
        Explored {
            distinct: checker.unique_state_count(),
            generated: checker.state_count(),
            depth: checker.max_depth(),
            found: broken.map(|(_, path)| path.into_actions()),
        }
    }
}
