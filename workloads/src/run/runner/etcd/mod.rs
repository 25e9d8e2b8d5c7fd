//! Stores with etcd's API as the [`Store`](super::store::Store) of a run: clusters that it starts, and those that run.

mod guest;
mod identity;
mod load;
mod member;
mod permissions;
mod quota;
mod roles;
mod running;
mod settle;
mod store;
mod target;
mod users;

pub(crate) use guest::remove_keys;
pub(crate) use member::Member;
pub(crate) use quota::Guard as QuotaGuard;
pub(crate) use store::EtcdStore;
pub(crate) use target::Deployment;
