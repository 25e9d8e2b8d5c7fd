//! Chooses the next run.

use super::{CELLS_FIRST_MIN, Job, Round, Schedule};
use crate::kinds::has_own_pace;
use crate::topics::Topic;
use crate::variants::Variant;
use run::request::Request;
use run::trial::{self, Order};

impl Schedule<'_> {
    pub(super) fn next_order(&mut self) -> Option<Order<Job>> {
        self.notice_first_start();
        if self.first_start.is_some() {
            return None;
        }
        let order = self.unconfirmed.pop().or_else(|| self.opening()).or_else(|| self.next_in_turn())?;
        if let Job::Round(round) = order.tag {
            self.accounts.begin(round.topic);
            self.arisen.insert(order.out.clone(), 0);
        }
        self.running.push(order.tag);
        Some(order)
    }

    /// The runs that come before the shares: breadth first, on as few starts as possible.
    fn opening(&mut self) -> Option<Order<Job>> {
        let is_long = self.setting.time_limit >= CELLS_FIRST_MIN;
        let opens_with_cells = is_long && !self.space.shows_messages;
        // The cells of a program wait only for the probe that chooses their clock.
        let has_clock = self.unprobed.front() != Some(&Variant::VirtualTime) && !self.must_cells_wait();
        if (opens_with_cells || is_long && has_clock)
            && self.cells.lacks_workload(self.space)
            && let Some(order) = self.round_of_cells(Topic::Core, false)
        {
            return Some(order);
        }
        if (self.has_served && self.does_probe_bring_faults()
            || self.unprobed.front() == Some(&Variant::VirtualTime) && !opens_with_cells)
            && let Some(order) = self.probe()
        {
            return Some(order);
        }
        if let Some(order) = self.retry().or_else(|| self.round_for_turns(opens_with_cells)) {
            return Some(order);
        }
        // The first round gives the search a result, however little time it has.
        if self.under_load + self.of_cells == 0 {
            return self.round(Topic::Mixed);
        }
        // A probe injects no fault, so servers get one only for every second round.
        if !opens_with_cells || 2 * self.probes + 2 < self.of_cells + self.under_load {
            self.probe()
        } else {
            None
        }
    }

    fn next_in_turn(&mut self) -> Option<Order<Job>> {
        for topic in self.accounts.in_order() {
            let order = match topic {
                Topic::Images => self.round_of_images(),
                Topic::Core if self.must_cells_wait() && !has_own_pace(self.setting.user) => return None,
                Topic::Clocks if !self.planner.runs_on_virtual_time => None,
                _ if topic.has_cells() => self.round_of_cells(topic, false),
                _ => self.round(topic),
            };
            if order.is_some() {
                return order;
            }
        }
        None
    }

    pub(super) fn new_round(&self, topic: Topic, seed_offset: u64) -> Round {
        Round {
            number: self.of_cells + self.of_images + self.under_load + 1,
            seed: self.outcome.seed.wrapping_add(seed_offset),
            ease: 0,
            met_no_fault: false,
            topic,
            is_virtual: false,
            is_confirmation: false,
            gives_turns: false,
        }
    }

    pub(super) fn order(&self, round: Round, request: Request) -> Order<Job> {
        let attempt = if round.ease > 0 { format!("-{}", round.ease + 1) } else { String::new() };
        let out = self.setting.out.join(format!("round-{:04}{attempt}", round.number));
        Order {
            limit: request.time_limit() + trial::OVERHEAD,
            request,
            out,
            is_alone: false,
            tag: Job::Round(round),
        }
    }
}
