//! The data directories and backups that releases wrote open whole.

use crate::fleet::{Fleet, PATIENCE};
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use server::proto::etcdserverpb::auth_client::AuthClient;
use server::proto::etcdserverpb::kv_client::KvClient;
use server::proto::etcdserverpb::lease_client::LeaseClient;
use server::proto::etcdserverpb::maintenance_client::MaintenanceClient;
use server::proto::etcdserverpb::{
    AuthRoleGetRequest, AuthUserListRequest, AuthenticateRequest, HashKvRequest, LeaseTimeToLiveRequest,
    PutRequest, RangeRequest,
};
use server::proto::mvccpb::KeyValue;
use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};
use tonic::transport::Channel;
use tonic::{Request, Status};

/// A fleet of one, whose folder has the files of a release's archive.
fn unpack(release: &str) -> Fleet {
    let fleet = Fleet::of(1);
    let archive =
        Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../tests/stored/members/{release}.tar.gz"));
    tar::Archive::new(flate2::read::GzDecoder::new(File::open(archive).unwrap()))
        .unpack(fleet.dir())
        .unwrap();
    fleet
}

#[tokio::test]
async fn data_directories_of_releases_open() {
    for release in ["2f37a6e", "5084c40", "0.1.0", "0.2.0"] {
        let mut fleet = unpack(release);
        fs::rename(fleet.dir().join("member"), fleet.data_dir(0)).unwrap();
        fleet.spawn_with(0, &[]);
        assert_has_expected_data(&fleet, release).await;
    }
}

#[tokio::test]
async fn backups_of_releases_are_restored() {
    for release in ["5084c40", "0.1.0", "0.2.0"] {
        let mut fleet = unpack(release);
        let restored = Command::new(env!("CARGO_BIN_EXE_assay-server"))
            .args(["snapshot", "restore", "backup.db", "--name=n0", "--data-dir=n0"])
            .arg(format!("--initial-cluster=n0={}", fleet.peer_url(0)))
            .current_dir(fleet.dir())
            .output()
            .unwrap();
        assert!(restored.status.success(), "{release}: {restored:?}");
        fleet.spawn_with(0, &[]);
        assert_has_expected_data(&fleet, release).await;
    }
}

/// Compares the member's answers with those that `etcdctl` got from the release.
async fn assert_has_expected_data(fleet: &Fleet, release: &str) {
    let text = |name: &str| fs::read_to_string(fleet.dir().join(format!("expected-{name}"))).unwrap();
    let document = |name: &str| serde_json::from_str::<Value>(&text(name)).unwrap();
    let token = log_in(fleet.channel(0)).await;
    let as_root = |mut request: Request<()>| -> Result<Request<()>, Status> {
        request.metadata_mut().insert("token", token.parse().unwrap());
        Ok(request)
    };

    let mut kv = KvClient::with_interceptor(fleet.channel(0), &as_root);
    let all = RangeRequest { key: "\0".into(), range_end: "\0".into(), ..RangeRequest::default() };
    let keys = kv.range(all).await.unwrap().into_inner();
    assert_eq!(as_etcdctl_prints(&keys.kvs), document("keys.json")["kvs"], "{release}");
    let old = RangeRequest { key: "k3".into(), revision: 50, ..RangeRequest::default() };
    let old = kv.range(old).await.unwrap().into_inner();
    assert_eq!(as_etcdctl_prints(&old.kvs), document("k3-rev50.json")["kvs"], "{release}");

    let mut maintenance = MaintenanceClient::with_interceptor(fleet.channel(0), &as_root);
    let hash = maintenance.hash_kv(HashKvRequest { revision: 0 }).await.unwrap().into_inner();
    let want = &document("hashkv.json")[0]["HashKV"];
    let revision = hash.header.unwrap().revision;
    assert_eq!(
        json!([revision, hash.compact_revision, hash.hash]),
        json!([want["header"]["revision"], want["compact_revision"], want["hash"]]),
        "{release}"
    );

    let leased = keys.kvs.iter().find(|pair| pair.lease != 0).unwrap();
    assert!(text("lease.txt").contains(&format!("{:x}", leased.lease)), "{release}");
    let request = LeaseTimeToLiveRequest { id: leased.lease, keys: true };
    let lease = LeaseClient::with_interceptor(fleet.channel(0), &as_root).lease_time_to_live(request).await;
    assert_eq!(lease.unwrap().into_inner().keys, std::slice::from_ref(&leased.key), "{release}");

    let mut auth = AuthClient::with_interceptor(fleet.channel(0), &as_root);
    let users = auth.user_list(AuthUserListRequest {}).await.unwrap().into_inner().users;
    assert_eq!(users, text("users.txt").lines().collect::<Vec<_>>(), "{release}");
    let role = auth.role_get(AuthRoleGetRequest { role: "r".into() }).await.unwrap().into_inner();
    let [permission] = &role.perm[..] else { panic!("{release}: {role:?}") };
    let range = format!("[{}, {})", permission.key.escape_ascii(), permission.range_end.escape_ascii());
    assert!(text("role.txt").contains(&range), "{release}: {range}");

    let put = kv.put(PutRequest { key: "new".into(), ..PutRequest::default() }).await.unwrap().into_inner();
    assert_eq!(put.header.unwrap().revision, revision + 1, "{release}");
}

async fn log_in(channel: Channel) -> String {
    let mut auth = AuthClient::new(channel);
    let begun = Instant::now();
    loop {
        match auth.authenticate(AuthenticateRequest { name: "root".into(), password: "rootpw".into() }).await
        {
            Ok(response) => return response.into_inner().token,
            Err(error) => assert!(begun.elapsed() < PATIENCE, "root cannot log in: {error}"),
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

fn as_etcdctl_prints(pairs: &[KeyValue]) -> Value {
    let print = |pair: &KeyValue| {
        let mut printed = json!({
            "key": BASE64_STANDARD.encode(&pair.key),
            "value": BASE64_STANDARD.encode(&pair.value),
            "create_revision": pair.create_revision,
            "mod_revision": pair.mod_revision,
            "version": pair.version,
            "lease": pair.lease,
        });
        printed.as_object_mut().unwrap().retain(|_, value| *value != 0 && *value != "");
        printed
    };
    pairs.iter().map(print).collect()
}
