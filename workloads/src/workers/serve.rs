//! `assay worker`: carries out orders until its input ends or falls silent.

use super::generate::{self, Job};
use super::protocol::{HEARTBEAT, Order, Report, SILENCE_MAX, greeting, send_line};
use super::{clock, command, files};
use load::End;
use remote::Folder;
use run::failure::Failure;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{self, Receiver, RecvTimeoutError, Sender};
use std::time::{Duration, Instant};
use std::{io, thread};

/// Time limit for the coordinator's greeting. A pod waits for it until all other pods run.
const GREETING_LIMIT: Duration = Duration::from_secs(600);

pub(crate) fn serve() -> Result<(), Failure> {
    let origin = Instant::now();
    // Reading has no timeout, and writing may block. So this thread, which must notice silence, does neither.
    let (line_tx, lines) = mpsc::channel();
    thread::Builder::new()
        .spawn(move || io::stdin().lines().map_while(Result::ok).try_for_each(|line| line_tx.send(line)))?;
    let first = lines.recv_timeout(GREETING_LIMIT).unwrap_or_default();
    // It may hold a client's private key.
    let folder = Folder::create(&std::env::temp_dir())
        .map_err(|error| Failure::Usage(format!("no folder for the worker: {error}; set TMPDIR")))?;
    send_line(&greeting());
    if first != greeting() {
        return Err(Failure::Usage(
            "`assay worker` takes orders only from `--on` of the same version".into(),
        ));
    }
    thread::Builder::new().spawn(|| {
        loop {
            thread::sleep(HEARTBEAT);
            send_line("");
        }
    })?;
    let (stop, (order_tx, orders), (ended_tx, ended)) =
        (Arc::new(AtomicBool::new(false)), mpsc::channel(), mpsc::channel::<()>());
    let end = End::at(Duration::MAX);
    let (path, stops, ends) = (folder.path().to_owned(), Arc::clone(&stop), end.clone());
    thread::Builder::new().spawn(move || {
        let _dropped_at_the_end = ended_tx;
        work(&orders, &path, origin, &stops, &ends);
    })?;
    let outcome = listen(&lines, order_tx, &ended, &stop, &end);
    stop.store(true, Relaxed);
    let _ = ended.recv_timeout(command::GRACE + HEARTBEAT);
    outcome
}

/// Passes on orders until the input ends.
fn listen(
    lines: &Receiver<String>,
    orders: Sender<Order>,
    ended: &Receiver<()>,
    stop: &AtomicBool,
    end: &End,
) -> Result<(), Failure> {
    let fail = |text: String| Err(Failure::Unknown(text));
    while ended.try_recv() == Err(mpsc::TryRecvError::Empty) {
        let line = match lines.recv_timeout(SILENCE_MAX) {
            Ok(line) if line.is_empty() => continue,
            Ok(line) => line,
            Err(RecvTimeoutError::Disconnected) => return Ok(()),
            Err(RecvTimeoutError::Timeout) => {
                return fail(format!("the coordinator was silent for {} s", SILENCE_MAX.as_secs()));
            }
        };
        match serde_json::from_str(&line) {
            Ok(Order::Stop) => stop.store(true, Relaxed),
            Ok(Order::End { after }) => end.set(after),
            Ok(order) => drop(orders.send(order)),
            Err(error) => {
                return fail(format!("an order is unreadable: {error}; use the same build on all hosts"));
            }
        }
    }
    fail("the worker has crashed".into())
}

fn work(orders: &Receiver<Order>, folder: &Path, origin: Instant, stop: &AtomicBool, end: &End) {
    let mut job: Option<Job> = None;
    while let Ok(order) = orders.recv() {
        let report = match (order, &mut job) {
            (Order::Clock, _) => Ok(Report::Clock { now_ns: clock::ns(origin.elapsed()) }),
            (Order::Assign(assignment), job) => Job::new(*assignment, folder, origin, stop).map(|new| {
                *job = Some(new);
                Report::Done
            }),
            (Order::Arm, Some(job)) => job.generate(orders, stop, end),
            (Order::ReadFinal, Some(job)) => job.read_final(stop),
            (Order::RemoveKeys { store, prefix }, _) => generate::remove_keys(&store, &prefix, folder),
            (Order::Run { subcommand, out, words }, _) => {
                command::run(&subcommand, folder, &out, &words, stop)
            }
            (Order::Put { path, data }, _) => {
                files::receive(folder, &path, &data).map(|()| Report::Done).map_err(Failure::from)
            }
            (Order::Fetch(paths), _) => files::send(folder, &paths),
            (
                order @ (Order::Arm
                | Order::ReadFinal
                | Order::Start { .. }
                | Order::End { .. }
                | Order::Stop),
                _,
            ) => Err(Failure::Unknown(format!("the order {order:?} came out of turn"))),
        };
        report.unwrap_or_else(Report::Failed).send();
    }
}
