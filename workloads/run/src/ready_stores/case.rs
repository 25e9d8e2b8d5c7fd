//! An anomaly with its circumstances, as an entry of `findings.toml` accepts it.
//!
//! The faults of a case must equal those around the anomaly. If any further fault were allowed, an entry would also accept the bugs that
//! these faults show. A search decides by experiment whether further faults play a part.

use checker::render::visible;
use judge::{Anomaly, FaultResult};
use serde::{Deserialize, Deserializer};
use std::collections::BTreeSet;
use std::fmt;

/// These endings of a fault's name only choose its victim.
const VICTIMS: [&str; 4] = ["-one", "-leader", "-follower", "-minority"];
/// The beginning of the names of the faults that only choose the moments of another one.
const TIMED: [(&str, &str); 3] =
    [("disk-power-loss-at-", "disk-power-loss"), ("syscall-kill-at-", "kill"), ("kill-loop", "kill")];
/// Every search injects these, and they only make the store or its clients slow.
const SLOWING: [&str; 2] = ["client-slow", "cpu"];
const LOGGED_WORDS_MAX: usize = 24;

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Case {
    /// The kind of the anomaly.
    pub(crate) anomaly: String,
    /// The faults that were active at the last answer of the witness.
    #[serde(default, deserialize_with = "read_labels")]
    during: BTreeSet<String>,
    /// The faults that ended during the witness. If there were no faults around it, the last one before it.
    #[serde(default, deserialize_with = "read_labels")]
    after: BTreeSet<String>,
    /// Further faults that may be around the witness.
    #[serde(default, deserialize_with = "read_labels")]
    beside: BTreeSet<String>,
    /// The message of a crash or the name of an assertion, without its numbers. An entry may quote a part.
    #[serde(default)]
    logged: String,
    /// Each as `NAME=VALUE`. The run may have further ones.
    #[serde(default)]
    pub(crate) settings: BTreeSet<String>,
}

/// The name of a fault in a case. The shape of a partition, the victim and the moment follow from the seed, and tell no bugs apart.
pub fn fault_label(name: &str) -> &str {
    if name.starts_with("partition-") {
        return "partition";
    }
    if let Some((_, label)) = TIMED.iter().find(|(start, _)| name.starts_with(start)) {
        return label;
    }
    VICTIMS.iter().find_map(|victim| name.strip_suffix(victim)).unwrap_or(name)
}

fn read_labels<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeSet<String>, D::Error> {
    Ok(Vec::<String>::deserialize(deserializer)?.iter().map(|name| fault_label(name).to_owned()).collect())
}

fn labels<'a>(faults: impl IntoIterator<Item = &'a FaultResult>) -> BTreeSet<String> {
    let label =
        |fault: &FaultResult| fault_label(fault.value["fault"].as_str().unwrap_or(&fault.f)).to_owned();
    faults.into_iter().map(label).collect()
}

/// Replaces the parts of a message that differ between runs: times, indexes, names of nodes, and folders.
fn without_numbers(message: &str) -> String {
    let words = message.split_whitespace().map(|word| word.rsplit('/').next().unwrap_or(word));
    let words =
        words.map(|word| if word.contains(|letter: char| letter.is_ascii_digit()) { "*" } else { word });
    let words: Vec<&str> = words.skip_while(|word| *word == "*").take(LOGGED_WORDS_MAX).collect();
    visible(&words.join(" ")).to_string()
}

impl Case {
    /// `faults` are all of the run. The case has no settings.
    pub fn of(anomaly: &Anomaly, faults: &[FaultResult]) -> Case {
        let mut case = Case { anomaly: anomaly.kind.clone(), ..Case::default() };
        match &*anomaly.kind {
            "crash" | "no-restart" => {
                case.logged = without_numbers(&cluster::last_words(&anomaly.text));
                // The message names the place in the code, which says more than the faults.
                if !case.logged.is_empty() {
                    return case;
                }
            }
            "assertion" | "disagreement" => {
                case.logged = without_numbers(anomaly.sentence.split('`').nth(1).unwrap_or_default());
            }
            _ => {}
        }
        let proved = faults.iter().filter(|fault| fault.is_proved());
        // Without a time, any fault of the run may be the cause.
        let Some([from_s, to_s]) = anomaly.span_s else { return Case { after: labels(proved), ..case } };
        let end_s = |fault: &FaultResult| fault.end_s.unwrap_or(f64::INFINITY);
        let (active, ended): (Vec<&FaultResult>, Vec<&FaultResult>) =
            proved.filter(|fault| fault.act_s() <= to_s).partition(|fault| end_s(fault) >= to_s);
        case.during = labels(active);
        case.after = labels(ended.iter().copied().filter(|fault| end_s(fault) >= from_s));
        if case.during.is_empty() && case.after.is_empty() {
            case.after = labels(ended.into_iter().max_by(|one, other| end_s(one).total_cmp(&end_s(other))));
        }
        case
    }

    /// The same, but slow phases that had ended may be absent, if other faults remain. A witness that spans a whole round, as that of
    /// a queue does, has them by chance.
    pub fn with_slowness_beside(&self) -> Case {
        let mut case = self.clone();
        case.beside.extend(case.after.extract_if(.., |fault| SLOWING.contains(&fault.as_str())));
        if case.faults().next().is_some() { case } else { self.clone() }
    }

    /// Reads a case as it is displayed.
    pub fn parse(text: &str) -> Option<Case> {
        Case::deserialize(toml::de::ValueDeserializer::parse(text).ok()?).ok()
    }

    /// Whether `other` is the same anomaly among the same faults, and perhaps among further ones. An anomaly without faults would be a part
    /// of every other, so it is only a part of itself.
    pub fn is_part_of(&self, other: &Case) -> bool {
        self.anomaly == other.anomaly
            && self.quotes(other)
            && self.during.is_subset(&other.during)
            && self.after.is_subset(&other.after)
            && (self.faults().next().is_some() || other.faults().next().is_none())
    }

    /// The same, and `other` has the settings too.
    pub fn covers(&self, other: &Case) -> bool {
        self.is_part_of(other) && self.settings.is_subset(&other.settings)
    }

    pub fn faults(&self) -> impl Iterator<Item = &String> {
        self.during.union(&self.after)
    }

    /// Whether this case of an entry accepts that of a run.
    pub(crate) fn accepts(&self, seen: &Case) -> bool {
        let fits = |own: &BTreeSet<String>, seen: &BTreeSet<String>| {
            own.is_subset(seen) && seen.difference(own).all(|further| self.beside.contains(further))
        };
        self.anomaly == seen.anomaly
            && fits(&self.during, &seen.during)
            && fits(&self.after, &seen.after)
            && self.quotes(seen)
            && self.settings.is_subset(&seen.settings)
    }

    /// Whether one bug could well cause both.
    pub(crate) fn resembles(&self, seen: &Case) -> bool {
        let shares_fault = self.faults().any(|fault| seen.faults().any(|other| other == fault));
        self.anomaly == seen.anomaly && self.quotes(seen) && (shares_fault || self.faults().next().is_none())
    }

    fn quotes(&self, seen: &Case) -> bool {
        let logged = self.logged.trim();
        if logged.is_empty() { seen.logged.is_empty() } else { seen.logged.contains(logged) }
    }

    /// A name for an entry that begins with this case. It needs no escapes.
    pub fn name(&self) -> String {
        let mut words = vec![self.anomaly.as_str()];
        for (word, faults) in [("during", &self.during), ("after", &self.after)] {
            words.extend((!faults.is_empty()).then_some(word));
            words.extend(faults.iter().map(String::as_str));
        }
        words.extend(self.logged.split(' ').take(4));
        let parts = words.iter().flat_map(|word| word.split(|letter: char| !letter.is_ascii_alphanumeric()));
        parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join("-")
    }
}

/// An inline table of TOML, whose strings are written like those of JSON.
impl fmt::Display for Case {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |text: &String| serde_json::Value::from(text.as_str()).to_string();
        write!(f, "{{ anomaly = {}", quoted(&self.anomaly))?;
        if !self.logged.is_empty() {
            write!(f, ", logged = {}", quoted(&self.logged))?;
        }
        let Case { during, after, beside, settings, .. } = self;
        for (key, items) in [("during", during), ("after", after), ("beside", beside), ("settings", settings)]
        {
            if !items.is_empty() {
                write!(f, ", {key} = [{}]", items.iter().map(quoted).collect::<Vec<_>>().join(", "))?;
            }
        }
        f.write_str(" }")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn case_has_the_faults_around_the_witness() {
        let fault = |(name, start_s, end_s): (&str, f64, f64)| FaultResult {
            value: json!({"fault": name}),
            start_s,
            end_s: Some(end_s),
            proof: "seen".into(),
            ..FaultResult::default()
        };
        let faults =
            [("kill-all", 1.0, 2.0), ("pause-leader", 3.0, 4.0), ("partition-ring", 6.0, 8.0)].map(fault);
        for (span_s, expected) in [
            (Some([0.0, 0.5]), "x"),
            (Some([6.5, 7.0]), "x-during-partition"),
            (Some([3.5, 7.0]), "x-during-partition-after-pause"),
            (Some([7.0, 9.0]), "x-after-partition"),
            (Some([5.0, 5.5]), "x-after-pause"),
            (None, "x-after-kill-all-partition-pause"),
        ] {
            let anomaly = Anomaly { kind: "x".into(), span_s, ..Anomaly::default() };
            assert_eq!(Case::of(&anomaly, &faults).name(), expected);
        }
    }

    #[test]
    fn crash_is_told_by_its_message_without_numbers_and_folders() {
        let crash = |log: &str| {
            Case::of(&Anomaly { kind: "crash".into(), text: log.into(), ..Anomaly::default() }, &[])
        };
        let entry = crash("2027/01/06 10:00:01 fatal: gap at 17 in /a/round-1/log");
        assert_eq!(entry.to_string(), r#"{ anomaly = "crash", logged = "fatal: gap at * in log" }"#);
        assert!(entry.accepts(&crash("2027/02/09 11:30:00 fatal: gap at 4 in /b/log")));
        assert!(!entry.accepts(&crash("fatal: bad checksum at 17 in /a/round-1/log")));
        assert!(!crash("").accepts(&entry));
    }

    #[test]
    fn entry_needs_no_slow_phase_beside_another_fault() {
        let after = |faults: &str| Case::parse(&format!("{{ anomaly = 'x', after = [{faults}] }}")).unwrap();
        let entry = Case::parse(&after("'cpu', 'kill'").with_slowness_beside().to_string()).unwrap();
        let accepted =
            ["'kill'", "'cpu', 'kill'", "'cpu'", "'kill', 'pause'"].map(|seen| entry.accepts(&after(seen)));
        assert_eq!(accepted, [true, true, false, false]);
        assert_eq!(after("'cpu'").with_slowness_beside(), after("'cpu'"));
    }

    #[test]
    fn moment_of_a_fault_is_no_part_of_a_case() {
        let case = Case::parse(
            "{ anomaly = 'x', after = ['disk-power-loss-at-sync', 'syscall-kill-at-send', 'kill-loop'] }",
        )
        .unwrap();
        assert_eq!(case.to_string(), r#"{ anomaly = "x", after = ["disk-power-loss", "kill"] }"#);
        assert_eq!(Case::parse(&case.to_string()), Some(case));
    }
}
