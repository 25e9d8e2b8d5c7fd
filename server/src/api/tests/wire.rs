//! Tests at the level of the connection: malformed and oversized requests, metadata, and stopping a server.

use super::Server;
use crate::api::{ConnectionLimits, Limits};
use crate::proto::etcdserverpb::kv_client::KvClient;
use crate::proto::etcdserverpb::{PutRequest, RangeRequest, RangeResponse, TxnRequest};
use http::uri::PathAndQuery;
use prost::Message as _;
use proto::bytes_codec::BytesCodec;
use proto::internal::{Command, command};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tonic::client::Grpc;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

async fn send(channel: &Channel, path: &'static str, body: &[u8]) -> Result<(), Status> {
    let mut grpc = Grpc::new(channel.clone());
    grpc.ready().await.expect("the connection stands");
    let request = Request::new(body.to_vec());
    let response = grpc.unary(request, PathAndQuery::from_static(path), BytesCodec::default()).await?;
    <()>::decode(response.into_inner()).expect("a well-formed message");
    Ok(())
}

#[tokio::test]
async fn connection_survives_malformed_requests() {
    let server = Server::start().await;
    let channel = server.channel().await;
    let eof = "grpc: error unmarshalling request: unexpected EOF";
    for (path, body, code, text) in [
        (
            "/etcdserverpb.KV/Nope",
            &b""[..],
            Code::Unimplemented,
            "unknown method Nope for service etcdserverpb.KV",
        ),
        ("/etcdserverpb.Nope/Range", b"", Code::Unimplemented, "unknown service etcdserverpb.Nope"),
        ("/nope", b"", Code::Unimplemented, "malformed method name: \"/nope\""),
        // Field 1 announces ten bytes but has only two.
        ("/etcdserverpb.KV/Range", b"\x0a\x0aab", Code::Internal, eof),
        ("/etcdserverpb.KV/Put", b"\x0a", Code::Internal, ""),
        ("/etcdserverpb.Maintenance/HashKV", b"\x08", Code::Internal, ""),
        // A string with invalid UTF-8, a varint without end, a group.
        ("/grpc.health.v1.Health/Check", b"\x0a\x01\xff", Code::Internal, ""),
        ("/etcdserverpb.KV/Compact", b"\x08\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff\xff", Code::Internal, ""),
        ("/etcdserverpb.KV/Txn", b"\x0b\x0b\x0b", Code::Internal, ""),
    ] {
        let status = send(&channel, path, body).await.expect_err(path);
        assert_eq!(status.code(), code, "{path} {body:?}: {status}");
        if text.is_empty() {
            let why = status.message().strip_prefix("grpc: error unmarshalling request: ");
            assert!(why.is_some(), "{path} {body:?}: {status}");
        } else {
            assert_eq!(status.message(), text, "{path} {body:?}");
        }
    }
    // A put within more and more transactions.
    let mut nested = b"\x12\x05\x12\x03\x0a\x01k".to_vec();
    for levels in 1..=60 {
        let op = [&[0x22], &varint(nested.len())[..], &nested].concat();
        nested = [&[0x12], &varint(op.len())[..], &op].concat();
        let request = TxnRequest::decode(&nested[..]).map(command::Request::Txn);
        let command = request.map(|request| Command { request: Some(request), ..Command::default() });
        let fits_log = command.and_then(|command| Command::decode(&command.encode_to_vec()[..])).is_ok();
        let code = send(&channel, "/etcdserverpb.KV/Txn", &nested).await.err().map(|status| status.code());
        assert_eq!(code, (!fits_log).then_some(Code::InvalidArgument), "{levels} levels");
    }
    let status = send(&channel, "/etcdserverpb.KV/Txn", &b"\x0a\0".repeat(500_001)).await.expect_err("items");
    assert_eq!(status.message(), "the request has over 500000 items: split it");
    send(&channel, "/etcdserverpb.Maintenance/Status", b"").await.expect("the connection goes on");
}

fn varint(value: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    prost::encoding::encode_varint(value as u64, &mut bytes);
    bytes
}

#[tokio::test]
async fn messages_beyond_the_limit_are_refused_unread() {
    let server = Server::start().await;
    let mut kv = KvClient::new(server.channel().await);
    let mut put = async |bytes: usize| {
        let value = vec![b'x'; bytes].into();
        kv.put(PutRequest { key: "k".into(), value, ..PutRequest::default() }).await
    };
    let status = put(1_572_864).await.expect_err("more than may be proposed");
    assert_eq!(status.code(), Code::InvalidArgument);
    assert_eq!(status.message(), "etcdserver: request is too large");
    let status = put(2_697_180).await.expect_err("more than is read");
    assert_eq!(status.code(), Code::ResourceExhausted);
    assert_eq!(status.message(), "grpc: received message larger than max (2697188 vs. 2097152)");
    put(10).await.expect("the connection goes on");
}

#[tokio::test]
async fn requests_that_require_a_leader_fail_without_one() {
    let server = Server::start().await;
    let mut kv = KvClient::new(server.channel().await);
    let request = || {
        let read = RangeRequest { key: "k".into(), serializable: true, ..RangeRequest::default() };
        let mut request = Request::new(read);
        request.metadata_mut().insert("hasleader", "true".parse().expect("ASCII"));
        request
    };
    let _: RangeResponse = kv.range(request()).await.expect("there is one").into_inner();
    server.fake.set_leaderless(true);
    let status = kv.range(request()).await.expect_err("there is none");
    assert_eq!((status.code(), status.message()), (Code::Unavailable, "etcdserver: no leader"));
}

#[tokio::test]
async fn a_server_that_stops_closes_its_connections() {
    let server = Server::start().await;
    let address = server.address;
    let mut kv = KvClient::new(server.channel().await);
    let put = PutRequest { key: "k".into(), ..PutRequest::default() };
    kv.put(put.clone()).await.expect("a put");
    let mut idle = server.connect().await;
    let stopped = server.stop();
    tokio::time::timeout(Duration::from_secs(10), stopped).await.expect("it stops").expect("in good order");
    let mut rest = Vec::new();
    // Either side may close first; no connection must stay open.
    let _ = idle.read_to_end(&mut rest).await;
    kv.put(put).await.expect_err("nobody is there");
    tokio::net::TcpStream::connect(address).await.expect_err("nobody listens");
}

#[tokio::test]
async fn malformed_connections_do_not_affect_others() {
    let server = Server::start().await;
    let mut kv = KvClient::new(server.channel().await);
    for bytes in [
        &b"\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0"[..],
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\xff\xff\xff\xff\xff\xff\xff\xff\xff",
        b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x04\x01\x04\0\0\0\x01\xff\xff\xff\xff",
        b"GET \xff\xfe HTTP/1.1\r\n\r\n",
        b"POST /v3/kv/put HTTP/1.1\r\ncontent-length: 99999999999999999999\r\n\r\n",
    ] {
        let mut socket = server.connect().await;
        socket.write_all(bytes).await.expect("the server reads");
        socket.shutdown().await.expect("the end");
        // The server either responds or closes the connection.
        let _ = tokio::time::timeout(Duration::from_secs(10), socket.read_to_end(&mut Vec::new()))
            .await
            .expect("the server does not wait for more");
        kv.put(PutRequest { key: "k".into(), ..PutRequest::default() }).await.expect("others are served");
    }
}

/// Reads frames up to the next PING, and returns its payload; `None` if the connection ends first.
async fn next_ping(socket: &mut tokio::net::TcpStream) -> Option<Vec<u8>> {
    const PING: u8 = 6;
    loop {
        let mut head = [0; 9];
        socket.read_exact(&mut head).await.ok()?;
        let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
        socket.read_exact(&mut payload).await.ok()?;
        if head[3] == PING {
            return Some(payload);
        }
    }
}

#[tokio::test]
async fn silent_client_keeps_its_connection_only_while_it_answers_pings() {
    let keep_alive_interval = Duration::from_secs(4);
    let keep_alive_timeout = Duration::from_secs(3);
    let connections = ConnectionLimits { keep_alive_interval, keep_alive_timeout, streams_max: 1 };
    let server = Server::with(Limits { connections, ..Limits::default() }).await;
    let mut socket = server.connect().await;
    // The preface, and empty SETTINGS.
    socket
        .write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0")
        .await
        .expect("the server reads");
    let payload = next_ping(&mut socket).await.expect("a first ping");
    let answered = Instant::now();
    socket.write_all(&[&b"\0\0\x08\x06\x01\0\0\0\0"[..], &payload].concat()).await.expect("the server reads");
    next_ping(&mut socket).await.expect("a second ping");
    assert!(answered.elapsed() >= keep_alive_interval);
    assert_eq!(next_ping(&mut socket).await, None);
}
