//! A fake etcd. It answers Status and Range requests, and sends data to its peers continuously, so that a blocked link
//! has traffic to drop. `n1` is always the leader. It stores no data, and has no consensus.

use proto::etcdserverpb::kv_server::{Kv, KvServer};
use proto::etcdserverpb::maintenance_server::{Maintenance, MaintenanceServer};
use proto::etcdserverpb::{
    AlarmRequest, AlarmResponse, CompactionRequest, CompactionResponse, DefragmentRequest,
    DefragmentResponse, DeleteRangeRequest, DeleteRangeResponse, DowngradeRequest, DowngradeResponse,
    HashKvRequest, HashKvResponse, HashRequest, HashResponse, MoveLeaderRequest, MoveLeaderResponse,
    PutRequest, PutResponse, RangeRequest, RangeResponse, ResponseHeader, SnapshotRequest, SnapshotResponse,
    StatusRequest, StatusResponse, TxnRequest, TxnResponse,
};
use std::env;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use tonic::{Request, Response, Status};

#[derive(Clone)]
struct Node {
    member_id: u64,
}

pub(crate) fn main() -> i32 {
    let flag = |name: &str| {
        let prefix = format!("--{name}=");
        env::args().find_map(|argument| argument.strip_prefix(&prefix).map(str::to_owned)).unwrap_or_default()
    };
    if env::args().any(|argument| argument == "--version") {
        println!("etcd Version: 0.0.1");
        return 0;
    }
    let name = flag("name");
    let node = Node { member_id: name[1..].parse().expect("nodes are called n1, n2, ...") };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
    runtime.block_on(async {
        let peers =
            TcpListener::bind(address(&flag("listen-peer-urls"))).await.expect("the peer port is free");
        tokio::spawn(listen(peers));
        for member in flag("initial-cluster").split(',') {
            match member.split_once('=') {
                Some((peer, url)) if peer != name => drop(tokio::spawn(chatter(address(url)))),
                _ => {}
            }
        }
        println!("{name} serves");
        tonic::transport::Server::builder()
            .add_service(KvServer::new(node.clone()))
            .add_service(MaintenanceServer::new(node))
            .serve(address(&flag("listen-client-urls")).parse().expect("an address"))
            .await
            .expect("the client port is free");
    });
    0
}

fn address(url: &str) -> String {
    url.trim_start_matches("http://").to_owned()
}

async fn listen(listener: TcpListener) {
    while let Ok((mut stream, _)) = listener.accept().await {
        tokio::spawn(async move {
            let mut chunk = [0; 64];
            while let Ok(1..) = stream.read(&mut chunk).await {
                if stream.write_all(b"pong").await.is_err() {
                    return;
                }
            }
        });
    }
}

/// Sends a few bytes continuously. Reconnects if the connection breaks.
async fn chatter(to: String) {
    loop {
        if let Ok(mut stream) = TcpStream::connect(&to).await {
            while stream.write_all(b"ping").await.is_ok() {
                sleep(Duration::from_millis(20)).await;
            }
        }
        sleep(Duration::from_millis(20)).await;
    }
}

type Reply<T> = Result<Response<T>, Status>;

fn not_here<T>() -> Reply<T> {
    Err(Status::unimplemented("a stand-in has no such call"))
}

#[tonic::async_trait]
impl Kv for Node {
    async fn range(&self, _: Request<RangeRequest>) -> Reply<RangeResponse> {
        Ok(Response::new(RangeResponse::default()))
    }
    async fn put(&self, _: Request<PutRequest>) -> Reply<PutResponse> {
        not_here()
    }
    async fn delete_range(&self, _: Request<DeleteRangeRequest>) -> Reply<DeleteRangeResponse> {
        not_here()
    }
    async fn txn(&self, _: Request<TxnRequest>) -> Reply<TxnResponse> {
        not_here()
    }
    async fn compact(&self, _: Request<CompactionRequest>) -> Reply<CompactionResponse> {
        not_here()
    }
}

#[tonic::async_trait]
impl Maintenance for Node {
    type SnapshotStream = tokio_stream::Empty<Result<SnapshotResponse, Status>>;

    async fn status(&self, _: Request<StatusRequest>) -> Reply<StatusResponse> {
        let header = ResponseHeader { member_id: self.member_id, raft_term: 1, ..Default::default() };
        let status = StatusResponse { header: Some(header), leader: 1, raft_term: 1, ..Default::default() };
        Ok(Response::new(status))
    }
    async fn alarm(&self, _: Request<AlarmRequest>) -> Reply<AlarmResponse> {
        not_here()
    }
    async fn defragment(&self, _: Request<DefragmentRequest>) -> Reply<DefragmentResponse> {
        not_here()
    }
    async fn hash(&self, _: Request<HashRequest>) -> Reply<HashResponse> {
        not_here()
    }
    async fn hash_kv(&self, _: Request<HashKvRequest>) -> Reply<HashKvResponse> {
        not_here()
    }
    async fn snapshot(&self, _: Request<SnapshotRequest>) -> Reply<Self::SnapshotStream> {
        not_here()
    }
    async fn move_leader(&self, _: Request<MoveLeaderRequest>) -> Reply<MoveLeaderResponse> {
        not_here()
    }
    async fn downgrade(&self, _: Request<DowngradeRequest>) -> Reply<DowngradeResponse> {
        not_here()
    }
}
