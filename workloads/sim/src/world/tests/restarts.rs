//! A member restarts without data that its peers have sent to it.

use super::script::{FOLLOWER, with_images};
use crate::Plan;
use crate::disk::SimFiles;
use crate::world::{Event, World};
use raft::rare::{Situation, reached_by};
use server::proto::etcdserverpb::PutRequest;
use server::proto::internal::command::Request;

fn is_image(event: &Event) -> bool {
    matches!(event, Event::Packet { to: FOLLOWER, packet, .. } if packet.image_bytes().is_some())
}

#[test]
fn image_that_a_crash_leaves_unread_is_sent_again() {
    let mut world = World::settled(&with_images(3));
    world.leave_follower_behind(Request::Put(PutRequest { key: "k".into(), ..PutRequest::default() }));
    world.reach("an image is in flight", |world| world.queue.iter().any(|next| is_image(&next.0.event)));
    world.paused.insert(FOLLOWER, Vec::new());
    world.reach("the image arrives", |world| world.paused[&FOLLOWER].iter().any(is_image));
    world.crash(FOLLOWER);
    world.start(FOLLOWER);
    let ((), reached) = reached_by(|| world.converge());
    assert!(reached.contains(&Situation::ImageFailed), "{reached:?}");
    assert!(reached.contains(&Situation::ImageInstalled), "{reached:?}");
}

#[test]
fn member_with_lost_disk_stays_out() {
    let mut world = World::settled(&Plan::for_script(3));
    world.crash(FOLLOWER);
    world.members[FOLLOWER].files = SimFiles::default();
    world.lost_disks.insert(FOLLOWER);
    world.start(FOLLOWER);
    world.reach("the member stops before it takes part", |world| world.unusable_disks.contains(&FOLLOWER));
    world.converge();
}
