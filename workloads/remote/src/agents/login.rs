//! Paces logins. An SSH server drops connections while too many are not yet authenticated, and a jump host sees all of them.
//! Source: `MaxStartups` in sshd_config(5).

use std::hash::{BuildHasher, RandomState};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::sleep;

/// The default limit is 10.
static AT_ONCE: Semaphore = Semaphore::const_new(8);
/// Words of `ssh` for a connection that the server has dropped. They differ between versions.
const DROPPED: [&str; 3] = ["_exchange_identification", "Connection closed by", "Connection reset by"];
const RETRIES_MAX: u32 = 7;
/// It doubles with each retry.
const FIRST_PAUSE: Duration = Duration::from_millis(100);

/// The turn of one login. Drop it when the command has started.
#[derive(Debug)]
pub struct Login {
    _turn: SemaphorePermit<'static>,
    retries: u32,
}

impl Login {
    pub async fn begin() -> Login {
        Login { _turn: AT_ONCE.acquire().await.expect("it is never closed"), retries: 0 }
    }

    /// Whether to try again after this output of `ssh`; it pauses first.
    pub async fn retries(&mut self, output: &str) -> bool {
        let retries = DROPPED.iter().any(|words| output.contains(words)) && self.retries < RETRIES_MAX;
        if retries {
            let jitter = 1.0 + f64::from(RandomState::new().hash_one(0) as u8) / 256.0;
            sleep(FIRST_PAUSE.mul_f64(jitter) * (1 << self.retries)).await;
            self.retries += 1;
        }
        retries
    }
}
