//! Writes the faults of a run as steps, in terms of roles and events instead of nodes and times of that run.

use cluster::events::{DiskCall, message_of, without_numbers};
use cluster::faults::{Family, Fault, PlanFile, Shape, Switch, Target};
use cluster::testbed::gate::Point;
use harness::scenario::{Await, Break, Step};
use judge::{FaultResult, Results};
use serde_json::Value;
use std::collections::BTreeMap;

/// Sleeps are rounded to this, in ms.
const GRAIN_MS: u64 = 10;
/// Maximum times of the load before the first fault and after the last one, in ms.
const LEAD_MS: u64 = 1000;
const AFTERMATH_MS: u64 = 2000;
const LEADER: &str = "leader";
const ANY: &str = "any";

/// A fault of the run that took effect.
struct Past<'a> {
    result: &'a FaultResult,
    fault: Fault,
    choice: u64,
    /// From the start of the plan.
    start_ms: u64,
    end_ms: u64,
    /// The names of the nodes that it hit.
    nodes: Vec<&'a str>,
    label: String,
}

impl Past<'_> {
    fn ends_server(&self) -> bool {
        matches!(self.fault, Fault::Kill(_) | Fault::Stop(_)) || self.crash_point().is_some()
    }

    /// The call to the disk instead of which the server ended.
    fn crash_point(&self) -> Option<Await> {
        let (call, file) =
            DiskCall::of_report(self.result.proof[*self.nodes.first()?]["instead_of"].as_str()?)?;
        let name = file.file_name()?.to_str()?;
        // A pipe or a socket has no folder. The data folder itself matches no pattern.
        if file.as_os_str() == name || name.ends_with(".data") {
            return None;
        }
        Some(Await::disk(false, call, &without_numbers(name)))
    }

    /// The message at whose sender or receiver the fault began.
    fn message(&self) -> Option<Await> {
        let (name, sender) = message_of(self.result.value["at"].as_str()?)?;
        let [node] = self.nodes[..] else { return None };
        Some(Await::message(if sender == node { Point::AfterSend } else { Point::AfterReceive }, Some(name)))
    }
}

/// `waits_for_messages` keeps the messages at which faults began.
pub(super) fn of_run(results: &Results, plan: &PlanFile, waits_for_messages: bool) -> Vec<Step> {
    let faults = past_faults(results, plan);
    let mut moments: Vec<(u64, bool, &Past<'_>)> =
        faults.iter().flat_map(|past| [(past.start_ms, true, past), (past.end_ms, false, past)]).collect();
    moments.sort_by_key(|(at_ms, is_start, _)| (*at_ms, *is_start));
    let mut writer = Writer { waits_for_messages, ..Writer::default() };
    let mut now_ms = 0;
    for (at_ms, is_start, past) in moments {
        // An event takes the place of a time.
        if !is_start || writer.event(past).is_none() {
            writer.sleep(if writer.steps.is_empty() { at_ms.min(LEAD_MS) } else { at_ms - now_ms });
        }
        now_ms = at_ms;
        if is_start { writer.begin(past) } else { writer.end(past) }
    }
    let rest_ms = ((results.run.time_limit_s * 1e3) as u64).saturating_sub(now_ms);
    writer.sleep(if faults.is_empty() { rest_ms } else { rest_ms.clamp(AFTERMATH_MS / 4, AFTERMATH_MS) });
    writer.steps
}

fn past_faults<'a>(results: &'a Results, plan: &PlanFile) -> Vec<Past<'a>> {
    let mut faults = Vec::new();
    for result in results.faults.iter().filter(|result| result.is_proved()) {
        let Some(line) =
            plan.lines.iter().find(|line| (line.phase, line.planned.number) == (result.phase, result.number))
        else {
            continue;
        };
        let start_ms = line.outcome["start_ms"].as_u64().unwrap_or(line.planned.start_ms);
        let hit = result.value.get("nodes").unwrap_or(&result.value["groups"][0]);
        let letter = char::from(b'a' + (faults.len() % 26) as u8);
        faults.push(Past {
            result,
            fault: line.planned.fault,
            choice: line.planned.choice,
            start_ms,
            end_ms: start_ms + line.planned.duration_ms.max(1),
            nodes: hit.as_array().into_iter().flatten().filter_map(Value::as_str).collect(),
            label: letter.to_string().repeat(1 + faults.len() / 26),
        });
    }
    faults
}

#[derive(Default)]
struct Writer<'a> {
    waits_for_messages: bool,
    steps: Vec<Step>,
    /// The label of the latest fault that hit a node alone.
    roles: BTreeMap<&'a str, &'a str>,
    in_force: Vec<&'a Past<'a>>,
}

impl<'a> Writer<'a> {
    fn sleep(&mut self, ms: u64) {
        if ms >= GRAIN_MS {
            self.steps.push(Step::sleep_ms(ms / GRAIN_MS * GRAIN_MS));
        }
    }

    fn event(&self, past: &Past<'_>) -> Option<Await> {
        past.crash_point().or_else(|| if self.waits_for_messages { past.message() } else { None })
    }

    /// The words for the nodes of a fault; `None` if roles cannot say it.
    fn nodes(&self, past: &Past<'_>) -> Option<Vec<String>> {
        let is_free = |node: &&str| self.in_force.iter().all(|other| !other.nodes.contains(node));
        let leader = past.result.value[LEADER].as_str().filter(is_free);
        let role =
            |node: &&str| if leader == Some(node) { Some(LEADER) } else { self.roles.get(node).copied() };
        let words: Vec<String> = match past.nodes.iter().map(role).collect::<Option<Vec<_>>>() {
            _ if past.fault.to_string().ends_with("-all") => vec!["all".to_owned()],
            Some(roles) => roles.into_iter().map(str::to_owned).collect(),
            None if past.nodes.len() == 1 => {
                let others =
                    leader.map(|_| LEADER).into_iter().chain(self.in_force.iter().map(|other| &*other.label));
                [ANY.to_owned()].into_iter().chain(others.map(|role| format!("!{role}"))).collect()
            }
            None => return None,
        };
        (!words.is_empty()).then_some(words)
    }

    fn begin(&mut self, past: &'a Past<'a>) {
        let mut nodes = self.nodes(past);
        if let Some(mut event) = self.event(past) {
            // Any node may come to the event, unless an earlier fault has prepared one.
            if let Some(words) = nodes.filter(|words| words.iter().all(|word| word != ANY)) {
                event = event.at(words);
            }
            self.steps.push(event.named(&past.label).into());
            nodes = Some(vec![past.label.clone()]);
        }
        // A second `isolate` would end the first.
        let is_whole = self.in_force.iter().all(|other| other.fault.family() != Family::Partition);
        let action = match (past.fault, nodes) {
            (Fault::Partition(Shape::One | Shape::Leader | Shape::Minority), Some(nodes)) if is_whole => {
                Break::isolate(nodes)
            }
            // A step for each node would be recorded as so many faults on one.
            (fault @ (Fault::Kill(Target::All) | Fault::Pause(Target::All)), _) => {
                Break::fault(fault, None, None)
            }
            (Fault::Pause(_), Some(nodes)) => Break::pause(nodes),
            (Fault::Kill(_), Some(nodes)) => Break::kill(nodes),
            (fault, Some(nodes)) if past.crash_point().is_some() && fault.needs_disks() => {
                Break::fault(Fault::POWER_LOSS, Some(nodes.into()), None)
            }
            (_, Some(nodes)) if past.crash_point().is_some() => Break::kill(nodes),
            (
                fault @ (Fault::Rolling
                | Fault::Upgrade(Switch::Rolling | Switch::Rollback)
                | Fault::Stop(Target::All)),
                _,
            ) => Break::fault(fault, None, Some(past.choice)),
            (fault, nodes) => Break::fault(fault, nodes.map(Into::into), Some(past.choice)),
        };
        self.steps.push(action.named(&past.label).into());
        if let [node] = past.nodes[..] {
            self.roles.insert(node, &past.label);
        }
        self.in_force.push(past);
    }

    fn end(&mut self, past: &Past<'_>) {
        self.in_force.retain(|other| other.label != past.label);
        self.steps.push(match past.fault {
            // Its step has ended it.
            Fault::Upgrade(Switch::One) => return,
            Fault::Pause(_) => Step::resume(&past.label),
            _ if past.ends_server() => Step::start(&past.label),
            _ => Step::heal(&past.label),
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn faults_become_roles_and_events() {
        let mut results = Results::default();
        let mut plan = PlanFile::new(Vec::new());
        for (number, (fault, start_ms, node, proof)) in (0..).zip([
            ("partition-one", 500, "n2", json!({})),
            ("pause-one", 600, "n3", json!({})),
            (
                "syscall-kill-at-rename",
                2000,
                "n2",
                json!({"n2": {"instead_of": "rename(nodes/n2.data/log-17.new)"}}),
            ),
        ]) {
            let value = json!({"leader": if number == 0 { "n2" } else { "n1" }, "nodes": [node]});
            results.faults.push(FaultResult { phase: 1, number, value, proof, ..FaultResult::default() });
            let line = json!({"phase": 1, "number": number, "fault": fault, "start_ms": start_ms, "duration_ms": 1000, "choice": 1});
            plan.lines.push(serde_json::from_value(line).unwrap());
        }
        let expected = r#"
            sleep = "500ms"
            isolate = "leader", as = "a"
            sleep = "100ms"
            pause = ["any", "!leader", "!a"], as = "b"
            sleep = "900ms"
            heal = "a"
            sleep = "100ms"
            resume = "b"
            before = "rename", file = "log-*.new", at = "a", as = "c"
            kill = "c", as = "c"
            sleep = "1s"
            start = "c"
            sleep = "500ms""#;
        let written: Vec<String> = of_run(&results, &plan, true).iter().map(Step::to_string).collect();
        assert_eq!(
            written,
            expected.trim().lines().map(|line| format!("{{ {} }}", line.trim())).collect::<Vec<_>>()
        );
    }
}
