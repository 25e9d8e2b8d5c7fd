//! Tokens: a user receives one for its password and sends it with every request.
//!
//! A token is a signed statement (RFC 7519) of the user's name and the revision of users and roles at which it was
//! issued. A *simple* token is signed with a secret that the cluster generated when authentication was enabled, so
//! every member accepts the tokens of the others without communication. As in etcd, using it extends its life. A *jwt*
//! token is signed with keys from the operator, expires at a fixed time, and becomes invalid when any user or role
//! changes.

use super::jwt_key;
use crate::auth::{AuthStore, Principal};
use crate::error::ApiError;
use crate::runtime;
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation, decode, encode};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::fmt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Maximum number of tokens whose last use is recorded.
const RECENTLY_USED_MAX: usize = 10_000;

#[derive(Debug, Serialize, Deserialize)]
struct Claims {
    username: String,
    revision: u64,
    /// Expiry as Unix time in seconds.
    exp: u64,
}

/// Keys provided by the operator.
pub(crate) struct JwtKeys {
    /// The signature algorithm.
    pub method: Algorithm,
    /// The signing key. Without it, this member verifies tokens but cannot issue any.
    pub sign: Option<EncodingKey>,
    /// The verification key.
    pub verify: DecodingKey,
}

/// Reads the operator's keys.
///
/// # Errors
/// The file and its error.
pub(crate) fn open(files: &JwtFiles) -> Result<Tokens, String> {
    let read = |path: &Path| tls::read_key_file(path).map_err(|error| error.to_string());
    let bad = |path: &Path, error: jsonwebtoken::errors::Error| format!("{}: {error}", path.display());
    let verify = read(&files.verify)?;
    let sign = files.sign.as_deref().map(|path| Ok::<_, String>((path, read(path)?))).transpose()?;
    type Parse<K> = fn(&[u8]) -> Result<K, jsonwebtoken::errors::Error>;
    let (decode, encode): (Parse<DecodingKey>, Parse<EncodingKey>) = match files.method {
        Algorithm::HS256 | Algorithm::HS384 | Algorithm::HS512 => {
            (DecodingKey::from_secret, EncodingKey::from_secret)
        }
        Algorithm::ES256 | Algorithm::ES384 => (DecodingKey::from_ec_pem, EncodingKey::from_ec_pem),
        Algorithm::EdDSA => (DecodingKey::from_ed_pem, EncodingKey::from_ed_pem),
        Algorithm::RS256
        | Algorithm::RS384
        | Algorithm::RS512
        | Algorithm::PS256
        | Algorithm::PS384
        | Algorithm::PS512 => (DecodingKey::from_rsa_pem, EncodingKey::from_rsa_pem),
        other => return Err(format!("{other:?} is no sign-method known here")),
    };
    let verify = match jwt_key::verifying_key(files.method, &verify) {
        Some(key) => key,
        None => decode(&verify).map_err(|error| bad(&files.verify, error))?,
    };
    let sign = sign.map(|(path, key)| encode(&key).map_err(|error| bad(path, error))).transpose()?;
    Ok(Tokens::jwt(files.ttl, JwtKeys { method: files.method, sign, verify }))
}

/// Issues and verifies tokens.
pub(crate) struct Tokens {
    ttl: Duration,
    jwt: Option<JwtKeys>,
    /// Last use of simple tokens. It extends their life beyond the time of expiry that they state.
    last_used: Mutex<HashMap<String, Instant>>,
}

impl fmt::Debug for Tokens {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kind = if self.jwt.is_some() { "jwt" } else { "simple" };
        f.debug_struct("Tokens").field("kind", &kind).field("ttl", &self.ttl).finish_non_exhaustive()
    }
}

impl Tokens {
    /// Simple tokens, which expire after `ttl` without use.
    pub(crate) fn simple(ttl: Duration) -> Tokens {
        Tokens { ttl, jwt: None, last_used: Mutex::default() }
    }

    /// Tokens signed with the operator's keys, which expire `ttl` after they were issued.
    pub(crate) fn jwt(ttl: Duration, keys: JwtKeys) -> Tokens {
        Tokens { ttl, jwt: Some(keys), last_used: Mutex::default() }
    }

    /// Issues a token for a user.
    ///
    /// # Errors
    /// [`ApiError::InvalidToken`] if this member has no signing key.
    pub(crate) fn issue(&self, user: &str, auth: &AuthStore) -> Result<String, ApiError> {
        let exp = unix_s(runtime::wall_clock() + self.ttl);
        let claims = Claims { username: user.into(), revision: auth.revision, exp };
        let signed = match &self.jwt {
            Some(JwtKeys { sign: None, .. }) => return Err(ApiError::InvalidToken),
            Some(JwtKeys { method, sign: Some(key), .. }) => encode(&Header::new(*method), &claims, key),
            None => EncodingKey::from_secret(&auth.secret)
                .and_then(|key| encode(&Header::default(), &claims, &key)),
        };
        signed.map_err(|error| {
            tracing::error!(%error, "cannot sign a token");
            ApiError::InvalidToken
        })
    }

    /// Verifies a token and returns its user.
    ///
    /// # Errors
    /// [`ApiError::InvalidToken`]; [`ApiError::AuthOldRevision`] for a jwt token issued before the last change.
    pub(crate) fn verify(&self, token: &str, auth: &AuthStore) -> Result<Principal, ApiError> {
        let claims = match &self.jwt {
            Some(keys) => read(token, &keys.verify, keys.method),
            // An empty secret gives no key. With it, any client could forge a signature.
            None => DecodingKey::from_secret(&auth.secret)
                .ok()
                .and_then(|key| read(token, &key, Algorithm::HS256)),
        };
        let claims = claims.ok_or(ApiError::InvalidToken)?;
        let is_expired = unix_s(runtime::wall_clock()) >= claims.exp;
        let user = auth.user(&claims.username).ok_or(ApiError::InvalidToken)?;
        if claims.revision < user.since {
            return Err(ApiError::InvalidToken);
        }
        if self.jwt.is_some() {
            if is_expired {
                return Err(ApiError::InvalidToken);
            }
            if claims.revision < auth.revision {
                return Err(ApiError::AuthOldRevision);
            }
        } else if !self.record_use(token, is_expired) {
            return Err(ApiError::InvalidToken);
        }
        Ok(Principal::User { name: claims.username, revision: auth.revision })
    }

    /// Records the use of a simple token. Returns whether it is still valid. `is_expired`: its stated time of expiry
    /// has passed.
    fn record_use(&self, token: &str, is_expired: bool) -> bool {
        let now = runtime::now();
        let mut last_used = self.last_used.lock();
        match last_used.get_mut(token) {
            Some(last) if now - *last < self.ttl => *last = now,
            Some(_) => {
                last_used.remove(token);
                return !is_expired;
            }
            None if is_expired => return false,
            None => {
                if last_used.len() >= RECENTLY_USED_MAX {
                    last_used.retain(|_, last| now - *last < self.ttl);
                }
                if last_used.len() < RECENTLY_USED_MAX {
                    last_used.insert(token.into(), now);
                }
            }
        }
        true
    }
}

fn read(token: &str, key: &DecodingKey, method: Algorithm) -> Option<Claims> {
    let mut validation = Validation::new(method);
    // The caller checks the expiry.
    validation.validate_exp = false;
    validation.required_spec_claims.clear();
    decode::<Claims>(token, key, &validation).ok().map(|token| token.claims)
}

fn unix_s(time: SystemTime) -> u64 {
    time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs()
}

/// Key files and signature settings for jwt tokens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JwtFiles {
    /// The verification key; for HMAC the secret itself.
    pub verify: PathBuf,
    /// The signing key. Without it, this member issues no tokens.
    pub sign: Option<PathBuf>,
    /// The signature algorithm.
    pub method: Algorithm,
    /// Lifetime of a token.
    pub ttl: Duration,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::proto::internal::auth_change::Change;
    use crate::proto::internal::{AuthChange, AuthEnable, AuthName, AuthUserRole, AuthUserSecret};

    fn store() -> AuthStore {
        let mut auth = AuthStore::default();
        let secret = |name: &str| AuthUserSecret { name: name.into(), hash: "h".into() };
        for change in [
            Change::UserAdd(secret("root")),
            Change::UserAdd(secret("u")),
            Change::UserGrant(AuthUserRole { name: "root".into(), role: "root".into() }),
            Change::Enable(AuthEnable { secret: b"secret"[..].into() }),
        ] {
            auth.apply(&AuthChange { change: Some(change) }).expect("a change");
        }
        auth
    }

    fn change(auth: &mut AuthStore, change: Change) {
        auth.apply(&AuthChange { change: Some(change) }).expect("a change");
    }

    fn user(auth: &AuthStore) -> Result<Principal, ApiError> {
        Ok(Principal::User { name: "u".into(), revision: auth.revision })
    }

    #[test]
    fn simple_token_is_valid_on_every_member() {
        let mut auth = store();
        let tokens = Tokens::simple(Duration::from_secs(300));
        let token = tokens.issue("u", &auth).expect("a token");
        let other = Tokens::simple(Duration::from_secs(300));
        assert_eq!(other.verify(&token, &auth), user(&auth));
        change(&mut auth, Change::RoleAdd(AuthName { name: "r".into() }));
        assert_eq!(tokens.verify(&token, &auth), user(&auth), "other changes do not matter");
        assert_eq!(tokens.verify(&format!("{token}x"), &auth), Err(ApiError::InvalidToken));
        assert_eq!(tokens.verify("", &auth), Err(ApiError::InvalidToken));
        change(&mut auth, Change::UserPassword(AuthUserSecret { name: "u".into(), hash: "h2".into() }));
        assert_eq!(tokens.verify(&token, &auth), Err(ApiError::InvalidToken), "another password");
        let token = tokens.issue("u", &auth).expect("a token");
        assert_eq!(tokens.verify(&token, &auth), user(&auth));
        change(&mut auth, Change::UserDelete(AuthName { name: "u".into() }));
        assert_eq!(tokens.verify(&token, &auth), Err(ApiError::InvalidToken), "no user");
    }

    #[test]
    fn tokens_signed_with_an_empty_secret_are_refused() {
        let mut auth = store();
        let tokens = Tokens::simple(Duration::from_secs(300));
        // HMAC pads its key with zeros (RFC 2104), so this key signs as the empty one does.
        auth.secret = b"\0"[..].into();
        let forged = tokens.issue("root", &auth).expect("a token");
        auth.secret = b""[..].into();
        assert_eq!(tokens.verify(&forged, &auth), Err(ApiError::InvalidToken));
        change(&mut auth, Change::Enable(AuthEnable { secret: b"new"[..].into() }));
        let token = tokens.issue("u", &auth).expect("a token");
        assert_eq!(tokens.verify(&token, &auth), user(&auth));
        assert_eq!(tokens.verify(&forged, &auth), Err(ApiError::InvalidToken));
    }

    #[test]
    fn unused_simple_token_expires() {
        let auth = store();
        let tokens = Tokens::simple(Duration::ZERO);
        let token = tokens.issue("u", &auth).expect("a token");
        assert_eq!(tokens.verify(&token, &auth), Err(ApiError::InvalidToken));
    }

    #[test]
    fn jwt_is_invalid_after_a_change_of_users() {
        let keys = || JwtKeys {
            method: Algorithm::HS256,
            sign: Some(EncodingKey::from_secret(b"operator's").expect("a key")),
            verify: DecodingKey::from_secret(b"operator's").expect("a key"),
        };
        let mut auth = store();
        let tokens = Tokens::jwt(Duration::from_secs(300), keys());
        let token = tokens.issue("u", &auth).expect("a token");
        assert_eq!(tokens.verify(&token, &auth), user(&auth));
        assert_eq!(
            Tokens::simple(Duration::from_secs(300)).verify(&token, &auth),
            Err(ApiError::InvalidToken)
        );
        change(&mut auth, Change::RoleAdd(AuthName { name: "r".into() }));
        assert_eq!(tokens.verify(&token, &auth), Err(ApiError::AuthOldRevision));
        let verifier = Tokens::jwt(Duration::from_secs(300), JwtKeys { sign: None, ..keys() });
        assert_eq!(verifier.issue("u", &auth), Err(ApiError::InvalidToken));
    }

    #[test]
    fn use_extends_the_life_of_a_simple_token() {
        let tokens = Tokens::simple(Duration::from_secs(300));
        assert!(tokens.record_use("used", false));
        assert!(tokens.record_use("used", true));
        assert!(!tokens.record_use("unused", true));
    }
}
