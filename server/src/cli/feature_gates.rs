//! `--feature-gates` of etcd 3.6 and 3.7.

use super::setting::{Setting, boolean};

/// The equivalent of a gate in this server.
#[derive(Clone, Copy)]
enum Equivalent {
    /// This flag of etcd 3.5.
    Flag(&'static str),
    /// The server's behaviour satisfies both values.
    Harmless,
    /// The gate tunes a part that this server does not have.
    Tuning,
}

/// The gates that set all gates of one stage which the list does not name.
const ALPHA: &str = "AllAlpha";
const BETA: &str = "AllBeta";

/// Each gate with its stage. Source: `server/features` of etcd 3.7.1.
const GATES: [(&str, &str, Equivalent); 9] = [
    ("InitialCorruptCheck", ALPHA, Equivalent::Flag("experimental-initial-corrupt-check")),
    ("CompactHashCheck", ALPHA, Equivalent::Flag("experimental-compact-hash-check-enabled")),
    ("LeaseCheckpoint", ALPHA, Equivalent::Flag("experimental-enable-lease-checkpoint")),
    ("LeaseCheckpointPersist", ALPHA, Equivalent::Flag("experimental-enable-lease-checkpoint-persist")),
    ("SetMemberLocalAddr", ALPHA, Equivalent::Flag("experimental-set-member-localaddr")),
    // Defragmentation takes no time, so calls are served during it.
    ("StopGRPCServiceOnDefrag", ALPHA, Equivalent::Harmless),
    // In etcd, it doubles the backlog of unapplied entries up to which leases can be revoked.
    ("PriorityRequest", ALPHA, Equivalent::Tuning),
    ("TxnModeWriteWithSharedBuffer", BETA, Equivalent::Harmless),
    // A leader always renews leases without waiting for the log.
    ("FastLeaseKeepAlive", BETA, Equivalent::Harmless),
];

#[derive(Debug, Default)]
pub(super) struct Gates {
    pub(super) settings: Vec<Setting>,
    /// The enabled gates that tune parts which this server does not have.
    pub(super) without_effect: Vec<String>,
}

/// Translates a list of `NAME=BOOLEAN` to flags. `shown` is the name of the list in messages.
///
/// # Errors
/// The first item that is malformed or unknown.
pub(super) fn translate(shown: &str, list: &str) -> Result<Gates, String> {
    let mut given = Vec::new();
    for item in list.split(',').map(str::trim).filter(|item| !item.is_empty()) {
        let parsed = item.split_once('=').and_then(|(name, on)| Some((name.trim(), boolean(on.trim())?)));
        let (name, on) = parsed.ok_or(format!("{shown}: {item:?} is not NAME=true or NAME=false"))?;
        if !GATES.iter().any(|(gate, stage, _)| [*gate, *stage].contains(&name)) {
            let names = GATES.map(|(name, ..)| name).join(", ");
            return Err(format!("{shown}: {name:?} is not a feature; the features are {names}"));
        }
        given.push((name, on));
    }
    let value_of = |wanted: &str| given.iter().rev().find(|(name, _)| *name == wanted).map(|(_, on)| *on);
    let mut gates = Gates::default();
    for (name, stage, equivalent) in GATES {
        let Some(on) = value_of(name).or(value_of(stage)) else { continue };
        let shown = format!("{shown}={name}");
        match equivalent {
            Equivalent::Flag(flag) => gates.settings.push(Setting::new(flag, &shown, &on.to_string())),
            Equivalent::Tuning if on => gates.without_effect.push(shown),
            Equivalent::Tuning | Equivalent::Harmless => {}
        }
    }
    Ok(gates)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn named_gate_overrides_its_stage() {
        let gates =
            translate("gates", "InitialCorruptCheck=true,AllAlpha=false,AllBeta=true").expect("known");
        let values: Vec<_> = gates.settings.iter().map(|setting| &setting.value[..]).collect();
        assert_eq!(values, ["true", "false", "false", "false", "false"]);
        assert_eq!(gates.without_effect, [""; 0]);
    }

    #[test]
    fn tuning_gate_is_reported() {
        let gates = translate("gates", "PriorityRequest=true,FastLeaseKeepAlive=false").expect("known");
        assert_eq!((gates.settings, gates.without_effect), (vec![], vec!["gates=PriorityRequest".into()]));
    }
}
