//! The errors that are answers: they follow from a request and the store's state, and prove that it had no effect.

/// Lists each refusal with its gRPC code and the ends of its texts.
macro_rules! refusals {
    ($($name:ident = $code:literal $($text:literal)|+,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(super) enum Refusal {
            $($name,)*
        }

        const ALL: &[(Refusal, &str, &[&str])] = &[$((Refusal::$name, $code, &[$($text),+]),)*];
    };
}

// Source: etcd's `rpctypes/error.go`. Without the prefix, a text also fits the errors that etcd passes on unconverted.
refusals! {
    EmptyKey = "InvalidArgument" "key is not provided",
    KeyNotFound = "InvalidArgument" "key not found",
    ValueProvided = "InvalidArgument" "value is provided",
    LeaseProvided = "InvalidArgument" "lease is provided",
    TooManyOps = "InvalidArgument" "too many operations in txn request",
    DuplicateKey = "InvalidArgument" "duplicate key given in txn request",
    InvalidSort = "InvalidArgument" "invalid sort option",
    TooLarge = "InvalidArgument" "request is too large",
    Compacted = "OutOfRange" "required revision has been compacted",
    FutureRevision = "OutOfRange" "required revision is a future revision",
    LeaseNotFound = "NotFound" "requested lease not found",
    LeaseExists = "FailedPrecondition" "lease already exists",
    TtlTooLarge = "OutOfRange" "too large lease TTL",
    DuplicateWatch = "Unknown" "duplicate watch ID provided on the WatchStream",
    EmptyWatch = "Unknown" "watcher range is empty",
    NoElected = "Unknown" "election: no leader",
    NotElected = "Unknown" "election: not leader",
    NoLeaderKey = "Unknown" "field must be provided",
    MemberNotFound = "NotFound" "member not found",
    MemberExists = "FailedPrecondition" "member ID already exist",
    UrlExists = "FailedPrecondition" "Peer URLs already exists",
    BadUrls = "InvalidArgument" "given member URLs are invalid",
    NotEnoughStarted = "FailedPrecondition" "not enough started members",
    Unhealthy = "Unavailable" "unhealthy cluster",
    NotLearner = "FailedPrecondition" "can only promote a learner member",
    LearnerNotReady = "FailedPrecondition" "a learner member which is in sync with leader",
    TooManyLearners = "FailedPrecondition" "too many learner members in cluster",
    NotLeader = "FailedPrecondition" "etcdserver: not leader",
    BadTransferee = "FailedPrecondition" "bad leader transferee",
    NoSpace = "ResourceExhausted" "database space exceeded",
    Corrupt = "DataLoss" "corrupt cluster",
    DowngradeFormat = "InvalidArgument" "wrong downgrade target version format",
    DowngradeTarget = "InvalidArgument" "invalid downgrade target version",
    Downgrading = "FailedPrecondition" "cluster has a downgrade job in progress",
    NoDowngrade = "FailedPrecondition" "no inflight downgrade job",
    UnknownService = "NotFound" "unknown service",
    UserEmpty = "InvalidArgument" "user name is empty",
    RoleEmpty = "InvalidArgument" "role name is empty",
    NoRootUser = "FailedPrecondition" "root user does not exist",
    NoRootRole = "FailedPrecondition" "root user does not have root role",
    UserExists = "FailedPrecondition" "user name already exists",
    UserNotFound = "FailedPrecondition" "user name not found",
    RoleExists = "FailedPrecondition" "role name already exists",
    RoleNotFound = "FailedPrecondition" "role name not found",
    RoleNotGranted = "FailedPrecondition" "role is not granted to the user",
    PermissionNotGranted = "FailedPrecondition" "permission is not granted to the role",
    NoPermissionGiven = "InvalidArgument" "permission not given",
    LoginFailed = "InvalidArgument" "invalid user ID or password" | "password was given for no password user",
    AuthOff = "FailedPrecondition" "authentication is not enabled",
    Denied = "PermissionDenied" "permission denied",
    InvalidToken = "Unauthenticated" "invalid auth token",
    InvalidChange = "InvalidArgument" "invalid auth management",
    OldAuthRevision = "InvalidArgument" "revision of auth store is old" | "revision in header is old",
}

impl Refusal {
    pub(super) fn of(text: &str) -> Option<Refusal> {
        ALL.iter().find(|(_, _, ends)| ends.iter().any(|end| text.ends_with(end))).map(|row| row.0)
    }

    /// The name of its gRPC code.
    pub(super) fn code(self) -> &'static str {
        ALL[self as usize].1
    }

    /// The end of its text.
    pub(super) fn text(self) -> &'static str {
        ALL[self as usize].2[0]
    }
}
