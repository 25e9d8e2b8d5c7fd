//! Properties that must always hold, and behaviour that must occur at least once to show that the model covers it.

use super::Bounds;
use super::observer::mark;
use super::state::State;
use stateright::{Model, Property};

/// Returns the behaviour that must occur at least once within these bounds: its bit and its name.
pub(super) fn sometimes(bounds: &Bounds) -> Vec<(u8, &'static str)> {
    let elections = bounds.terms > 1;
    [
        (true, mark::LED, "a leader is elected"),
        (bounds.puts > 0, mark::PUT_ANSWERED, "a write is answered"),
        (elections, mark::OLD_ENTRY_COMMITTED, "an entry of an earlier term is committed"),
        (elections && bounds.reads > 0, mark::READ_BY_NEW_LEADER, "a read is served by a new leader"),
        (bounds.snapshots > 0 && bounds.nodes > 1, mark::INSTALLED, "an image is installed"),
    ]
    .into_iter()
    .filter_map(|(possible, mark, name)| possible.then_some((mark, name)))
    .collect()
}

/// The names of the properties that must always hold.
pub(crate) const ALWAYS: [&str; 10] = [
    "election safety",
    "log matching",
    "leader completeness",
    "state machine safety",
    "durable before sent",
    "restart",
    "invariants of the core",
    "linearizability",
    "rounds stay in their term",
    "messages make sense",
];

type Condition<M> = fn(&M, &State) -> bool;

pub(super) fn all<M: Model<State = State>>(bounds: &Bounds) -> Vec<Property<M>> {
    fn holds<const AT: usize>(_: &impl Model, state: &State) -> bool {
        state.broken().is_none_or(|broken| broken.name() != ALWAYS[AT])
    }
    let conditions: [Condition<M>; 10] = [
        holds::<0>, holds::<1>, holds::<2>, holds::<3>, holds::<4>, holds::<5>, holds::<6>, holds::<7>,
        holds::<8>, holds::<9>,
    ];
    fn marked<const BIT: u8>(_: &impl Model, state: &State) -> bool {
        state.marks() & BIT != 0
    }
    let always = ALWAYS.into_iter().zip(conditions).map(|(name, holds)| Property::always(name, holds));
    let sometimes = sometimes(bounds).into_iter().map(|(bit, name)| {
        let condition: Condition<M> = match bit {
            mark::LED => marked::<{ mark::LED }>,
            mark::PUT_ANSWERED => marked::<{ mark::PUT_ANSWERED }>,
            mark::OLD_ENTRY_COMMITTED => marked::<{ mark::OLD_ENTRY_COMMITTED }>,
            mark::READ_BY_NEW_LEADER => marked::<{ mark::READ_BY_NEW_LEADER }>,
            _ => marked::<{ mark::INSTALLED }>,
        };
        Property::sometimes(name, condition)
    });
    always.chain(sometimes).collect()
}
