//! The values of `--nodes`, `--concurrency` and `--rate`, in Assay's forms and in Jepsen's.

use generator::Rate;
use std::fmt;
use std::str::FromStr;

/// The nodes of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Nodes {
    Count(usize),
    /// Only for a program.
    Names(Vec<String>),
}

impl Nodes {
    pub fn count(&self) -> usize {
        match self {
            Nodes::Count(count) => *count,
            Nodes::Names(names) => names.len(),
        }
    }
}

impl FromStr for Nodes {
    type Err = String;

    fn from_str(text: &str) -> Result<Nodes, String> {
        match text.parse() {
            Ok(count) => Ok(Nodes::Count(count)),
            Err(_) if text.starts_with(char::is_alphabetic) => {
                Ok(Nodes::Names(text.split(',').map(|name| name.trim().to_owned()).collect()))
            }
            Err(_) => {
                Err("write a number, or for a program the names of its nodes, such as n1,n2".to_owned())
            }
        }
    }
}

impl fmt::Display for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Nodes::Count(count) => write!(f, "{count}"),
            Nodes::Names(names) => f.write_str(&names.join(",")),
        }
    }
}

/// Number of client processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Concurrency {
    InAll(usize),
    PerNode(usize),
}

impl Concurrency {
    pub fn processes(self, nodes: usize) -> usize {
        match self {
            Concurrency::InAll(processes) => processes,
            Concurrency::PerNode(processes) => processes.saturating_mul(nodes),
        }
    }
}

impl FromStr for Concurrency {
    type Err = String;

    fn from_str(text: &str) -> Result<Concurrency, String> {
        let parsed = match text.strip_suffix('n') {
            Some(factor) => factor.parse().map(Concurrency::PerNode),
            None => text.parse().map(Concurrency::InAll),
        };
        parsed.map_err(|_| "write a number of processes, or 2n for two on each node".to_owned())
    }
}

impl fmt::Display for Concurrency {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Concurrency::InAll(processes) => write!(f, "{processes}"),
            Concurrency::PerNode(processes) => write!(f, "{processes}n"),
        }
    }
}

/// Parses a rate. A fraction is rounded up.
pub(crate) fn rate(text: &str) -> Result<Rate, String> {
    if text.parse() == Ok(0.0_f64) {
        return Ok(Rate::ZERO);
    }
    let rounded = text.parse::<f64>().ok().filter(|rate| text.contains('.') && *rate > 0.0);
    rounded.map_or_else(|| text.parse(), |rate| rate.ceil().to_string().parse())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jepsens_forms_are_understood() {
        assert_eq!("a, b".parse(), Ok(Nodes::Names(vec!["a".into(), "b".into()])));
        assert_eq!("2n".parse::<Concurrency>().map(|given| given.processes(3)), Ok(6));
        assert_eq!(["100.0", "0.5"].map(|text| rate(text).unwrap().per_s()), [100, 1]);
        assert!("-1".parse::<Nodes>().is_err() && "n".parse::<Concurrency>().is_err() && rate("-1").is_err());
    }
}
