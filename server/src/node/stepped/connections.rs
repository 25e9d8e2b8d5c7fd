//! The ways into a stepped node: connections of peers and of clients, and its pages.

use super::Stepped;
use super::line::Line;
use crate::client_port::web_access::Route;
use crate::client_port::{App, front};
use crate::disk::Files;
use crate::net::handshake::{self, Call, HandshakeError, Purpose};
use crate::net::{Party, introduce};
use crate::node::Node;
use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use http::Request;
use http_body_util::{BodyExt as _, Empty};
use std::sync::Arc;
use tokio::io::DuplexStream;
use tokio::sync::{oneshot, watch};

// These two are not generic, so that the simulator does not compile the whole API again.
fn serve(socket: DuplexStream, app: Arc<App<Node>>, stopping: watch::Receiver<()>) -> BoxFuture<'static, ()> {
    let client = front::Client { address: "simulated".into(), route: Route::Network, slot: None };
    Box::pin(front::serve(Box::new(socket), client, None, app, stopping))
}

fn page(app: Arc<App<Node>>, path: &str) -> BoxFuture<'static, (u16, Bytes)> {
    let request = Request::get(path).body(Empty::<Bytes>::new()).expect("it is a path");
    Box::pin(async move {
        let (head, body) = app.handle(request).await.into_parts();
        (head.status.as_u16(), body.collect().await.expect("a page is whole").to_bytes())
    })
}

impl<F: Files> Stepped<F> {
    /// Serves the connection of a client.
    pub fn accept(&self, socket: DuplexStream) {
        self.spawn(serve(socket, self.app.clone(), self.stopping.subscribe()));
    }

    /// Requests a page; the answer is its status and its text. Metrics differ from machine to machine, so the time that
    /// they took on a connection would differ too.
    pub fn get(&self, path: &str) -> oneshot::Receiver<(u16, Bytes)> {
        let (sender, answer) = oneshot::channel();
        self.spawn(page(self.app.clone(), path).map(|page| drop(sender.send(page))));
        answer
    }

    /// Makes the handshake of a connection for messages to a peer. Returns whether both sides agree.
    ///
    /// # Panics
    /// If they cannot understand each other.
    pub fn connect(&self, called: &Stepped<F>) -> bool {
        let own = self.party();
        let other = called.party();
        let mut accepted = None;
        let mut line = Line::new(|end| {
            called.with_receiver(|receiver| match (accepted.take(), receiver.introduction()) {
                (
                    Some(Call { caller: Some(caller), purpose: Purpose::Messages, introduces: true }),
                    Some(own),
                ) => {
                    drop(introduce::answer(end, caller, own, receiver));
                }
                (_, own) => {
                    accepted =
                        handshake::answer(end, other, own.is_some(), |id| receiver.is_removed(id)).ok();
                }
            });
        });
        let is_removed = called.with_receiver(|receiver| receiver.is_removed(own.node));
        self.with_receiver(|receiver| {
            let outcome = introduce::call(&mut line, own, other.node, Purpose::Messages, receiver);
            let is_told = matches!(outcome, Err(HandshakeError::Removed));
            assert_eq!(is_told, is_removed, "whether {} learns that it was removed", own.node);
            match &outcome {
                Ok(()) => receiver.reachable(other.node),
                Err(HandshakeError::Removed) => receiver.removed(other.node),
                Err(HandshakeError::Replaced { member }) if *member == own.node => {
                    receiver.replaced(other.node)
                }
                // One side cannot record the other on its disk.
                Err(HandshakeError::Replaced { .. } | HandshakeError::Io(_)) => {}
                Err(error) => panic!("{} cannot connect to {}: {error}", own.node, other.node),
            }
            outcome.is_ok()
        })
    }

    fn party(&self) -> Party {
        Party { cluster: self.shared.options.cluster_id, node: self.shared.options.id }
    }
}
