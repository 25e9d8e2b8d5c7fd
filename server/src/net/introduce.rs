//! After the handshake, and before any other data, two members exchange the identities of their data directories: a
//! member that lost its directory has forgotten its votes, and is refused under its old id.
//!
//! ```text
//! directory u64 | flags u8 | crc u32
//! ```
//! `flags` has two bits: the member takes part; it recorded the other's directory before it took part itself. Members
//! of earlier versions do not request this exchange in the handshake, so it is skipped.

use super::handshake::{self, HandshakeError, Purpose};
use super::{Party, Receiver};
use crate::disk::{Introduction, Meeting};
use raft::types::NodeId;
use std::io::{Read, Write};

const BYTES: usize = 13;
const TAKES_PART: u8 = 1;
const EARLY: u8 = 2;
const REFUSED: u8 = 0xff;

/// Calls member `to` and introduces this member, if both sides support that.
///
/// # Errors
/// Why either side refused, or the connection's error.
pub(crate) fn call(
    stream: &mut (impl Read + Write),
    own: Party,
    to: NodeId,
    purpose: Purpose,
    receiver: &dyn Receiver,
) -> Result<(), HandshakeError> {
    let introduction = receiver.introduction();
    let introduces = handshake::call_introducing(stream, own, to, purpose, introduction.is_some())?;
    let Some(introduction) = introduction else { return Ok(()) };
    if !introduces {
        // An earlier version keeps no record that this member would have to wait for.
        receiver.recorded_by_peer(to, true);
        return Ok(());
    }
    write(stream, introduction.directory, encode_flags(introduction))?;
    let (directory, flags) = read(stream)?;
    if flags == REFUSED {
        return Err(HandshakeError::Replaced { member: own.node });
    }
    let theirs = Introduction { directory, takes_part: flags & TAKES_PART != 0 };
    match receiver.meet(to, theirs)? {
        Meeting::Known { .. } => {
            receiver.recorded_by_peer(to, flags & EARLY != 0);
            Ok(())
        }
        Meeting::Replaced => Err(HandshakeError::Replaced { member: to }),
    }
}

/// Answers the introduction of a caller. A refused caller receives no other information.
///
/// # Errors
/// The caller's directory is not the recorded one, or the connection failed.
pub(crate) fn answer(
    stream: &mut (impl Read + Write),
    caller: NodeId,
    own: Introduction,
    receiver: &dyn Receiver,
) -> Result<(), HandshakeError> {
    let (directory, flags) = read(stream)?;
    let theirs = Introduction { directory, takes_part: flags & TAKES_PART != 0 };
    match receiver.meet(caller, theirs)? {
        Meeting::Known { early } => {
            write(stream, own.directory, encode_flags(own) | if early { EARLY } else { 0 })?;
            Ok(())
        }
        Meeting::Replaced => {
            write(stream, 0, REFUSED)?;
            Err(HandshakeError::Replaced { member: caller })
        }
    }
}

fn encode_flags(introduction: Introduction) -> u8 {
    if introduction.takes_part { TAKES_PART } else { 0 }
}

fn write(stream: &mut impl Write, directory: u64, flags: u8) -> std::io::Result<()> {
    let mut bytes = directory.to_le_bytes().to_vec();
    bytes.push(flags);
    bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
    stream.write_all(&bytes)
}

fn read(stream: &mut impl Read) -> Result<(u64, u8), HandshakeError> {
    let mut bytes = [0; BYTES];
    stream.read_exact(&mut bytes)?;
    let (content, crc) = bytes.split_at(BYTES - 4);
    if crc32c::crc32c(content).to_le_bytes() != crc {
        return Err(HandshakeError::NotPeerProtocol);
    }
    let (directory, flags) = content.split_at(8);
    Ok((u64::from_le_bytes(directory.try_into().expect("8 bytes")), flags[0]))
}
