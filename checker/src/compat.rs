//! Names that released versions had. Each module here is re-exported where its names were.

pub(crate) mod answers {
    #[deprecated = "use `LockHold`"]
    pub type Held = crate::answers::LockHold;
    #[deprecated = "use `LeaseLife`"]
    pub type Life = crate::answers::LeaseLife;
    #[deprecated = "use `RemainingKeys`"]
    pub type Left = crate::answers::RemainingKeys;
}

pub(crate) mod import {
    #[deprecated = "use `ElementError`"]
    pub use crate::history::import::ElementError as Broken;
}

pub(crate) mod components {
    #[deprecated = "use `WalkRule`"]
    pub use crate::isolation::components::WalkRule as Walks;
}

pub(crate) mod cycles {
    #[deprecated = "use `FoundCycles`"]
    pub type Found = crate::isolation::cycles::FoundCycles;
}

pub(crate) mod isolation {
    #[deprecated = "use `VersionAnomaly`"]
    pub use crate::isolation::VersionAnomaly as Wrong;
}

pub(crate) mod registers {
    #[deprecated = "use `RegisterAccess`"]
    pub use crate::isolation::registers::RegisterAccess as OnRegister;
    #[deprecated = "use `RegisterVersion`"]
    pub type Written = crate::isolation::registers::RegisterVersion;
}

pub(crate) mod txns {
    #[deprecated = "use `ListAccess`"]
    pub use crate::isolation::txns::ListAccess as OnList;
}

pub(crate) mod weak {
    #[deprecated = "use `RequiredOrder`"]
    pub type Demand = crate::isolation::weak::RequiredOrder;
    #[deprecated = "use `LevelResult`"]
    pub type Judged = crate::isolation::weak::LevelResult;
    #[deprecated = "use `WeakLevel`"]
    pub use crate::isolation::weak::WeakLevel as Weak;
}

pub(crate) mod linearizability {
    #[deprecated = "use `QuiescentState`"]
    pub type Border<State> = crate::linearizability::QuiescentState<State>;
    #[deprecated = "use `OnlineResult`"]
    pub use crate::linearizability::OnlineResult as Found;
    #[deprecated = "use `LongestOrder`"]
    pub type Longest<State> = crate::linearizability::LongestOrder<State>;
    #[deprecated = "use `OnlineSearch`"]
    pub type Online<'s, S> = crate::linearizability::OnlineSearch<'s, S>;
    #[deprecated = "use `DeadEnd`"]
    pub type Stuck<State> = crate::linearizability::DeadEnd<State>;
}

pub(crate) mod unique {
    #[deprecated = "use `RegisterEffect`"]
    pub use crate::linearizability::unique::RegisterEffect as Did;
}

pub(crate) mod online {
    #[deprecated = "use `OnlineProgress`"]
    pub type Seen = crate::online::OnlineProgress;
}

pub(crate) mod revision {
    #[deprecated = "use `StepRequest`"]
    pub use crate::revision::StepRequest as Asked;
    #[deprecated = "use `OrderViolation`"]
    pub type Backwards = crate::revision::OrderViolation;
    #[deprecated = "use `InitialStore`"]
    pub type Beginning = crate::revision::InitialStore;
    #[deprecated = "use `Expectation`"]
    pub use crate::revision::Expectation as Expect;
    #[deprecated = "use `MisplacedCompaction`"]
    pub type Misplaced = crate::revision::MisplacedCompaction;
    #[deprecated = "use `ObservedWrite`"]
    pub type Seen<'a> = crate::revision::ObservedWrite<'a>;
    #[deprecated = "use `DuplicateRevision`"]
    pub type Twice = crate::revision::DuplicateRevision;
    #[deprecated = "use `Contradiction`"]
    pub use crate::revision::Contradiction as Wrong;
}

pub(crate) mod watch {
    #[deprecated = "use `Change`"]
    pub use crate::watch::Change as Act;
    #[deprecated = "use `WatchRequest`"]
    pub type Asked = crate::watch::WatchRequest;
    #[deprecated = "use `WatchViolation`"]
    pub type Broken = crate::watch::WatchViolation;
    #[deprecated = "use `PreviousState`"]
    pub type Past = crate::watch::PreviousState;
    #[deprecated = "use `WatchOutcome`"]
    pub type Seen = crate::watch::WatchOutcome;
    #[deprecated = "use `StopReason`"]
    pub use crate::watch::StopReason as Stopped;
}
