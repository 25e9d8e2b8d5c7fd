//! The state of a search's cells, and the turns that settings, workloads and numbers of nodes take.

use super::ledger::{Ledger, Tally};
use super::map::CellMap;
use super::settings::Settings;
use super::situation::{Events, Situation};
use super::watched::{Watched, candidacy};
use crate::acts::{Act, Stage};
use crate::episodes::Episode;
use crate::message_profile::MessageProfile;
use crate::score::{Claim, best};
use crate::situations::{Template, draw_activities};
use crate::topics::{Balances, Topic};
use cluster::faults::Family;
use harness::scenario::Step;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use run::request::{Nodes, Request};
use run::setup::rounds::{Space, Workload, calm};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// The first of these names that a store has gets the most cells, since its requests have keys or outlast a leader.
const PREFERRED: [&str; 4] = ["lin-kv", "register", "lock", "lease"];
/// The same among the cells with long waits, in which the store's timers expire.
const PREFERRED_FOR_WAITS: [&str; 4] = ["lock", "lease", "lin-kv", "register"];
/// The share of that workload, if each other one has 1.
const SHARE_OF_PREFERRED: f64 = 2.0;
/// The shares of rounds: of the default settings, of several changed variables, of one, and of all random mixtures together.
const SHARE_OF_DEFAULTS: f64 = 4.0;
const SHARE_OF_GROUP: f64 = 2.0;
const SHARE_OF_SINGLE: f64 = 0.3;
const SHARE_OF_MIXTURES: f64 = 0.6;
/// The factor for settings that bring further kinds of calls.
const WITH_NEW_EVENTS: f64 = 2.0;
const MIXTURES: &str = "mixed settings";
/// One round in so many has five nodes, if the store runs on them: for a server, and for a program.
const LARGE_EVERY: [usize; 2] = [8, 3];
/// Settings get no further round after so many in a row without a verdict.
pub(super) const FAILURES_MAX: u32 = 4;
/// A remembered failover lengthens no wait beyond this.
const FAILOVER_MAX: Duration = Duration::from_secs(70);

/// The part of a cell that all situations of a round share.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Setup {
    pub(super) settings: Settings,
    /// The name under which these settings take their turns.
    pub(super) turn: String,
    pub(super) workload: String,
    pub(super) members: Vec<String>,
}

/// A situation in a round that has begun.
#[derive(Clone)]
pub(super) struct Entry {
    pub(super) name: String,
    pub(super) place: [String; 2],
    /// `None` for a variation.
    pub(super) situation: Option<Situation>,
    pub(super) steps: Episode,
    /// The words for the first actor and for the shared node.
    pub(super) cast: [String; 2],
    pub(super) is_first_watch: bool,
}

pub(super) struct Playing {
    pub(super) setup: Setup,
    pub(super) entries: Vec<Entry>,
}

#[derive(Default)]
pub(crate) struct Cells {
    pub(super) seed: u64,
    pub(super) ledger: Ledger,
    pub(super) map: CellMap,
    /// The user's files, and those of them of which a situation has arisen in this search.
    pub(super) own: Arc<Vec<Template>>,
    pub(super) arisen_files: BTreeSet<String>,
    /// The rounds in progress, by their seed.
    pub(super) playing: BTreeMap<u64, Playing>,
    /// For each row of the map, the sum of this search.
    pub(super) of_rows: BTreeMap<String, Tally>,
    /// For each turn of settings in this search, its rounds in a row without a verdict, and its findings.
    pub(super) failures: BTreeMap<String, u32>,
    pub(super) findings: BTreeMap<String, u32>,
    /// The workloads whose checks have too little evidence without a load.
    pub(super) needs_load: BTreeSet<String>,
    /// The faults of the catalogue that cells have stood for.
    pub(crate) stood_for: BTreeSet<String>,
    pub(crate) has_outlasted_timers: bool,
    pub(crate) has_played_activities: bool,
    /// The slowest failover in the cells of this search.
    pub(super) failover_ms: Option<u32>,
    /// The topics of each workload's rounds in this search.
    pub(super) rounds: BTreeMap<String, Vec<Topic>>,
    /// The workloads whose first round has had no verdict.
    pub(super) retried: BTreeSet<String>,
    /// Whether the last round of the usual size had no room for all basic cells that lack a try, and whether a larger cluster has had a round.
    pub(super) do_basics_wait: bool,
    has_had_large_round: bool,
    /// The rounds of crash images under each group of settings in this search.
    image_rounds: BTreeMap<Settings, u32>,
}

impl Setup {
    pub(super) fn name(&self) -> String {
        format!("{}, {} nodes, {}", self.workload, self.members.len(), self.turn)
    }

    pub(super) fn workload_in<'a>(&self, space: &'a Space) -> Option<&'a Workload> {
        space
            .workloads
            .iter()
            .find(|workload| workload.name.split([',', '+']).any(|one| one == self.workload))
    }

    /// A round with its workload and its nodes, and without steps.
    pub(super) fn round(&self, space: &Space, user: &Request, seed: u64) -> Option<Request> {
        let mut round = calm(user, self.workload_in(space)?, Duration::ZERO, seed);
        round.load.workload = Some(self.workload.clone());
        round.checks.must_recover = true;
        if self.members != space.members {
            round.hosts.nodes = Some(Nodes::Count(self.members.len()));
        }
        Some(round)
    }
}

pub(super) fn has_keys(workload: &str) -> bool {
    workload == "lin-kv" || workload.starts_with("txn-")
}

impl Playing {
    /// The first one only waits for the store, and the last one ends the open requests.
    pub(super) fn episodes(&self) -> Vec<Episode> {
        let [first, last] = [Step::sleep_ms(1), Step::abort("all")].map(Episode::of);
        let situations = self.entries.iter().map(|entry| entry.steps.clone());
        [first].into_iter().chain(situations).chain([last]).collect()
    }
}

impl Cells {
    /// Goes on from the ledger in this folder, and gives the space the store's time for a failover.
    pub(crate) fn resume(seed: u64, folder: Option<&Path>, space: &mut Space) -> Cells {
        let mut ledger = folder.map(Ledger::read).unwrap_or_default();
        ledger.searches = ledger.searches.saturating_add(1);
        // This search measures it again.
        if let Some(failover_ms) = ledger.failover_ms {
            space.failover = Some(Duration::from_millis(failover_ms.into()).min(FAILOVER_MAX));
        }
        Cells { seed, ledger, ..Cells::default() }
    }

    /// The same store before any try.
    pub(crate) fn untried(&self) -> Cells {
        let mut fresh = Cells { seed: self.seed, own: Arc::clone(&self.own), ..Cells::default() };
        fresh.ledger.watched = self.ledger.watched.clone();
        fresh
    }

    pub(crate) fn save(&mut self, folder: &Path, name: &str) -> io::Result<()> {
        self.ledger.write(folder, name)
    }

    pub(super) fn stage<'a>(
        &self,
        space: &'a Space,
        profile: &'a MessageProfile,
        setup: &Setup,
        events: &Events,
    ) -> Stage<'a> {
        Stage {
            candidacy: candidacy(events),
            has_failover: space.has_failover && self.map.has_seen_failover != Some(false),
            ..Stage::new(space, profile, setup.members.clone(), &setup.workload)
        }
    }

    /// The setup whose turn it is; `None` if no settings get a verdict.
    pub(super) fn next_setup(&self, space: &Space, topic: Topic, rng: &mut ChaCha8Rng) -> Option<Setup> {
        let workload = self.next_workload(space, topic)?;
        // A failure in the first round of a workload should not be that of some settings.
        let is_first = !self.rounds.contains_key(&workload);
        let (turn, settings) = if is_first || topic == Topic::FullDisk {
            (Settings::default().to_string(), Settings::default())
        } else {
            self.next_settings(space, rng)?
        };
        let rounds: usize = self.rounds.values().map(Vec::len).sum();
        let is_large = topic == Topic::Core
            && space.sizes.contains(&5)
            && !(self.do_basics_wait && self.has_had_large_round)
            && (rounds + 1).is_multiple_of(LARGE_EVERY[usize::from(space.shows_messages)]);
        let members = if is_large {
            (1..=5).map(|number| format!("n{number}")).collect()
        } else {
            space.members.clone()
        };
        Some(Setup { settings, turn, workload, members })
    }

    pub(super) fn take_turn(&mut self, space: &Space, setup: &Setup, topic: Topic) {
        self.has_had_large_round |= setup.members != space.members;
        self.rounds.entry(setup.workload.clone()).or_default().push(topic);
        let rounds = self.ledger.rounds.entry(setup.turn.clone()).or_default();
        *rounds = rounds.saturating_add(1);
    }

    /// Gives a round of crash images the settings that bring the most kinds of calls to the disk, among those with the fewest such rounds.
    pub(crate) fn apply_busiest_settings(&mut self, space: &Space, user: &Request, round: &mut Request) {
        let added = |settings: &Settings| self.ledger.watched.added_by(settings);
        let groups = Settings::groups(space).into_iter();
        let busiest = groups
            .filter(|settings| settings.is_default() || added(settings) > 0)
            .min_by_key(|settings| {
                (self.image_rounds.get(settings), Reverse(added(settings)), settings.len())
            })
            .unwrap_or_default();
        busiest.apply(space, user, round);
        *self.image_rounds.entry(busiest).or_default() += 1;
    }

    pub(crate) fn balances(&mut self) -> &mut Balances {
        &mut self.ledger.balances
    }

    /// Whether the store may have cells of this family. That is much cheaper to tell than which ones it has.
    pub(crate) fn may_have(&self, topic: Topic, space: &Space) -> bool {
        let has = |family| space.faults.families().contains(&family);
        match topic {
            Topic::Core => true,
            Topic::Alone => self.own.iter().any(Template::runs_alone),
            Topic::Activities => space.has_state || !space.activities.is_empty(),
            Topic::Upgrades => has(Family::Upgrade),
            Topic::Members => has(Family::Member),
            Topic::Backups => has(Family::Backup),
            Topic::Quiet | Topic::Loaded => !space.shows_messages || !self.own.is_empty(),
            Topic::FullDisk => space.may_fill_disk,
            Topic::Clocks => !space.virtual_faults.is_empty(),
            Topic::Images | Topic::Mixed | Topic::Rapid | Topic::Long | Topic::Rude => false,
        }
    }

    pub(crate) fn has_round_of(&self, workload: &str) -> bool {
        self.playing.values().any(|round| round.setup.workload == workload)
    }

    pub(crate) fn knows_events(&self) -> bool {
        self.ledger.watched != Watched::default()
    }

    /// Whether a workload has had no round of cells.
    pub(crate) fn lacks_workload(&self, space: &Space) -> bool {
        space.workload_names().any(|name| !self.rounds.contains_key(&name))
    }

    fn next_workload(&self, space: &Space, topic: Topic) -> Option<String> {
        let fitting =
            space.workloads.iter().filter(|workload| workload.can_be_restored || topic != Topic::Backups);
        let names = fitting.flat_map(|workload| workload.name.split([',', '+'])).map(str::to_owned);
        // The others need a load, or leave locks and leases that change the state by themselves.
        let needs_keys = topic == Topic::Activities && names.clone().any(|name| has_keys(&name));
        let names = names.filter(move |name| !needs_keys || has_keys(name));
        let preferred = if topic == Topic::Quiet { PREFERRED_FOR_WAITS } else { PREFERRED };
        let rank = |name: &String| preferred.iter().position(|first| first == name).unwrap_or(usize::MAX);
        let first = names.clone().min_by_key(rank)?;
        let untried: Vec<String> = names.clone().filter(|name| !self.rounds.contains_key(name)).collect();
        // Each family has its own turns. Else a rare one would always fall to the same workload.
        let claim = |name: &String| {
            let rounds = self.rounds.get(name).into_iter().flatten().filter(|own| **own == topic).count();
            Claim::after(rounds as f64, if *name == first { SHARE_OF_PREFERRED } else { 1.0 })
        };
        best(untried, claim).or_else(|| best(names, claim))
    }

    fn next_settings(&self, space: &Space, rng: &mut ChaCha8Rng) -> Option<(String, Settings)> {
        let groups = Settings::groups(space);
        let are_few = groups.len() <= 3;
        let share = |settings: &Settings| {
            let usual = match settings.len() {
                _ if are_few => SHARE_OF_DEFAULTS,
                0 => SHARE_OF_DEFAULTS,
                1 => SHARE_OF_SINGLE,
                _ => SHARE_OF_GROUP,
            };
            if self.ledger.watched.added_by(settings) > 0 { usual * WITH_NEW_EVENTS } else { usual }
        };
        let mixture =
            (!are_few).then(|| (MIXTURES.to_owned(), SHARE_OF_MIXTURES, Settings::draw(space, rng)));
        let of_group = |settings: Settings| (settings.to_string(), share(&settings), settings);
        let count = |counts: &BTreeMap<String, u32>, turn: &str| counts.get(turn).copied().unwrap_or(0);
        let claim = |(turn, share, _): &(String, f64, Settings)| {
            // A finding or a failure ends a round early, so its settings would take more starts than they are worth.
            let setbacks = 1 + count(&self.findings, turn) + count(&self.failures, turn);
            Claim::after(count(&self.ledger.rounds, turn), share / f64::from(setbacks).sqrt())
        };
        let turns = groups.into_iter().map(of_group).chain(mixture);
        let open = turns.filter(|(turn, ..)| count(&self.failures, turn) < FAILURES_MAX);
        best(open, claim).map(|(turn, _, settings)| (turn, settings))
    }

    /// Counts the situations that the store allows, and returns the map of the search.
    pub(crate) fn take_map(&mut self, space: &Space, profile: &MessageProfile) -> CellMap {
        let rng = &mut ChaCha8Rng::seed_from_u64(self.seed);
        if !self.of_rows.is_empty()
            && let Some(mut setup) = self.next_setup(space, Topic::Quiet, rng)
        {
            setup.members.clone_from(&space.members);
            let events = self.ledger.watched.events(None);
            let stage = self.stage(space, profile, &setup, &events);
            for situation in
                [Situation::of_files(&stage, &self.own), Situation::of_protocol(&stage, &events)].concat()
            {
                if Entry::of(&situation, &stage, "", rng).is_some() {
                    let area = self.map.area(situation.place());
                    area.known += 1;
                    area.ever += usize::from(self.ledger.has_arisen(&situation.to_string()));
                }
            }
            self.map.searches = self.ledger.searches;
        }
        self.map.own_rows = self.own.iter().map(|template| template.file_name().to_owned()).collect();
        self.map.settle();
        std::mem::take(&mut self.map)
    }
}

impl Entry {
    /// `None` if the situation is beyond the store's promise. `key` is a new name for its key.
    pub(super) fn of(
        situation: &Situation,
        stage: &Stage<'_>,
        key: &str,
        rng: &mut ChaCha8Rng,
    ) -> Option<Entry> {
        let entry = match situation {
            Situation::Protocol(protocol) => Entry::of_acts(&protocol.acts(stage)?, stage, key, rng)?,
            Situation::BuiltIn(instance) | Situation::Own(instance) => {
                let mut steps = instance.steps(stage, key);
                draw_activities(&mut steps, instance.has_all_activities, rng);
                steps.extend([Step::heal("all"), Step::Recovery(stage.recovery())]);
                Entry::of_steps(Episode::of_all(steps))
            }
        };
        Some(Entry {
            name: situation.to_string(),
            place: situation.place(),
            situation: Some(situation.clone()),
            ..entry
        })
    }

    /// A variation.
    pub(super) fn of_acts(acts: &[Act], stage: &Stage<'_>, key: &str, rng: &mut ChaCha8Rng) -> Option<Entry> {
        let staged = crate::acts::steps(stage, acts, key, rng)?;
        Some(Entry { cast: [staged.first_actor, staged.shared], ..Entry::of_steps(staged.steps) })
    }

    /// Its size in a scenario file.
    pub(super) fn bytes(&self) -> usize {
        self.steps.steps().iter().map(|step| format!("  {step},\n").len()).sum()
    }

    fn of_steps(steps: Episode) -> Entry {
        Entry {
            name: "a drawn variation".to_owned(),
            place: Default::default(),
            situation: None,
            steps,
            cast: Default::default(),
            is_first_watch: false,
        }
    }
}
