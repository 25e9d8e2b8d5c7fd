//! The value of `--latency`, and the delays that it gives to the links between servers.

use crate::failure::Failure;
use cluster::testbed::Need;
use cluster::{Delays, Disturbance, Lack, Link, NodeIndex};
use external::{Conditions, Latency, Placement, Subject};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// The one-way latency between nodes, such as `2ms,n1+n2/n3=40ms`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Latencies {
    /// For all links that no rule names.
    pub base: Latency,
    /// The last rule that names a link applies.
    rules: Vec<Rule>,
}

/// The latency between nodes of different groups, in both directions.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Rule {
    groups: Vec<Vec<String>>,
    latency: Latency,
}

impl Rule {
    fn parse(names: &str, latency: &str) -> Result<Rule, String> {
        let group = |text: &str| text.split('+').map(|name| name.trim().to_owned()).collect();
        let groups: Vec<Vec<String>> = names.split('/').map(group).collect();
        let all = groups.concat();
        if groups.len() < 2 || all.iter().any(String::is_empty) {
            return Err(format!("`{names}` does not name two groups of nodes; write them as n1+n2/n3=40ms"));
        }
        match (0..all.len()).find(|at| all[..*at].contains(&all[*at])) {
            Some(at) => Err(format!("`{names}` names {} twice; put it into one group", all[at])),
            None => Ok(Rule { groups, latency: latency.trim().parse()? }),
        }
    }

    fn separates(&self, one: &str, other: &str) -> bool {
        let group = |node: &str| self.groups.iter().position(|group| group.iter().any(|name| name == node));
        group(one).zip(group(other)).is_some_and(|(one, other)| one != other)
    }
}

impl From<Latency> for Latencies {
    fn from(base: Latency) -> Latencies {
        Latencies { base, rules: Vec::new() }
    }
}

impl FromStr for Latencies {
    type Err = String;

    fn from_str(text: &str) -> Result<Latencies, String> {
        let (mut base, mut rules) = (None, Vec::new());
        for part in text.split(',') {
            match part.split_once('=') {
                Some((names, latency)) => rules.push(Rule::parse(names, latency)?),
                None if base.is_none() && !part.contains('/') => base = Some(part.trim().parse()?),
                None => {
                    return Err(
                        "write one latency for all nodes, and others with their groups, as 2ms,n1+n2/n3=40ms"
                            .into(),
                    );
                }
            }
        }
        Ok(Latencies { base: base.unwrap_or(Conditions::default().latency), rules })
    }
}

impl fmt::Display for Latencies {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.base)?;
        self.rules.iter().try_for_each(|Rule { groups, latency }| {
            let groups: Vec<String> = groups.iter().map(|group| group.join("+")).collect();
            write!(f, ",{}={latency}", groups.join("/"))
        })
    }
}

impl Latencies {
    pub fn is_zero(&self) -> bool {
        let (Latency::Constant(mean) | Latency::Uniform(mean) | Latency::Exponential(mean)) = self.base;
        mean.is_zero() && self.rules.is_empty()
    }

    /// The delays of a store behind the protocol. A program gets none, since its router delays the messages.
    pub(crate) fn of_subject(&self, subject: &Subject) -> Result<Delays, Failure> {
        if subject.channel().has_adapters {
            let lack = || subject.lack(Need::Packets);
            self.delays(subject.nodes(), subject.placement(), lack)
        } else if self.rules.is_empty() {
            Ok(Delays::new())
        } else {
            Err(refusal("groups are for servers; give a --program one latency, such as 10ms"))
        }
    }

    /// The delays of a store with etcd's API. `lack` tells why its hosts cannot delay packets.
    pub(crate) fn of_members(
        &self,
        members: usize,
        placement: Option<&Placement>,
        lack: impl FnOnce() -> Option<Lack>,
    ) -> Result<Delays, Failure> {
        self.delays(&Vec::from_iter((0..members).map(|at| NodeIndex(at).to_string())), placement, lack)
    }

    fn delays(
        &self,
        nodes: &[String],
        placement: Option<&Placement>,
        lack: impl FnOnce() -> Option<Lack>,
    ) -> Result<Delays, Failure> {
        let lack = || match placement.and_then(Placement::site) {
            Some(_) => {
                Lack::of_namespaces("a steady delay needs nodes on this machine, in network namespaces")
            }
            None => lack(),
        };
        if let Some(lack) = (!self.is_zero()).then(lack).flatten() {
            let reason = &lack.text;
            return Err(refusal(&format!("the packets between these nodes cannot be delayed: {reason}")));
        }
        if let Some(name) =
            self.rules.iter().flat_map(|rule| rule.groups.concat()).find(|name| !nodes.contains(name))
        {
            return Err(refusal(&format!("there is no node `{name}`; there are {}", nodes.join(", "))));
        }
        let mut delays = Delays::new();
        for (from, sender) in nodes.iter().enumerate() {
            for (to, receiver) in nodes.iter().enumerate().filter(|(to, _)| *to != from) {
                let rule = self.rules.iter().rfind(|rule| rule.separates(sender, receiver));
                let delay = disturbance(rule.map_or(self.base, |rule| rule.latency))?;
                if delay.delay_ms > 0 {
                    delays.insert(Link::new(NodeIndex(from), NodeIndex(to)), delay);
                }
            }
        }
        Ok(delays)
    }
}

fn disturbance(latency: Latency) -> Result<Disturbance, Failure> {
    let (delay, jitter) = match latency {
        Latency::Constant(delay) => (delay, Duration::ZERO),
        Latency::Uniform(mean) => (mean, mean),
        Latency::Exponential(_) => {
            return Err(refusal("only a --program takes exponential; use constant or uniform"));
        }
    };
    Ok(Disturbance {
        delay_ms: delay.as_millis() as u32,
        jitter_ms: jitter.as_millis() as u32,
        ..Disturbance::default()
    })
}

fn refusal(why: &str) -> Failure {
    Failure::Usage(format!("--latency: {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Latencies {
        text.parse().unwrap()
    }

    #[test]
    fn each_link_gets_its_last_rule_or_the_base() {
        for (text, want) in [
            ("0ms", [None; 3]),
            ("uniform:10ms", [Some((10, 10)); 3]),
            ("2,n1+n2/n3=40ms", [Some((2, 0)), Some((40, 0)), Some((40, 0))]),
            ("n1/n2/n3=9ms, n3/n1=0ms", [Some((9, 0)), None, Some((9, 0))]),
        ] {
            let latencies = parse(text);
            assert_eq!(parse(&latencies.to_string()), latencies);
            let delays = latencies.of_members(3, None, || None).unwrap();
            let delay = |(from, to): (usize, usize)| {
                delays
                    .get(&Link::new(NodeIndex(from), NodeIndex(to)))
                    .map(|one| (one.delay_ms, one.jitter_ms))
            };
            assert_eq!([(0, 1), (0, 2), (1, 2)].map(delay), want, "{text}");
            assert_eq!([(1, 0), (2, 0), (2, 1)].map(delay), want, "{text}");
        }
    }

    #[test]
    fn malformed_values_name_the_remedy() {
        for (text, remedy) in [
            ("", "10ms"),
            ("1ms,2ms", "one latency"),
            ("n1/n2", "n3=40ms"),
            ("n1=5ms", "two groups"),
            ("n1+/n2=5ms", "two groups"),
            ("n1/n1=5ms", "twice"),
            ("n1/n2=5s", "milliseconds"),
        ] {
            let error = text.parse::<Latencies>().unwrap_err();
            assert!(error.contains(remedy), "{text}: {error}");
        }
    }

    #[test]
    fn impossible_delays_are_refused() {
        for (text, lack, why) in [
            ("n1/n4=5ms", None, "no node `n4`"),
            ("exponential:5ms", None, "constant or uniform"),
            ("5ms", Lack::always("no queues"), "no queues"),
        ] {
            let Err(Failure::Usage(error)) = parse(text).of_members(3, None, || lack) else {
                panic!("{text}")
            };
            assert!(error.contains(why), "{text}: {error}");
        }
        assert!(parse("0ms").of_members(3, None, || Lack::always("no queues")).is_ok());
    }
}
