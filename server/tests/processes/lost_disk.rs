//! A member that lost its data directory has forgotten its votes and its log, so it must not take part until it is
//! replaced.

use crate::fleet::{Fleet, PATIENCE, serves};
use server::proto::etcdserverpb::cluster_client::ClusterClient;
use server::proto::etcdserverpb::kv_client::KvClient;
use server::proto::etcdserverpb::{
    MemberAddRequest, MemberListRequest, MemberRemoveRequest, PutRequest, RangeRequest,
};
use std::time::{Duration, Instant};

const ALL: [usize; 3] = [0, 1, 2];
const FLAGS: &[&str] = &["--heartbeat-interval=50", "--election-timeout=500"];

async fn put(fleet: &Fleet, at: usize, key: &str) {
    let begun = Instant::now();
    let put = PutRequest { key: key.to_string().into(), value: "v".into(), ..PutRequest::default() };
    while let Err(error) = KvClient::new(fleet.channel(at)).put(put.clone()).await {
        assert!(begun.elapsed() < PATIENCE, "{key} is never acknowledged: {error}");
    }
}

async fn has(fleet: &Fleet, at: usize, key: &str) -> bool {
    serves(fleet.channel(at)).await;
    let read = RangeRequest { key: key.to_string().into(), ..RangeRequest::default() };
    KvClient::new(fleet.channel(at)).range(read).await.expect("it serves").into_inner().count == 1
}

/// The leader and the member that loses its directory have the write; the third member was down.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn acknowledged_write_survives_a_lost_disk() {
    for lost_starts_first in [false, true] {
        let mut fleet = Fleet::of(3);
        fleet.start_cluster(&ALL, FLAGS).await;
        let leader = fleet.leader(&ALL).await;
        let (loses, down) = ((leader + 1) % 3, (leader + 2) % 3);
        fleet.kill(down);
        put(&fleet, leader, "money").await;
        fleet.kill(leader);
        fleet.kill(loses);
        std::fs::remove_dir_all(fleet.data_dir(loses)).expect("it is there");
        let order = if lost_starts_first { [loses, down] } else { [down, loses] };
        order.iter().for_each(|at| fleet.spawn(*at, &ALL, FLAGS));
        assert_eq!(fleet.ends(loses).await.code(), Some(1), "it must not take part");
        let log = fleet.log(loses);
        assert!(log.contains("etcdctl member remove") && log.contains("etcdctl member add"), "{log}");
        fleet.spawn(leader, &ALL, FLAGS);
        assert!(has(&fleet, down, "money").await, "the write is lost");

        // Replace the member as described in the error message.
        let mut cluster = ClusterClient::new(fleet.channel(leader));
        let url = fleet.peer_url(loses).to_string();
        let members = cluster.member_list(MemberListRequest::default()).await.expect("a list").into_inner();
        let id =
            members.members.iter().find(|member| member.peer_ur_ls == [url.clone()]).expect("a member").id;
        let begun = Instant::now();
        while let Err(error) = cluster.member_remove(MemberRemoveRequest { id }).await {
            assert!(begun.elapsed() < PATIENCE, "it is never removed: {error}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        let add = MemberAddRequest { peer_ur_ls: vec![url], is_learner: false };
        while let Err(error) = cluster.member_add(add.clone()).await {
            assert!(begun.elapsed() < PATIENCE, "it is never added: {error}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
        std::fs::remove_dir_all(fleet.data_dir(loses)).expect("it is there");
        fleet.spawn(loses, &ALL, &[FLAGS, &["--initial-cluster-state=existing"]].concat());
        assert!(has(&fleet, loses, "money").await, "the new member has it too");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn follower_with_an_older_log_stops() {
    let mut fleet = Fleet::of(3);
    fleet.start_cluster(&ALL, &[]).await;
    let leader = fleet.leader(&ALL).await;
    let follower = (leader + 1) % 3;
    let log = fleet.data_dir(follower).join("log/0000000000000001.log");
    let older = std::fs::read(&log).expect("the first segment");
    // The first read shows that the follower has the write; the second, that the leader knows that.
    for key in ["money", "more"] {
        put(&fleet, leader, key).await;
        assert!(has(&fleet, follower, key).await);
    }
    fleet.kill(follower);
    std::fs::write(&log, older).expect("it is writable");
    fleet.spawn(follower, &ALL, &[]);
    assert_eq!(fleet.ends(follower).await.code(), Some(1));
    assert!(fleet.log(follower).contains("the log has lost acknowledged entries"), "{}", fleet.log(follower));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_member_refuses_clients_without_a_cluster() {
    let mut fleet = Fleet::of(3);
    fleet.spawn(0, &ALL, FLAGS);
    fleet.wait_for_log(0, "cannot connect to peer").await;
    let read = RangeRequest { key: "k".into(), serializable: true, ..RangeRequest::default() };
    let alone = KvClient::new(fleet.channel(0)).range(read.clone()).await;
    assert!(alone.is_err(), "an empty store is no answer: {alone:?}");
    fleet.spawn(1, &ALL, FLAGS);
    serves(fleet.channel(0)).await;
    KvClient::new(fleet.channel(0)).range(read).await.expect("two of three are a cluster");
}
