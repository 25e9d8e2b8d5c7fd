//! Which server each node runs.

use super::SystemFile;
use super::system_keys::GroupName;
use cluster::NodeIndex;
use serde::Deserialize;

/// Nodes that run another program than the store's own, and hold none of its data.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Group {
    pub(crate) nodes: u8,
    pub(super) port: Option<u16>,
    ready: Option<String>,
    user: Option<String>,
    image: Option<String>,
    prepare: Option<String>,
    start: String,
}

/// The server that one node runs.
pub(crate) struct Role<'a> {
    pub(crate) name: String,
    /// Its number in its group, from 1.
    pub(super) number: usize,
    pub(crate) port: Option<u16>,
    pub(crate) ready: Option<&'a str>,
    pub(crate) user: Option<&'a str>,
    pub(crate) image: Option<&'a str>,
    pub(crate) prepare: Option<&'a str>,
    pub(crate) start: &'a str,
}

impl SystemFile {
    /// The roles of all nodes: the store's `members` first, then those of each group.
    pub(crate) fn roles(&self, members: usize) -> impl Iterator<Item = Role<'_>> {
        // The containers of `targets` follow those of the members.
        let replicas = self.compose.as_ref().map_or(&[][..], |table| &table.survey.replicas);
        let own = (1..=members.max(replicas.len())).map(move |number| Role {
            name: replicas
                .get(number - 1)
                .map_or_else(|| format!("n{number}"), |replica| replica.name.clone()),
            number,
            port: self.own_port(number - 1).or((number <= members).then_some(self.port)),
            ready: if number <= members { self.ready.as_deref() } else { None },
            user: self.user.as_deref(),
            image: self.image.as_deref(),
            prepare: self.prepare.as_deref(),
            start: &self.start,
        });
        own.chain(self.groups.iter().flat_map(move |(GroupName(name), group)| {
            (1..=group.nodes.into()).map(move |number| Role {
                name: format!("{name}{number}"),
                number,
                port: group.port,
                ready: group.ready.as_deref(),
                user: group.user.as_deref().or(self.user.as_deref()),
                image: group.image.as_deref().or(self.image.as_deref()),
                prepare: group.prepare.as_deref(),
                start: &group.start,
            })
        }))
    }

    pub(crate) fn role(&self, node: NodeIndex, members: usize) -> Role<'_> {
        self.roles(members).nth(node.0).expect("every node has a role")
    }
}
