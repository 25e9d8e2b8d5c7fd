//! The placeholders and conditions of a situation's file. `docs/situations.md` lists them.

use crate::acts::Stage;
use cluster::faults::{Fault, Shape, Target};
use evidence::duration;
use harness::scenario::Mistake;
use serde_json::{Map, Value};
use std::time::Duration;

/// The longest wait for a failover, as in a run.
const FAILOVER: Duration = Duration::from_secs(70);
/// The same once the store has let that time pass without any.
const FAILOVER_IN_VAIN: Duration = Duration::from_secs(7);
/// Peers count as offline, and leases end, after about 10 to 20 s.
pub(super) const TIMERS_MIN: Duration = Duration::from_secs(25);

pub(crate) type Table = Map<String, Value>;

/// Named values. Each is a placeholder, and also a condition that holds unless the value is false or empty.
pub(crate) struct Scope<'a> {
    values: Table,
    outer: Option<&'a Scope<'a>>,
}

pub(crate) fn table<const N: usize>(entries: [(&str, Value); N]) -> Table {
    entries.into_iter().map(|(name, value)| (name.to_owned(), value)).collect()
}

/// A `*` at the end of the pattern stands for any text.
pub(super) fn matches(pattern: &str, text: &str) -> bool {
    pattern.strip_suffix('*').map_or(pattern == text, |start| text.starts_with(start))
}

fn is_empty(value: &Value) -> bool {
    value.is_null() || value.as_array().is_some_and(Vec::is_empty)
}

pub(super) fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn failover(stage: &Stage<'_>) -> Duration {
    if stage.space.shows_messages {
        stage.patience()
    } else if stage.has_failover {
        FAILOVER
    } else {
        FAILOVER_IN_VAIN
    }
}

impl Scope<'_> {
    pub(crate) fn of(stage: &Stage<'_>) -> Scope<'static> {
        let Stage { space, members, .. } = stage;
        let time = |time: Duration| Value::from(duration::format(time));
        let time_ms = |ms: u64| time(Duration::from_millis(ms));
        let member = |at: usize| members[at % members.len()].as_str();
        let role = |role, at| Value::from(if stage.has_leader() { role } else { member(at) });
        let harshest = |faults: &[Fault]| {
            Value::from(
                faults.iter().copied().find(|fault| stage.allows(*fault)).unwrap_or(Fault::KILL).to_string(),
            )
        };
        let longest_gap = space.gaps.iter().max().copied().unwrap_or_default();
        let mut values = table([
            ("nodes", members.len().into()),
            ("workload", stage.workload.as_str().into()),
            ("leader", stage.has_leader().into()),
            ("messages", space.shows_messages.into()),
            ("replicated", (members.len() >= 3 && stage.has_failover).into()),
            ("witnesses", stage.has_witnesses().into()),
            ("overlap", (space.overlap_max > 1).into()),
            ("clock-bounds", space.has_clock_bounds.into()),
            ("activities", (!space.activities.is_empty()).into()),
            ("state", space.has_state.into()),
            ("crash", harshest(&[Fault::POWER_LOSS])),
            (
                "outage",
                harshest(&[
                    Fault::POWER_LOSS_ALL,
                    Fault::KILL_ALL,
                    Fault::POWER_LOSS,
                    Fault::KILL,
                    Fault::Stop(Target::One),
                ]),
            ),
            ("a", role("a", 0)),
            ("b", role("b", 1)),
            ("c", role("c", 2)),
            ("last", member(members.len() - 1).into()),
            ("spare", format!("n{}", members.len() + 1).into()),
            ("second-spare", format!("n{}", members.len() + 2).into()),
            ("moment", time_ms(stage.moment_ms())),
            ("election", time_ms(stage.election_ms())),
            ("catch-up", time_ms(stage.catch_up_ms())),
            ("patience", time(stage.patience())),
            ("failover", time(failover(stage))),
            ("recovery", time(stage.recovery())),
            ("timers", time(TIMERS_MIN.max(longest_gap * 2))),
        ]);
        values.extend(space.faults.iter().map(|fault| (fault.to_string(), true.into())));
        Scope { values, outer: None }
    }

    pub(crate) fn with(&self, values: Table) -> Scope<'_> {
        Scope { values, outer: Some(self) }
    }

    /// Adds the values for one fault of the key `faults`. Without a node, the fault chooses its own.
    pub(super) fn with_target(&self, stage: &Stage<'_>, fault: Fault, node: Option<&str>) -> Scope<'_> {
        let is_skew = fault.parts_clocks();
        let is_on_leader = matches!(
            fault,
            Fault::Kill(Target::Leader) | Fault::Pause(Target::Leader) | Fault::Partition(Shape::Leader)
        );
        let is_on_member = stage.members.iter().any(|member| Some(member.as_str()) == node);
        let may_fail_over = stage.space.has_failover && stage.members.len() > 1;
        self.with(table([
            ("fault", fault.to_string().into()),
            ("node", node.into()),
            ("target", node.map_or(fault.to_string(), |node| format!("{fault} on {node}")).into()),
            ("skew", is_skew.into()),
            ("aimed", (!is_skew && (is_on_leader || node.is_some())).into()),
            ("takeover", (may_fail_over && (is_skew || is_on_leader || is_on_member)).into()),
        ]))
    }

    fn get(&self, name: &str) -> Option<&Value> {
        self.values.get(name).or_else(|| self.outer?.get(name))
    }

    /// Takes `true`, `false`, a condition, or a list of conditions that must all hold. It tries all, so that none hides a mistake.
    pub(crate) fn holds(&self, conditions: &Value) -> Result<bool, Mistake> {
        match conditions {
            Value::Bool(holds) => Ok(*holds),
            Value::String(any) => {
                any.split('|').try_fold(false, |holds, one| Ok(self.test(one.trim())? || holds))
            }
            Value::Array(all) => all.iter().try_fold(true, |holds, one| Ok(self.holds(one)? && holds)),
            other => {
                Err(Mistake(format!(r#"{other} is no condition; write one such as "leader", or a list"#)))
            }
        }
    }

    fn test(&self, condition: &str) -> Result<bool, Mistake> {
        if let Some(opposite) = condition.strip_prefix('!') {
            return Ok(!self.test(opposite)?);
        }
        let name = condition.split(['>', '=']).next().unwrap_or_default();
        let Some(value) = self.get(name) else {
            let is_unpromised_fault = condition.parse::<Fault>().is_ok();
            let why = format!(
                "unknown condition `{name}`; write the name of a fault, or see `assay manual situations`"
            );
            return if is_unpromised_fault { Ok(false) } else { Err(Mistake(why)) };
        };
        let comparison = &condition[name.len()..];
        if comparison.is_empty() {
            Ok(*value != false && !is_empty(value))
        } else if let Some(pattern) = comparison.strip_prefix('=') {
            Ok(matches(pattern, &plain(value)))
        } else {
            let least = comparison.strip_prefix(">=").and_then(|number| number.parse::<u64>().ok());
            let both = value.as_u64().zip(least);
            both.map(|(number, least)| number >= least).ok_or_else(|| {
                Mistake(format!(r#"`{condition}` is no comparison; write one such as "nodes>=3""#))
            })
        }
    }

    /// Fills in the placeholders, and leaves out each field that an empty value has replaced.
    pub(super) fn fill_table(&self, table: &Table) -> Table {
        let filled = table.iter().map(|(name, value)| (name, value, self.fill(value)));
        let kept = filled.filter(|(_, value, filled)| !is_empty(filled) || is_empty(value));
        kept.map(|(name, _, filled)| (name.clone(), filled)).collect()
    }

    pub(super) fn fill(&self, value: &Value) -> Value {
        match value {
            Value::String(text) => {
                let whole = text.strip_prefix('{').and_then(|rest| self.placeholder(rest.strip_suffix('}')?));
                whole.unwrap_or_else(|| self.fill_text(text).into())
            }
            Value::Array(all) => all.iter().map(|one| self.fill(one)).collect(),
            other => other.clone(),
        }
    }

    /// Other braces stay, since commands and the lines of logs have them too.
    pub(super) fn fill_text(&self, text: &str) -> String {
        let mut pieces = text.split('{');
        let mut filled = pieces.next().unwrap_or_default().to_owned();
        for piece in pieces {
            let known = piece.split_once('}').and_then(|(name, rest)| Some((self.placeholder(name)?, rest)));
            match known {
                Some((value, rest)) if !filled.ends_with('$') => filled += &(plain(&value) + rest),
                Some(_) | None => filled += &format!("{{{piece}"),
            }
        }
        filled
    }

    /// Takes a name, or a multiple of a time such as `moment*3`.
    fn placeholder(&self, text: &str) -> Option<Value> {
        let Some((name, factor)) = text.split_once('*') else { return self.get(text).cloned() };
        let time = duration::parse(self.get(name)?.as_str()?).ok()?;
        Some(duration::format(time.checked_mul(factor.parse().ok()?)?).into())
    }
}
