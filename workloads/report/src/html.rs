//! The results of a run as one HTML page.

use super::inert::inert;
use super::{page, series};
use checker::History;
use judge::Results;
use std::path::Path;

/// Renders the page. Histories, logs and drawings are read from the run's folder `dir`. The page notes those that
/// cannot be read.
pub fn html(results: &Results, dir: &Path) -> String {
    let load = |(index, workload): (usize, &judge::WorkloadResult)| {
        History::load(&dir.join(&workload.history)).ok().map(|history| (index, history))
    };
    let histories: Vec<(usize, History)> = results.workloads.iter().enumerate().filter_map(load).collect();
    let all: Vec<&History> = histories.iter().map(|(_, history)| history).collect();
    page::page(&inert(results), &series::series(&all), &histories, dir)
}
