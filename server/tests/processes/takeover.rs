//! An etcd data directory is refused with the command that converts it, and served after that command.

use crate::fleet::{Fleet, PATIENCE, serves};
use server::proto::etcdserverpb::auth_client::AuthClient;
use server::proto::etcdserverpb::cluster_client::ClusterClient;
use server::proto::etcdserverpb::kv_client::KvClient;
use server::proto::etcdserverpb::lease_client::LeaseClient;
use server::proto::etcdserverpb::{
    AuthEnableRequest, AuthRoleAddRequest, AuthUserAddRequest, AuthUserGrantRoleRequest, AuthenticateRequest,
    LeaseGrantRequest, LeaseTimeToLiveRequest, MemberListRequest, PutRequest, RangeRequest, RangeResponse,
    RequestOp, TxnRequest, request_op,
};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::{Duration, Instant};
use std::{env, fs};
use tonic::transport::Channel;

const PROGRAM: &str = env!("CARGO_BIN_EXE_assay-server");
const LEASE: i64 = 77;

fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for entry in fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(self::files(&path));
        } else {
            files.insert(path.clone(), fs::read(&path).unwrap());
        }
    }
    files
}

/// Extracts the command from the error message in the log.
fn printed_command(log: &str) -> &str {
    let command =
        log.lines().rev().find_map(|line| line.strip_prefix("    ")).unwrap_or_else(|| panic!("{log}"));
    assert!(command.contains(" snapshot restore /"), "{command}");
    command
}

fn run(command: &str) -> Output {
    Command::new("sh").arg("-c").arg(command).output().unwrap()
}

fn text(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

/// Kinds of entries in etcd's log.
const REQUEST: u64 = 0;
const MEMBERS_CHANGE: u64 = 1;

/// A segment of etcd's log with its owner and one entry with data of this kind and at this index.
fn segment(node: u64, cluster: u64, kind: u64, index: u64) -> Vec<u8> {
    let numbers = |numbers: &[(u32, u64)]| {
        let mut out = Vec::new();
        for (tag, number) in numbers {
            prost::encoding::uint64::encode(*tag, number, &mut out);
        }
        out
    };
    let mut entry = numbers(&[(1, kind), (2, 3), (3, index)]);
    prost::encoding::bytes::encode(4, &b"data".to_vec(), &mut entry);
    let (mut log, mut checksum) = (Vec::new(), 0);
    for (kind, data) in [(1_u64, numbers(&[(1, node), (2, cluster)])), (2, entry)] {
        checksum = crc32c::crc32c_append(checksum, &data);
        let mut record = numbers(&[(1, kind), (2, u64::from(checksum))]);
        prost::encoding::bytes::encode(3, &data, &mut record);
        let padding = record.len().wrapping_neg() % 8;
        let flags = if padding == 0 { 0 } else { 0x80 | padding as u64 };
        log.extend((record.len() as u64 | flags << 56).to_le_bytes());
        log.extend(record);
        log.resize(log.len() + padding, 0);
    }
    log
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn etcd_data_is_refused_until_it_is_converted() {
    let mut fleet = Fleet::of(3);
    fleet.spawn(0, &[0], &[]);
    serves(fleet.channel(0)).await;
    for n in 0..10 {
        let put = PutRequest { key: "k".into(), value: format!("{n}").into(), ..PutRequest::default() };
        KvClient::new(fleet.channel(0)).put(put).await.unwrap();
    }
    let request = MemberListRequest::default();
    let list = ClusterClient::new(fleet.channel(0)).member_list(request).await.unwrap().into_inner();
    let header = list.header.unwrap();
    // A backup without its hash is the same as etcd's database file.
    let backup = fleet.dir().join("backup");
    let save =
        [PROGRAM, "snapshot save", backup.to_str().unwrap(), "--endpoints", fleet.client_url(0)].join(" ");
    assert!(run(&save).status.success());
    fleet.kill(0);
    let database = fs::read(&backup).unwrap();
    let segment = |kind, index| segment(header.member_id, header.cluster_id, kind, index);
    let make_data = |member: &Path, log: Vec<u8>| {
        fs::create_dir_all(member.join("snap")).unwrap();
        fs::create_dir_all(member.join("wal")).unwrap();
        fs::write(member.join("snap/db"), &database[..database.len() - 32]).unwrap();
        fs::write(member.join("wal/0-0.wal"), log).unwrap();
    };
    // The list of members is outdated, as in an old manifest.
    let flags = ["--initial-cluster=somebody=http://127.0.0.1:1", "--initial-cluster-state=existing"];

    // A backup that `etcdutl snapshot restore` has restored, and with which no etcd has served, needs no command.
    make_data(&fleet.data_dir(2).join("member"), segment(MEMBERS_CHANGE, 3));
    fleet.spawn_with(2, &flags);
    serves(fleet.channel(2)).await;
    fleet.kill(2);

    let member = fleet.data_dir(1).join("member");
    let log = member.join("wal/0-0.wal");
    make_data(&member, segment(REQUEST, 1_000_000));
    fleet.spawn_with(1, &flags);
    assert_eq!(fleet.ends(1).await.code(), Some(1));
    let command = printed_command(&fleet.log(1)).to_string();
    let behind = run(&command);
    assert!(!behind.status.success() && text(&behind).contains("lacks 1 of"), "{}", text(&behind));
    fs::write(&log, segment(REQUEST, 3)).unwrap();
    let before = files(&member);
    let open = nix::fcntl::Flock::lock(
        fs::File::open(member.join("snap/db")).unwrap(),
        nix::fcntl::FlockArg::LockExclusive,
    );
    let running = run(&command);
    assert!(!running.status.success() && text(&running).contains("running etcd"), "{}", text(&running));
    drop(open);
    let moved = run(&command);
    assert!(moved.status.success() && text(&moved).contains("revision 11"), "{}", text(&moved));
    assert_eq!(files(&member), before, "the original stays");
    assert!(!run(&command).status.success(), "newer data is not overwritten");

    fleet.spawn_with(1, &flags);
    serves(fleet.channel(1)).await;
    for (revision, value) in [(0, "9"), (5, "3")] {
        let request = RangeRequest { key: "k".into(), revision, ..RangeRequest::default() };
        let found = KvClient::new(fleet.channel(1)).range(request).await.unwrap().into_inner();
        assert_eq!((found.header.unwrap().revision, &found.kvs[0].value[..]), (11, value.as_bytes()));
        assert_eq!(found.header.unwrap().member_id, header.member_id);
    }
}

/// All keys that a user can read at a revision.
async fn read(channel: Channel, token: &str, revision: i64) -> RangeResponse {
    let all = RangeRequest { key: "\0".into(), range_end: "\0".into(), revision, ..RangeRequest::default() };
    let mut request = tonic::Request::new(all);
    request.metadata_mut().insert("token", token.parse().unwrap());
    KvClient::new(channel).max_decoding_message_size(1 << 30).range(request).await.unwrap().into_inner()
}

/// Waits for a leader and returns a token.
async fn log_in(channel: Channel) -> String {
    let begun = Instant::now();
    loop {
        let login = AuthenticateRequest { name: "root".into(), password: "password".into() };
        match AuthClient::new(channel.clone()).authenticate(login).await {
            Ok(answer) => return answer.into_inner().token,
            Err(error) => assert!(begun.elapsed() < PATIENCE, "no login: {error}"),
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

/// Stores `keys` keys, some of them twice, a lease, and a user.
async fn fill(channel: Channel, keys: usize) {
    let grant = LeaseGrantRequest { id: LEASE, ttl: 5000 };
    LeaseClient::new(channel.clone()).lease_grant(grant).await.unwrap();
    let mut kv = KvClient::new(channel.clone());
    let put = |n: usize| {
        let lease = if n.is_multiple_of(100) { LEASE } else { 0 };
        let key = format!("k{:06}", n % keys);
        PutRequest { key: key.into(), value: format!("{n}").into(), lease, ..PutRequest::default() }
    };
    for from in (0..keys + keys / 10).step_by(100) {
        let op = |n| RequestOp { request: Some(request_op::Request::RequestPut(put(n))) };
        kv.txn(TxnRequest { success: (from..from + 100).map(op).collect(), ..TxnRequest::default() })
            .await
            .unwrap();
    }
    let mut auth = AuthClient::new(channel);
    auth.role_add(AuthRoleAddRequest { name: "root".into() }).await.unwrap();
    let user = AuthUserAddRequest {
        name: "root".into(),
        password: "password".into(),
        ..AuthUserAddRequest::default()
    };
    auth.user_add(user).await.unwrap();
    auth.user_grant_role(AuthUserGrantRoleRequest { user: "root".into(), role: "root".into() })
        .await
        .unwrap();
    auth.auth_enable(AuthEnableRequest {}).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_of_etcd_moves_with_the_printed_commands() {
    let Some(bin) = env::var_os("ASSAY_ETCD_BIN").map(PathBuf::from) else {
        crate::skip("cluster_of_etcd_moves: ASSAY_ETCD_BIN does not name a folder with etcd");
        return;
    };
    let keys = env::var("ASSAY_MOVED_KEYS").map_or(2000, |keys| keys.parse().unwrap());
    let mut fleet = Fleet::of(3);
    let cluster: Vec<String> = (0..3).map(|at| format!("n{at}={}", fleet.peer_url(at))).collect();
    let cluster = format!("--initial-cluster={}", cluster.join(","));
    let start = |fleet: &mut Fleet, program: &Path| {
        for at in 0..3 {
            let advertised = format!("--initial-advertise-peer-urls={}", fleet.peer_url(at));
            fleet.spawn_as(program, at, &[&cluster, &advertised]);
        }
    };
    start(&mut fleet, &bin.join("etcd"));
    serves(fleet.channel(0)).await;
    fill(fleet.channel(0), keys).await;
    let token = log_in(fleet.channel(0)).await;
    let newest = read(fleet.channel(0), &token, 0).await;
    let revisions = [0, 2, newest.header.unwrap().revision / 2];
    let mut want = Vec::new();
    for revision in revisions {
        want.push(read(fleet.channel(0), &token, revision).await);
    }
    assert_eq!(want[0].count, i64::try_from(keys).unwrap());
    // Followers learn of the last commit with the next heartbeat.
    tokio::time::sleep(Duration::from_millis(500)).await;
    for at in 0..3 {
        fleet.terminate(at);
    }
    for at in 0..3 {
        fleet.ends(at).await;
    }

    start(&mut fleet, Path::new(PROGRAM));
    for at in 0..3 {
        assert_eq!(fleet.ends(at).await.code(), Some(1));
        let moved = run(printed_command(&fleet.log(at)));
        assert!(moved.status.success(), "{}", text(&moved));
    }
    start(&mut fleet, Path::new(PROGRAM));
    for at in 0..3 {
        let channel = fleet.channel(at);
        let token = log_in(channel.clone()).await;
        for (want, revision) in want.iter().zip(revisions) {
            let found = read(channel.clone(), &token, revision).await;
            assert_eq!(found.header.unwrap().revision, want.header.unwrap().revision);
            assert!(found.kvs == want.kvs, "n{at} has other keys at revision {revision}");
        }
        let mut ask = tonic::Request::new(LeaseTimeToLiveRequest { id: LEASE, keys: true });
        ask.metadata_mut().insert("token", token.parse().unwrap());
        let lease = LeaseClient::new(channel).lease_time_to_live(ask).await.unwrap().into_inner();
        assert!(lease.ttl > 4900 && !lease.keys.is_empty(), "{}", lease.ttl);
    }
}
