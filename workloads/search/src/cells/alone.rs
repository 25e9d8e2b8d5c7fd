//! The user's own situations among the cells, and the rounds of those that need a cluster to themselves.

use super::fill::Order;
use super::settings::Settings;
use super::situation::{Events, Situation};
use super::turns::{Cells, Entry, FAILURES_MAX, Playing, Setup};
use crate::announce::announce;
use crate::message_profile::MessageProfile;
use crate::score::best;
use crate::situations::{Template, own};
use judge::words::counted;
use run::failure::Failure;
use run::request::Request;
use run::setup::rounds::Space;
use run::setup::scenario_file::BYTES_MAX;
use std::sync::Arc;

/// `None` if the search has no rounds with the workload and the nodes of the file.
fn setup_of(template: &Template, space: &Space) -> Option<Setup> {
    let (workload, members) = template.setup(space)?;
    let turn = format!("the settings of {}", template.file_name());
    Some(Setup { settings: Settings::default(), turn, workload, members })
}

fn name_of(template: &Template) -> String {
    format!("the situation {}", template.path())
}

impl Cells {
    /// Reads and checks the user's files.
    pub(crate) fn add_own(&mut self, space: &mut Space, user: &Request) -> Result<(), Failure> {
        let folder = own::folder(user);
        let mut usable = Vec::new();
        for template in own::read(&folder)? {
            let Some(setup) = setup_of(&template, space) else {
                space
                    .leave_out(name_of(&template), "the search has no round with its workload and its nodes");
                continue;
            };
            template.check(&self.stage(space, &MessageProfile::default(), &setup, &Events::new()))?;
            match setup.round(space, user, 0).map_or(Ok(()), |round| template.check_settings(round)) {
                Ok(()) => usable.push(template),
                Err(Failure::Unknown(why)) => space.leave_out(name_of(&template), why),
                Err(mistake @ Failure::Usage(_)) => return Err(mistake),
            }
        }
        if !usable.is_empty() {
            announce(&format!("adding {} from {}", counted(usable.len(), "file"), folder.display()));
        }
        self.own = Arc::new(usable);
        Ok(())
    }

    /// Names each of the user's files of which no situation has arisen.
    pub(crate) fn note_unplayed(&self, space: &mut Space, profile: &MessageProfile) {
        for template in self.own.iter().filter(|template| !self.arisen_files.contains(template.path())) {
            let Some(setup) = setup_of(template, space) else { continue };
            let instances = template.instances(&self.stage(space, profile, &setup, &Events::new()));
            let why = match instances.first() {
                _ if instances.iter().any(Result::is_ok) => {
                    let virtual_time =
                        if template.needs_virtual_time() { ", it lacked virtual time" } else { "" };
                    format!(
                        "it was not tested{virtual_time}, or one of its steps was not reached; try it with `assay run --scenario`, or raise --time-limit"
                    )
                }
                Some(Err(mistake)) => mistake.to_string(),
                Some(Ok(_)) | None => "this search injects none of its `faults`".to_owned(),
            };
            space.leave_out(name_of(template), why);
        }
    }

    /// A round with one situation, as often as its file repeats it, and with the settings of that file.
    pub(super) fn round_alone(&mut self, order: &Order<'_>) -> Option<Request> {
        let Order { space, profile, user, seed, .. } = *order;
        let own = Arc::clone(&self.own);
        let mut candidates = Vec::new();
        for template in own.iter().filter(|template| template.runs_alone()) {
            let Some(setup) = setup_of(template, space) else { continue };
            let has_failed = self.failures.get(&setup.turn).is_some_and(|count| *count >= FAILURES_MAX);
            if has_failed || template.needs_virtual_time() && !order.may_use_virtual_time {
                continue;
            }
            let stage = self.stage(space, profile, &setup, &Events::new());
            for instance in template.instances(&stage).into_iter().flatten() {
                let is_virtual =
                    instance.faults_of_steps.iter().any(|fault| space.virtual_faults.contains(fault));
                let situation = Situation::Own(Arc::new(instance));
                let claim = self.standing(&situation, &setup.name(), order.each).claim();
                if order.may_use_virtual_time || !is_virtual {
                    candidates.push((claim, situation, template, setup.clone(), is_virtual));
                }
            }
        }
        let (_, situation, template, setup, is_virtual) = best(candidates, |(claim, ..)| *claim)?;
        let stage = self.stage(space, profile, &setup, &Events::new());
        let entry = Entry::of(&situation, &stage, "", &mut super::fill::rng(seed))?;
        let takes = situation.takes(order.each);
        let fitting =
            (order.length[1].div_duration_f64(takes) as usize).min(BYTES_MAX * 3 / 4 / entry.bytes());
        if fitting == 0 {
            return None;
        }
        let playing = Playing { entries: vec![entry; template.repeat().min(fitting)], setup };
        let mut round = playing.setup.round(space, user, seed)?;
        round.clock.virtual_time |= is_virtual;
        template.set_episodes(&mut round, &playing.episodes());
        self.playing.insert(seed, playing);
        Some(round)
    }
}
