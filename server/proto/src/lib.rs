//! Messages, gRPC clients and gRPC services, generated from the definitions beside `src/`. This crate serves the
//! programs `assay-server` and `assay`, and is not meant for use as a library.
//!
//! The generated files are committed, so that a build needs no protobuf compiler. After changing a definition,
//! regenerate them with `UPDATE=1 cargo test -p assay-proto`.

pub mod bytes_codec;
pub mod error;
pub mod items;
pub mod json;
mod macros;
mod operations;
pub mod table;

/// Stored key-value pairs and events (`mvccpb`).
pub mod mvccpb {
    include!("generated/mvccpb.rs");
}

/// The client API (`etcdserverpb`).
pub mod etcdserverpb {
    include!("generated/etcdserverpb.rs");
}

/// The lock service (`v3lockpb`).
pub mod v3lockpb {
    include!("generated/v3lockpb.rs");
}

/// The election service (`v3electionpb`).
pub mod v3electionpb {
    include!("generated/v3electionpb.rs");
}

/// The commands of the replicated log.
pub mod internal {
    include!("generated/internal.rs");
}

/// The standard health service (`grpc.health.v1`).
pub mod health {
    include!("generated/grpc.health.v1.rs");
}
