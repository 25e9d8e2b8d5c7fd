//! Benches of one load in the order of their starts, and the changes among them.

use super::comparison::System;
use load::statistics::{Change, Rules, Run, changes};

/// One bench, or several that the user has named as one.
#[derive(Debug)]
pub(crate) struct Point {
    pub name: String,
    /// RFC 3339.
    pub started: String,
    pub runs: Vec<Run>,
    /// Whether the figures are those of the store. Other points are shown, but belong to no level.
    pub is_sound: bool,
}

impl Point {
    pub(crate) fn new(system: &System, started: &str) -> Point {
        let is_sound = system.entries.iter().all(|entry| entry.is_sound());
        Point { name: system.name.clone(), started: started.to_owned(), runs: system.runs(), is_sound }
    }
}

#[derive(Debug)]
pub(crate) struct Trend {
    pub points: Vec<Point>,
    /// Each with the index of its point.
    pub changes: Vec<Change>,
}

impl Trend {
    pub(crate) fn new(mut points: Vec<Point>, rules: &Rules) -> Trend {
        points.sort_by(|one, other| one.started.cmp(&other.started));
        let sound: Vec<usize> = (0..points.len()).filter(|at| points[*at].is_sound).collect();
        let runs: Vec<&[Run]> = sound.iter().map(|at| &points[*at].runs[..]).collect();
        let changes = changes(&runs, rules)
            .into_iter()
            .map(|change| Change { at: sound[change.at], ..change })
            .collect();
        Trend { points, changes }
    }
}
