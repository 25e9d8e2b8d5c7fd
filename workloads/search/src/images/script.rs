//! Writes the steps that take images, and those of their branches, within the store's promise.

use cluster::faults::Fault;
use cluster::images::LOSSES;
use harness::duration;
use harness::scenario::{Await, Break, Images, Request, Step};
use run::setup::rounds::Space;
use run::setup::scenario_draft::ScenarioDraft;
use serde_json::{Value, json};
use std::time::Duration;

/// Each is enough for a snapshot, if the store is set to take one soon. A catch-up must have older files to replace.
const EARLIER_WRITES: u64 = 30;
const MISSED_WRITES: u64 = 70;
const SERVED_WRITES: u64 = 40;
/// The least time for a restarted majority to serve. A store may also wait for all its nodes.
const PATIENCE_MIN: Duration = Duration::from_secs(20);

struct Script<'a> {
    space: &'a Space,
    has_keys: bool,
    /// The words for the members: the leader if it is known, the victim, those that lag, and the rest.
    cast: Vec<String>,
    /// The number of members that lag; 0 unless the promise lets them be down when all others crash.
    lagging: usize,
}

pub(super) fn text(space: &Space, members: &[String], workload: &str) -> String {
    let has_leader = space.tells_leader && members.len() > 1;
    let roles = ('a'..='z').take(members.len()).map(String::from);
    let minority = (members.len() - 1) / 2;
    let may_lag = space.has_failover
        && space.overlap_max > 1
        && space.allows(if minority > 1 { "kill-minority" } else { "kill-one" });
    let script = Script {
        space,
        has_keys: workload == "lin-kv",
        cast: if has_leader { roles.collect() } else { members.to_vec() },
        lagging: if may_lag { minority } else { 0 },
    };
    let mut paragraphs = Vec::new();
    if script.lagging == 0 {
        paragraphs.push(script.restart(&members[0]));
    }
    if has_leader {
        let leader = Await::leader().named(script.first());
        paragraphs.push(vec![script.cast[1..].iter().fold(leader, |event, role| event.other(role)).into()]);
    }
    if script.lagging > 0 {
        paragraphs.push(script.catch_up());
    }
    paragraphs.push(script.serve());
    let mut draft = ScenarioDraft::default();
    draft.set("optional", true);
    draft
        .set("branches", json!({"restart once": script.branch(false), "restart twice": script.branch(true)}));
    draft.text(paragraphs.iter().map(Vec::as_slice))
}

impl Script<'_> {
    fn first(&self) -> &str {
        &self.cast[0]
    }

    /// A single node is its own witness.
    fn victim(&self) -> &str {
        &self.cast[1 % self.cast.len()]
    }

    fn laggards(&self) -> Vec<String> {
        self.cast.iter().skip(2).take(self.lagging).cloned().collect()
    }

    /// The members that are down while the laggards form a bare majority with the victim.
    fn other_copies(&self) -> Vec<String> {
        let rest = self.cast.iter().skip(2 + self.lagging);
        self.cast[..1].iter().chain(rest).take(self.lagging).cloned().collect()
    }

    fn patience(&self) -> Duration {
        let measured = self.space.start_up * 2 + self.space.failover.unwrap_or_default() * 2;
        Duration::from_secs(PATIENCE_MIN.max(measured).as_secs())
    }

    /// Each branch reads every key, so few keys keep it cheap.
    fn write(&self, to: &str, key: &str) -> Request {
        if self.has_keys { Request::write(to).key(key) } else { Request::write(to) }
    }

    /// A loss of one node comes together with the kill of all others.
    fn losses(&self) -> Vec<Fault> {
        let [torn, of_one, of_all] = LOSSES;
        let may_overlap = self.space.overlap_max > 1 || self.cast.len() == 1;
        let is_allowed = |loss: &Fault| self.space.faults.contains(*loss) && (may_overlap || *loss == of_all);
        let power_loss = [of_all, of_one].into_iter().find(is_allowed);
        [torn].into_iter().filter(is_allowed).chain(power_loss).collect()
    }

    fn images(&self, label: &str, request: Request) -> Step {
        Step::Images(Images {
            at: self.victim().into(),
            label: label.to_owned(),
            losses: self.losses(),
            request,
        })
    }

    /// Without a catch-up, this gives the images older files, and the round the fault that its verdict needs.
    fn restart(&self, member: &str) -> Vec<Step> {
        let write = |key: &str| self.write(member, key).until_ok(self.patience());
        vec![
            write("earlier").count(EARLIER_WRITES).into(),
            Break::kill("all").into(),
            Step::heal("all"),
            write("restarted").into(),
        ]
    }

    fn catch_up(&self) -> Vec<Step> {
        let patience = self.patience();
        // A store may refuse most writes of a burst, so they follow each other.
        vec![
            self.write(self.first(), "earlier").count(EARLIER_WRITES).until_ok(patience).into(),
            Break::kill(self.victim()).into(),
            self.write(self.first(), "missed").count(MISSED_WRITES).until_ok(patience).into(),
            Step::start(self.victim()),
            self.images("catching up", self.write(self.victim(), "caught up").count(3).until_ok(patience)),
            Step::heal("all"),
        ]
    }

    fn serve(&self) -> Vec<Step> {
        let mut steps = Vec::new();
        if self.lagging > 0 {
            steps.push(Break::kill(self.laggards()).into());
        }
        steps.push(self.write(self.first(), "witnessed").until_ok(self.patience()).into());
        steps.push(self.images("serving", self.write(self.first(), "served").count(SERVED_WRITES)));
        steps.push(Step::heal("all"));
        steps
    }

    /// The victim is the only link between the old majority and the new one. A write of the new one keeps the old one from bringing back
    /// what the victim has lost. Some damage shows only after the victim has written to its files, and has restarted again.
    fn branch(&self, restarts_twice: bool) -> Vec<Value> {
        let all_but = |nodes: Vec<String>| -> Vec<String> {
            // Beside other words, `all` would still start every node.
            let words: Vec<String> = nodes.iter().map(|node| format!("!{node}")).collect();
            if words.is_empty() { vec!["all".to_owned()] } else { words }
        };
        let within = duration::format(self.patience());
        // A second write to the same key would hide the loss of the first.
        let write = |key: &str| {
            let mut step = json!({"request": "write", "to": self.victim(), "until": "ok", "within": within});
            if self.has_keys {
                step["key"] = key.into();
            }
            step
        };
        let mut steps = Vec::new();
        if restarts_twice {
            let old_majority = all_but(self.laggards());
            steps.extend([
                json!({"start": old_majority}),
                write("old majority"),
                json!({"kill": old_majority}),
            ]);
        }
        steps.extend([json!({"start": all_but(self.other_copies())}), write("new majority")]);
        steps.push(json!({"request": "read", "to": self.victim()}));
        steps
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use cluster::faults::FaultSet;
    use harness::scenario::{Check, Vocabulary};
    use run::setup::scenario_file::ScenarioFile;
    use std::sync::Arc;

    /// The faults and the text of steps, which must be well formed.
    fn script(promise: &str, overlap_max: usize, members: usize) -> (Vec<String>, String) {
        let faults = FaultSet::parse(promise, &[], |_| None).unwrap();
        let space = Space { faults, overlap_max, has_failover: true, tells_leader: true, ..Space::default() };
        let nodes: Vec<String> = (1..=members).map(|number| format!("n{number}")).collect();
        let text = text(&space, &nodes, "lin-kv");
        let file = ScenarioFile::parse("drawn", &text).expect(&text);
        let vocabulary = Vocabulary { nodes, members, lack: Arc::new(|_| None), has_own_client: false };
        let mut check = Check::new(&vocabulary);
        let of_branches = file.branching.branches.iter().flat_map(|branch| &branch.steps);
        for step in file.lines.iter().map(|line| &line.step).chain(of_branches) {
            check.step(step).expect(&text);
        }
        (
            check.faults.iter().filter(|fault| fault.needs_disks()).map(|fault| fault.to_string()).collect(),
            text,
        )
    }

    #[test]
    fn victim_is_the_only_link_between_two_majorities() {
        for (members, old, new) in [(3, r#""!c"]"#, r#""!a"]"#), (5, r#""!c", "!d"]"#, r#""!a", "!e"]"#)] {
            let (_, text) = script("kill-*", 3, members);
            assert!(text.contains(&format!(r#"kill = [{old}"#)), "{text}");
            assert!(text.contains(&format!(r#"start = [{new}"#)), "{text}");
        }
    }

    #[test]
    fn steps_keep_to_the_promise() {
        for (promise, overlap_max, members, lags, losses) in [
            ("kill-*", 3, 3, true, ""),
            ("kill-all", 3, 3, false, ""),
            ("kill-all,kill-one", 3, 5, false, ""),
            ("kill-*,disk-power-loss,disk-torn-write", 1, 3, false, ""),
            ("kill-*,disk-power-loss,disk-torn-write", 1, 1, false, "disk-power-loss disk-torn-write"),
            ("kill-*,disk-power-loss,disk-power-loss-all", 3, 2, false, "disk-power-loss-all"),
        ] {
            let (found, text) = script(promise, overlap_max, members);
            assert_eq!(found.join(" "), losses, "{text}");
            assert_eq!(text.contains('!'), lags, "{text}");
            assert!(text.contains("  { kill"), "a round without a fault has no verdict: {text}");
            assert_eq!(text.contains(r#"  { kill = "all""#), !lags, "{text}");
        }
    }
}
