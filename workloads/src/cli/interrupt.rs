//! Ctrl-C for the long commands that have nothing to undo.

use cluster::task::WaitFor;
use parking_lot::Mutex;
use run::failure::UNKNOWN;
use run::runner::Stop;
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

/// How far the command has got.
static REACHED: Mutex<String> = Mutex::new(String::new());

/// From now on, Ctrl-C sets the returned flag and calls `notice`, instead of ending this process.
pub(super) fn catch(notice: impl Fn(u32) + Send + 'static) -> io::Result<Stop> {
    let stop = Stop::default();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    runtime.wait_for(async { stop.on_signals(notice) })?;
    thread::Builder::new()
        .name("signals".into())
        .spawn(move || runtime.wait_for(std::future::pending::<()>()))?;
    Ok(stop)
}

/// From now on, Ctrl-C sets the returned flag, which stops workers.
pub(super) fn flag() -> io::Result<Arc<AtomicBool>> {
    let flag = Arc::new(AtomicBool::new(false));
    let set = Arc::clone(&flag);
    catch(move |_| {
        set.store(true, Ordering::Relaxed);
        let _ = writeln!(secrets::stderr(), "\nassay: interrupted; stopping the workers");
    })?;
    Ok(flag)
}

/// From now on, Ctrl-C ends this process with the last text of [`reached`], and the status `unknown`.
pub(super) fn tell_how_far() -> io::Result<()> {
    reached("nothing was decided");
    catch(|_| {
        report::StatusLine::clear();
        let _ = writeln!(secrets::stderr(), "assay: interrupted; {}", REACHED.lock());
        std::process::exit(UNKNOWN.into());
    })
    .map(drop)
}

pub(super) fn reached(text: impl Into<String>) {
    *REACHED.lock() = text.into();
}
