//! How the network treats messages between nodes.

use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// The distribution of the time that a message between nodes takes. Messages overtake each other if it varies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Latency {
    /// Always the same time, so messages stay in order.
    Constant(Duration),
    /// Every time from 0 to twice the mean is equally likely.
    Uniform(Duration),
    /// Mostly short times and a few long ones, with this mean.
    Exponential(Duration),
}

impl Latency {
    pub(crate) fn draw(self, rng: &mut ChaCha8Rng) -> Duration {
        match self {
            Latency::Constant(latency) => latency,
            Latency::Uniform(mean) => mean.mul_f64(2.0 * rng.random::<f64>()),
            Latency::Exponential(mean) => mean.mul_f64(-(1.0 - rng.random::<f64>()).ln()),
        }
    }

    fn parts(self) -> (&'static str, Duration) {
        match self {
            Latency::Constant(mean) => ("constant", mean),
            Latency::Uniform(mean) => ("uniform", mean),
            Latency::Exponential(mean) => ("exponential", mean),
        }
    }
}

impl fmt::Display for Latency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (name, mean) = self.parts();
        write!(f, "{name}:{}ms", mean.as_millis())
    }
}

impl FromStr for Latency {
    type Err = String;

    /// Parses `10ms`, `constant:10ms`, `uniform:10ms` or `exponential:10ms`. The unit may be left out.
    fn from_str(text: &str) -> Result<Latency, String> {
        let (name, mean) = text.split_once(':').unwrap_or(("constant", text));
        let ms = mean.strip_suffix("ms").unwrap_or(mean).parse::<u64>().ok().filter(|ms| *ms <= 60_000);
        let mean = ms.map(Duration::from_millis).ok_or_else(|| {
            format!("`{mean}` is no latency; write a whole number of milliseconds up to 60000, such as 10ms")
        })?;
        match name {
            "constant" => Ok(Latency::Constant(mean)),
            "uniform" => Ok(Latency::Uniform(mean)),
            "exponential" => Ok(Latency::Exponential(mean)),
            _ => {
                Err(format!("there is no distribution `{name}`; there are constant, uniform and exponential"))
            }
        }
    }
}

/// How the network treats messages between nodes. Clients and services are reached at once and without loss, as if they
/// were on the same machine: delays there would hide anomalies.
#[derive(Clone, Copy, Debug)]
pub struct Conditions {
    /// Time that a message takes.
    pub latency: Latency,
    /// Share of the messages that are lost, from 0 to 1.
    pub loss: f64,
    /// Share of the messages that arrive twice, from 0 to 1.
    pub duplication: f64,
}

impl Default for Conditions {
    fn default() -> Conditions {
        Conditions { latency: Latency::Constant(Duration::ZERO), loss: 0.0, duplication: 0.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    #[test]
    fn latencies_are_parsed_and_have_their_mean() {
        let mut rng = ChaCha8Rng::seed_from_u64(1);
        for text in ["constant:10ms", "uniform:10ms", "exponential:10ms"] {
            let latency: Latency = text.parse().unwrap();
            assert_eq!(latency.to_string(), text);
            let mean = (0..20_000).map(|_| latency.draw(&mut rng).as_secs_f64()).sum::<f64>() / 20_000.0;
            assert!((0.0095..0.0105).contains(&mean), "{text}: {mean}");
        }
        assert_eq!("5ms".parse(), Ok(Latency::Constant(Duration::from_millis(5))));
        assert_eq!("5".parse(), Ok(Latency::Constant(Duration::from_millis(5))));
        for wrong in ["", "5s", "normal:5ms", "-1ms", "99999999999ms"] {
            assert!(wrong.parse::<Latency>().is_err(), "{wrong}");
        }
    }
}
