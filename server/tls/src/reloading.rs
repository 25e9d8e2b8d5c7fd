//! A value that is created from files, and created again when one of them has changed.

use super::TlsError;
use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::SystemTime;
use std::{fmt, fs};

/// Creates the value.
type Load<T> = Box<dyn Fn() -> Result<T, TlsError> + Send + Sync>;

/// The value created last, with its files.
pub(super) struct Reloading<T> {
    files: Vec<PathBuf>,
    load: Load<T>,
    loaded: Mutex<Loaded<T>>,
}

struct Loaded<T> {
    mtimes: Vec<Option<SystemTime>>,
    value: Arc<T>,
}

impl<T> fmt::Debug for Reloading<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Watched").field("files", &self.files).finish_non_exhaustive()
    }
}

impl<T> Reloading<T> {
    pub(super) fn new(
        files: Vec<PathBuf>,
        load: impl Fn() -> Result<T, TlsError> + Send + Sync + 'static,
    ) -> Result<Reloading<T>, TlsError> {
        // The times are read first, so that a change while the files are read is noticed the next time.
        let mtimes = mtimes(&files);
        let value = Arc::new(load()?);
        Ok(Reloading { files, load: Box::new(load), loaded: Mutex::new(Loaded { mtimes, value }) })
    }

    /// Returns the value for the current files. If they are invalid, returns the previous value.
    pub(super) fn get(&self) -> Arc<T> {
        let mut loaded = self.loaded.lock();
        let mtimes = mtimes(&self.files);
        if mtimes != loaded.mtimes {
            match (self.load)() {
                Ok(value) => {
                    tracing::info!(files = ?self.files, "read the certificates again");
                    loaded.value = Arc::new(value);
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot read the certificates again; the old ones are used")
                }
            }
            loaded.mtimes = mtimes;
        }
        loaded.value.clone()
    }
}

fn mtimes(files: &[PathBuf]) -> Vec<Option<SystemTime>> {
    files.iter().map(|path| fs::metadata(path).and_then(|file| file.modified()).ok()).collect()
}
