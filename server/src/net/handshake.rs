//! The handshake of a peer connection: the two members, the cluster, and the purpose of the connection.
//!
//! Both sides send 40 bytes:
//! ```text
//! "ASSAYNET" | version u16 | code u8 | introduces u8 | cluster u64 | self u64 | other u64 | crc u32
//! ```
//! `introduces` is 1 if that side wants to exchange data directories next (`introduce`); it happens only if both sides
//! set it. Earlier versions write 0 and ignore the field, so it needs no protocol version of its own.
//!
//! The caller's `code` is the purpose of the connection, the other side's `code` is the result. A refusal also contains
//! the refusing side's identity, so that both sides can report the difference.

use bytes::BufMut;
use raft::types::NodeId;
use std::fmt;
use std::io::{self, Read, Write};

/// Version of the peer protocol.
pub(crate) const VERSION: u16 = 1;
const MAGIC: &[u8; 8] = b"ASSAYNET";
const BYTES: usize = 40;
/// The first bytes of a TLS connection: a handshake record with major version 3.
const TLS_HANDSHAKE: [u8; 2] = [22, 3];
const ACCEPTED: u8 = 0;
const REFUSED: u8 = 0xff;
const REMOVED: u8 = 0xfe;

impl Purpose {
    fn code(self) -> u8 {
        match self {
            Purpose::Messages => 1,
            Purpose::Image => 2,
            Purpose::Question => 3,
        }
    }

    fn of(code: u8) -> Option<Purpose> {
        [Purpose::Messages, Purpose::Image, Purpose::Question].into_iter().find(|known| known.code() == code)
    }
}

/// The purpose of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Purpose {
    /// Messages from the caller, as long as the connection lasts.
    Messages,
    /// A single image from the caller.
    Image,
    /// A single question and its answer.
    Question,
}

/// The identity of one end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Party {
    pub cluster: u64,
    /// The member.
    pub node: NodeId,
}

/// Why a connection was not established.
#[derive(Debug)]
pub(crate) enum HandshakeError {
    /// The connection failed.
    Io(io::Error),
    /// The other side does not use this protocol.
    NotPeerProtocol,
    /// The TLS handshake failed.
    Tls(rustls::Error),
    /// The other side uses TLS, but this port does not.
    Encrypted,
    /// The address requires TLS, but this member has no certificate.
    NoCertificate,
    /// The other side uses another version of the protocol.
    Version {
        /// Its version.
        theirs: u16,
    },
    /// The other side belongs to another cluster.
    Cluster {
        /// Its cluster.
        theirs: u64,
        ours: u64,
    },
    /// The called member has another id than expected.
    Node {
        /// The id that the caller expected.
        wanted: u64,
        /// The id of the called member.
        found: u64,
    },
    /// The other side says that this member was removed from the cluster.
    Removed,
    /// A member has another data directory than the recorded one.
    Replaced { member: NodeId },
    /// The other side refused for a reason that this side cannot see.
    Refused,
}

/// Whether the other side has ended the TLS handshake because of this side's certificate.
fn is_about_certificate(alert: rustls::AlertDescription) -> bool {
    use rustls::AlertDescription as Alert;
    matches!(
        alert,
        Alert::BadCertificate
            | Alert::UnsupportedCertificate
            | Alert::CertificateRevoked
            | Alert::CertificateExpired
            | Alert::CertificateUnknown
            | Alert::UnknownCA
            | Alert::AccessDenied
            | Alert::CertificateRequired
    )
}

impl fmt::Display for HandshakeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Io(error) => error.fmt(f),
            Self::NotPeerProtocol => write!(f, "the other side does not speak the peer protocol"),
            Self::Tls(rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType)) => {
                write!(f, "the other side does not speak TLS, which https URLs of members ask for")
            }
            Self::Tls(rustls::Error::AlertReceived(alert)) if is_about_certificate(*alert) => {
                // etcd's words, which operators look for.
                write!(f, "remote error: tls: bad certificate: the other side refuses the one of this member")
            }
            Self::Tls(error) => write!(f, "no encryption is agreed upon: {error}"),
            Self::Encrypted => {
                write!(f, "the other side speaks TLS, but --listen-peer-urls has http:// for this port")
            }
            Self::NoCertificate => {
                write!(f, "it is an https URL, and this member has no --peer-cert-file, nor --peer-auto-tls")
            }
            Self::Version { theirs } => {
                write!(f, "the other side speaks version {theirs} of the peer protocol, this one {VERSION}")
            }
            Self::Cluster { theirs, ours } => {
                write!(f, "the other side is of cluster {theirs:x}, this one of {ours:x}")
            }
            Self::Node { wanted, found } => {
                write!(f, "member {wanted:x} was called, member {found:x} is there")
            }
            Self::Removed => write!(f, "the caller was removed from the cluster"),
            Self::Replaced { member } => write!(
                f,
                "member {:x} has another data directory than before, so it has forgotten its votes. Restore the \
                 directory that it had, or remove the member and add it again: etcdctl member remove {:x}",
                member.0, member.0
            ),
            Self::Refused => write!(f, "the other side refused"),
        }
    }
}

impl std::error::Error for HandshakeError {}

impl From<io::Error> for HandshakeError {
    fn from(error: io::Error) -> HandshakeError {
        match error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>()) {
            Some(tls) => HandshakeError::Tls(tls.clone()),
            None => HandshakeError::Io(error),
        }
    }
}

#[derive(Clone, Copy, Debug)]
struct HandshakeMessage {
    version: u16,
    code: u8,
    introduces: bool,
    cluster: u64,
    own: u64,
    other: u64,
}

impl HandshakeMessage {
    fn bytes(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(BYTES);
        out.put_slice(MAGIC);
        out.put_u16_le(self.version);
        out.put_u8(self.code);
        out.put_u8(self.introduces.into());
        out.put_u64_le(self.cluster);
        out.put_u64_le(self.own);
        out.put_u64_le(self.other);
        let crc = crc32c::crc32c(&out);
        out.put_u32_le(crc);
        out
    }

    fn read(from: &mut impl Read) -> Result<HandshakeMessage, HandshakeError> {
        let mut bytes = [0; BYTES];
        from.read_exact(&mut bytes)?;
        if bytes[..2] == TLS_HANDSHAKE {
            return Err(HandshakeError::Encrypted);
        }
        let crc = u32::from_le_bytes(bytes[36..].try_into().expect("4 bytes"));
        if &bytes[..8] != MAGIC || crc32c::crc32c(&bytes[..36]) != crc {
            return Err(HandshakeError::NotPeerProtocol);
        }
        let u64_at = |at: usize| u64::from_le_bytes(bytes[at..at + 8].try_into().expect("8 bytes"));
        Ok(HandshakeMessage {
            version: u16::from_le_bytes([bytes[8], bytes[9]]),
            code: bytes[10],
            introduces: bytes[11] == 1,
            cluster: u64_at(12),
            own: u64_at(20),
            other: u64_at(28),
        })
    }
}

/// Calls member `to`.
///
/// # Errors
/// The difference between both sides, or the connection's error.
pub(crate) fn call(
    stream: &mut (impl Read + Write),
    own: Party,
    to: NodeId,
    purpose: Purpose,
) -> Result<(), HandshakeError> {
    call_introducing(stream, own, to, purpose, false).map(drop)
}

/// Like [`call`]; `introduces` says whether this member can introduce itself. Returns whether both sides can.
///
/// # Errors
/// As [`call`].
pub(crate) fn call_introducing(
    stream: &mut (impl Read + Write),
    own: Party,
    to: NodeId,
    purpose: Purpose,
    introduces: bool,
) -> Result<bool, HandshakeError> {
    let (code, cluster) = (purpose.code(), own.cluster);
    let call = HandshakeMessage { version: VERSION, code, introduces, cluster, own: own.node.0, other: to.0 };
    stream.write_all(&call.bytes())?;
    let answer = HandshakeMessage::read(stream)?;
    if answer.version != VERSION {
        Err(HandshakeError::Version { theirs: answer.version })
    } else if answer.cluster != own.cluster {
        Err(HandshakeError::Cluster { theirs: answer.cluster, ours: own.cluster })
    } else if answer.own != to.0 {
        Err(HandshakeError::Node { wanted: to.0, found: answer.own })
    } else {
        check_result(answer.code).map(|()| introduces && answer.introduces)
    }
}

fn check_result(code: u8) -> Result<(), HandshakeError> {
    match code {
        ACCEPTED => Ok(()),
        REMOVED => Err(HandshakeError::Removed),
        _refused => Err(HandshakeError::Refused),
    }
}

/// Calls any member to ask a question, as a server that does not belong to a cluster yet.
///
/// # Errors
/// As [`call`].
pub(crate) fn call_as_non_member(stream: &mut (impl Read + Write)) -> Result<(), HandshakeError> {
    let code = Purpose::Question.code();
    let call = HandshakeMessage { version: VERSION, code, introduces: false, cluster: 0, own: 0, other: 0 };
    stream.write_all(&call.bytes())?;
    let answer = HandshakeMessage::read(stream)?;
    if answer.version != VERSION {
        return Err(HandshakeError::Version { theirs: answer.version });
    }
    check_result(answer.code)
}

/// An accepted call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Call {
    /// The caller, if it is a member.
    pub caller: Option<NodeId>,
    /// The purpose of the connection.
    pub purpose: Purpose,
    /// Whether both sides introduce themselves next.
    pub introduces: bool,
}

/// Answers a call. `introduces` says whether this side can introduce itself. `is_removed` returns whether a member was
/// removed from the cluster; such members are refused.
///
/// # Errors
/// The difference between both sides, which the caller was told too; or the connection's error.
pub(crate) fn answer(
    stream: &mut (impl Read + Write),
    own: Party,
    introduces: bool,
    is_removed: impl FnOnce(NodeId) -> bool,
) -> Result<Call, HandshakeError> {
    let call = HandshakeMessage::read(stream)?;
    let purpose = Purpose::of(call.code);
    let caller = NodeId(call.own);
    let is_non_member = (call.cluster, call.own, call.other) == (0, 0, 0);
    let result = if call.version != VERSION {
        Err(HandshakeError::Version { theirs: call.version })
    } else if is_non_member && purpose == Some(Purpose::Question) {
        Ok(Call { caller: None, purpose: Purpose::Question, introduces: false })
    } else if call.cluster != own.cluster {
        Err(HandshakeError::Cluster { theirs: call.cluster, ours: own.cluster })
    } else if call.other != own.node.0 {
        Err(HandshakeError::Node { wanted: call.other, found: own.node.0 })
    } else if is_removed(caller) {
        Err(HandshakeError::Removed)
    } else if let Some(purpose) = purpose.filter(|_| caller.0 != 0 && caller != own.node) {
        Ok(Call { caller: Some(caller), purpose, introduces: introduces && call.introduces })
    } else {
        Err(HandshakeError::NotPeerProtocol)
    };
    let code = match result {
        Ok(_) => ACCEPTED,
        Err(HandshakeError::Removed) => REMOVED,
        Err(_) => REFUSED,
    };
    let introduces = result.as_ref().is_ok_and(|call| call.introduces);
    let (cluster, own) = (own.cluster, own.node.0);
    let answer = HandshakeMessage { version: VERSION, code, introduces, cluster, own, other: call.own };
    stream.write_all(&answer.bytes())?;
    result
}
