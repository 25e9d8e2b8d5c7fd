//! Checks whether all members agree that the workloads' user may write, for runs with `--auth`.
//!
//! Each member decides by its own copy of the users whether it applies a write. A member whose copy differs drops writes
//! that the others apply, and no client gets an error. So the user writes a key through each member after the phase, and
//! every member must hold all these keys.

use super::member::Member;
use super::settle::{ABSENT, settle_with};
use crate::runner::Stop;
use etcd::driver::{Client, DriverError};
use judge::{Anomaly, Check, Conclusion};
use proto::etcdserverpb::{PutRequest, RangeRequest};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::Instant;

/// Prefix of the keys, which end with the name of the member that got the write.
const PREFIX: &str = "assay/written-at/";
const END: &str = "assay/written-at0";
/// Kind of the anomalies.
const KIND: &str = "permissions-differ";
/// Timeout of each request.
const DEADLINE: Duration = Duration::from_secs(2);
/// Time limit for each member to accept a write, and for all members to apply the writes. It includes a new login.
const LIMIT: Duration = Duration::from_secs(10);
/// Pause after a refused write.
const RETRY: Duration = Duration::from_millis(100);

/// Result of the check after one phase.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Permissions {
    /// One sentence for each difference.
    pub differences: Vec<String>,
    /// Why the check could not decide.
    pub undecided: Option<String>,
}

/// Writes through every member as the workloads' user, and compares what the members hold. `clients` and `operators`
/// are the same members, as the user and as the harness reach them.
pub(super) async fn compare(
    clients: &[Member],
    operators: &[Member],
    phase: usize,
    stop: &Stop,
) -> Permissions {
    let value = phase.to_string();
    let (mut accepted, mut refused) = (BTreeSet::new(), BTreeMap::new());
    for member in clients {
        match write(member, &value, stop).await {
            Ok(()) => drop(accepted.insert(member.name.clone())),
            Err(error) => drop(refused.insert(member.name.clone(), error)),
        }
    }
    let undecided = |text: String| Permissions { undecided: Some(text), ..Permissions::default() };
    if let Some((name, error)) = refused.iter().find(|(_, error)| error.denial().is_none()) {
        return undecided(format!("{name} did not answer a write: {error}"));
    }
    // After that, all members have applied the same entries.
    if let Err(harness::Unsettled { why: missing, .. }) = settle_with(operators, ABSENT, LIMIT, stop).await {
        return undecided(missing);
    }
    let mut held = BTreeMap::new();
    for member in operators {
        match read(&mut member.client(DEADLINE), &value).await {
            Ok(keys) => drop(held.insert(member.name.clone(), keys)),
            Err(error) => return undecided(format!("{} did not answer a read: {error}", member.name)),
        }
    }
    Permissions { differences: differences(&accepted, &refused, &held), undecided: None }
}

/// Writes the key of a member. Tries again after an error, since the token may be about to be renewed.
async fn write(member: &Member, value: &str, stop: &Stop) -> Result<(), DriverError> {
    let (mut client, end) = (member.client(DEADLINE), Instant::now() + LIMIT);
    loop {
        let key = format!("{PREFIX}{}", member.name).into();
        let request = PutRequest { key, value: value.to_owned().into(), ..PutRequest::default() };
        match client.put(request).await {
            Ok(_) => return Ok(()),
            Err(error) if Instant::now() >= end || stop.is_stopped() => return Err(error),
            Err(_) => tokio::time::sleep(RETRY).await,
        }
    }
}

/// The members whose keys have this value, according to the client's member.
async fn read(client: &mut Client, value: &str) -> Result<BTreeSet<String>, DriverError> {
    let request = RangeRequest {
        key: PREFIX.into(),
        range_end: END.into(),
        serializable: true,
        ..RangeRequest::default()
    };
    let found = client.range(request).await?.kvs.into_iter().filter(|kv| kv.value == value.as_bytes());
    Ok(found.map(|kv| String::from_utf8_lossy(&kv.key[PREFIX.len()..]).into_owned()).collect())
}

/// One sentence for each member that refused or dropped a write that others accepted.
fn differences(
    accepted: &BTreeSet<String>,
    refused: &BTreeMap<String, DriverError>,
    held: &BTreeMap<String, BTreeSet<String>>,
) -> Vec<String> {
    if accepted.is_empty() {
        return Vec::new();
    }
    let refusals = refused.iter().map(|(name, error)| {
        format!(
            "members agree on who may write, but {name} refuses the workloads' user ({error}), and {} do not",
            joined(accepted.iter())
        )
    });
    let dropped = held.iter().filter(|(_, keys)| !accepted.is_subset(keys)).map(|(name, keys)| {
        format!(
            "members agree on who may write, but {name} dropped writes of the workloads' user that were acknowledged by {}",
            joined(accepted.difference(keys))
        )
    });
    refusals.chain(dropped).collect()
}

fn joined<'a>(names: impl Iterator<Item = &'a String>) -> String {
    names.map(String::as_str).collect::<Vec<_>>().join(", ")
}

/// The check of the whole run, from the results of its phases; `None` for a phase that ended before.
pub(super) fn check<'a>(phases: impl Iterator<Item = Option<&'a Permissions>>) -> Check {
    let mut check = Check {
        name: "permissions".into(),
        decided_by: "a write of the workloads' user through each member".into(),
        ..Check::default()
    };
    for phase in phases {
        let Some(Permissions { differences, undecided }) = phase else {
            check.reasons.push("the members had not come to agree before".into());
            continue;
        };
        let anomaly = |sentence: &String| Anomaly {
            kind: KIND.into(),
            sentence: sentence.clone(),
            ..Anomaly::default()
        };
        check.anomalies.extend(differences.iter().map(anomaly));
        check.reasons.extend(undecided.clone());
    }
    check.verdict = match (check.anomalies.is_empty(), check.reasons.is_empty()) {
        (false, _) => Conclusion::Anomaly,
        (true, false) => Conclusion::Unknown,
        (true, true) => Conclusion::Valid,
    };
    check
}

#[cfg(test)]
mod tests {
    use super::*;
    use tonic::Code;

    fn names(names: &[&str]) -> BTreeSet<String> {
        names.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn member_that_drops_or_refuses_writes_is_named() {
        let all = names(&["n1", "n2"]);
        let held = |second: &[&str]| [("n1".into(), all.clone()), ("n2".into(), names(second))].into();
        assert!(differences(&all, &BTreeMap::new(), &held(&["n1", "n2"])).is_empty());
        let dropped = differences(&all, &BTreeMap::new(), &held(&["n2"]));
        assert!(dropped.len() == 1 && dropped[0].contains("n2 dropped"), "{dropped:?}");
        let error = DriverError::Denied { code: Code::PermissionDenied, text: "permission denied".into() };
        let refused = BTreeMap::from([("n2".to_owned(), error)]);
        let one = names(&["n1"]);
        let refusals = differences(&one, &refused, &[("n1".into(), one.clone())].into());
        assert!(refusals.len() == 1 && refusals[0].contains("n2 refuses"), "{refusals:?}");
    }

    #[test]
    fn phase_without_an_answer_gives_no_verdict() {
        let undecided = Permissions { undecided: Some("n1 is silent".into()), ..Permissions::default() };
        let differs = Permissions { differences: vec!["n2 dropped one".into()], undecided: None };
        let verdict = |phases: &[Permissions]| check(phases.iter().map(Some)).verdict;
        assert_eq!(verdict(&[Permissions::default()]), Conclusion::Valid);
        assert_eq!(verdict(&[Permissions::default(), undecided.clone()]), Conclusion::Unknown);
        assert_eq!(verdict(&[undecided, differs]), Conclusion::Anomaly);
        assert_eq!(check([None].into_iter()).verdict, Conclusion::Unknown);
    }
}
