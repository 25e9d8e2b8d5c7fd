//! The connection phase: the greeting, TLS, and the plugins `mysql_native_password` and `caching_sha2_password`.

use super::packets::{ERROR, OK, Packets, Reader, malformed};
use super::server_error::ServerError;
use crate::sql::Login;
use crate::{Address, Error, Stream};
use rsa::pkcs8::DecodePublicKey;
use rsa::sha2::Sha256;
use sha1::{Digest, Sha1};

const PROTOCOL_VERSION: u8 = 10;
/// Its character set is `utf8mb4`.
const COLLATION: u8 = 45;

const LONG_PASSWORD: u32 = 1;
/// An `UPDATE` counts the rows that it has matched, also if it leaves them as they are.
const FOUND_ROWS: u32 = 1 << 1;
const CONNECT_WITH_DB: u32 = 1 << 3;
const PROTOCOL_41: u32 = 1 << 9;
const SSL: u32 = 1 << 11;
const TRANSACTIONS: u32 = 1 << 13;
const SECURE_CONNECTION: u32 = 1 << 15;
/// For procedures, as plain and as prepared statements.
const MULTI_RESULTS: u32 = 1 << 17 | 1 << 18;
const PLUGIN_AUTH: u32 = 1 << 19;

const MORE_DATA: u8 = 0x01;
const SWITCH_PLUGIN: u8 = 0xFE;
/// The messages of `caching_sha2_password`.
const SEND_PUBLIC_KEY: u8 = 2;
const CACHE_HIT: u8 = 3;
const CACHE_MISS: u8 = 4;

const NATIVE: &[u8] = b"mysql_native_password";
const CACHING_SHA2: &[u8] = b"caching_sha2_password";
const NONCE_BYTES: usize = 20;

struct Greeting {
    capabilities: u32,
    plugin: &'static [u8],
    nonce: Vec<u8>,
}

impl Greeting {
    fn parse(mut packet: Reader<'_>) -> Result<Greeting, Error> {
        match packet.first()? {
            PROTOCOL_VERSION => {}
            ERROR => return Err(ServerError::parse(packet)?.of_login()),
            _ => return Err(Error::setting("the server does not speak MySQL's protocol; check the port")),
        }
        // The versions of the protocol and the server, and the number of the connection.
        packet.terminated();
        packet.bytes(4)?;
        let mut nonce = packet.bytes(9)?[..8].to_vec();
        let capabilities = packet.integer(2)? as u32;
        // The collation, the status, the upper capabilities, the length of the nonce, and reserved bytes.
        packet.bytes(16)?;
        nonce.extend_from_slice(packet.bytes(NONCE_BYTES - 8)?);
        packet.terminated();
        // If the user has another plugin, the server asks for that one next.
        let plugin = if packet.terminated() == CACHING_SHA2 { CACHING_SHA2 } else { NATIVE };
        Ok(Greeting { capabilities, plugin, nonce })
    }
}

pub(super) async fn log_in(address: &Address, login: &Login) -> Result<Packets, Error> {
    let mut packets = Packets::new(Stream::connect(address, None).await?);
    let greeting = Greeting::parse(packets.next().await?).map_err(|error| error.at(address))?;
    let mut capabilities = LONG_PASSWORD
        | FOUND_ROWS
        | PROTOCOL_41
        | TRANSACTIONS
        | SECURE_CONNECTION
        | MULTI_RESULTS
        | PLUGIN_AUTH;
    if login.database.is_some() {
        capabilities |= CONNECT_WITH_DB;
    }
    if login.encryption.is_some() {
        capabilities |= SSL;
    }
    let packet_bytes_max = 1_u32 << 24;
    let mut response =
        [&capabilities.to_le_bytes()[..], &packet_bytes_max.to_le_bytes(), &[COLLATION], &[0; 23]].concat();
    if let Some(encryption) = &login.encryption {
        if greeting.capabilities & SSL == 0 {
            return Err(Login::lacks_tls().at(address));
        }
        packets.reply(&response).await?;
        packets = packets.start_tls(encryption).await?;
    }
    let proof = prove(greeting.plugin, &login.password, &greeting.nonce)?;
    response.extend([login.user.as_bytes(), &[0, proof.len() as u8], &proof].concat());
    for text in login.database.iter().map(String::as_bytes).chain([greeting.plugin]) {
        response.extend([text, &[0]].concat());
    }
    packets.reply(&response).await?;
    authenticate(&mut packets, &login.password, greeting.nonce).await.map_err(|error| error.at(address))?;
    Ok(packets)
}

async fn authenticate(packets: &mut Packets, password: &str, mut nonce: Vec<u8>) -> Result<(), Error> {
    let is_encrypted = packets.stream.is_encrypted();
    let terminated_password = [password.as_bytes(), &[0]].concat();
    loop {
        let packet = packets.next().await?;
        let reply = match packet.0 {
            [OK, ..] => return Ok(()),
            [ERROR, ..] => return Err(ServerError::parse(packet)?.of_login()),
            [SWITCH_PLUGIN, rest @ ..] => {
                let mut rest = Reader(rest);
                let plugin = rest.terminated();
                nonce = rest.0.iter().copied().take(NONCE_BYTES).collect();
                prove(plugin, password, &nonce)?
            }
            [MORE_DATA, CACHE_HIT] => continue,
            [MORE_DATA, CACHE_MISS] if is_encrypted => terminated_password.clone(),
            [MORE_DATA, CACHE_MISS] => vec![SEND_PUBLIC_KEY],
            [MORE_DATA, key @ ..] => encrypt(key, &xor(&terminated_password, &nonce)).ok_or_else(|| {
                Error::setting(
                    "the server has no usable RSA key for a login without TLS; set TLS, or give --cacert",
                )
            })?,
            _ => return Err(malformed()),
        };
        packets.reply(&reply).await?;
    }
}

/// Shows that the client knows the password, and does not reveal it.
fn prove(plugin: &[u8], password: &str, nonce: &[u8]) -> Result<Vec<u8>, Error> {
    match plugin {
        NATIVE | CACHING_SHA2 if password.is_empty() => Ok(Vec::new()),
        NATIVE => {
            let hash = Sha1::digest(password);
            Ok(xor(&hash, &Sha1::digest([nonce, &Sha1::digest(hash)].concat())))
        }
        CACHING_SHA2 => {
            let hash = Sha256::digest(password);
            Ok(xor(&hash, &Sha256::digest([&Sha256::digest(hash), nonce].concat())))
        }
        // MySQL answers the login of an unknown user with any of its plugins.
        _ => Err(Login::refused(&format!(
            "the user does not exist, or has the plugin `{}`, while the driver has only mysql_native_password and \
             caching_sha2_password",
            String::from_utf8_lossy(plugin)
        ))),
    }
}

fn encrypt(public_key: &[u8], text: &[u8]) -> Option<Vec<u8>> {
    let key = rsa::PublicKey::from_public_key_pem(str::from_utf8(public_key).ok()?).ok()?;
    key.oaep_encrypt::<Sha1>(text).ok()
}

/// Repeats the mask as often as needed.
fn xor(text: &[u8], mask: &[u8]) -> Vec<u8> {
    text.iter().zip(mask.iter().cycle()).map(|(a, b)| a ^ b).collect()
}
