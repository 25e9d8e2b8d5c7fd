//! The agent: does what the harness asks on its input, and leaves nothing behind when that ends or falls silent.

mod account;
mod chain;
mod firewall;
mod folder;
mod freezer;
mod home;
mod keeper;
mod node;
mod presence;
mod probes;
mod requests;
mod sweep;

use super::protocol::{GREETING, SILENCE_LIMIT, VERSION};
use super::stream::{self, CONNECTION_WINDOW, STREAM_WINDOW, Stream};
pub(super) use account::DEFAULT_USER;
use cluster::ClusterError;
use cluster::task::{WaitFor, erased};
pub use folder::Folder;
pub use keeper::wait_for_agent;
use requests::Service;
use std::fs::File;
use std::io::{self, Read, Write};
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::Arc;
use std::thread;
pub(crate) use sweep::sweep_here;
use tokio::signal::unix::{SignalKind, signal};
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout, timeout_at};

/// Runs as the agent on standard input and output.
///
/// # Errors
/// If it cannot start, or something remains at its end.
pub fn serve() -> Result<(), ClusterError> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.map_err(ClusterError::io("starting the agent"))?;
    let _name = presence::hold(&presence::name()).map_err(ClusterError::io("naming the agent"))?;
    let _sudo = presence::die_if_stopped().map_err(ClusterError::io("starting a thread"))?;
    let outcome = runtime.wait_for(async {
        let service = Arc::new(Service::default());
        tokio::spawn(erased(Arc::clone(&service).keep_fence()));
        let served = converse(&service).await.map_err(ClusterError::io("talking to the harness"));
        service.end().await.and(served)
    });
    // Work on a disk that hangs must not keep the agent alive.
    runtime.shutdown_background();
    outcome
}

/// Serves requests until the harness asks for the end, is gone or is silent, or until a signal comes.
async fn converse(service: &Arc<Service>) -> io::Result<()> {
    let [hangup, interrupt, terminate] =
        [SignalKind::hangup(), SignalKind::interrupt(), SignalKind::terminate()].map(signal);
    let mut hangup = hangup?;
    let mut interrupt = interrupt?;
    let mut terminate = terminate?;
    let handshake = h2::server::Builder::new()
        .initial_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_pending_accept_reset_streams(usize::MAX)
        .max_local_error_reset_streams(None)
        .handshake(greet()?);
    let mut connection = timeout(SILENCE_LIMIT, handshake).await?.map_err(io::Error::other)?;
    let mut requests: JoinSet<Option<Stream>> = JoinSet::new();
    let mut heard = Instant::now();
    let asker = loop {
        tokio::select! {
            next = timeout_at(heard + SILENCE_LIMIT, connection.accept()) => {
                heard = Instant::now();
                let Ok(Some(Ok((request, mut respond)))) = next else { break None };
                if let Ok(send) = respond.send_response(hyper::Response::new(()), false) {
                    requests.spawn(erased(Arc::clone(service).answer(stream::open(send, async { Ok(request.into_body()) }))));
                }
            }
            Some(done) = requests.join_next() => if let Ok(Some(asker)) = done { break Some(asker) },
            _ = hangup.recv() => break None,
            _ = interrupt.recv() => break None,
            _ = terminate.recv() => break None,
        }
    };
    // This kills the scripts that still run.
    requests.abort_all();
    if let Some(mut asker) = asker {
        let reply = async {
            stream::write(&mut asker, &service.end().await.map_err(|error| error.to_string())).await?;
            // The harness closes the request's stream when it has read the reply.
            timeout(SILENCE_LIMIT, tokio::io::copy(&mut asker, &mut tokio::io::sink())).await?
        };
        tokio::select! {
            _ = reply => {}
            () = async { while let Some(Ok(_)) = connection.accept().await {} } => {}
        }
    }
    Ok(())
}

/// Prints the greeting, and returns standard input and output as a socket. They may be of any kind, and stay blocking.
fn greet() -> io::Result<tokio::net::UnixStream> {
    let input = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    let mut output = File::from(io::stdout().as_fd().try_clone_to_owned()?);
    output.write_all(format!("{GREETING} {VERSION}\n").as_bytes())?;
    let (near, far) = UnixStream::pair()?;
    let other = far.try_clone()?;
    thread::Builder::new().spawn(move || copy(input, &far, &far))?;
    thread::Builder::new().spawn(move || copy(&other, output, &other))?;
    near.set_nonblocking(true)?;
    tokio::net::UnixStream::from_std(near)
}

/// Copies until an end or an error, and then closes `socket`. `io::copy` would splice, which locks a pipe while it waits.
fn copy(mut from: impl Read, mut to: impl Write, socket: &UnixStream) -> io::Result<()> {
    let mut buffer = vec![0; 64 << 10];
    while let Ok(read @ 1..) = from.read(&mut buffer)
        && to.write_all(&buffer[..read]).is_ok()
    {}
    socket.shutdown(Shutdown::Both)
}
