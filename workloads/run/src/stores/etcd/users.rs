//! Users of the cluster under test, for runs with `--auth`.
//!
//! The workloads' clients log in as a user that may read and write only their keys. The harness itself needs the role
//! `root`, as some requests of an operator do. During the load, an administrator changes other users and roles. Each
//! change raises the revision of the users, which members compare before they apply a write.

use super::member::Member;
use crate::runner::Stop;
use cluster::NodeIndex;
use cluster::task::erased;
use etcd::driver::{Access, AuthChange, Certainty, Client, DriverError, Token};
use etcd::scenario::WorkloadName;
use etcd_cluster::Cluster;
use generator::{Purpose, rng};
use proto::etcdserverpb::RangeRequest;
use rand::{Rng, RngExt};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval};

/// Prefix of the harness's own keys.
const OWN_PREFIX: &str = "assay/";
/// The end of the range of the harness's own keys; `0` is the character after `/`.
const OWN_END: &str = "assay0";
/// The name of the workloads' user, and of its role.
const CLIENT: &str = "client";
pub(super) const ROOT: &str = "root";
pub(super) const PASSWORD: &str = "assay";
/// Timeout of each request.
const DEADLINE: Duration = Duration::from_secs(1);
/// Time limit for creating the users, and for the first login at each member.
const START_LIMIT: Duration = Duration::from_secs(20);
/// Pause after a failed request.
const RETRY: Duration = Duration::from_millis(100);
/// Interval between checks whether a member still knows a token. Members of etcd forget all tokens when they stop.
const TOKEN_POLL: Duration = Duration::from_millis(200);
/// Interval between the administrator's changes. A write that is in progress during a change is refused, so more changes
/// would leave too few writes.
const CHANGE_EVERY: Duration = Duration::from_millis(100);
/// Number of other users, and of other roles. Small, so that most changes find what they change.
const OTHERS: u32 = 3;

/// The members as the run's users reach them. Their tokens are renewed until this value is dropped.
pub(super) struct Users {
    /// For the workloads' clients.
    pub clients: Vec<Member>,
    /// For the harness.
    pub operators: Vec<Member>,
    logins: JoinSet<()>,
}

impl Users {
    /// Creates the users of a new cluster, enables authentication, and logs in at every member.
    ///
    /// # Errors
    /// The request that failed, and why.
    pub(super) async fn create(
        cluster: &Arc<Cluster>,
        members: &[Member],
        workloads: &BTreeSet<WorkloadName>,
    ) -> Result<Users, String> {
        let end = Instant::now() + START_LIMIT;
        for change in first_changes(workloads) {
            make(&change, members, end).await?;
        }
        let mut tokens = Vec::with_capacity(members.len());
        for (index, member) in members.iter().enumerate() {
            let login = |name| Login { name, member: member.clone() };
            let (operator, client) = (login(ROOT), login(CLIENT));
            let text = operator.first(end).await?;
            cluster.set_token(NodeIndex(index), &text)?;
            let client_token = Token::new(&client.first(end).await?)?;
            tokens.push([(operator, Token::new(&text)?), (client, client_token)]);
        }
        let mut users = Users { clients: Vec::new(), operators: Vec::new(), logins: JoinSet::new() };
        for (index, [(operator, root), (client, token)]) in tokens.into_iter().enumerate() {
            let access = Access::default().with_token(root.clone());
            users.operators.push(Member { access, ..operator.member.clone() });
            let access = Access::default().with_token(token.clone()).with_operator(root.clone());
            users.clients.push(Member { access, ..client.member.clone() });
            let cluster = Arc::clone(cluster);
            users.logins.spawn(erased(operator.renew(root, move |text| {
                // The text was already accepted as a token, so this cannot fail.
                let _ = cluster.set_token(NodeIndex(index), text);
            })));
            users.logins.spawn(erased(client.renew(token, |_| {})));
        }
        Ok(users)
    }

    /// Stops renewing the tokens. Then no task uses the cluster any more.
    pub(super) async fn end(mut self) {
        self.logins.shutdown().await;
    }

    /// Changes other users and roles until `until`. Returns the number of changes.
    pub(super) async fn administrate(&self, seed: u64, until: &Stop) -> u64 {
        let mut rng = rng(seed, Purpose::Workload("administrator"));
        let mut clients: Vec<Client> = self.operators.iter().map(|member| member.client(DEADLINE)).collect();
        let mut ticks = interval(CHANGE_EVERY);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut changes = 0;
        let endless = async {
            // The first change is valid and quick. Most random ones are refused at the start, and those that hash a
            // password may time out on a busy machine, so a short run could end without any.
            let mut next = toggle_role("others-0".into());
            loop {
                ticks.tick().await;
                let client = rng.random_range(0..clients.len());
                changes += u64::from(change(next, &mut clients[client]).await);
                next = draw(&mut rng);
            }
        };
        tokio::select! {
            () = until.stopped() => {}
            () = endless => {}
        }
        changes
    }
}

/// Makes one of two opposite changes. Returns whether it succeeded.
async fn change(opposites: [AuthChange; 2], client: &mut Client) -> bool {
    for change in opposites {
        match client.change_auth(change).await {
            Ok(()) => return true,
            // Only a refusal shows that the opposite is possible.
            Err(error) if error.certainty() == Certainty::Indeterminate => return false,
            Err(_) => {}
        }
    }
    false
}

/// The users and roles at the start.
fn first_changes(workloads: &BTreeSet<WorkloadName>) -> Vec<AuthChange> {
    let permit = |key: &str, end: String| AuthChange::Permit { role: CLIENT.into(), key: key.into(), end };
    let user = |name: &str| AuthChange::AddUser { user: name.into(), password: PASSWORD.into() };
    let grant = |name: &str| AuthChange::GrantRole { user: name.into(), role: name.into() };
    let mut changes = vec![user(ROOT), grant(ROOT), AuthChange::AddRole { role: CLIENT.into() }];
    changes.push(permit(OWN_PREFIX, OWN_END.into()));
    changes.extend(workloads.iter().map(|workload| {
        let space = workload.space("");
        // Some ranges of `kv` have no upper end.
        let end = if *workload == WorkloadName::Kv { "\0".into() } else { space.end() };
        permit(space.prefix(), end)
    }));
    changes.extend([user(CLIENT), grant(CLIENT), AuthChange::Enable]);
    changes
}

/// Makes a change of a new cluster. It is repeated after an error, at the next member.
async fn make(change: &AuthChange, members: &[Member], end: Instant) -> Result<(), String> {
    for member in members.iter().cycle() {
        let Err(error) = member.client(DEADLINE).change_auth(change.clone()).await else { break };
        // An earlier try may have taken effect although its response was lost.
        let is_done = match &error {
            DriverError::Denied { .. } => *change == AuthChange::Enable,
            other => other.to_string().ends_with("already exists"),
        };
        if is_done {
            break;
        }
        if Instant::now() >= end {
            return Err(format!("{} refuses {change:?}: {error}", member.name));
        }
        tokio::time::sleep(RETRY).await;
    }
    Ok(())
}

/// A random change of users or roles that no client of the run uses. If it is refused, the second one can be made, which
/// is its opposite.
fn draw(rng: &mut impl Rng) -> [AuthChange; 2] {
    let user = format!("other-{}", rng.random_range(0..OTHERS));
    let role = format!("others-{}", rng.random_range(0..OTHERS));
    let key = format!("others/{}", rng.random_range(0..OTHERS));
    let end = "others0".to_owned();
    let password = rng.random::<u32>().to_string();
    let add_user = AuthChange::AddUser { user: user.clone(), password: password.clone() };
    let mut changes = match rng.random_range(0..8) {
        0 => [add_user, AuthChange::DeleteUser { user }],
        1 => toggle_role(role),
        2 | 3 => [
            AuthChange::GrantRole { user: user.clone(), role: role.clone() },
            AuthChange::RevokeRole { user, role },
        ],
        4 | 5 => [
            AuthChange::Permit { role: role.clone(), key: key.clone(), end: end.clone() },
            AuthChange::Forbid { role, key, end },
        ],
        _ => return [AuthChange::ChangePassword { user, password }, add_user],
    };
    if rng.random() {
        changes.reverse();
    }
    changes
}

fn toggle_role(role: String) -> [AuthChange; 2] {
    [AuthChange::AddRole { role: role.clone() }, AuthChange::DeleteRole { role }]
}

/// A user at one member.
struct Login {
    name: &'static str,
    /// Without a token.
    member: Member,
}

impl Login {
    async fn log_in(&self) -> Result<String, DriverError> {
        self.member.client(DEADLINE).log_in(self.name.into(), PASSWORD.into()).await
    }

    /// The first token.
    async fn first(&self, end: Instant) -> Result<String, String> {
        loop {
            match self.log_in().await {
                Ok(token) => return Ok(token),
                Err(error) if Instant::now() >= end => {
                    return Err(format!("{} does not log in {}: {error}", self.member.name, self.name));
                }
                Err(_) => tokio::time::sleep(RETRY).await,
            }
        }
    }

    /// Replaces the token whenever the member refuses it.
    async fn renew(self, token: Token, renewed: impl Fn(&str) + Send) {
        let access = Access::default().with_token(token.clone());
        let mut client = Member { access, ..self.member.clone() }.client(DEADLINE);
        loop {
            tokio::time::sleep(TOKEN_POLL).await;
            // A serializable read needs no quorum, so a member that is cut off keeps its valid token.
            let request = RangeRequest {
                key: OWN_PREFIX.into(),
                serializable: true,
                count_only: true,
                ..RangeRequest::default()
            };
            if let Err(DriverError::Denied { .. }) = client.range(request).await
                && let Ok(text) = self.log_in().await
                && token.renew(&text).is_ok()
            {
                renewed(&text);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn administrator_leaves_the_users_of_the_run_alone() {
        let seed = 7;
        let mut rng = rng(seed, Purpose::Workload("administrator"));
        let kinds: BTreeSet<String> = (0..500)
            .flat_map(|_| draw(&mut rng))
            .map(|change| {
                let change = format!("{change:?}");
                assert!(!change.contains(CLIENT) && !change.contains(ROOT), "seed {seed}: {change}");
                change.split(' ').next().unwrap_or_default().to_owned()
            })
            .collect();
        assert_eq!(kinds.len(), 9, "seed {seed}: {kinds:?}");
    }

    #[test]
    fn clients_may_use_the_keys_of_their_workloads() {
        let changes = first_changes(&[WorkloadName::Kv, WorkloadName::Set].into());
        for (key, end) in [("kv/", "\0"), ("set/", "set0"), (OWN_PREFIX, OWN_END)] {
            let permit = AuthChange::Permit { role: CLIENT.into(), key: key.into(), end: end.into() };
            assert!(changes.contains(&permit), "{permit:?} is not in {changes:?}");
        }
        assert_eq!(changes.last(), Some(&AuthChange::Enable));
    }
}
