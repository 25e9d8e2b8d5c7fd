//! Fills a round with the situations whose turn it is.

use super::episode::Episode as Of;
use super::ledger::Tally;
use super::priority::Standing;
use super::settings::Settings;
use super::situation::{Events, Situation};
use super::turns::{Cells, Entry, Playing, Setup, has_keys};
use crate::acts::{Stage, vary};
use crate::doubt::LIGHT_RATE;
use crate::episodes::set_episodes;
use crate::message_profile::MessageProfile;
use crate::point::{Event, Point};
use crate::topics::Topic;
use generator::Rate;
use harness::scenario::Step;
use judge::words::counted;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::request::Request;
use run::setup::rounds::{Space, VALUE_BYTES, set_load};
use run::setup::scenario_file::BYTES_MAX;
use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

const STREAM: u64 = 0x0063_656c_6c73;
/// Leaves room in a scenario file for the last situation, and for the settings.
const ROUND_BYTES: usize = BYTES_MAX * 3 / 4;
const WATCHING_MAX: Duration = Duration::from_secs(15);
/// The tries to watch an episode that does not arise.
const WATCHES_MAX: u32 = 2;
const SITUATIONS_MAX: usize = 60;
/// The share of drawn variations among the situations, once the basic ones have had a try: for a server, and for a program.
const VARIED_SHARE: [f64; 2] = [0.15, 0.5];
/// A narrow promise rules out most variations.
const DRAWS_MAX: usize = 16;
const RATE: u64 = 30;
const BACKUP_RATE: u64 = 200;
/// Some rounds have long values, so that a catch-up takes several messages.
const LONG_VALUES: (f64, [u32; 2]) = (0.25, [2000, 5000]);

/// The round that a search has room for.
pub(crate) struct Order<'a> {
    pub(crate) space: &'a Space,
    pub(crate) profile: &'a MessageProfile,
    pub(crate) user: &'a Request,
    pub(crate) seed: u64,
    pub(crate) topic: Topic,
    pub(crate) may_use_virtual_time: bool,
    /// The time for its steps: the usual one, and the most that is left.
    pub(crate) length: [Duration; 2],
    /// The time of a short situation.
    pub(crate) each: Duration,
    /// For each turn that the verdict lacks, the faults that would give it.
    pub(crate) due: Vec<BTreeSet<String>>,
    /// The same for the families that the verdict does not need. They get only situations that no search has tried.
    pub(crate) welcome: Vec<BTreeSet<String>>,
}

/// A situation that waits for its place in a round.
struct Queued {
    situation: Situation,
    is_untried: bool,
    /// Whether it must not make room for a variation.
    is_urgent: bool,
    /// Whether it gives a family its turn. Its time comes on top of the usual one.
    gives_turn: bool,
}

pub(super) fn rng(seed: u64) -> ChaCha8Rng {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    rng.set_stream(STREAM);
    rng
}

fn has_one_of(situation: &Situation, faults: &BTreeSet<String>) -> bool {
    situation
        .instance()
        .and_then(|instance| instance.fault)
        .is_some_and(|fault| faults.contains(&fault.to_string()))
}

fn has_fault(entry: &Entry) -> bool {
    entry.steps.steps().iter().any(|step| matches!(step, Step::Break(_)))
}

impl Cells {
    /// `None` if no cell of this topic fits.
    pub(crate) fn next_round(&mut self, order: &Order<'_>) -> Option<Request> {
        let Order { space, user, seed, topic, .. } = *order;
        if topic == Topic::Alone {
            return self.round_alone(order);
        }
        let rng = &mut rng(seed);
        let setup = self.next_setup(space, topic, rng)?;
        let setup = self.setup_to_watch(order, &setup).unwrap_or(setup);
        let workload = setup.workload_in(space)?;
        let mut round = setup.round(space, user, seed)?;
        setup.settings.apply(space, user, &mut round);
        if workload.open.contains(&VALUE_BYTES) && rng.random_bool(LONG_VALUES.0) {
            set_load(&mut round, VALUE_BYTES, *LONG_VALUES.1.choose(rng)?);
        }
        round.load.rate = self.rate(order, &setup).and_then(|rate| user.load.rate.or(Rate::new(rate)));
        let entries = self.entries(order, &setup, rng)?;
        self.take_turn(space, &setup, topic);
        self.begin(&mut round, seed, Playing { setup, entries });
        Some(round)
    }

    /// Whether a round in progress has a step with one of these faults.
    pub(crate) fn is_playing(&self, faults: &BTreeSet<String>) -> bool {
        let entries = self.playing.values().flat_map(|round| &round.entries);
        let mut named = entries.flat_map(|entry| entry.steps.steps()).filter_map(Step::named_fault);
        named.any(|fault| faults.contains(&fault.to_string()))
    }

    /// The round of this seed in a few words.
    pub(crate) fn describe(&self, seed: u64) -> Option<String> {
        let Playing { setup, entries } = self.playing.get(&seed)?;
        Some(format!(
            "{} of {}, {}, from \"{}\"",
            counted(entries.len(), "situation"),
            setup.workload,
            setup.turn,
            entries[0].name
        ))
    }

    /// Replaces the steps of a request by this number of further situations. Returns `None` if the store gets none.
    pub(crate) fn refill(
        &mut self,
        space: &Space,
        profile: &MessageProfile,
        round: &mut Request,
        count: u32,
    ) -> Option<()> {
        let seed = round.seed.unwrap_or_default();
        let workload = round.workload().split([',', '+']).next()?.to_owned();
        let members = space.members_of(round);
        let setup = Setup { settings: Settings::default(), turn: String::new(), workload, members };
        let each = Duration::from_secs(1);
        let length = [each * count; 2];
        let user = &Request::default();
        let order = Order {
            space,
            profile,
            user,
            seed,
            topic: Topic::Core,
            may_use_virtual_time: false,
            length,
            each,
            due: Vec::new(),
            welcome: Vec::new(),
        };
        let entries = self.entries(&order, &setup, &mut rng(seed))?;
        round.load.rate = self.rate(&order, &setup).and_then(Rate::new);
        round.load.workload = Some(setup.workload.clone());
        self.begin(round, seed, Playing { setup, entries });
        Some(())
    }

    fn begin(&mut self, round: &mut Request, seed: u64, playing: Playing) {
        set_episodes(round, &playing.episodes());
        self.playing.insert(seed, playing);
    }

    /// The requests per second beside the steps. Any other write changes a situation: a node that has missed it is no longer up to date.
    fn rate(&self, order: &Order<'_>, Setup { workload, .. }: &Setup) -> Option<u64> {
        let has_keys = has_keys(workload);
        match order.topic {
            Topic::Activities => None,
            Topic::Backups => Some(order.space.fitting(BACKUP_RATE)),
            _ if self.needs_load.contains(workload) => Some(order.space.fitting(RATE)),
            Topic::Loaded => Some(order.space.fitting(RATE)),
            Topic::Quiet | Topic::FullDisk => None,
            _ => (!has_keys && !order.space.shows_messages).then_some(LIGHT_RATE),
        }
    }

    /// `None` if none has a fault.
    fn entries(&mut self, order: &Order<'_>, setup: &Setup, rng: &mut ChaCha8Rng) -> Option<Vec<Entry>> {
        let events = self.ledger.watched.events(Some(&setup.settings));
        let stage = self.stage(order.space, order.profile, setup, &events);
        let queue = self.queue(order, setup, &stage, &events);
        let basics: Vec<&Situation> =
            queue.iter().map(|queued| &queued.situation).filter(|one| one.is_first()).collect();
        let mut varied_share = VARIED_SHARE[usize::from(order.space.shows_messages)];
        let mut entries: Vec<Entry> = Vec::new();
        let mut took = Duration::ZERO;
        let mut of_turns = Duration::ZERO;
        let mut bytes = 0;
        let is_large = setup.members != order.space.members;
        let mut do_basics_wait = false;
        for Queued { situation, is_urgent, gives_turn, .. } in &queue {
            // A larger cluster is dear, so its other cells come after the basic ones of the usual size.
            if is_large && self.do_basics_wait && !is_urgent && entries.iter().any(has_fault) {
                break;
            }
            // An upgrade needs a cluster in the old version. The cells of the core then run on the versions that it has left.
            if order.topic == Topic::Upgrades && (situation.topic() == Topic::Upgrades) != entries.is_empty()
            {
                continue;
            }
            let takes = situation.takes(order.each);
            let is_needed = !entries.iter().any(has_fault) || *gives_turn;
            // The cells of its events wait for the end of a round that watches.
            let is_awaited = entries.iter().any(|entry| entry.is_first_watch)
                && took - of_turns >= WATCHING_MAX.max(order.space.start_up * 3);
            let is_long = is_awaited || took - of_turns + takes > order.length[0];
            let is_full = took + takes > order.length[1] || is_long && !is_needed;
            if entries.len() == SITUATIONS_MAX || bytes > ROUND_BYTES || is_full && takes == order.each {
                do_basics_wait = *is_urgent;
                break;
            }
            let key = format!("k{}", entries.len() + 1);
            let Some(mut entry) = (!is_full).then(|| Entry::of(situation, &stage, &key, rng)).flatten()
            else {
                continue;
            };
            entry.is_first_watch = *is_urgent && situation.watches().is_some();
            if !is_urgent && order.topic == Topic::Core && rng.random_bool(varied_share) {
                match variation(&stage, &basics, &events, &key, rng) {
                    Some(varied) => entry = varied,
                    None => varied_share /= 4.0,
                }
            }
            let entry_bytes = entry.bytes();
            if bytes + entry_bytes > BYTES_MAX * 15 / 16 {
                continue;
            }
            bytes += entry_bytes;
            took += if entry.situation.is_some() { takes } else { order.each };
            if *gives_turn && order.topic == Topic::Core {
                of_turns += takes;
            }
            entries.push(entry);
        }
        if order.topic == Topic::Core && !is_large {
            self.do_basics_wait = do_basics_wait;
        }
        // A round that is ended early has a verdict only if it had a fault.
        let first = entries.iter().position(has_fault)?;
        entries[..=first].rotate_right(1);
        Some(entries)
    }

    /// The situations of the round's family, in the order of their turns.
    fn queue(&self, order: &Order<'_>, setup: &Setup, stage: &Stage<'_>, events: &Events) -> Vec<Queued> {
        let setup_name = setup.name();
        let has_core = matches!(order.topic, Topic::Core | Topic::Upgrades);
        let mut all = Situation::of_files(stage, &self.own);
        if has_core || order.topic == Topic::Activities {
            all.extend(Situation::of_protocol(stage, events));
        }
        // A short search may have no second round, and the user's own activities must not wait for one.
        let hosts_activities =
            order.topic == Topic::Core && order.space.has_own_activities && self.rate(order, setup).is_none();
        // Activities disturb the calls that other settings bring, and the core may take long to get to those.
        let hosts_watches = order.topic == Topic::Activities && !setup.settings.is_default();
        let is_hosted = |situation: &Situation| {
            hosts_watches && self.must_watch(situation, setup)
                || hosts_activities
                    && situation
                        .instance()
                        .is_some_and(|one| one.has_all_activities && one.topic == Topic::Activities)
                    && self.standing(situation, &setup_name, order.each).tries() == 0
        };
        all.retain(|situation| {
            situation.topic() == order.topic
                || has_core && situation.topic() == Topic::Core
                || is_hosted(situation)
        });
        let mut scored = Vec::new();
        for situation in all {
            let standing = self.standing(&situation, &setup_name, order.each);
            let is_untried = standing.tries() == 0;
            let lacks_events = self.must_watch(&situation, setup);
            let is_urgent = standing.is_first && is_untried || lacks_events;
            let is_new_of_user = is_urgent && matches!(situation, Situation::Own(_)) || is_hosted(&situation);
            let score = if lacks_events || is_new_of_user { 0.0 } else { standing.claim().score() };
            let is_guest = situation.topic() != order.topic && !is_hosted(&situation);
            scored.push((is_guest, score, Queued { situation, is_untried, is_urgent, gives_turn: false }));
        }
        scored.sort_by(|one, other| one.0.cmp(&other.0).then(one.1.total_cmp(&other.1)));
        let mut queue: Vec<Queued> = scored.into_iter().map(|(.., queued)| queued).collect();

        let mut front = 0;
        let due = order.due.iter().map(|faults| (faults, true));
        for (faults, may_repeat) in due.chain(order.welcome.iter().map(|faults| (faults, false))) {
            let fits = |queued: &Queued| {
                queued.situation.topic() == order.topic && has_one_of(&queued.situation, faults)
            };
            if self.is_playing(faults) || queue[..front].iter().any(fits) {
                continue;
            }
            // A fault on all nodes has only one edge, but many episodes end with it.
            let ends_with_it = |Queued { situation, is_untried, .. }: &Queued| {
                *is_untried
                    && may_repeat
                    && order.topic == Topic::Core
                    && situation.final_crash(stage).is_some_and(|fault| faults.contains(&fault.to_string()))
                    && Entry::of(situation, stage, "", &mut rng(order.seed)).is_some()
            };
            let untried = queue.iter().position(|queued| queued.is_untried && fits(queued));
            let untried = untried.or_else(|| Some(front + queue[front..].iter().position(ends_with_it)?));
            if let Some(at) = untried.or_else(|| queue.iter().position(|queued| may_repeat && fits(queued))) {
                queue[at].is_urgent = true;
                queue[at].gives_turn = true;
                queue[front..=at].rotate_right(1);
                front += 1;
            }
        }
        queue
    }

    /// The same setup with the default settings, as long as they have episodes to watch. The cells of all settings need those events.
    ///
    /// Later searches watch in their first round. Else a series of short ones would never get to other settings.
    fn setup_to_watch(&self, order: &Order<'_>, drawn: &Setup) -> Option<Setup> {
        let settings = Settings::default();
        let setup = Setup { turn: settings.to_string(), settings, ..drawn.clone() };
        let has_failed = self.failures.get(&setup.turn).is_some_and(|count| *count > 0);
        if order.topic != Topic::Core || self.ledger.searches > 1 || has_failed {
            return None;
        }
        let events = Events::new();
        let stage = self.stage(order.space, order.profile, &setup, &events);
        let is_due = |situation: &Situation| {
            self.must_watch(situation, &setup)
                && Entry::of(situation, &stage, "", &mut rng(order.seed)).is_some()
        };
        Situation::of_protocol(&stage, &events).iter().any(is_due).then_some(setup)
    }

    /// Whether this situation watches an episode whose events the setup lacks.
    fn must_watch(&self, situation: &Situation, setup: &Setup) -> bool {
        let Some(episode) = situation.watches() else { return false };
        // Settings mostly add the calls of snapshots and compactions.
        let depends_on_settings = matches!(episode, Of::ManyWrites | Of::CatchUpBySnapshot | Of::Return);
        (depends_on_settings || setup.settings.is_default())
            && !self.ledger.watched.has(&setup.settings, episode)
            && !self.is_watching(&setup.settings, episode)
            && self.ledger.tallies(&situation.to_string(), &setup.name())[0].tries < WATCHES_MAX
    }

    fn is_watching(&self, settings: &Settings, episode: Of) -> bool {
        let rounds = self.playing.values().filter(|round| round.setup.settings == *settings);
        let mut situations =
            rounds.flat_map(|round| &round.entries).filter_map(|entry| entry.situation.as_ref());
        situations.any(|situation| situation.watches() == Some(episode))
    }

    pub(super) fn standing(&self, situation: &Situation, setup: &str, usual: Duration) -> Standing {
        let name = situation.to_string();
        let mut tallies = self.ledger.tallies(&name, setup);
        for round in
            self.playing.values().filter(|round| round.entries.iter().any(|entry| entry.name == name))
        {
            let took_ms = usual.as_millis() as u32;
            tallies[usize::from(round.setup.name() != setup)].add(Tally {
                tries: 1,
                arose: 1,
                findings: 0,
                took_ms,
            });
        }
        let mut hasher = DefaultHasher::new();
        (self.seed, &name).hash(&mut hasher);
        let of_row = self.of_rows.get(&situation.place()[0]).copied().unwrap_or_default();
        Standing {
            is_first: situation.is_first(),
            lot: if matches!(situation, Situation::Own(_))
                || situation.instance().is_some_and(|one| one.has_all_activities)
            {
                0.0
            } else {
                hasher.finish() as f64 / u64::MAX as f64
            },
            here: tallies[0],
            elsewhere: tallies[1],
            suspicion: f64::from(of_row.findings) / f64::from(of_row.tries + 4),
            usual_ms: usual.as_secs_f64() * 1e3,
        }
    }
}

/// A basic situation with up to three other parts, or a new chain of disturbances.
fn variation(
    stage: &Stage<'_>,
    basics: &[&Situation],
    events: &Events,
    key: &str,
    rng: &mut ChaCha8Rng,
) -> Option<Entry> {
    let of_messages = stage.message_types.iter().map(|name| Event::anywhere(Point::Send(Some(name.clone()))));
    let watched = events.values().flatten().cloned();
    let events: Vec<Event> = watched.chain(of_messages).collect::<BTreeSet<_>>().into_iter().collect();
    (0..DRAWS_MAX).find_map(|_| {
        let Situation::Protocol(base) = basics.choose(rng).filter(|base| base.watches().is_none())? else {
            return None;
        };
        let acts = vary(stage, base.acts(stage)?, &events, rng);
        Entry::of_acts(&acts, stage, key, rng).filter(has_fault)
    })
}
