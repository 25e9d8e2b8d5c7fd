//! Health checks for the probes `/health`, `/livez` and `/readyz`.
//!
//! A check uses the same path as a client's read, so a member that passes can serve reads.

use crate::api::{Api, Caller};
use crate::backend::Backend;
use crate::error::ApiError;
use crate::proto::etcdserverpb::{AlarmType, RangeRequest};
use bytes::Bytes;

/// A single health check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Check {
    /// A read from this member's local state.
    SerializableRead,
    /// A read confirmed by a quorum.
    LinearizableRead,
    /// Whether this member is a voter.
    NonLearner,
    /// Whether no member was found to have different data.
    DataCorruption,
}

/// The checks of `/livez`. A failure is a reason to restart the server.
pub(crate) const LIVE: &[Check] = &[Check::SerializableRead];
/// The checks of `/readyz`. A failure is a reason to send clients to another member.
pub(crate) const READY: &[Check] =
    &[Check::DataCorruption, Check::SerializableRead, Check::LinearizableRead, Check::NonLearner];

impl Check {
    /// The name in paths and reports.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Check::SerializableRead => "serializable_read",
            Check::LinearizableRead => "linearizable_read",
            Check::NonLearner => "non_learner",
            Check::DataCorruption => "data_corruption",
        }
    }

    /// Runs the check.
    ///
    /// # Errors
    /// The error of the read, or the reason why the check failed.
    pub(crate) async fn run<B: Backend>(self, api: &Api<B>) -> Result<(), String> {
        let failed = |error: ApiError| crate::error::text(error).to_string();
        match self {
            Check::SerializableRead => read(api, true).await.map_err(failed),
            Check::LinearizableRead => read(api, false).await.map_err(failed),
            Check::NonLearner if api.backend().status().is_learner => Err("the member is a learner".into()),
            Check::NonLearner => Ok(()),
            Check::DataCorruption if api.backend().state().alarms().has(AlarmType::Corrupt) => {
                Err("alarm activated: CORRUPT".into())
            }
            Check::DataCorruption => Ok(()),
        }
    }
}

async fn read<B: Backend>(api: &Api<B>, serializable: bool) -> Result<(), ApiError> {
    let key = Bytes::from_static(b"\0");
    let range = RangeRequest { key, serializable, keys_only: true, ..RangeRequest::default() };
    Caller::Server.calls(api.range(range)).await.map(drop)
}

/// The result of `/health`: whether this member can serve clients. Active alarms count as failures, except for
/// `excluded` kinds. Unless `serializable` is set, the member must know a leader and have its read confirmed.
///
/// # Errors
/// The reason, with etcd's text.
pub(crate) async fn health<B: Backend>(
    api: &Api<B>,
    serializable: bool,
    excluded: impl Fn(&str) -> bool,
) -> Result<(), String> {
    let alarms = api.backend().state().alarms().list(AlarmType::None);
    let mut kinds = alarms.iter().map(|alarm| alarm.alarm().as_str_name());
    if let Some(kind) = kinds.find(|kind| !excluded(kind)) {
        return Err(format!("ALARM {kind}"));
    }
    if !serializable && api.backend().status().leader.is_none() {
        return Err("RAFT NO LEADER".into());
    }
    read(api, serializable).await.map_err(|error| format!("RANGE ERROR:{}", crate::error::text(error)))
}
