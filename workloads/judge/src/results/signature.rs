//! The identity of a finding: what the store did wrong, and under which faults and settings. It has no time, node, key or value.
//!
//! Accepted findings, the ledger, the grouping of a search's findings, known bugs and shrinking all compare anomalies with the methods here.

use super::place::place_of_crash;
use super::run::{Anomaly, Check, ERASING, FaultResult, Results};
use checker::Symptom;
use checker::render::visible;
use checker::user_model::{AFFECTED, METHODS, MISSED_AT_END};
use checker::verdict::{LOST, PERHAPS_LATE};
use evidence::activity::LINES_LOST;
use evidence::faults::Fault;
use serde::{Deserialize, Deserializer};
use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::fmt;

/// The name of the check that runs during the load.
pub const ONLINE: &str = "online";
/// These endings of a fault's name only choose its victim.
const VICTIMS: [&str; 4] = ["-one", "-leader", "-follower", "-minority"];
/// The beginning of the names of the faults that only choose the moments of another one.
const TIMED: [(&str, &str); 3] =
    [("disk-power-loss-at-", "disk-power-loss"), ("syscall-kill-at-", "kill"), ("kill-loop", "kill")];
/// Every search injects these, and they only change the timing.
const SLOWING: [&str; 2] = ["client-slow", "cpu"];
const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];
const LOGGED_WORDS_MAX: usize = 24;
/// The size of a loss varies with the timing, so an entry allows this multiple of the one that was seen, and at least `LOST_MIN` writes.
const LOST_MARGIN: u64 = 3;
const LOST_MIN: u64 = 10;

/// An anomaly of a run, or an item of `accepts` in `findings.toml`. It is displayed as the item that accepts it.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(from = "Item")]
pub struct Signature {
    /// The kind of the anomaly.
    pub anomaly: String,
    /// For a register, it takes the place of the kind.
    pub symptom: Option<Symptom>,
    /// The acknowledged writes that one fault has cost for good. In an item, the most that it accepts.
    pub lost: u64,
    /// The same for the recent writes that the final reads lack, and that later reads might have shown.
    pub late: u64,
    /// The operations that the anomalies of a model affect. In an item, the most that it accepts.
    pub operations: u64,
    /// Whether a model has left that number unknown. Only the signatures of a run have it, so no item accepts them.
    pub is_unbounded: bool,
    /// The broken rules of a model, without their numbers. In an item, all that it accepts.
    pub rules: BTreeSet<String>,
    /// The source file in which a node crashed.
    pub place: String,
    /// The message of a crash or the name of an assertion, without its numbers. An item may quote a part.
    pub logged: String,
    /// The faults around the witness, or else the last one before it. For an anomaly without a time, all faults of its run.
    pub faults: BTreeSet<String>,
    /// The other faults that had begun by the end of the witness. Only the signatures of a run have them.
    pub earlier: BTreeSet<String>,
    /// Further faults that an item allows around the witness.
    pub beside: BTreeSet<String>,
    /// Each as `NAME=VALUE`.
    pub settings: BTreeSet<String>,
    /// The activities that came before a difference of states.
    pub activities: BTreeSet<String>,
}

/// The keys of an item.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Item {
    anomaly: String,
    symptom: Option<Symptom>,
    lost: Option<u64>,
    #[serde(default)]
    late: u64,
    #[serde(default)]
    operations: u64,
    #[serde(default)]
    rules: BTreeSet<String>,
    #[serde(default)]
    place: String,
    #[serde(default)]
    logged: String,
    #[serde(default, deserialize_with = "read_labels")]
    faults: BTreeSet<String>,
    /// Release 0.2.0 divided the faults into these two.
    #[serde(default, deserialize_with = "read_labels")]
    during: BTreeSet<String>,
    #[serde(default, deserialize_with = "read_labels")]
    after: BTreeSet<String>,
    #[serde(default, deserialize_with = "read_labels")]
    beside: BTreeSet<String>,
    #[serde(default)]
    settings: BTreeSet<String>,
    #[serde(default)]
    activities: BTreeSet<String>,
}

impl From<Item> for Signature {
    fn from(item: Item) -> Signature {
        let Item {
            anomaly,
            symptom,
            lost,
            late,
            operations,
            rules,
            place,
            logged,
            faults,
            during,
            after,
            beside,
            settings,
            activities,
        } = item;
        let faults = faults.into_iter().chain(during).chain(after).collect();
        let lost = lost.unwrap_or(if is_loss(&anomaly, symptom) { LOST_MIN } else { 0 });
        Signature {
            anomaly,
            symptom,
            lost,
            late,
            operations,
            is_unbounded: false,
            rules,
            place,
            logged,
            faults,
            earlier: BTreeSet::new(),
            beside,
            settings,
            activities,
        }
    }
}

/// The name of a fault in a signature. The shape of a partition, the victim and the moment follow from the seed, and tell no bugs apart.
pub fn fault_label(name: &str) -> &str {
    if name.starts_with("partition-") {
        return "partition";
    }
    if let Some((_, label)) = TIMED.iter().find(|(start, _)| name.starts_with(start)) {
        return label;
    }
    VICTIMS.iter().find_map(|victim| name.strip_suffix(victim)).unwrap_or(name)
}

fn milder_than(label: &str) -> &'static [Fault] {
    label.parse().or_else(|_| format!("{label}-one").parse()).map_or(&[], Fault::milder)
}

/// Whether the fault with this label is the one with the label `other`, or has its whole effect.
pub fn has_effect_of(label: &str, other: &str) -> bool {
    label == other || milder_than(label).iter().any(|fault| fault_label(&fault.to_string()) == other)
}

fn read_labels<'de, D: Deserializer<'de>>(deserializer: D) -> Result<BTreeSet<String>, D::Error> {
    Ok(Vec::<String>::deserialize(deserializer)?.iter().map(|name| fault_label(name).to_owned()).collect())
}

impl FaultResult {
    /// Its name in a signature.
    pub fn label(&self) -> &str {
        fault_label(self.value["fault"].as_str().unwrap_or(&self.f))
    }
}

fn labels<'a>(faults: impl IntoIterator<Item = &'a FaultResult>) -> BTreeSet<String> {
    faults.into_iter().map(|fault| fault.label().to_owned()).collect()
}

fn is_loss(kind: &str, symptom: Option<Symptom>) -> bool {
    // A lost update is a cycle of transactions that are all still there.
    symptom == Some(Symptom::LostWrite) || kind.starts_with("lost-") && kind != "lost-update"
}

/// The round number of writes that an item allows after a loss of so many.
fn with_margin(lost: u64) -> u64 {
    if lost == 0 {
        return 0;
    }
    let least = lost.saturating_mul(LOST_MARGIN).max(LOST_MIN);
    let magnitude = 10_u64.pow(least.ilog10());
    let mut round = [1, 2, 5, 10].into_iter().map(|digit| magnitude.saturating_mul(digit));
    round.find(|round| *round >= least).unwrap_or(least)
}

/// Replaces the parts of a message that differ between runs: times, indexes, names of nodes, and folders.
fn without_numbers(message: &str) -> String {
    let words = message.split_whitespace().map(|word| word.rsplit('/').next().unwrap_or(word));
    let words =
        words.map(|word| if word.contains(|letter: char| letter.is_ascii_digit()) { "*" } else { word });
    let is_of_date = |word: &&str| *word == "*" || MONTHS.contains(word);
    let words: Vec<&str> = words.skip_while(is_of_date).take(LOGGED_WORDS_MAX).collect();
    visible(&words.join(" ")).to_string()
}

impl Results {
    /// The signature of each anomaly, in the order of [`Results::anomalies`]. They have no settings.
    pub fn signatures(&self) -> Vec<Signature> {
        let all = self.workloads.iter().map(|workload| &workload.checks).chain([&self.checks]);
        all.flat_map(|checks| signatures(checks, &self.faults)).collect()
    }

    /// The signatures of [`Results::decisive_anomalies`]. The check during the load tells no anomalies apart, so it must not stand for one
    /// with a symptom or a loss.
    pub fn decisive_signatures(&self) -> Vec<(&Anomaly, Signature)> {
        let signatures = self.signatures();
        let are_all_accepted = self.anomalies().all(|(.., anomaly)| anomaly.accepted.is_some());
        let are_specific = signatures.iter().any(|one| one.symptom.is_some() || one.lost > 0);
        let all = self.anomalies().zip(signatures).filter(|((_, check, anomaly), _)| {
            (are_all_accepted || anomaly.accepted.is_none()) && !(are_specific && check.name == ONLINE)
        });
        all.map(|((.., anomaly), signature)| (anomaly, signature)).collect()
    }

    /// That of [`Results::clearest_anomaly`].
    pub fn clearest_signature(&self) -> Option<Signature> {
        let (.., clearest) = self.clearest_anomaly()?;
        let at = self.anomalies().position(|(.., anomaly)| std::ptr::eq(anomaly, clearest))?;
        Some(self.signatures().swap_remove(at))
    }

    /// Whether the store has made the same mistake in both runs, under whichever faults. An accepted anomaly never stands for another.
    pub fn shares_anomaly(&self, other: &Results) -> bool {
        let others = other.decisive_signatures();
        self.decisive_signatures().iter().any(|(anomaly, own)| {
            others.iter().any(|(other, seen)| anomaly.accepted == other.accepted && own.is_same_mistake(seen))
        })
    }
}

/// For the anomalies of one workload, or of the run itself.
fn signatures(checks: &[Check], faults: &[FaultResult]) -> Vec<Signature> {
    let anomalies =
        checks.iter().flat_map(|check| check.anomalies.iter().map(move |anomaly| (check, anomaly)));
    let mut all: Vec<Signature> =
        anomalies.clone().map(|(check, anomaly)| Signature::of(check, anomaly, faults)).collect();
    let late = checks.iter().filter_map(|check| check.counts.get(PERHAPS_LATE)).max();
    // A wrong value answers for the late writes only if no other anomaly can.
    let is_wrong_value = |one: &Signature| one.symptom >= Some(Symptom::FalseMatch);
    let are_all_wrong_values = all.iter().all(is_wrong_value);
    for one in all.iter_mut().filter(|one| are_all_wrong_values || !is_wrong_value(one)) {
        one.late = late.copied().unwrap_or(0);
    }
    // The final reads count a loss even if no reported anomaly shows it. Then each of them must answer for it. But they also count the
    // writes that a refused or unwritten value has replaced.
    let is_shown = all.iter().any(|one| one.lost > 0 || is_wrong_value(one));
    for one in all.iter_mut().filter(|one| one.lost > 0 || !is_shown) {
        let counted = checks.iter().map(|check| lost_per_fault(check, faults, &one.faults)).max();
        one.lost = one.lost.max(counted.unwrap_or(0));
        if one.lost > 0 && one.symptom.is_some_and(|symptom| symptom <= Symptom::StaleRead) {
            one.symptom = Some(Symptom::LostWrite);
        }
    }
    // A store that loses writes also gives old answers. So these are no bug of their own under the same faults, or after the first loss.
    let spans_s = || anomalies.clone().map(|(_, anomaly)| anomaly.span_s);
    let losses = all.iter().zip(spans_s()).filter(|(one, _)| one.symptom == Some(Symptom::LostWrite));
    let (faults_of_losses, shown_s): (Vec<_>, Vec<_>) =
        losses.map(|(loss, span_s)| (loss.faults.clone(), span_s)).unzip();
    let counted_s = checks.iter().map(Check::loss_span_s).filter(|_| !faults_of_losses.is_empty());
    let first_loss_s =
        counted_s.chain(shown_s).flatten().map(|[from_s, _]| from_s).fold(f64::INFINITY, f64::min);
    for (one, span_s) in
        all.iter_mut().zip(spans_s()).filter(|(one, _)| one.symptom == Some(Symptom::StaleRead))
    {
        if faults_of_losses.contains(&one.faults) || span_s.is_some_and(|[_, to_s]| to_s > first_loss_s) {
            one.symptom = Some(Symptom::MissedWrite);
        }
    }
    all
}

/// A longer run has more faults, and so loses more to the same bug. But a loss of most writes counts in full.
fn lost_per_fault(check: &Check, faults: &[FaultResult], causes: &BTreeSet<String>) -> u64 {
    let count = |name: &str| check.counts.get(name).copied().unwrap_or(0);
    let of_one_node = check.lacking().map(|(_, lacking)| lacking).max().unwrap_or(0);
    let lost = count(LOST).saturating_add(of_one_node);
    let Some([from_s, to_s]) = check.loss_span_s() else { return lost };
    if lost > count("acknowledged") / 2 {
        return lost;
    }
    let is_between = |fault: &&FaultResult| {
        fault.is_proved()
            && causes.contains(fault.label())
            && from_s < fault.act_s()
            && fault.end_s < Some(to_s)
    };
    lost.div_ceil(1 + faults.iter().filter(is_between).count() as u64)
}

impl Signature {
    fn of(check: &Check, anomaly: &Anomaly, faults: &[FaultResult]) -> Signature {
        let Anomaly { kind, symptom, rules, assertion, text, span_s, activities, .. } = anomaly;
        let lost = check.counts.get(LINES_LOST).copied().unwrap_or(is_loss(kind, *symptom).into());
        let mut own = Signature { anomaly: kind.clone(), symptom: *symptom, lost, ..Signature::default() };
        own.activities = activities.iter().cloned().collect();
        if own.is_crash() {
            own.logged = without_numbers(&evidence::stack::last_words(text));
            own.place = place_of_crash(text).unwrap_or_default();
        } else if !assertion.is_empty() {
            own.logged = without_numbers(assertion);
        } else if METHODS.contains(&&*check.decided_by) {
            let affected = check.counts.get(AFFECTED).copied();
            own.rules = rules.iter().map(|rule| without_numbers(rule)).collect();
            own.operations = affected.unwrap_or(0);
            own.lost = check.counts.get(MISSED_AT_END).copied().unwrap_or(0);
            own.is_unbounded = affected.is_none();
        }
        let [from_s, to_s] = span_s.unwrap_or([0.0, f64::INFINITY]);
        let begun = || faults.iter().filter(|fault| fault.is_proved() && fault.act_s() <= to_s);
        let is_slowing = |fault: &&FaultResult| SLOWING.contains(&fault.label());
        let are_all_slowing = begun().all(|fault| is_slowing(&fault));
        let causes = || begun().filter(|fault| are_all_slowing || !is_slowing(fault));
        let end_s = |fault: &FaultResult| fault.end_s.unwrap_or(f64::INFINITY);
        own.faults = labels(causes().filter(|fault| end_s(fault) >= from_s));
        if own.faults.is_empty() {
            own.faults = labels(causes().max_by(|one, other| end_s(one).total_cmp(&end_s(other))));
        }
        own.earlier = &labels(begun()) - &own.faults;
        own
    }

    /// Reads an item as it is displayed.
    pub fn parse(text: &str) -> Option<Signature> {
        Signature::deserialize(toml::de::ValueDeserializer::parse(text).ok()?).ok()
    }

    fn is_crash(&self) -> bool {
        ["crash", "no-restart"].contains(&&*self.anomaly)
    }

    /// Whether it names the failing code itself, which says more than its faults.
    fn has_message(&self) -> bool {
        !self.logged.trim().is_empty()
    }

    /// Whether the run had this fault before the anomaly.
    pub fn follows(&self, is_fault: impl Fn(&str) -> bool) -> bool {
        self.faults.iter().chain(&self.earlier).any(|fault| is_fault(fault))
    }

    /// Whether `seen` shows this mistake, or too little to tell it from this one. The size of a loss does not count.
    fn has_mistake_of(&self, seen: &Signature) -> bool {
        use Symptom::{FalseMatch, LostWrite, MissedWrite, NoOrder, RefusedWrite, StaleRead, UnwrittenValue};
        let is_same_kind = self.anomaly == seen.anomaly;
        let fits = match (self.symptom, seen.symptom) {
            (Some(_), Some(NoOrder))
            | (Some(StaleRead | LostWrite), Some(MissedWrite))
            | (Some(MissedWrite), Some(StaleRead))
            | (Some(RefusedWrite | UnwrittenValue), Some(FalseMatch)) => true,
            (Some(own), Some(other)) => own == other,
            // This kind names no symptom, so it stands for the mildest ones. The others name theirs.
            (None, Some(other)) if self.anomaly == "not-linearizable" => is_same_kind && other <= StaleRead,
            // A node may crash just before or just after it counts as started.
            (_, _) => is_same_kind || self.has_message() && self.is_crash() && seen.is_crash(),
        };
        let quotes =
            if self.has_message() { seen.logged.contains(self.logged.trim()) } else { !seen.has_message() };
        fits && quotes && (self.place.is_empty() || self.place == seen.place)
    }

    /// Whether one mistake of the store can show as both. The runs and ledgers of early releases have no symptoms.
    pub fn is_same_mistake(&self, other: &Signature) -> bool {
        let lacks_symptom =
            self.symptom.is_some() != other.symptom.is_some() && self.anomaly == other.anomaly;
        lacks_symptom || self.has_mistake_of(other) || other.has_mistake_of(self)
    }

    /// Whether `seen` is this mistake or a vaguer sign of it, and has cost no more writes, and broken no other rule.
    pub fn has_harm_of(&self, seen: &Signature) -> bool {
        self.has_mistake_of(seen)
            && seen.rules.is_subset(&self.rules)
            && seen.rules.is_empty() == self.rules.is_empty()
            && (self.is_unbounded || !seen.is_unbounded)
            && seen.lost <= self.lost
            && seen.late <= self.late.max(self.lost)
            && seen.operations <= self.operations.max(LOST_MIN)
    }

    /// Whether the run of `seen` had the faults that this one needs, where `stands_for` compares one of its faults with one of these. An
    /// anomaly without faults would be a part of every other, so it is only a part of itself.
    fn has_its_faults_in(&self, seen: &Signature, stands_for: fn(&str, &str) -> bool) -> bool {
        if !self.has_message() {
            return self.faults.iter().all(|own| seen.follows(|fault| stands_for(fault, own)))
                && self.faults.is_empty() == seen.faults.is_empty();
        }
        // It has no time, so its faults are those of a whole run. One of them was the cause, and any restart can stand for another.
        let restarts = |fault: &str| ERASING.iter().any(|family| fault.starts_with(family));
        let has_counterpart =
            |own: &String| seen.follows(|fault| stands_for(fault, own) || restarts(fault) && restarts(own));
        self.faults.is_empty() || self.faults.iter().any(has_counterpart)
    }

    /// Whether `seen` may be this bug in harsher circumstances: it has this harm and these activities, these faults or harsher ones, and
    /// a value for each of these settings. An anomaly that needs less is never this bug.
    pub fn may_explain(&self, seen: &Signature) -> bool {
        let name = |setting: &String| setting.split('=').next().map(str::to_owned);
        self.has_harm_of(seen)
            && self.has_its_faults_in(seen, has_effect_of)
            && self.settings.iter().all(|own| seen.settings.iter().any(|other| name(other) == name(own)))
            && self.activities.is_subset(&seen.activities)
    }

    /// The faults around `seen` that this item does not explain. They may have a bug of their own.
    fn further_faults<'a>(&self, seen: &'a Signature) -> impl Iterator<Item = &'a String> {
        let is_explained = |fault: &String| self.faults.contains(fault) || self.beside.contains(fault);
        seen.faults.iter().filter(move |fault| !self.has_message() && !is_explained(fault))
    }

    /// Whether this item accepts an anomaly of a run.
    pub fn accepts(&self, seen: &Signature) -> bool {
        self.may_explain(seen)
            && self.has_its_faults_in(seen, |fault, own| fault == own)
            && self.settings.is_subset(&seen.settings)
            && self.further_faults(seen).next().is_none()
    }

    /// Whether both are the same mistake under the same faults. A later search knows a finding by that.
    pub fn is_same_finding(&self, other: &Signature) -> bool {
        let shares_activities =
            self.activities.is_subset(&other.activities) || other.activities.is_subset(&self.activities);
        self.is_same_mistake(other)
            && (self.has_message() || self.faults == other.faults)
            && shares_activities
    }

    /// Whether one bug could well cause both, although `seen` may be worse.
    pub fn resembles(&self, seen: &Signature) -> bool {
        let shares_fault = self.faults.iter().any(|own| seen.follows(|fault| has_effect_of(fault, own)));
        self.is_same_mistake(seen) && (shares_fault || self.faults.is_empty() || self.has_message())
    }

    /// The item that accepts this anomaly of a run.
    #[must_use]
    pub fn to_item(&self) -> Signature {
        // A register that loses writes has lost the late ones too. Only the timing decides whether a read proves that.
        let is_lossy = self.symptom == Some(Symptom::LostWrite);
        let (lost, late) =
            if is_lossy { (self.lost.saturating_add(self.late), 0) } else { (self.lost, self.late) };
        Signature {
            lost: with_margin(lost),
            late: with_margin(late),
            operations: with_margin(self.operations),
            is_unbounded: false,
            earlier: BTreeSet::new(),
            ..self.clone()
        }
    }

    /// This harm, with the faults, settings and activities of a smaller run.
    #[must_use]
    pub fn with_needs_of(&self, small: &Signature) -> Signature {
        let Signature { faults, settings, activities, .. } = small.clone();
        Signature { faults, settings, activities, ..self.clone() }
    }

    /// The items, without those for which another one stands.
    pub fn fewest(
        mut items: Vec<Signature>,
        stands_for: fn(&Signature, &Signature) -> bool,
    ) -> Vec<Signature> {
        items.sort_by_key(|item| {
            (
                item.harshness(),
                item.settings.len() + item.activities.len(),
                Reverse((item.symptom, item.lost, item.late, item.rules.len(), item.operations)),
            )
        });
        let mut kept: Vec<Signature> = Vec::new();
        for item in items {
            if !kept.iter().any(|other| stands_for(other, &item)) {
                kept.push(item);
            }
        }
        kept.sort_by_key(|item| Reverse(item.symptom));
        kept
    }

    /// Less for fewer and milder faults.
    pub fn harshness(&self) -> (usize, usize) {
        (self.faults.len(), self.faults.iter().map(|label| milder_than(label).len()).sum())
    }

    /// The symptom, or else the kind.
    pub fn mistake(&self) -> String {
        self.symptom.map_or_else(|| self.anomaly.clone(), |symptom| symptom.to_string())
    }

    /// A name for an entry that begins with this item. It needs no escapes.
    pub fn name(&self) -> String {
        let mistake = self.mistake();
        let mut words = vec![mistake.as_str()];
        if !self.place.is_empty() {
            words.extend(["in", &self.place]);
        } else if self.has_message() {
            words.extend(self.logged.split(' ').take(4));
        } else if !self.faults.is_empty() {
            words.push("under");
            words.extend(self.faults.iter().map(String::as_str));
        }
        let parts = words.iter().flat_map(|word| word.split(|letter: char| !letter.is_ascii_alphanumeric()));
        parts.filter(|part| !part.is_empty()).collect::<Vec<_>>().join("-")
    }
}

/// An inline table of TOML, whose strings are written like those of JSON.
impl fmt::Display for Signature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Signature {
            anomaly,
            symptom,
            lost,
            late,
            operations,
            is_unbounded: _,
            rules,
            place,
            logged,
            faults,
            earlier: _,
            beside,
            settings,
            activities,
        } = self;
        let quoted = |text: &String| serde_json::Value::from(text.as_str()).to_string();
        write!(f, "{{ anomaly = {}", quoted(anomaly))?;
        if let Some(symptom) = symptom {
            write!(f, ", symptom = \"{symptom}\"")?;
        }
        for (key, count) in [("lost", lost), ("late", late), ("operations", operations)] {
            if *count > 0 {
                write!(f, ", {key} = {count}")?;
            }
        }
        for (key, text) in [("place", place), ("logged", logged)] {
            if !text.is_empty() {
                write!(f, ", {key} = {}", quoted(text))?;
            }
        }
        for (key, items) in [
            ("rules", rules),
            ("faults", faults),
            ("beside", beside),
            ("settings", settings),
            ("activities", activities),
        ] {
            if !items.is_empty() {
                write!(f, ", {key} = [{}]", items.iter().map(quoted).collect::<Vec<_>>().join(", "))?;
            }
        }
        f.write_str(" }")
    }
}
