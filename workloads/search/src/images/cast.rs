//! Gives the nodes their parts in `situations/rounds/images.toml`, within the store's promise.

use crate::acts::Stage;
use crate::message_profile::MessageProfile;
use crate::situations::{Scope, Table, expand, table};
use cluster::faults::{Fault, Target};
use cluster::images::LOSSES;
use evidence::duration;
use harness::activity::SEED_MAX;
use harness::scenario::Step;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::setup::rounds::Space;
use run::setup::scenario_draft::ScenarioDraft;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use std::time::Duration;

/// The least time for a restarted majority to serve. A store may also wait for all its nodes.
const RESTART_MIN: Duration = Duration::from_secs(20);

#[derive(Deserialize)]
struct File {
    steps: Vec<Table>,
    branches: BTreeMap<String, Vec<Table>>,
}

pub(super) fn text(space: &Space, members: &[String], workload: &str, seed: u64) -> String {
    let file: File =
        toml::from_str(include_str!("../../situations/rounds/images.toml")).expect("a test reads it");
    let of_stage = Scope::of(&Stage::new(space, &MessageProfile::default(), members.to_vec(), workload));
    let of_cast = of_stage.with(cast(space, members));
    let scope = of_cast.with(activity(space, seed));
    let fill = |steps: &[Table]| {
        let mut steps = expand(steps, &scope).expect("a test fills it in");
        if workload != "lin-kv" {
            steps.iter_mut().for_each(|step| _ = step.remove("key"));
        }
        steps.into_iter().map(Value::Object)
    };
    let branches: Table =
        file.branches.iter().map(|(name, steps)| (name.clone(), fill(steps).collect())).collect();
    let steps: Vec<Step> =
        fill(&file.steps).map(|step| Step::parse(step).expect("a test reads it")).collect();
    let mut draft = ScenarioDraft::default();
    draft.set("optional", true);
    draft.set("branches", branches);
    draft.text(steps.split_inclusive(|step| *step == Step::heal("all")))
}

/// The members are, in this order: the leader if it is known, the victim, those that lag, and the rest. A single node is its own victim.
fn cast(space: &Space, members: &[String]) -> Table {
    let has_leader = space.tells_leader && members.len() > 1;
    let roles = ('a'..='z').take(members.len()).map(String::from);
    let cast: Vec<String> = if has_leader { roles.collect() } else { members.to_vec() };
    let minority = (members.len() - 1) / 2;
    // The promise must let them be down when all others crash.
    let may_lag = space.has_failover
        && space.overlap_max > 1
        && space.allows(if minority > 1 { Fault::Kill(Target::Minority) } else { Fault::KILL });
    let lagging = if may_lag { minority } else { 0 };
    let laggards: Vec<&String> = cast.iter().skip(2).take(lagging).collect();
    // These are down while the laggards form a bare majority with the victim.
    let other_copies: Vec<&String> =
        cast[..1].iter().chain(cast.iter().skip(2 + lagging)).take(lagging).collect();
    let restart = RESTART_MIN.max(space.start_up * 2 + space.failover.unwrap_or_default() * 2);
    table([
        ("member", members[0].as_str().into()),
        ("writer", cast[0].as_str().into()),
        ("victim", cast[1 % cast.len()].as_str().into()),
        ("followers", if has_leader { cast[1..].into() } else { Value::Null }),
        ("laggards", laggards.iter().map(|node| node.as_str()).collect()),
        ("old-majority", all_but(&laggards)),
        ("new-majority", all_but(&other_copies)),
        ("losses", losses(space, members.len()).iter().map(Fault::to_string).collect()),
        ("restart", duration::format(Duration::from_secs(restart.as_secs())).into()),
    ])
}

/// Every second round has an activity, since its calls take images from those of the workload.
fn activity(space: &Space, seed: u64) -> Table {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let name = if rng.random() { space.activities.choose(rng).cloned() } else { None };
    table([("activity", name.into()), ("seed", rng.random_range(0..=SEED_MAX).into())])
}

/// Beside other words, `all` would still start every node.
fn all_but(nodes: &[&String]) -> Value {
    if nodes.is_empty() { ["all"].into() } else { nodes.iter().map(|node| format!("!{node}")).collect() }
}

/// A loss of one node comes together with the kill of all others.
fn losses(space: &Space, members: usize) -> Vec<Fault> {
    let [torn, of_one, of_all] = LOSSES;
    let may_overlap = space.overlap_max > 1 || members == 1;
    let is_allowed = |loss: &Fault| space.faults.contains(*loss) && (may_overlap || *loss == of_all);
    let power_loss = [of_all, of_one].into_iter().find(is_allowed);
    [torn].into_iter().filter(is_allowed).chain(power_loss).collect()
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
        let text = text(&space, &nodes, "lin-kv", 0);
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
