//! The clients of streaming loads.

use crate::drive::{Load, Plan};
use crate::endpoint::Endpoint;
use tonic::transport::Channel;

/// Returns the endpoint and the connection of each client: those of a closed loop, or `open_max` for an open one.
/// Several clients may share a connection.
pub(super) fn clients(plan: &Plan, open_max: usize) -> Result<Vec<(Endpoint, Channel)>, String> {
    let count = match plan.load {
        Load::Closed { clients, .. } => clients,
        Load::Open { .. } => open_max.min(plan.in_flight_max),
    };
    let count = count.max(1);
    let endpoints = plan.endpoints.iter().cycle().take(plan.connections.clamp(1, count));
    let connections = endpoints.map(|endpoint| Ok((endpoint.clone(), endpoint.channel()?)));
    let connections = connections.collect::<Result<Vec<_>, String>>()?;
    Ok(connections.iter().cycle().take(count).cloned().collect())
}
