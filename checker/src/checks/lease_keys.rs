//! The keys of a lease are those that were last written under it: they are listed with it and deleted with it, and no
//! others.

use crate::answers::{LeaseLife, LeaseStatus};

/// Returns the first difference between a lease's keys and the keys that it must have.
pub(super) fn judge(life: &LeaseLife) -> Option<String> {
    let ended = life.gone.iter().map(|(key, _)| key).chain(&life.missing).find(|key| life.kept.contains(key));
    if let Some(key) = ended {
        return Some(format!(
            "a lease deleted another key: {key} had been written without it later, and ended too"
        ));
    }
    // Old histories do not list the attached keys.
    let is_extra = |(at, (key, _)): &(usize, &(String, i64))| {
        !life.attached.is_empty() && !life.attached.contains(key)
            || life.gone[..*at].iter().any(|(other, _)| other == key)
    };
    if let Some((_, (key, rev))) = life.gone.iter().enumerate().find(is_extra) {
        return Some(format!("{key} was deleted at revision {rev}, but it was not a key of the lease then"));
    }
    let LeaseStatus { ttl_s, granted_ttl_s, keys } = life.told.as_ref()?;
    if *keys != life.attached {
        return Some(format!("a lease had the keys {:?}, but the store listed {keys:?}", life.attached));
    }
    (*granted_ttl_s != life.ttl_s).then(|| {
        let asked_s = life.ttl_s;
        format!("a lease of {asked_s} s was granted, but the store reported {ttl_s} s of {granted_ttl_s} s")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lease_with_other_keys_is_reported() {
        let keys = |names: &[&str]| -> Vec<String> { names.iter().map(|name| (*name).to_owned()).collect() };
        let told = |names| Some(LeaseStatus { ttl_s: 2, granted_ttl_s: 3, keys: keys(names) });
        let life = LeaseLife {
            ttl_s: 3,
            gone: vec![("a".into(), 9), ("b".into(), 9)],
            attached: keys(&["a", "b"]),
            kept: keys(&["c"]),
            told: told(&["a", "b"]),
            ..LeaseLife::default()
        };
        assert_eq!(judge(&life), None);
        assert_eq!(judge(&LeaseLife { told: None, attached: Vec::new(), ..life.clone() }), None);
        let finds = |life: LeaseLife| assert!(judge(&life).is_some(), "{life:?}");
        finds(LeaseLife { told: told(&["a"]), ..life.clone() });
        finds(LeaseLife { missing: keys(&["c"]), ..life.clone() });
        finds(LeaseLife { gone: vec![("c".into(), 9)], ..life.clone() });
        let reporting = |ttl_s, granted_ttl_s| LeaseLife {
            told: Some(LeaseStatus { ttl_s, granted_ttl_s, keys: keys(&["a", "b"]) }),
            ..life.clone()
        };
        finds(reporting(2, 4));
        assert_eq!(judge(&reporting(4, 3)), None, "a new leader may extend a lease");
    }
}
