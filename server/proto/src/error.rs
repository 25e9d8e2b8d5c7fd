//! The errors of the API: etcd's errors with their gRPC codes and texts.
//!
//! The texts are part of the interface: clients tell errors apart by them, and decide by them whether a request may
//! have had an effect.

use tonic::{Code, Status};

/// An error that a client sees. Every error but the last group and [`ApiError::RESPONSE_DROPPED`] proves that the
/// request had no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum ApiError {
    /// The key is empty.
    EmptyKey,
    /// `ignore_value` or `ignore_lease` on a missing key, or an empty operation in a transaction.
    KeyNotFound,
    /// A value was given together with `ignore_value`.
    ValueProvided,
    /// A lease was given together with `ignore_lease`.
    LeaseProvided,
    /// More operations in a transaction than allowed.
    TooManyOps,
    /// A transaction writes one key twice.
    DuplicateKey,
    /// An unknown sort order or target.
    InvalidSortOption,
    /// The encoded request is larger than allowed.
    RequestTooLarge,
    /// The revision has been compacted.
    Compacted,
    /// The revision is larger than the newest.
    FutureRevision,
    /// The lease is unknown.
    LeaseNotFound,
    /// A lease of this id exists already.
    LeaseExists,
    /// The TTL is longer than a lease may live.
    LeaseTtlTooLarge,
    /// The member is unknown.
    MemberNotFound,
    /// The member exists already.
    MemberExists,
    /// Another member has this peer URL.
    PeerUrlExists,
    /// The URLs of a member are invalid.
    BadMemberUrls,
    /// Too few members have started for this change to be safe.
    NotEnoughStarted,
    /// Some members have not been connected long enough for this change to be safe.
    Unhealthy,
    /// Only a learner can be promoted.
    MemberNotLearner,
    /// The learner has not caught up.
    LearnerNotReady,
    /// The cluster has its maximum number of learners.
    TooManyLearners,
    /// Learners do not serve this request.
    NotForLearner,
    /// The call must go to the leader.
    NotLeader,
    /// The transferee is unknown, a learner, or already the leader.
    BadLeaderTransferee,
    /// The store has reached its quota.
    NoSpace,
    /// Members hold different data.
    Corrupt,
    /// The version to downgrade to cannot be read.
    DowngradeFormat,
    /// The version to downgrade to is not the minor release before this one.
    DowngradeTarget,
    /// A downgrade is already in progress.
    DowngradeInProgress,
    /// No downgrade is in progress.
    NoDowngrade,
    /// The user name is empty.
    UserEmpty,
    /// The role name is empty.
    RoleEmpty,
    /// Authentication needs a user `root`.
    NoRootUser,
    /// Authentication needs the user `root` to have the role `root`.
    NoRootRole,
    /// The user exists already.
    UserExists,
    /// The user is unknown.
    UserNotFound,
    /// The role exists already.
    RoleExists,
    /// The role is unknown.
    RoleNotFound,
    /// The role was not granted to the user.
    RoleNotGranted,
    /// The permission was not granted to the role.
    PermissionNotGranted,
    /// The permission is missing in the request.
    PermissionNotGiven,
    /// The user name or the password is wrong.
    AuthFailed,
    /// The caller lacks the permission.
    PermissionDenied,
    /// Authentication is disabled.
    AuthNotEnabled,
    /// The token is unknown or has expired.
    InvalidToken,
    /// The change would leave no user able to administer authentication.
    InvalidAuthManagement,
    /// Users or roles changed after the caller was checked.
    AuthOldRevision,
    /// The node's queue is full.
    TooManyRequests,
    /// There is no leader; nothing was proposed.
    NoLeader,
    /// This server does not support the request; the text says why.
    Unimplemented(&'static str),

    /// A backup could not be sent completely; the member's log says why.
    SnapshotFailed,
    /// The leader changed while the request was in flight: the outcome is unknown.
    LeaderChanged,
    /// The request timed out: the outcome is unknown.
    Timeout,
    /// The server is stopping; the outcome of an in-flight request is unknown.
    Stopped,
}

/// Errors that etcd lacks. They are constants, because a further variant would break the `match` of other crates.
impl ApiError {
    /// The response would exceed the size limit of responses. The request had no effect.
    pub const RESPONSE_TOO_LARGE: ApiError = ApiError::Unimplemented(
        "the response would be too large: read fewer keys in one request, set a limit, or use RangeStream",
    );
    /// The operations of a transaction would visit too many keys. It had no effect.
    pub const TXN_TOO_COSTLY: ApiError =
        ApiError::Unimplemented("the transaction would visit too many keys: split it, or narrow its ranges");
    /// A transaction is nested deeper than its command in the log could be decoded. It had no effect.
    pub const TXN_TOO_DEEP: ApiError =
        ApiError::Unimplemented("the transaction has more than 48 levels of nested ones: flatten it");
    /// The request was carried out completely, but its response does not fit into the member's memory.
    pub const RESPONSE_DROPPED: ApiError = ApiError::Unimplemented(
        "the request was carried out, but the member has no memory for its response: read the result again",
    );
}

/// The gRPC code of an error. Source: the error table of etcd's `rpctypes`.
pub fn code(error: ApiError) -> Code {
    match error {
        ApiError::EmptyKey
        | ApiError::KeyNotFound
        | ApiError::ValueProvided
        | ApiError::LeaseProvided
        | ApiError::TooManyOps
        | ApiError::DuplicateKey
        | ApiError::InvalidSortOption
        | ApiError::RequestTooLarge
        | ApiError::BadMemberUrls
        | ApiError::DowngradeFormat
        | ApiError::DowngradeTarget
        | ApiError::UserEmpty
        | ApiError::RoleEmpty
        | ApiError::PermissionNotGiven
        | ApiError::AuthFailed
        | ApiError::InvalidAuthManagement
        | ApiError::TXN_TOO_DEEP
        | ApiError::AuthOldRevision => Code::InvalidArgument,
        ApiError::Compacted | ApiError::FutureRevision | ApiError::LeaseTtlTooLarge => Code::OutOfRange,
        ApiError::LeaseNotFound | ApiError::MemberNotFound => Code::NotFound,
        ApiError::LeaseExists
        | ApiError::NotLeader
        | ApiError::BadLeaderTransferee
        | ApiError::MemberExists
        | ApiError::PeerUrlExists
        | ApiError::NotEnoughStarted
        | ApiError::MemberNotLearner
        | ApiError::LearnerNotReady
        | ApiError::TooManyLearners
        | ApiError::DowngradeInProgress
        | ApiError::NoDowngrade
        | ApiError::NoRootUser
        | ApiError::NoRootRole
        | ApiError::UserExists
        | ApiError::UserNotFound
        | ApiError::RoleExists
        | ApiError::RoleNotFound
        | ApiError::RoleNotGranted
        | ApiError::PermissionNotGranted
        | ApiError::AuthNotEnabled => Code::FailedPrecondition,
        ApiError::TooManyRequests
        | ApiError::NoSpace
        | ApiError::RESPONSE_TOO_LARGE
        | ApiError::TXN_TOO_COSTLY
        | ApiError::RESPONSE_DROPPED => Code::ResourceExhausted,
        ApiError::PermissionDenied => Code::PermissionDenied,
        ApiError::InvalidToken => Code::Unauthenticated,
        ApiError::Corrupt => Code::DataLoss,
        ApiError::SnapshotFailed => Code::Internal,
        ApiError::NoLeader
        | ApiError::LeaderChanged
        | ApiError::Timeout
        | ApiError::Stopped
        | ApiError::Unhealthy
        | ApiError::NotForLearner => Code::Unavailable,
        ApiError::Unimplemented(_) => Code::Unimplemented,
    }
}

/// The text of an error, identical to etcd's.
pub fn text(error: ApiError) -> &'static str {
    match error {
        ApiError::EmptyKey => "etcdserver: key is not provided",
        ApiError::KeyNotFound => "etcdserver: key not found",
        ApiError::ValueProvided => "etcdserver: value is provided",
        ApiError::LeaseProvided => "etcdserver: lease is provided",
        ApiError::TooManyOps => "etcdserver: too many operations in txn request",
        ApiError::DuplicateKey => "etcdserver: duplicate key given in txn request",
        ApiError::InvalidSortOption => "etcdserver: invalid sort option",
        ApiError::RequestTooLarge => "etcdserver: request is too large",
        ApiError::Compacted => "etcdserver: mvcc: required revision has been compacted",
        ApiError::FutureRevision => "etcdserver: mvcc: required revision is a future revision",
        ApiError::LeaseNotFound => "etcdserver: requested lease not found",
        ApiError::LeaseExists => "etcdserver: lease already exists",
        ApiError::LeaseTtlTooLarge => "etcdserver: too large lease TTL",
        ApiError::MemberNotFound => "etcdserver: member not found",
        ApiError::MemberExists => "etcdserver: member ID already exist",
        ApiError::PeerUrlExists => "etcdserver: Peer URLs already exists",
        ApiError::BadMemberUrls => "etcdserver: given member URLs are invalid",
        ApiError::NotEnoughStarted => "etcdserver: re-configuration failed due to not enough started members",
        ApiError::Unhealthy => "etcdserver: unhealthy cluster",
        ApiError::MemberNotLearner => "etcdserver: can only promote a learner member",
        ApiError::LearnerNotReady => {
            "etcdserver: can only promote a learner member which is in sync with leader"
        }
        ApiError::TooManyLearners => "etcdserver: too many learner members in cluster",
        ApiError::NotForLearner => "etcdserver: rpc not supported for learner",
        ApiError::NoSpace => "etcdserver: mvcc: database space exceeded",
        ApiError::Corrupt => "etcdserver: corrupt cluster",
        ApiError::DowngradeFormat => "etcdserver: wrong downgrade target version format",
        ApiError::DowngradeTarget => "etcdserver: invalid downgrade target version",
        ApiError::DowngradeInProgress => "etcdserver: cluster has a downgrade job in progress",
        ApiError::NoDowngrade => "etcdserver: no inflight downgrade job",
        ApiError::UserEmpty => "etcdserver: user name is empty",
        ApiError::RoleEmpty => "etcdserver: role name is empty",
        ApiError::NoRootUser => "etcdserver: root user does not exist",
        ApiError::NoRootRole => "etcdserver: root user does not have root role",
        ApiError::UserExists => "etcdserver: user name already exists",
        ApiError::UserNotFound => "etcdserver: user name not found",
        ApiError::RoleExists => "etcdserver: role name already exists",
        ApiError::RoleNotFound => "etcdserver: role name not found",
        ApiError::RoleNotGranted => "etcdserver: role is not granted to the user",
        ApiError::PermissionNotGranted => "etcdserver: permission is not granted to the role",
        ApiError::PermissionNotGiven => "etcdserver: permission not given",
        ApiError::AuthFailed => "etcdserver: authentication failed, invalid user ID or password",
        ApiError::PermissionDenied => "etcdserver: permission denied",
        ApiError::AuthNotEnabled => "etcdserver: authentication is not enabled",
        ApiError::InvalidToken => "etcdserver: invalid auth token",
        ApiError::InvalidAuthManagement => "etcdserver: invalid auth management",
        ApiError::AuthOldRevision => "etcdserver: revision of auth store is old",
        ApiError::NotLeader => "etcdserver: not leader",
        ApiError::BadLeaderTransferee => "etcdserver: bad leader transferee",
        ApiError::TooManyRequests => "etcdserver: too many requests",
        ApiError::SnapshotFailed => "the member could not complete the snapshot: its log says why",
        ApiError::NoLeader => "etcdserver: no leader",
        ApiError::LeaderChanged => "etcdserver: leader changed",
        ApiError::Timeout => "etcdserver: request timed out",
        ApiError::Stopped => "etcdserver: server stopped",
        ApiError::Unimplemented(what) => what,
    }
}

impl From<ApiError> for Status {
    fn from(error: ApiError) -> Status {
        Status::new(code(error), text(error))
    }
}
