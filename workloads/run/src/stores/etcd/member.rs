//! The members of the store under test.

use etcd::driver::{Access, Client, DriverError};
use proto::etcdserverpb::StatusResponse;
use std::time::Duration;

/// A member: its name in the history, and how clients connect to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// Its name: `n1`, `n2`, ...
    pub name: String,
    /// `http://host:port`, or `https://host:port` with the TLS settings in `access`.
    pub url: String,
    /// TLS and user settings.
    pub access: Access,
}

impl Member {
    /// A member without TLS and users.
    pub fn new(name: impl Into<String>, url: impl Into<String>) -> Member {
        Member { name: name.into(), url: url.into(), access: Access::default() }
    }

    /// Members at these endpoints, named `n1`, `n2`, ... in order.
    ///
    /// # Errors
    /// A text for the user, if there is no endpoint, or one is not of the form `http://host:port`.
    pub fn at(endpoints: &[String]) -> Result<Vec<Member>, String> {
        Member::with_access(endpoints.iter().map(|url| (url.clone(), Access::default())))
    }

    /// Like [`Member::at`], with access settings for each endpoint.
    ///
    /// # Errors
    /// As [`Member::at`].
    pub(crate) fn with_access(
        endpoints: impl IntoIterator<Item = (String, Access)>,
    ) -> Result<Vec<Member>, String> {
        let member = |(index, (url, access)): (usize, (String, Access))| {
            Client::with_access(&url, Duration::from_secs(1), access.clone())?;
            Ok(Member { name: format!("n{}", index + 1), url, access })
        };
        let members: Vec<Member> =
            endpoints.into_iter().enumerate().map(member).collect::<Result<_, String>>()?;
        if members.is_empty() { Err("no endpoints are given".into()) } else { Ok(members) }
    }

    /// Creates a client of this member.
    ///
    /// # Panics
    /// If the URL is invalid, which cannot happen: it was checked when the member was created.
    pub fn client(&self, deadline: Duration) -> Client {
        Client::with_access(&self.url, deadline, self.access.clone()).expect("a member's URL is valid")
    }
}

/// The status of every member, in the order of the members.
///
/// # Errors
/// The first member that does not answer, and why.
pub(crate) async fn statuses(
    members: &[Member],
    clients: &mut [Client],
) -> Result<Vec<StatusResponse>, (String, DriverError)> {
    let mut answers = Vec::with_capacity(members.len());
    // Sequential: a status request takes well under a millisecond, and fails fast if a member is down.
    for (member, client) in members.iter().zip(clients) {
        answers.push(client.status().await.map_err(|error| (member.name.clone(), error))?);
    }
    Ok(answers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_are_looked_at_before_use() {
        let members = Member::at(&["http://127.0.0.1:2379".into(), "10.0.0.2:22379".into()]).unwrap();
        assert_eq!(members[1], Member::new("n2", "10.0.0.2:22379"));
        for (endpoint, say) in
            [("https://a:1", "http://"), ("http://a", "a host or a port"), ("http:// a:1", "not a URL")]
        {
            let error = Member::at(&[endpoint.to_string()]).unwrap_err();
            assert!(error.contains(say), "{endpoint}: {error}");
        }
        assert!(Member::at(&[]).is_err());
    }
}
