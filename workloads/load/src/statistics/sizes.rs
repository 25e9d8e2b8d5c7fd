//! The figures of a comparison, each with the size from which a change is a regression, as in `p50:5%,p99{get}:25%`.

use super::metric::Metric;
use std::fmt;
use std::str::FromStr;

const USUAL: f64 = 0.05;
/// p97 lies within the slowest twentieth of the operations. It has three times as many above it as p99, and is hit by far fewer of the
/// machine's own stalls.
const REQUIRED: [Metric; 3] = [Metric::Throughput, Metric::P50, Metric::P97];
const OPTIONAL: [Metric; 3] = [Metric::P99, Metric::P999, Metric::Cpu];
/// A rare kind may become far slower without a change in the overall figures.
const OF_KINDS: [Metric; 2] = [Metric::P50, Metric::P99];

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Wanted {
    pub metric: Metric,
    /// The name of a kind of operation; `None` for all.
    pub operation: Option<String>,
    pub size: f64,
    /// Whether a comparison passes only if it rules out a regression of this figure.
    pub is_required: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Sizes {
    /// The size for the default figures, unless only named ones count.
    of_defaults: Option<f64>,
    named: Vec<Wanted>,
}

#[derive(Debug, PartialEq, thiserror::Error)]
pub enum Malformed {
    #[error("`{0}` is no share: write 5% or 0.05")]
    Share(String),
    #[error(
        "`{0}` is no figure: write a percentile such as p99, or mean, throughput or cpu, as in p50:5%,p99{{get}}:25%. Errors always count"
    )]
    Figure(String),
    #[error("`{0}` has two sizes: leave one out")]
    Repeated(String),
}

/// Parses `5%` or `0.05`.
pub fn share(text: &str) -> Result<f64, Malformed> {
    let (number, whole) = text.strip_suffix('%').map_or((text, 1.0), |number| (number, 100.0));
    let share = number.trim().parse::<f64>().ok().map(|value| value / whole);
    share.filter(|share| (0.0..=10.0).contains(share)).ok_or_else(|| Malformed::Share(text.to_owned()))
}

impl Sizes {
    /// The default figures, all with this size.
    pub fn all(size: f64) -> Sizes {
        Sizes { of_defaults: Some(size), named: Vec::new() }
    }

    /// The size for errors, and for the changes of a trend.
    pub fn usual(&self) -> f64 {
        self.of_defaults.or_else(|| self.named.iter().map(|one| one.size).reduce(f64::min)).unwrap_or(USUAL)
    }

    /// The kinds of operations that it names.
    pub fn kinds(&self) -> impl Iterator<Item = &str> {
        self.named.iter().filter_map(|one| one.operation.as_deref())
    }

    /// The figures for a load with these kinds of operations.
    pub(super) fn wanted(&self, kinds: &[&String]) -> Vec<Wanted> {
        let mut all = self.named.clone();
        if let Some(size) = self.of_defaults {
            let overall = REQUIRED.into_iter().chain(OPTIONAL).map(|metric| (metric, None));
            let kinds = if kinds.len() > 1 { kinds } else { &[] };
            let of_kinds =
                kinds.iter().flat_map(|kind| OF_KINDS.map(|metric| (metric, Some((*kind).clone()))));
            for (metric, operation) in overall.chain(of_kinds) {
                if !self.has(metric, operation.as_ref()) {
                    let is_required = operation.is_none() && REQUIRED.contains(&metric);
                    all.push(Wanted { metric, operation, size, is_required });
                }
            }
        }
        all.sort_by(|one, other| (&one.operation, one.metric).cmp(&(&other.operation, other.metric)));
        all
    }

    fn has(&self, metric: Metric, operation: Option<&String>) -> bool {
        self.named.iter().any(|one| one.metric == metric && one.operation.as_ref() == operation)
    }
}

impl Default for Sizes {
    fn default() -> Sizes {
        Sizes::all(USUAL)
    }
}

impl FromStr for Sizes {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Sizes, Malformed> {
        let mut sizes = Sizes { of_defaults: None, named: Vec::new() };
        for part in text.split(',').map(str::trim) {
            let Some((figure, size_text)) = part.rsplit_once(':') else {
                if sizes.of_defaults.replace(share(part)?).is_some() {
                    return Err(Malformed::Repeated(text.to_owned()));
                }
                continue;
            };
            let (name, operation) = match figure.strip_suffix('}').and_then(|rest| rest.split_once('{')) {
                Some((name, kind)) => (name, Some(kind.trim().to_owned())),
                None => (figure, None),
            };
            let metric = Metric::named(&name.trim().to_ascii_lowercase());
            let is_of_kinds = |metric: &Metric| matches!(metric, Metric::Percentile(_) | Metric::Mean);
            let metric = metric.filter(|metric| operation.is_none() || is_of_kinds(metric));
            let metric = metric.ok_or_else(|| Malformed::Figure(figure.to_owned()))?;
            let size = share(size_text)?;
            // `p50:5` would allow 500 %.
            if size >= 1.0 && !size_text.ends_with('%') {
                return Err(Malformed::Share(size_text.to_owned()));
            }
            if sizes.has(metric, operation.as_ref()) {
                return Err(Malformed::Repeated(figure.to_owned()));
            }
            sizes.named.push(Wanted { metric, operation, size, is_required: true });
        }
        Ok(sizes)
    }
}

impl fmt::Display for Sizes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let percent = |size: f64| format!("{}%", (size * 1e8).round() / 1e6);
        let named = self.named.iter().map(|Wanted { metric, operation, size, .. }| match operation {
            Some(kind) => format!("{metric}{{{kind}}}:{}", percent(*size)),
            None => format!("{metric}:{}", percent(*size)),
        });
        f.write_str(&self.of_defaults.map(percent).into_iter().chain(named).collect::<Vec<_>>().join(","))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_figures_replace_the_default_ones_unless_these_have_a_size_too() {
        let required = |text: &str| {
            let sizes: Sizes = text.parse().unwrap();
            assert_eq!(sizes.to_string(), text);
            let wanted = sizes.wanted(&[]).into_iter().filter(|one| one.is_required);
            wanted.map(|one| format!("{} {}", one.metric, one.size)).collect::<Vec<_>>().join(", ")
        };
        assert_eq!(required("10%"), "throughput 0.1, p50 0.1, p97 0.1");
        assert_eq!(required("cpu:3%,p99.9{get}:25%"), "cpu 0.03, p99.9 0.25");
        assert_eq!(required("10%,p97:200%,mean:7%"), "throughput 0.1, p50 0.1, p97 2, mean 0.07");
    }

    #[test]
    fn mistakes_are_refused() {
        assert_eq!(share("0.2"), Ok(0.2));
        for text in [
            "",
            "much",
            "-1%",
            "p50",
            "p50:5",
            "p100:5%",
            "p0.99:5%",
            "errors:1%",
            "cpu{get}:5%",
            "5%,6%",
            "p50:1%,p50:2%",
        ] {
            assert!(text.parse::<Sizes>().is_err(), "{text}");
        }
    }
}
