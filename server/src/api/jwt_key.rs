//! Derives the public key from a private key, so that `--auth-token jwt` needs only the private key.

use jsonwebtoken::{Algorithm, DecodingKey};
use ring::rand::SystemRandom;
use ring::rsa;
use ring::signature::{
    ECDSA_P256_SHA256_FIXED_SIGNING, ECDSA_P384_SHA384_FIXED_SIGNING, EcdsaKeyPair, Ed25519KeyPair,
    KeyPair as _,
};
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject as _;

/// The key that verifies signatures of the private key in `pem`; `None` if `pem` has no private key for this method.
pub(super) fn verifying_key(method: Algorithm, pem: &[u8]) -> Option<DecodingKey> {
    let key = PrivateKeyDer::from_pem_slice(pem).ok()?;
    let der = key.secret_der();
    match method {
        Algorithm::ES256 | Algorithm::ES384 => {
            let kind = if method == Algorithm::ES256 {
                &ECDSA_P256_SHA256_FIXED_SIGNING
            } else {
                &ECDSA_P384_SHA384_FIXED_SIGNING
            };
            let pair = EcdsaKeyPair::from_pkcs8(kind, der, &SystemRandom::new()).ok()?;
            Some(DecodingKey::from_ec_der(pair.public_key().as_ref()))
        }
        Algorithm::EdDSA => {
            let pair = Ed25519KeyPair::from_pkcs8_maybe_unchecked(der).ok()?;
            Some(DecodingKey::from_ed_der(pair.public_key().as_ref()))
        }
        Algorithm::RS256
        | Algorithm::RS384
        | Algorithm::RS512
        | Algorithm::PS256
        | Algorithm::PS384
        | Algorithm::PS512 => {
            let pair = rsa::KeyPair::from_pkcs8(der).or_else(|_| rsa::KeyPair::from_der(der)).ok()?;
            let public: rsa::PublicKeyComponents<Vec<u8>> = pair.public().into();
            Some(DecodingKey::from_rsa_raw_components(&public.n, &public.e))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use jsonwebtoken::{EncodingKey, Header, Validation, decode, encode};
    use serde_json::{Value, json};

    #[test]
    fn private_key_verifies_its_own_signatures() {
        type Parse = fn(&[u8]) -> Result<EncodingKey, jsonwebtoken::errors::Error>;
        let cases: [(Algorithm, &rcgen::SignatureAlgorithm, Parse); 3] = [
            (Algorithm::ES256, &rcgen::PKCS_ECDSA_P256_SHA256, EncodingKey::from_ec_pem),
            (Algorithm::ES384, &rcgen::PKCS_ECDSA_P384_SHA384, EncodingKey::from_ec_pem),
            (Algorithm::EdDSA, &rcgen::PKCS_ED25519, EncodingKey::from_ed_pem),
        ];
        for (method, kind, parse) in cases {
            let [pem, other] =
                [(); 2].map(|()| rcgen::KeyPair::generate_for(kind).expect("a key").serialize_pem());
            let claims = json!({ "username": "ann" });
            let key = parse(pem.as_bytes()).expect("a private key");
            let token = encode(&Header::new(method), &claims, &key).expect("a token");
            let mut validation = Validation::new(method);
            validation.validate_exp = false;
            validation.required_spec_claims.clear();
            let verifies = |pem: &str| {
                let key = verifying_key(method, pem.as_bytes()).expect("a private key");
                decode::<Value>(&token, &key, &validation).is_ok()
            };
            assert!(verifies(&pem) && !verifies(&other), "{method:?}");
        }
        assert!(verifying_key(Algorithm::RS256, b"no key").is_none());
    }
}
