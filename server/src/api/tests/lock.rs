//! The Lock service through the generated client.

use super::Server;
use super::auth::{self, by};
use crate::api::{Api, Caller, Limits};
use crate::proto::etcdserverpb::lease_client::LeaseClient;
use crate::proto::etcdserverpb::{LeaseGrantRequest, LeaseRevokeRequest, RangeRequest};
use crate::proto::v3lockpb::lock_client::LockClient;
use crate::proto::v3lockpb::{LockRequest, LockResponse, UnlockRequest};
use bytes::Bytes;
use std::time::Duration;
use tonic::transport::Channel;
use tonic::{Code, Status};

const PATIENCE: Duration = Duration::from_secs(30);

async fn server_with_leases(ids: &[i64]) -> (Server, Channel) {
    let server = Server::start().await;
    let channel = server.channel().await;
    for &id in ids {
        let request = LeaseGrantRequest { id, ttl: 60 };
        LeaseClient::new(channel.clone()).lease_grant(request).await.expect("a lease");
    }
    (server, channel)
}

async fn lock(channel: Channel, lease: i64) -> Result<LockResponse, Status> {
    let request = LockRequest { name: "l".into(), lease };
    LockClient::new(channel).lock(request).await.map(tonic::Response::into_inner)
}

/// Reads as the server, which needs no permission.
async fn keys(server: &Server) -> Vec<String> {
    let all = RangeRequest { key: "l".into(), range_end: "m".into(), ..RangeRequest::default() };
    let api = Api::new(server.fake.clone(), Limits::default());
    let found = Caller::Server.calls(api.range(all)).await.expect("a read");
    found.kvs.iter().map(|kv| String::from_utf8_lossy(&kv.key).into_owned()).collect()
}

async fn until_keys_are(server: &Server, want: &[&str]) {
    let wait = async {
        while keys(server).await != want {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    tokio::time::timeout(PATIENCE, wait).await.expect("the keys in time");
}

async fn unlock(channel: &Channel, key: Bytes) {
    LockClient::new(channel.clone()).unlock(UnlockRequest { key }).await.expect("an answer");
}

#[tokio::test]
async fn lock_passes_to_the_next_waiter() {
    let (server, channel) = server_with_leases(&[0xa, 0xb, 0xc]).await;
    let first = lock(channel.clone(), 0xa).await.expect("the lock");
    assert_eq!(first.key, "l/a");
    assert_eq!(lock(channel.clone(), 0xa).await.expect("whoever has it has it").key, "l/a");
    let second = tokio::spawn(lock(channel.clone(), 0xb));
    until_keys_are(&server, &["l/a", "l/b"]).await;
    let third = tokio::spawn(lock(channel.clone(), 0xc));
    until_keys_are(&server, &["l/a", "l/b", "l/c"]).await;
    assert!(!second.is_finished() && !third.is_finished());
    unlock(&channel, first.key).await;
    let second = second.await.expect("no panic").expect("the lock");
    assert_eq!(second.key, "l/b");
    assert!(!third.is_finished());
    // The holder's lease ends, and with it the lock.
    let revoke = LeaseRevokeRequest { id: 0xb };
    LeaseClient::new(channel.clone()).lease_revoke(revoke).await.expect("a revocation");
    assert_eq!(third.await.expect("no panic").expect("the lock").key, "l/c");
    unlock(&channel, Bytes::from_static(b"l/nobody")).await;
}

#[tokio::test]
async fn cancelled_lock_request_leaves_the_queue() {
    let (server, channel) = server_with_leases(&[0xa, 0xb]).await;
    lock(channel.clone(), 0xa).await.expect("the lock");
    let second = tokio::spawn(lock(channel.clone(), 0xb));
    until_keys_are(&server, &["l/a", "l/b"]).await;
    second.abort();
    until_keys_are(&server, &["l/a"]).await;
}

#[tokio::test]
async fn cancelled_lock_request_leaves_the_queue_under_authentication() {
    let (server, [root, ..]) = auth::server().await;
    let channel = server.channel().await;
    for id in [0xa, 0xb] {
        let grant = by(LeaseGrantRequest { id, ttl: 60 }, &root);
        LeaseClient::new(channel.clone()).lease_grant(grant).await.expect("a lease");
    }
    let [first, second] = [0xa, 0xb].map(|lease| by(LockRequest { name: "l".into(), lease }, &root));
    let mut locks = LockClient::new(channel.clone());
    locks.lock(first).await.expect("the lock");
    let waiter = tokio::spawn(async move { locks.lock(second).await });
    until_keys_are(&server, &["l/a", "l/b"]).await;
    waiter.abort();
    until_keys_are(&server, &["l/a"]).await;
}

#[tokio::test]
async fn lock_without_lease_gets_one() {
    let (server, channel) = server_with_leases(&[]).await;
    let locked = lock(channel.clone(), 0).await.expect("the lock");
    assert!(locked.key.starts_with(b"l/"), "{locked:?}");
    let status = lock(channel.clone(), 77).await.expect_err("no such lease");
    assert_eq!((status.code(), status.message()), (Code::Unknown, "etcdserver: requested lease not found"));
    // The lease that the server has granted itself is not renewed.
    server.fake.pass(Duration::from_secs(61));
    assert_eq!(keys(&server).await, [""; 0]);
}

#[tokio::test]
async fn lock_is_refused_if_the_lease_expired_while_waiting() {
    let (server, channel) = server_with_leases(&[0xa, 0xb]).await;
    let first = lock(channel.clone(), 0xa).await.expect("the lock");
    let second = tokio::spawn(lock(channel.clone(), 0xb));
    until_keys_are(&server, &["l/a", "l/b"]).await;
    let revoke = LeaseRevokeRequest { id: 0xb };
    LeaseClient::new(channel.clone()).lease_revoke(revoke).await.expect("a revocation");
    unlock(&channel, first.key).await;
    let status = second.await.expect("no panic").expect_err("its lease is gone");
    assert_eq!((status.code(), status.message()), (Code::Unknown, "mutex: session is expired"));
}
