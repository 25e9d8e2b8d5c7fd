//! Tests service discovery with the example's code, on three servers that are killed, paused and partitioned.

#[path = "../../examples/discovery/directory.rs"]
mod directory;

use crate::fleet::{Fleet, PATIENCE, serves};
use crate::relay::Relays;
use directory::{Announcement, Resolver};
use server::proto::etcdserverpb::StatusRequest;
use server::proto::etcdserverpb::maintenance_client::MaintenanceClient;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

const TTL_S: i64 = 3;
const TTL: Duration = Duration::from_secs(3);
const ELECTION: Duration = Duration::from_secs(2);
/// Maximum age of the information that a resolver returns.
const TOUCH: Duration = Duration::from_secs(2);
/// Allowance for a busy machine. The tests check the order of events, not the speed.
const SLACK: Duration = Duration::from_secs(20);

/// Waits until the resolver returns exactly these instances.
async fn until(resolver: &Resolver, what: &str, want: &[(&str, &str)]) {
    let want = want.iter().map(|(key, value)| (format!("s/{key}"), value.to_string())).collect();
    let begun = Instant::now();
    while resolver.instances().as_ref() != Some(&want) {
        assert!(begun.elapsed() < PATIENCE, "{what}: {:?}", resolver.instances());
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

async fn until_out_of_touch(resolver: &Resolver) {
    let begun = Instant::now();
    while resolver.instances().is_some() {
        assert!(begun.elapsed() < TOUCH + SLACK, "out of touch, and does not notice");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn dead_instances_disappear_in_time() {
    let mut fleet = Fleet::of(3);
    fleet.start_cluster(&[0, 1, 2], &[]).await;
    let urls: Vec<String> = (0..3).map(|at| fleet.client_url(at).to_string()).collect();
    let from = |at: usize| [&urls[at..], &urls[..at]].concat();
    let announce = |at: usize, name: &str| {
        Announcement::start(from(at), format!("s/{name}"), format!("address of {name}"), TTL_S)
    };
    let resolver = Resolver::start(from(1), "s/".into(), TOUCH);
    let (a, b) = (announce(0, "a"), announce(1, "b"));
    let (in_a, in_b) = (("a", "address of a"), ("b", "address of b"));
    until(&resolver, "both are seen", &[in_a, in_b]).await;
    a.withdraw().await;
    until(&resolver, "who leaves in good order is gone", &[in_b]).await;

    // A dead instance disappears after its TTL, and the other one stays.
    let a = announce(2, "a");
    until(&resolver, "it is back", &[in_a, in_b]).await;
    let died = Instant::now();
    drop(a);
    until(&resolver, "the dead one is gone", &[in_b]).await;
    assert!(died.elapsed() <= TTL + TOUCH + SLACK, "{:?}", died.elapsed());

    // The leader and an instance die at the same time.
    let a = announce(0, "a");
    until(&resolver, "it is back again", &[in_a, in_b]).await;
    let leader = fleet.leader(&[0, 1, 2]).await;
    fleet.kill(leader);
    drop(a);
    let died = Instant::now();
    until(&resolver, "the dead one is gone, the other has lived on", &[in_b]).await;
    assert!(died.elapsed() <= ELECTION + TTL + TOUCH + SLACK, "{:?}", died.elapsed());
    fleet.spawn(leader, &[0, 1, 2], &[]);
    serves(fleet.channel(leader)).await;

    // Without a majority the resolver is out of contact and returns no instances, and no lease expires.
    fleet.kill(0);
    fleet.kill(1);
    until_out_of_touch(&resolver).await;
    for at in [0, 1] {
        fleet.spawn(at, &[0, 1, 2], &[]);
    }
    until(&resolver, "in touch again", &[in_b]).await;
    b.withdraw().await;
    until(&resolver, "all are gone", &[]).await;
}

/// Paused servers behave like partitioned ones: their clients get no response, and connections stay open.
#[tokio::test(flavor = "multi_thread")]
async fn discovery_survives_paused_servers() {
    let all = [0, 1, 2];
    let mut fleet = Fleet::of(3);
    fleet.start_cluster(&all, &[]).await;
    let urls: Vec<String> = all.iter().map(|at| fleet.client_url(*at).to_string()).collect();
    let from = |at: usize| [&urls[at..], &urls[..at]].concat();
    let announce = |at: usize, name: &str| {
        Announcement::start(from(at), format!("s/{name}"), format!("address of {name}"), TTL_S)
    };
    let leader = fleet.leader(&all).await;
    let resolver = Resolver::start(from(leader), "s/".into(), TOUCH);
    let (a, b) = (announce(leader, "a"), announce((leader + 1) % 3, "b"));
    let (in_a, in_b) = (("a", "address of a"), ("b", "address of b"));
    until(&resolver, "both are seen", &[in_a, in_b]).await;

    // Clients of the paused leader switch to another server, and the dead instance disappears with its lease.
    fleet.pause(leader);
    drop(a);
    let died = Instant::now();
    until(&resolver, "the dead one is gone, the other is there", &[in_b]).await;
    assert!(died.elapsed() <= ELECTION + TTL + TOUCH + SLACK, "{:?}", died.elapsed());
    let a = announce(leader, "a");
    until(&resolver, "it is announced through another server", &[in_a, in_b]).await;
    // The old leader wakes up with deadlines that have long passed, but must not revoke any lease.
    fleet.resume(leader);
    serves(fleet.channel(leader)).await;
    until(&resolver, "both live on", &[in_a, in_b]).await;

    // With two of three servers paused, no instances are returned, dead or alive.
    let others: Vec<usize> = all.into_iter().filter(|at| *at != leader).collect();
    others.iter().for_each(|at| fleet.pause(*at));
    drop(a);
    until_out_of_touch(&resolver).await;
    others.iter().for_each(|at| fleet.resume(*at));
    until(&resolver, "in touch again, the dead one gone", &[in_b]).await;
    b.withdraw().await;
    until(&resolver, "all are gone", &[]).await;
}

/// A member with its instances and its resolver is partitioned from the majority.
#[tokio::test(flavor = "multi_thread")]
async fn dead_instances_disappear_during_a_partition() {
    let all = [0, 1, 2];
    let mut fleet = Fleet::of(3);
    let relays = Relays::to(&all.map(|at| fleet.peer_url(at)));
    let members = all.map(|at| format!("n{at}={}", relays.url(at))).join(",");
    for at in all {
        let advertised = format!("--initial-advertise-peer-urls={}", relays.url(at));
        fleet.spawn_with(at, &[&format!("--initial-cluster={members}"), &advertised]);
    }
    let mut ids = Vec::new();
    for at in all {
        serves(fleet.channel(at)).await;
        let status = MaintenanceClient::new(fleet.channel(at)).status(StatusRequest {}).await.unwrap();
        ids.push(status.into_inner().header.unwrap().member_id);
    }
    relays.name(ids);
    let urls = all.map(|at| fleet.client_url(at).to_string());
    let announce = |name: &str, through: &[usize]| {
        let through = through.iter().map(|at| urls[*at].clone()).collect();
        Announcement::start(through, format!("s/{name}"), format!("address of {name}"), TTL_S)
    };
    for whom in ["leader", "follower"] {
        let leader = fleet.leader(&all).await;
        let lone = if whom == "leader" { leader } else { (leader + 1) % 3 };
        let others = [(lone + 1) % 3, (lone + 2) % 3];
        let resolve = |through: &[usize]| {
            let through = through.iter().map(|at| urls[*at].clone()).collect();
            Resolver::start(through, "s/".into(), TOUCH)
        };
        let (here, there) = (resolve(&others), resolve(&[lone]));
        // One instance dies when the partition begins, one lives behind it and cannot renew its lease, and one is not
        // affected.
        let dead = announce("dead", &[lone]);
        let cut_off = announce("cut-off", &[lone]);
        let living = announce("living", &others);
        let living_one = ("living", "address of living");
        let everybody = [("dead", "address of dead"), ("cut-off", "address of cut-off"), living_one];
        until(&here, "all are seen", &everybody).await;
        until(&there, "there too", &everybody).await;

        let died = Instant::now();
        relays.cut(lone);
        drop(dead);
        // The resolver on the minority side soon returns no instances, and must not return any until the partition
        // ends.
        let bound = ELECTION + TTL + TOUCH + SLACK;
        let mut stale = None;
        let only_living = BTreeMap::from([("s/living".to_string(), "address of living".to_string())]);
        while here.instances().as_ref() != Some(&only_living) || stale.is_none() {
            match (there.instances(), stale) {
                (None, None) => stale = Some(died.elapsed()),
                (Some(instances), Some(_)) => panic!("{whom}: in touch behind a cut: {instances:?}"),
                _ => {}
            }
            assert!(died.elapsed() <= bound, "{whom}: {:?}, stale {stale:?}", here.instances());
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let (gone, stale) = (died.elapsed(), stale.unwrap());
        eprintln!("{whom} cut off: the dead gone after {gone:?}, stale behind the cut after {stale:?}");
        assert!(stale <= TOUCH + SLACK, "{whom}: {stale:?}");
        for _ in 0..50 {
            let revived = here.instances().filter(|seen| *seen != only_living);
            assert_eq!(revived, None, "{whom}: the dead are back");
            assert_eq!(there.instances(), None, "{whom}: in touch behind a cut");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }

        // After the partition, the cut-off instance is announced again, and both resolvers agree that the dead one is
        // gone.
        relays.heal();
        let both = [("cut-off", "address of cut-off"), living_one];
        until(&here, "who was cut off is back", &both).await;
        until(&there, "the resolver too", &both).await;
        cut_off.withdraw().await;
        living.withdraw().await;
        until(&here, "all are gone", &[]).await;
    }
}
