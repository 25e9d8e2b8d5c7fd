//! The client's side of SCRAM-SHA-256 (RFC 5802 and 7677), without channel binding.
//!
//! `postgres-protocol` has one too, but derives the key anew for each login. After a fault, all clients log in at once.

use crate::Error;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use parking_lot::Mutex;
use ring::{digest, hmac, pbkdf2};
use std::num::NonZeroU32;

/// The server chooses the work of the client. PostgreSQL's default is 4,096.
const ITERATIONS_MAX: u32 = 1_000_000;

/// The key that was derived last from the driver's one password, with its salt and iterations.
#[derive(Default)]
pub(super) struct Keys(Mutex<Option<(Vec<u8>, NonZeroU32, hmac::Key)>>);

impl Keys {
    fn derive(&self, password: &str, salt: Vec<u8>, iterations: NonZeroU32) -> hmac::Key {
        let mut last = self.0.lock();
        last.take_if(|(last_salt, last_iterations, _)| *last_salt != salt || *last_iterations != iterations);
        let (.., key) = last.get_or_insert_with(|| {
            // Like the server, take the password as it is if it cannot be normalised.
            let password = stringprep::saslprep(password).unwrap_or(password.into());
            let mut key = [0; digest::SHA256_OUTPUT_LEN];
            pbkdf2::derive(pbkdf2::PBKDF2_HMAC_SHA256, iterations, &salt, password.as_bytes(), &mut key);
            (salt, iterations, hmac::Key::new(hmac::HMAC_SHA256, &key))
        });
        key.clone()
    }
}

pub(super) struct Exchange {
    /// PostgreSQL ignores it, and takes that of the startup message.
    user: &'static str,
    nonce: String,
}

pub(super) struct Proof {
    pub message: String,
    /// The last message of a server that knows the password.
    pub expected_answer: String,
}

impl Exchange {
    pub(super) fn new() -> Result<Exchange, Error> {
        let random = ring::rand::generate::<[u8; 18]>(&ring::rand::SystemRandom::new());
        let random =
            random.map_err(|_| Error::unavailable("the system has no random numbers for a login"))?;
        Ok(Exchange { user: "", nonce: STANDARD.encode(random.expose()) })
    }

    pub(super) fn first_message(&self) -> String {
        format!("n,,n={},r={}", self.user, self.nonce)
    }

    /// `None` if the challenge is malformed.
    pub(super) fn prove(&self, challenge: &[u8], password: &str, keys: &Keys) -> Option<Proof> {
        let challenge = str::from_utf8(challenge).ok()?;
        let field = |name| challenge.split(',').find_map(|field| field.strip_prefix(name));
        let nonce = field("r=").filter(|nonce| nonce.starts_with(&self.nonce))?;
        let iterations =
            field("i=")?.parse().ok().filter(|count: &NonZeroU32| count.get() <= ITERATIONS_MAX)?;
        let key = keys.derive(password, STANDARD.decode(field("s=")?).ok()?, iterations);

        // `biws` is the start of the first message, `n,,`, in base64.
        let start = format!("c=biws,r={nonce}");
        let transcript = format!("n={},r={},{challenge},{start}", self.user, self.nonce);
        let sign = |key: &[u8]| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), transcript.as_bytes());
        let client_key = hmac::sign(&key, b"Client Key");
        let signature = sign(digest::digest(&digest::SHA256, client_key.as_ref()).as_ref());
        let proof: Vec<u8> = client_key.as_ref().iter().zip(signature.as_ref()).map(|(a, b)| a ^ b).collect();
        Some(Proof {
            message: format!("{start},p={}", STANDARD.encode(proof)),
            expected_answer: format!("v={}", STANDARD.encode(sign(hmac::sign(&key, b"Server Key").as_ref()))),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn example_of_rfc_7677_holds_after_another_salt() {
        let exchange = Exchange { user: "user", nonce: "rOprNGfwEbeRWgbNEkqO".to_owned() };
        let keys = Keys::default();
        let prove = |challenge: &str| exchange.prove(challenge.as_bytes(), "pencil", &keys);
        let nonce = "r=rOprNGfwEbeRWgbNEkqO%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0";
        assert!(prove(&format!("{nonce},s=AAAA,i=1")).is_some());
        assert!(prove(&format!("{nonce},s=AAAA,i=2000000")).is_none());
        assert!(prove("r=other,s=AAAA,i=1").is_none());
        let proof = prove(&format!("{nonce},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096")).unwrap();
        assert_eq!(proof.message, format!("c=biws,{nonce},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ="));
        assert_eq!(proof.expected_answer, "v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=");
    }
}
