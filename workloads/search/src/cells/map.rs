//! The cells in the results of a search: a row for each episode, and a column for each kind of disturbance.

use super::ledger::Tally;
use checker::render::visible;
use maud::{Html, html};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The order of the columns. Those of stored searches follow.
const COLUMNS: [&str; 12] = [
    "watch",
    "cut",
    "crash",
    "stall",
    "crash all",
    "pause",
    "hold",
    "repeat",
    "activity",
    "image",
    "fault",
    "long fault",
];

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct CellMap {
    /// The number of searches in the ledger, with this one.
    pub(super) searches: u32,
    /// The situations of this search that had arisen in an earlier one.
    pub(super) repeated: usize,
    /// Whether a node has taken over from another; `None` if no cell has waited for that.
    pub(super) has_seen_failover: Option<bool>,
    /// An estimate of the time limit for each workload and each family of faults once; `None` unless the time was too short for that.
    pub(crate) breadth_needs_s: Option<u64>,
    /// The rows of the user's files.
    pub(super) own_rows: BTreeSet<String>,
    /// By the row, and then by the column.
    areas: BTreeMap<String, BTreeMap<String, Area>>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Area {
    /// The numbers of the situations that the store's events and promise allow, and of those that have arisen in any search.
    pub(super) known: usize,
    pub(super) ever: usize,
    /// The situations of this search.
    pub(super) played: BTreeMap<String, Tally>,
}

/// The fixed list of tests with which a search of release 0.1.0 opened.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct StoredTour {
    visits: Vec<Visit>,
    has_seen_failover: Option<bool>,
}

#[derive(Debug, Deserialize)]
struct Visit {
    stop: String,
    is_extreme: bool,
    workload: String,
    state: String,
}

impl Area {
    fn arisen(&self) -> usize {
        self.played.values().filter(|tally| tally.arose > 0).count()
    }

    fn cell(&self) -> Html {
        let has_finding = self.played.values().any(|tally| tally.findings > 0);
        let arisen = self.arisen();
        let share = |count: usize| format!("width:{}%", (100 * count).div_ceil(self.known.max(count).max(1)));
        let title = format!("{arisen} in this search, {} in all, of {}", self.ever, self.known);
        html! { td.field.found[has_finding] title=(title) {
            (arisen) small { " / " (self.known) }
            div.bars { div.ever style=(share(self.ever)) {} div.now style=(share(arisen)) {} }
        } }
    }
}

impl CellMap {
    pub(super) fn area(&mut self, [row, column]: [String; 2]) -> &mut Area {
        self.areas.entry(row).or_default().entry(column).or_default()
    }

    fn all(&self) -> impl Iterator<Item = &Area> {
        self.areas.values().flat_map(BTreeMap::values)
    }

    /// Raises the counts that cannot be below those of this search.
    pub(super) fn settle(&mut self) {
        for area in self.areas.values_mut().flat_map(BTreeMap::values_mut) {
            area.ever = area.ever.max(area.arisen());
            area.known = area.known.max(area.played.len()).max(area.ever);
        }
    }

    /// Adds the cells of another worker.
    pub(crate) fn add(&mut self, other: CellMap) {
        self.breadth_needs_s = if self.areas.is_empty() {
            other.breadth_needs_s
        } else {
            self.breadth_needs_s.min(other.breadth_needs_s)
        };
        self.searches = self.searches.max(other.searches);
        self.own_rows.extend(other.own_rows);
        self.repeated = self.repeated.max(other.repeated);
        self.has_seen_failover = self.has_seen_failover.max(other.has_seen_failover);
        for (row, columns) in other.areas {
            for (column, Area { known, ever, played }) in columns {
                let area = self.area([row.clone(), column]);
                area.known = area.known.max(known);
                area.ever = area.ever.max(ever);
                played.into_iter().for_each(|(name, tally)| area.played.entry(name).or_default().add(tally));
            }
        }
        self.settle();
    }

    pub(crate) fn add_tour(&mut self, tour: StoredTour) {
        self.has_seen_failover = self.has_seen_failover.max(tour.has_seen_failover);
        for Visit { stop, is_extreme, workload, state } in tour.visits {
            let column = if is_extreme { "extreme settings" } else { "default settings" };
            let area = self.area([stop, column.to_owned()]);
            area.known += 1;
            if state != "no-time" {
                let findings = u32::from(state == "finding");
                let arose = findings.max(u32::from(state == "done"));
                area.played.insert(workload, Tally { tries: 1, arose, findings, took_ms: 0 });
            }
        }
        self.settle();
    }

    /// The flag that would give each workload and family its turn.
    pub(crate) fn time_limit_needed(&self) -> Option<String> {
        Some(format!("--time-limit {}m", self.breadth_needs_s?.div_ceil(60)))
    }

    fn needs(&self) -> Option<String> {
        Some(format!("each workload and family once needs about {}m", self.breadth_needs_s?.div_ceil(60)))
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
        let rest = self.needs().map(|needs| format!("some of the promise: {needs}; raise --time-limit"));
        failover.into_iter().chain(rest)
    }

    /// The different situations that arose; empty if the store gets none.
    pub(crate) fn summary(&self) -> String {
        let sum = |count: fn(&Area) -> usize| self.all().map(count).sum::<usize>();
        let known = sum(|area| area.known);
        let of_all = format!(
            ", and {} in all {} searches; {} repeated",
            sum(|area| area.ever),
            self.searches,
            self.repeated
        );
        match self.searches {
            _ if known == 0 => String::new(),
            0 | 1 => format!("{} of {known} different situations", sum(Area::arisen)),
            _ => format!("{} of {known} different situations in this search{of_all}", sum(Area::arisen)),
        }
    }

    /// Each situation that this search has reached, with its row and its column.
    pub(crate) fn reached(&self) -> impl Iterator<Item = [&str; 3]> {
        self.areas.iter().flat_map(|(row, columns)| {
            columns.iter().flat_map(move |(column, area)| {
                let arisen = area.played.iter().filter(|(_, tally)| tally.arose > 0);
                arisen.map(move |(name, _)| [row, column, name].map(String::as_str))
            })
        })
    }

    /// Each of the user's files, with the number of its situations that this search has reached, and the number of all.
    pub(crate) fn of_own_files(&self) -> impl Iterator<Item = (&str, [usize; 2])> {
        self.own_rows.iter().map(|row| {
            let areas = self.areas.get(row).into_iter().flat_map(BTreeMap::values);
            (row.as_str(), [areas.clone().map(Area::arisen).sum(), areas.map(|area| area.known).sum()])
        })
    }

    /// The number of known situations that no search of the ledger has reached, and the number of all known ones.
    pub(crate) fn remaining(&self) -> [usize; 2] {
        let known: usize = self.all().map(|area| area.known).sum();
        [known.saturating_sub(self.all().map(|area| area.ever).sum()), known]
    }

    pub(crate) fn has_seen_failover(&self) -> bool {
        self.has_seen_failover == Some(true)
    }

    pub(crate) fn table(&self) -> Html {
        let used: BTreeSet<&str> = self.areas.values().flat_map(BTreeMap::keys).map(String::as_str).collect();
        let usual = COLUMNS.into_iter().filter(|column| used.contains(column));
        let columns: Vec<&str> =
            usual.chain(used.iter().copied().filter(|column| !COLUMNS.contains(column))).collect();
        html! { @if !self.areas.is_empty() {
            h3 { "The situations" }
            p { "Reached: " (self.summary()) (self.shortcomings()) "." }
            p.note {
                "Each field has the situations that this search has reached, of those that the store's events and promise allow. "
                "Its dark bar is this search, and its light bar all searches. A red field has a finding."
            }
            div.wide { table.map {
                tr { th { "during" } @for column in &columns { th { (visible(column)) } } }
                @for (row, areas) in &self.areas { tr {
                    td { (visible(row)) }
                    @for column in &columns {
                        @if let Some(area) = areas.get(*column) { (area.cell()) } @else { td {} }
                    }
                } }
            } }
        } }
    }
}
