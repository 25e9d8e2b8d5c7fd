//! The routes of the web server, and its access control.

use super::compare::compare;
use super::files;
use super::index::{Filter, index};
use super::scan::RunFolders;
use axum::Router;
use axum::extract::{Path, Query, Request, State};
use axum::http::{StatusCode, header};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use maud::html;
use report::document;
use serde::Deserialize;
use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path as FilePath;
use std::sync::Arc;
use tokio::net::TcpListener;

/// A bound server, ready to run.
pub(crate) struct Served {
    listener: TcpListener,
    /// The address on which it listens.
    pub(crate) address: SocketAddr,
    router: Router,
}

/// Prepares a server for the runs in the folder `store`, and binds it to `address`.
///
/// # Errors
/// A text for the user: the folder does not exist, or the address is unavailable.
pub(crate) async fn serve(store: &FilePath, address: SocketAddr) -> Result<Served, String> {
    let opened = RunFolders::open(store).map_err(|error| {
        let store = store.display();
        format!(
            "{store}: {error}; name the folder that holds runs, which `assay run` makes as ./assay-results"
        )
    })?;
    let listener = TcpListener::bind(address).await.map_err(|error| {
        format!("--listen {address}: {error}; choose another port, or 0 for any that is free")
    })?;
    let address = listener.local_addr().map_err(|error| error.to_string())?;
    let router = Router::new()
        .route("/", get(runs))
        .route("/api/runs", get(runs_json))
        .route("/compare", get(compare_two))
        // Browsers request it for files without an icon link, such as results.json.
        .route("/favicon.ico", get(|| async { StatusCode::NO_CONTENT }))
        .route("/files", get(|| async { Redirect::permanent("/files/") }))
        .route("/files/", get(root))
        .route("/files/{*path}", get(file))
        .route("/download/{*path}", get(download))
        .fallback(|| async { not_found("there is no such page") })
        .layer(from_fn_with_state(address.ip(), only_for_this_host))
        .with_state(Arc::new(opened));
    Ok(Served { listener, address, router })
}

impl Served {
    /// Serves requests until `stop` completes.
    ///
    /// # Errors
    /// When the listener fails.
    pub(crate) async fn run(self, stop: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        axum::serve(self.listener, self.router).with_graceful_shutdown(stop).await
    }
}

/// On a loopback address, accepts only requests for this host. A foreign page whose name was redirected here sends its
/// own host name (DNS rebinding).
async fn only_for_this_host(State(ip): State<IpAddr>, request: Request, next: Next) -> Response {
    let host = request.headers().get(header::HOST).and_then(|host| host.to_str().ok()).unwrap_or_default();
    if ip.is_loopback() && !is_this_host(host) {
        return files::page(
            StatusCode::FORBIDDEN,
            document("assay", &html! { p { "This store is for this machine only." } }),
        );
    }
    next.run(request).await
}

fn is_this_host(host: &str) -> bool {
    let name = match host.strip_prefix('[') {
        Some(rest) => rest.split(']').next().unwrap_or_default(),
        None => host.rsplit_once(':').map_or(host, |(name, _)| name),
    };
    name == "localhost" || name.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
}

async fn runs(State(store): State<Arc<RunFolders>>, Query(filter): Query<Filter>) -> Response {
    blocking(move || Ok(files::page(StatusCode::OK, index(&store.runs(), &filter)))).await
}

async fn runs_json(State(store): State<Arc<RunFolders>>) -> Response {
    blocking(move || {
        let runs = store.runs();
        let json = serde_json::to_string(&runs.iter().map(|run| &**run).collect::<Vec<_>>())?;
        Ok(([(header::CONTENT_TYPE, "application/json")], json).into_response())
    })
    .await
}

/// Folders of the runs to compare.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Two {
    a: String,
    b: String,
}

async fn compare_two(State(store): State<Arc<RunFolders>>, Query(two): Query<Two>) -> Response {
    if two.a.is_empty() || two.b.is_empty() {
        return not_found("choose a run as A and another as B, then compare");
    }
    blocking(move || {
        let (a, b) = (store.results(&two.a)?, store.results(&two.b)?);
        Ok(files::page(StatusCode::OK, compare((&two.a, &a), (&two.b, &b))))
    })
    .await
}

async fn root(State(store): State<Arc<RunFolders>>) -> Response {
    blocking(move || files::file(&store, "")).await
}

async fn file(State(store): State<Arc<RunFolders>>, Path(path): Path<String>) -> Response {
    blocking(move || files::file(&store, &path)).await
}

async fn download(State(store): State<Arc<RunFolders>>, Path(path): Path<String>) -> Response {
    blocking(move || files::archive(&store, &path)).await
}

/// Reads files on a thread that may block.
async fn blocking(work: impl FnOnce() -> io::Result<Response> + Send + 'static) -> Response {
    match tokio::task::spawn_blocking(work).await {
        Ok(Ok(response)) => response,
        Ok(Err(error)) => not_found(&error.to_string()),
        Err(error) => files::page(
            StatusCode::INTERNAL_SERVER_ERROR,
            document("assay", &html! { p { "This page could not be made: " (error) } }),
        ),
    }
}

fn not_found(why: &str) -> Response {
    let body = html! { p { a href="/" { "all runs" } } p { (why) } };
    files::page(StatusCode::NOT_FOUND, document("assay: not found", &body))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_this_host_is_this_host() {
        for host in ["localhost:8080", "127.0.0.1:8080", "127.0.0.1", "[::1]:8080"] {
            assert!(is_this_host(host), "{host}");
        }
        for host in ["evil.example:8080", "localhost.evil.example", "10.0.0.1:8080", ""] {
            assert!(!is_this_host(host), "{host}");
        }
    }
}
