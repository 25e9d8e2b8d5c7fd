//! The tour in the results of a search.

use checker::render::visible;
use maud::{Markup, html};
use serde::{Deserialize, Serialize};

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Checklist {
    pub(super) visits: Vec<Visit>,
    /// An estimate of the time limit that the whole tour needs; `None` unless the time was too short for it.
    pub(crate) needs_s: Option<u64>,
    /// Whether a node has taken over from another; `None` if no stop has waited for that.
    pub(super) has_seen_failover: Option<bool>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Visit {
    pub(super) stop: String,
    /// Whether each varied setting had its last value.
    pub(super) is_extreme: bool,
    pub(super) workload: String,
    pub(super) state: State,
}

/// Each says more than the one before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum State {
    /// It was not played.
    NoTime,
    NoVerdict,
    /// An event of its steps did not come, or a fault has missed the store.
    InVain,
    Done,
    Finding,
}

impl State {
    /// The class of its badge, and its words.
    fn look(self) -> [&'static str; 2] {
        match self {
            State::NoTime => ["unknown", "not played"],
            State::NoVerdict => ["unknown", "without a verdict"],
            State::InVain => ["unknown", "without its event"],
            State::Done => ["valid", "done"],
            State::Finding => ["anomaly", "with a finding"],
        }
    }
}

impl Checklist {
    /// Adds the tour of another worker.
    pub(crate) fn add(&mut self, other: Checklist) {
        self.needs_s = if self.visits.is_empty() { other.needs_s } else { self.needs_s.min(other.needs_s) };
        self.has_seen_failover = self.has_seen_failover.max(other.has_seen_failover);
        for visit in other.visits {
            let is_same = |own: &&mut Visit| {
                own.stop == visit.stop && own.is_extreme == visit.is_extreme && own.workload == visit.workload
            };
            match self.visits.iter_mut().find(is_same) {
                Some(own) => own.state = own.state.max(visit.state),
                None => self.visits.push(visit),
            }
        }
    }

    fn needs(&self) -> Option<String> {
        Some(format!("the tour needs about {}m", self.needs_s? / 60))
    }

    /// The end of the first line of the result.
    pub(crate) fn shortcomings(&self) -> String {
        let failover = (self.has_seen_failover == Some(false)).then(|| "no failover".to_owned());
        failover.into_iter().chain(self.needs()).map(|part| format!("; {part}")).collect()
    }

    /// The same as parts that were not tested.
    pub(crate) fn left_out(&self) -> impl Iterator<Item = String> {
        let failover = (self.has_seen_failover == Some(false)).then(|| {
            "a failover: no other node took over; if the store has none, write `failover = false` in its system file".to_owned()
        });
        let rest = self.needs().map(|needs| format!("the rest of the tour: {needs}; raise --time-limit"));
        failover.into_iter().chain(rest)
    }

    /// The number of stops in each state; empty if the store gets no tour.
    pub(crate) fn summary(&self) -> String {
        let states = [State::Done, State::Finding, State::InVain, State::NoVerdict, State::NoTime];
        let part = |state: State| {
            let count = self.visits.iter().filter(|visit| visit.state == state).count();
            (count > 0).then(|| format!("{count} {}", state.look()[1]))
        };
        let parts: Vec<String> = states.into_iter().filter_map(part).collect();
        if parts.is_empty() {
            String::new()
        } else {
            format!("{} stops: {}", self.visits.len(), parts.join(", "))
        }
    }

    /// A row for each stop and workload, and a column for each kind of settings.
    pub(crate) fn table(&self) -> Markup {
        let has_extremes = self.visits.iter().any(|visit| visit.is_extreme);
        let columns =
            &[(true, "extreme settings"), (false, "default settings")][usize::from(!has_extremes)..];
        let mut rows: Vec<[&str; 2]> = Vec::new();
        for Visit { stop, workload, .. } in &self.visits {
            if !rows.contains(&[stop, workload]) {
                rows.push([stop, workload]);
            }
        }
        let state = |row: [&str; 2], is_extreme: bool| {
            let is_cell =
                |visit: &&Visit| [&*visit.stop, &visit.workload] == row && visit.is_extreme == is_extreme;
            Some(self.visits.iter().find(is_cell)?.state)
        };
        html! { @if !rows.is_empty() {
            h3 { "The tour" }
            p { (self.summary()) (self.shortcomings()) "." }
            div.wide { table {
                tr { th { "stop" } th { "workload" } @for (_, heading) in columns { th { (heading) } } }
                @for row in rows { tr {
                    td.why { (visible(row[0])) }
                    td { (visible(row[1])) }
                    @for (is_extreme, _) in columns { td {
                        @if let Some([class, words]) = state(row, *is_extreme).map(State::look) { span.badge.(class) { (words) } }
                    } }
                } }
            } }
        } }
    }
}
