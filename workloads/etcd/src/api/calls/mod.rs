//! One sequence of calls to all services, which [`checker::calls`] judges.
//!
//! The clients take turns, so the sequence moves from member to member, and no two calls overlap. It is divided into
//! episodes, each on names of its own. An episode ends early after a few writes of unknown outcome, because each of them
//! multiplies the states that the check must follow.

mod draw;
mod episode;
mod knowledge;
mod messages;
mod sequence;
mod stream;

use crate::driver::{Client, DriverError};
use crate::{Completion, Scope, Space};
use checker::history::event::OpError;
use proto::etcdserverpb::RangeRequest;
use sequence::Sequence;
use serde_json::json;
use std::time::Duration;
use tokio::sync::Mutex;

/// Interval at which a client tries to get the turn. Simulated clients cannot wake each other.
const POLL: Duration = Duration::from_millis(20);
/// Time after which a client stops waiting for the turn.
const WAIT_MAX: Duration = Duration::from_millis(300);

pub(super) struct Calls {
    /// A key that is never written.
    absent: String,
    sequence: Mutex<Sequence>,
}

impl Calls {
    pub(super) fn new(space: Space, seed: u64, scope: Scope) -> Calls {
        Calls { absent: space.key("absent"), sequence: Mutex::new(Sequence::new(space, seed, scope)) }
    }

    /// Returns the turns since the last successful operation. A final turn succeeds only if all its calls are answered.
    pub(super) async fn take_turn(&self, client: &mut Client, is_final: bool) -> Completion {
        // A member without a quorum would keep all other clients waiting.
        match client.range(RangeRequest { key: self.absent.clone().into(), ..RangeRequest::default() }).await
        {
            Ok(_) | Err(DriverError::Denied { .. }) => {}
            Err(error) => return error.of_read(),
        }
        let (clock, until) = (client.clock(), client.clock().now() + WAIT_MAX);
        let mut sequence = loop {
            match self.sequence.try_lock() {
                Ok(sequence) => break sequence,
                Err(_) if clock.now() < until => clock.sleep(POLL).await,
                Err(_) if is_final => {
                    let text = "other clients had the turn".into();
                    return Completion::Fail(OpError { kind: "contention".into(), text });
                }
                // The member has served the read, so this is no outage.
                Err(_) => return Completion::Ok(json!([]), None),
            }
        };
        match sequence.take_turn(client, is_final).await {
            Ok(turns) => Completion::Ok(json!(turns), None),
            Err(error) if is_final => Completion::Info(error.op_error()),
            Err(error) => error.of_read(),
        }
    }
}
