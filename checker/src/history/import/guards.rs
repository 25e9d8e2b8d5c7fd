//! What the name of a request's field says about its effect on the outcome. The lists hold words that spaces separate.

use super::super::text::{fields, plain};
use super::words::{letters, tokens};

const EXPIRIES: &str = "ttl ex px exat pxat exptime expire expires expiry expiration expireafter ttlms";
/// Words that mark a version as the expected one.
const EXPECTATIONS: &str = "expected expect if match prev";
const GUARDS: &str = "unless nx xx cas cond condition conditions conditional precondition guard where compare require must overwrite";
const ABSENCES: &str = "nx absent ifabsent ifnotexists ifnonematch";
const TOKENS: &str = "token fence fencing lease";
const VERSIONS: &str = "version revision etag generation versionstamp cas";
pub(super) const POSITIONS: &str = "offset position length";
/// Whole names of fields that may allow stale reads, or several holders of a lock.
const LICENCES: &str = "group groupid consumergroup consistency consistencylevel readconcern readmode lockmode mode shared exclusive holder";
const METADATA: &str = "trace span correlation request req uuid id client clerk thread user agent auth api app schema protocol \
    sdk server host node leader dc rack shard region latency elapsed duration time timestamp ts retry retries attempts size \
    bytes len content checksum hash crc crc32 md5 sha cached level log logger caller note comment description label tag tags \
    test run seq index term zxid lsn final debug meta metadata";
/// Values that ask for nothing, or for the strictest behaviour.
const DEFAULTS: &str =
    "null [] {} -1 strong strict linearizable serializable majority quorum all exclusive write";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Effect {
    /// Values disappear after a time.
    Expiry,
    /// The call acts only if something is true.
    Guard,
    /// A guard, unless it belongs to the answer.
    Token,
    Version,
    /// Some calls may do what others may not.
    Licence,
    Metadata,
    Unknown,
}

pub(super) fn is_among(word: &str, list: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

pub(super) fn leaf(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or(path)
}

fn has_word(name: &str, list: &str) -> bool {
    tokens(leaf(name)).iter().any(|word| is_among(word, list))
}

pub(super) fn effect(name: &str) -> Effect {
    match () {
        // The check of Jepsen's Kafka histories allows this after every `assign`.
        () if name == "seek-to-beginning?" => Effect::Metadata,
        () if is_expectation(name) || is_absence(name) || has_word(name, GUARDS) => Effect::Guard,
        () if has_word(name, EXPIRIES) => Effect::Expiry,
        () if is_among(&letters(leaf(name)), LICENCES) => Effect::Licence,
        () if has_word(name, TOKENS) && !has_word(name, "auth api") => Effect::Token,
        () if noun(name).is_some() => Effect::Version,
        () if has_word(name, METADATA) => Effect::Metadata,
        () if [VERSIONS, POSITIONS, "epoch priority delay"].iter().any(|list| has_word(name, list)) => {
            Effect::Version
        }
        () => Effect::Unknown,
    }
}

/// Returns whether an object of options or headers holds a condition.
pub(super) fn holds_condition(value: &str) -> bool {
    fields(value).into_iter().flatten().any(|(name, value)| {
        matches!(effect(&plain(name)), Effect::Guard | Effect::Expiry | Effect::Token)
            && is_set(&plain(name), value)
    })
}

pub(super) fn is_expectation(name: &str) -> bool {
    has_word(name, EXPECTATIONS)
        || is_among(&letters(name), "expectedversion expectedrevision ifmatch ifversion prevversion")
}

/// Returns whether a field asks that the key is absent.
pub(super) fn is_absence(name: &str) -> bool {
    is_among(&letters(leaf(name)), ABSENCES)
}

/// Returns the kind of version or position in a field: `revision` for both `expected_rev` and `modRevision`.
pub(super) fn noun(name: &str) -> Option<&'static str> {
    let mut words = tokens(leaf(name));
    words.retain(|word| !is_among(word, EXPECTATIONS) && !is_among(word, "base mod new resource id"));
    match words.concat().as_str() {
        "" => has_word(name, "match").then_some("etag"),
        "ver" => Some("version"),
        "rev" | "modifyindex" => Some("revision"),
        "pos" => Some("position"),
        word => VERSIONS.split(' ').chain(POSITIONS.split(' ')).find(|noun| *noun == word),
    }
}

/// Returns whether a field with this JSON text asks for something. Version 0 does, and so does `prevExist=false`.
pub(super) fn is_set(name: &str, value: &str) -> bool {
    match value.trim_matches('"').to_ascii_lowercase().as_str() {
        "" => false,
        "0" => noun(name).is_some(),
        "false" => is_among(&letters(leaf(name)), "prevexist overwrite"),
        value => !is_among(value, DEFAULTS),
    }
}
