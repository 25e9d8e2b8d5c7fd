//! The keys `clock-skew` and `clock-drift`.

use super::SystemFile;
use cluster::ClockBounds;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};
use std::time::Duration;

/// From one part per million to twice the speed.
const DRIFT_PPM: std::ops::RangeInclusive<f64> = 1.0..=1e6;

pub(super) fn skew<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Duration>, D::Error> {
    // A plain number could mean seconds or milliseconds.
    let text = String::deserialize(deserializer).unwrap_or_default();
    match evidence::duration::parse(&text) {
        Ok(skew) if !skew.is_zero() && text.ends_with(char::is_alphabetic) => Ok(Some(skew)),
        Ok(_) | Err(_) => {
            Err(D::Error::custom("write a skew from 1 ms to a year with its unit, such as \"500ms\""))
        }
    }
}

/// In parts per million.
pub(super) fn drift<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<u32>, D::Error> {
    let text = String::deserialize(deserializer).unwrap_or_default();
    let in_ppm =
        |(unit, factor): (&str, f64)| Some(text.strip_suffix(unit)?.trim().parse::<f64>().ok()? * factor);
    match [("%", 1e4), ("ppm", 1.0)].into_iter().find_map(in_ppm) {
        Some(ppm) if DRIFT_PPM.contains(&ppm) => Ok(Some(ppm.round() as u32)),
        Some(_) | None => Err(D::Error::custom(
            "write a drift from 1 ppm to 100 % with its unit, such as \"500ppm\" or \"5%\"",
        )),
    }
}

impl SystemFile {
    pub(crate) fn clock_bounds(&self) -> ClockBounds {
        ClockBounds { skew: self.clock_skew, drift_ppm: self.clock_drift }
    }

    /// The faults that the two keys add to the store's promise.
    pub fn clock_faults(&self) -> impl Iterator<Item = &'static str> + use<> {
        let of_skew = self.clock_skew.map(|_| ["clock-forward", "clock-back"]);
        let of_drift = self.clock_drift.map(|_| ["clock-fast", "clock-slow"]);
        of_skew.into_iter().chain(of_drift).flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(keys: &str) -> Result<SystemFile, toml::de::Error> {
        toml::from_str(&format!("port = 1\n{keys}"))
    }

    #[test]
    fn keys_bound_the_clocks_and_join_the_promise() {
        let file = read("clock-skew = '500ms'\nclock-drift = '2.5%'\nfaults = ['kill']").unwrap();
        let bounds = ClockBounds { skew: Some(Duration::from_millis(500)), drift_ppm: Some(25_000) };
        assert_eq!(file.clock_bounds(), bounds);
        assert_eq!(file.default_faults().unwrap(), "kill,clock-forward,clock-back,clock-fast,clock-slow");
        assert_eq!(read("clock-drift = '200 ppm'").unwrap().clock_drift, Some(200));
    }

    #[test]
    fn bound_needs_a_unit_and_a_size() {
        for value in ["500", "'500'", "'0ms'", "'-1s'", "'0%'", "'101%'", "'NaN%'", "0.05", "''"] {
            for key in ["clock-skew", "clock-drift"] {
                let error = read(&format!("{key} = {value}")).unwrap_err().to_string();
                assert!(error.contains("with its unit"), "{key} = {value}: {error}");
            }
        }
    }
}
