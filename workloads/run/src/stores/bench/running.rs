//! Requests to a running store with etcd's API, before and after a load.

use crate::failure::Failure;
use crate::stores;
use crate::stores::{Member, guard_quota};
use etcd::driver::{Access, Token};
use load::{Endpoint, WriteBudget};
use std::sync::Arc;

/// The driver's access settings for an endpoint of the load generator.
pub fn access(endpoint: &Endpoint) -> Result<Access, Failure> {
    let mut access = Access::default();
    if let Some(encryption) = &endpoint.encryption {
        access = access.with_tls(encryption.config(), encryption.name());
    }
    if let Some(token) = &endpoint.peer.token {
        access = access.with_token(Token::new(token).map_err(Failure::Usage)?);
    }
    Ok(access)
}

pub async fn leader(endpoints: &[Endpoint]) -> Result<Endpoint, Failure> {
    let mut found = None;
    for endpoint in endpoints {
        if endpoint.is_leader().await {
            found = Some(endpoint.clone());
        }
    }
    found.ok_or_else(|| Failure::Unknown("--target-leader: no endpoint says that it is the leader".into()))
}

/// Logs in with a name and a password, and gives the endpoints the token.
pub async fn log_in(
    mut endpoints: Vec<Endpoint>,
    user: Option<&(String, String)>,
) -> Result<Vec<Endpoint>, Failure> {
    if let Some((name, password)) = user {
        for endpoint in &mut endpoints {
            let logged_in = endpoint.log_in(name, password).await;
            logged_in.map_err(|error| Failure::Usage(format!("--user: {error}")))?;
        }
    }
    Ok(endpoints)
}

fn members(endpoints: &[Endpoint]) -> Result<Vec<Member>, Failure> {
    let reached = endpoints.iter().map(|one| Ok((one.url.clone(), access(one)?)));
    Member::with_access(reached.collect::<Result<Vec<_>, Failure>>()?).map_err(Failure::Unknown)
}

/// The budget for one of the `parts` of a load. `quota` is the value of `--quota`.
pub fn write_budget(
    endpoints: &[Endpoint],
    quota: Option<u64>,
    parts: usize,
) -> Result<Arc<WriteBudget>, Failure> {
    Ok(guard_quota(members(endpoints)?, quota, parts)?.budget)
}

pub async fn remove_keys(endpoints: &[Endpoint], prefix: &str) -> Result<(), Failure> {
    stores::remove_keys(&members(endpoints)?, prefix).await.map(drop).map_err(Failure::Unknown)
}
