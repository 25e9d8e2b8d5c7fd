//! `roles`: permissions that are added to roles, and roles that are read.
//!
//! The permissions of a role are a set that only grows. Members store it separately from the keys, so only
//! this workload detects its loss by a restart or a snapshot. Reads are linearizable.

use super::{Completion, Definition, Generator, Invocation, Phase, Space, Workload, number, operations};
use crate::driver::{Client, DriverError};
use generator::{KeyPool, Purpose, rng};
use rand::RngExt;
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

/// Number of roles in use at the same time.
const ROLES: usize = 3;
/// Number of operations after which a role retires.
const OPS_PER_ROLE: u64 = 100;

pub(crate) const DEFINITION: Definition = Definition {
    name: "roles",
    about: "permissions added to roles; lost and stale ones",
    judged_as: "set",
    // The roles remain in the store after the run.
    by_default: false,
    phase: Phase::Writes,
    lasts: false,
    processes_min: 1,
    online: None,
    operations: |setup| operations(Roles { space: setup.space }, setup.seed),
};

/// The workload.
#[derive(Clone, Debug)]
pub struct Roles {
    space: Space,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleOp {
    role: String,
    /// The permission to add; `None` to read all.
    add: Option<u64>,
}

#[derive(Clone, Debug)]
pub struct RolesGenerator {
    rng: ChaCha8Rng,
    /// The state of a role is the last permission generated for it.
    roles: KeyPool<u64>,
}

impl Generator for RolesGenerator {
    type Op = RoleOp;

    fn next(&mut self) -> RoleOp {
        let adds = self.rng.random_bool(0.6);
        let (role, newest) = self.roles.pick(&mut self.rng);
        *newest += u64::from(adds);
        RoleOp { role: format!("r{role}"), add: adds.then_some(*newest) }
    }

    fn final_reads(&self) -> Vec<RoleOp> {
        (0..self.roles.used()).map(|role| RoleOp { role: format!("r{role}"), add: None }).collect()
    }
}

impl Workload for Roles {
    type Op = RoleOp;
    type Generator = RolesGenerator;

    fn generator(&self, seed: u64) -> RolesGenerator {
        let rng = rng(seed, Purpose::Workload(DEFINITION.name));
        RolesGenerator { rng, roles: KeyPool::new(ROLES, OPS_PER_ROLE) }
    }

    fn invocation(&self, op: &RoleOp) -> Invocation {
        let f = if op.add.is_some() { "add" } else { "read" };
        Invocation { f, key: Some(op.role.clone()), value: json!(op.add) }
    }

    async fn execute(&self, op: &RoleOp, client: &mut Client) -> Completion {
        let role = self.space.key(&op.role);
        match op.add {
            Some(permission) => self.add(role, permission, client).await,
            None => self.read(role, client).await,
        }
    }
}

impl Roles {
    async fn add(&self, role: String, permission: u64, client: &mut Client) -> Completion {
        // Two permissions share each key: the key alone, and a range that begins with it.
        let key = self.space.key(&(permission / 2).to_string());
        let end = if permission % 2 == 1 { format!("{key}/") } else { String::new() };
        let mut granted = client.role_grant_range(role.clone(), key.clone(), end.clone()).await;
        if granted.as_ref().is_err_and(is_missing) {
            // An error does not matter: another process may have added the role, and the second grant tells.
            let _ = client.role_add(role.clone()).await;
            granted = client.role_grant_range(role, key, end).await;
        }
        match granted {
            Ok(()) => Completion::Ok(Value::Null, None),
            Err(error) => error.of_write(),
        }
    }

    async fn read(&self, role: String, client: &mut Client) -> Completion {
        let found = match client.role_get(role).await {
            Err(error) if is_missing(&error) => Ok(Vec::new()),
            found => found,
        };
        let permissions = found.and_then(|found| {
            let key = |key: &[u8]| number(self.space.strip(key)?.as_bytes());
            let numbers = found.iter().map(|permission| {
                Ok(key(&permission.key)?.saturating_mul(2) | i64::from(!permission.range_end.is_empty()))
            });
            numbers.collect::<Result<Vec<i64>, DriverError>>()
        });
        match permissions {
            Ok(mut permissions) => {
                permissions.sort();
                Completion::Ok(json!(permissions), None)
            }
            Err(error) => error.of_read(),
        }
    }
}

fn is_missing(error: &DriverError) -> bool {
    matches!(error, DriverError::Rejected { text, .. } if text.ends_with("role name not found"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    #[test]
    fn each_permission_is_added_once() {
        let mut generator = Roles { space: Space::new("", "roles") }.generator(7);
        let ops: Vec<RoleOp> = (0..1000).map(|_| generator.next()).collect();
        let adds: Vec<_> = ops.iter().filter_map(|op| Some((&op.role, op.add?))).collect();
        assert!(adds.len() > 500, "seed 7");
        assert_eq!(adds.iter().collect::<BTreeSet<_>>().len(), adds.len(), "seed 7");
        assert!((10..14).contains(&generator.final_reads().len()), "seed 7");
    }
}
