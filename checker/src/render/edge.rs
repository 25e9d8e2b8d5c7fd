//! The edges of a cycle. A [`Witness`](crate::Witness) holds each one as a line of its argument, from which it is drawn:
//! `#3 comes before #5 (rw on x): #3 found x empty, and #5 appended 1 to it`.

use crate::history::OpId;

/// Why one transaction precedes another. Source: Adya, "Weak Consistency", section 3.1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Dependency {
    WriteWrite,
    WriteRead,
    ReadWrite,
    Process,
    RealTime,
}

const NAMES: [(Dependency, &str); 5] = [
    (Dependency::WriteWrite, "ww"),
    (Dependency::WriteRead, "wr"),
    (Dependency::ReadWrite, "rw"),
    (Dependency::Process, "same process"),
    (Dependency::RealTime, "real time"),
];

impl Dependency {
    pub(crate) fn name(self) -> &'static str {
        NAMES.iter().find(|(dependency, _)| *dependency == self).map_or("", |(_, name)| name)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Edge<'a> {
    pub(crate) from: OpId,
    pub(crate) to: OpId,
    pub(crate) dependency: Dependency,
    pub(crate) key: Option<&'a str>,
}

impl<'a> Edge<'a> {
    /// The line of the argument.
    pub(crate) fn because(&self, reason: &str) -> String {
        let on = self.key.map(|key| format!(" on {key}")).unwrap_or_default();
        format!("{} comes before {} ({}{on}): {reason}", self.from, self.to, self.dependency.name())
    }

    /// `None` for a line that is no edge.
    pub(crate) fn parse(line: &'a str) -> Option<Edge<'a>> {
        let (from, rest) = line.strip_prefix('#')?.split_once(" comes before #")?;
        let (to, rest) = rest.split_once(" (")?;
        let label = rest.split_once("): ")?.0;
        let (name, key) = label.split_once(" on ").map_or((label, None), |(name, key)| (name, Some(key)));
        let dependency = NAMES.iter().find(|(_, other)| *other == name)?.0;
        Some(Edge { from: OpId(from.parse().ok()?), to: OpId(to.parse().ok()?), dependency, key })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_edge_is_read_back_from_its_line() {
        for ((dependency, _), key) in
            NAMES.into_iter().zip([Some("x"), Some("a on (b)"), None].into_iter().cycle())
        {
            let edge = Edge { from: OpId(3), to: OpId(50), dependency, key };
            assert_eq!(Edge::parse(&edge.because("why (not): so")), Some(edge));
        }
        assert_eq!(Edge::parse("so #3 comes before itself"), None);
    }
}
