//! Keeps drawn steps from waiting again and again for an event that their store never has.

use super::step::{Await, Request, Step};
use std::borrow::Cow;

/// A wait that has only ever run out gets this fraction of its time.
const SHORTER: u32 = 10;

/// Each wait so far, and whether it has ever been met.
#[derive(Default)]
pub(super) struct Patience(Vec<(Step, bool)>);

impl Patience {
    pub(super) fn for_step<'a>(&self, step: &'a Step) -> Cow<'a, Step> {
        let mut step = Cow::Borrowed(step);
        if self.0.iter().any(|(earlier, was_met)| *earlier == *step && !was_met)
            && let Step::Await(Await { within, .. }) | Step::Request(Request { within, .. }) = step.to_mut()
        {
            *within /= SHORTER;
        }
        step
    }

    pub(super) fn note(&mut self, step: &Step, is_met: bool) {
        if let Some((_, was_met)) = self.0.iter_mut().find(|(earlier, _)| earlier == step) {
            *was_met |= is_met;
        } else if matches!(step, Step::Await(_) | Step::Request(Request { demand: Some(_), .. })) {
            self.0.push((step.clone(), is_met));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    #[test]
    fn only_a_wait_that_was_never_met_gets_shorter() {
        let wait =
            |role, seconds| Step::from(Await::leader().named(role).within(Duration::from_secs(seconds)));
        let mut patience = Patience::default();
        for (role, is_met) in [("a", false), ("b", true), ("b", false)] {
            patience.note(&wait(role, 70), is_met);
        }
        for (role, seconds) in [("a", 7), ("b", 70), ("c", 70)] {
            assert_eq!(*patience.for_step(&wait(role, 70)), wait(role, seconds));
        }
    }
}
