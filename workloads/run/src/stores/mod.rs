//! The kinds of stores. [`etcd`] and [`external`] each have all that a run does differently for its kind.

pub mod access;
pub mod bench;
pub mod etcd;
pub mod external;
pub mod open;
mod room;

pub use self::etcd::{Deployment, Member, remove_keys};
pub(crate) use self::etcd::{EtcdStore, guard_quota};
pub use access::greet;
pub use open::{
    fresh_seed, kind, open, open_here, open_on, open_running, own_prefix, program_of, set_variables, system,
};
