//! The step that waits until the store has run a function or a line.

use super::director::{Director, limited};
use super::outcome::Miss;
use super::step::Step;
use evidence::duration;
use reach::Demands;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

const POLL: Duration = Duration::from_millis(5);

pub(super) fn places<'a>(steps: impl Iterator<Item = &'a Step>) -> Vec<String> {
    steps
        .filter_map(|step| if let Step::Reach { place, .. } = step { Some(place.clone()) } else { None })
        .collect()
}

impl Director<'_> {
    /// Sets probes at these places, and forgets which places have run so far.
    pub(super) async fn watch_places(&mut self, places: Vec<String>) -> Result<(), Miss> {
        if !places.is_empty() {
            let begun = spawn_blocking(|| Demands::begin(places)).await.map_err(std::io::Error::other)?;
            self.demands = Some(begun.map_err(|error| Miss::Unreached(error.to_string()))?);
        }
        Ok(())
    }

    pub(super) async fn await_place(&mut self, place: &str, within: Duration) -> Result<(), Miss> {
        self.let_go().await;
        let Some(demands) = &self.demands else {
            return Err(Miss::Unreached(
                "its probe must precede the store's start; use a scenario file".to_owned(),
            ));
        };
        let has_run = async {
            while !demands.has_run(place) {
                sleep(POLL).await;
            }
        };
        limited(self.stop, within, has_run).await?.ok_or_else(|| {
            let limit = duration::format(within);
            Miss::Unreached(format!("no node ran {place} since the first step, nor within a further {limit}"))
        })
    }
}
