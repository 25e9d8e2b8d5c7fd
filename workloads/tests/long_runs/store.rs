//! Runs our own server within the test's process.

use load::Endpoint;
use server::api::{self, Limits};
use server::backend::Backend;
use server::fake::Fake;
use server::metrics::Metrics;
use server::proto::etcdserverpb::auth_client::AuthClient;
use server::proto::etcdserverpb::{AuthEnableRequest, AuthUserAddRequest, AuthUserGrantRoleRequest};
use server::tls::{Accept, Own, Tls};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

/// A server on a free port. It stops when this is dropped.
pub(crate) struct Store {
    pub runtime: Runtime,
    pub address: SocketAddr,
    pub fake: Fake,
}

pub(crate) fn store_with(tls: Option<Arc<Tls>>) -> Store {
    start(tls, Limits::default())
}

pub(crate) fn store_with_quota(bytes: u64) -> Store {
    start(None, Limits { quota_bytes: Some(bytes), ..Limits::default() })
}

fn start(tls: Option<Arc<Tls>>, limits: Limits) -> Store {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
    let (address, fake) = (listener.local_addr().unwrap(), Fake::new());
    let limits = Limits { bcrypt_cost: 4, ..limits };
    let app = api::app(fake.clone(), limits, Arc::new(Metrics::default()));
    runtime.spawn(api::serve_with(listener, app, tls, std::future::pending()));
    Store { runtime, address, fake }
}

pub(crate) fn store() -> Store {
    store_with(None)
}

impl Store {
    pub(crate) fn endpoint(&self) -> Endpoint {
        Endpoint::parse(&self.address.to_string()).unwrap()
    }

    pub(crate) fn revision(&self) -> i64 {
        self.fake.state().kv().revision()
    }

    /// Enables authentication, with only a root user with this password.
    pub(crate) fn require_root(&self, password: &str) {
        let url = format!("http://{}", self.address);
        self.runtime.block_on(async {
            let mut auth = AuthClient::connect(url).await.unwrap();
            let user =
                AuthUserAddRequest { name: "root".into(), password: password.into(), ..Default::default() };
            auth.user_add(user).await.unwrap();
            let grant = AuthUserGrantRoleRequest { user: "root".into(), role: "root".into() };
            auth.user_grant_role(grant).await.unwrap();
            auth.auth_enable(AuthEnableRequest {}).await.unwrap();
        });
    }
}

/// Writes a self-signed certificate for this machine, and its key.
pub(crate) fn own_certificate(dir: &Path) -> (PathBuf, PathBuf) {
    let names = vec!["127.0.0.1".to_owned(), "localhost".to_owned()];
    let made = rcgen::generate_simple_self_signed(names).unwrap();
    let (cert, key) = (dir.join("cert.pem"), dir.join("key.pem"));
    std::fs::write(&cert, made.cert.pem()).unwrap();
    std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
    (cert, key)
}

pub(crate) fn tls(cert: &Path, key: &Path) -> Tls {
    Tls::open(Accept::anybody(Own { cert: cert.into(), key: key.into() }), false).unwrap()
}
