//! The members of the cluster: ids computed like in etcd, names, addresses, and changes.
//!
//! The roster is part of the replicated state and defines the members that the cluster *should* have. Raft's membership
//! follows it: the leader compares the two and proposes the missing changes ([`change_to_propose`]). So a membership change
//! is validated when it is applied, like every command, and it is not lost if the leader crashes.

mod follow;
mod ids;
mod origin;
mod roster;

pub use follow::change_to_propose;
pub use ids::{joining_member_id, member_id};
pub use origin::Origin;
pub use roster::{Member, Roster};
