//! The connection handshake, which checks the protocol version, the cluster ID and both node ids.
//!
//! During a rolling upgrade, nodes of two versions communicate. The client offers its newest version. A server that
//! does not support it names its own and disconnects. The client then reconnects with that version, if it supports it.
//!
//! All releases share the bytes of the handshake, so that each can report why it cannot connect to another.

use std::time::Duration;
use std::{fmt, io};

use rotabase_engine::domain::DecodeError;
use rotabase_engine::varint::Reader;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use uuid::Uuid;

use super::Connection;
use super::frame;
use crate::codec::{Codec, pack, unpack};
use crate::replica::type_config::NodeId;

/// The newest supported version of the peer protocol.
///
/// Raise it for a change to a message, or for a new kind of event, after a release. To allow a rolling upgrade, keep
/// the former version supported, and use the change only once [`crate::Node::protocol_level`] has risen. A
/// message does not carry its version, so append a variant instead of changing one.
pub const PROTOCOL_VERSION: u16 = 15;

/// The oldest supported version. A cluster with an earlier one must stop for its upgrade.
pub const PROTOCOL_VERSION_OLDEST: u16 = 15;

/// An inclusive range of supported protocol versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Versions {
    /// The oldest supported version.
    pub oldest: u16,
    /// The newest supported version.
    pub newest: u16,
}

impl Versions {
    /// The versions that this build supports.
    pub const SUPPORTED: Self = Self { oldest: PROTOCOL_VERSION_OLDEST, newest: PROTOCOL_VERSION };

    fn include(self, version: u16) -> bool {
        (self.oldest..=self.newest).contains(&version)
    }
}

/// The finding that another node shares no protocol version with this one. It displays the cause and the remedy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionConflict {
    /// The other node, if its id is known.
    pub peer: Option<NodeId>,
    /// The other node's version that is closest to those of this one.
    pub(super) version: u16,
    pub(super) is_older: bool,
}

impl VersionConflict {
    /// Returns the conflict that has caused a failure to connect, if there is one.
    pub fn of(error: &io::Error) -> Option<Self> {
        error.get_ref()?.downcast_ref().copied()
    }
}

impl fmt::Display for VersionConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let release = if self.is_older { "an older" } else { "a newer" };
        let remedy = match (self.is_older, self.peer) {
            (true, Some(_)) => "Stop all nodes that run it, and start them with this release",
            (true, None) => "Use that release here, or upgrade its whole cluster",
            (false, _) => "Install that release here too",
        };
        match self.peer {
            Some(peer) => write!(f, "node {peer}")?,
            None => f.write_str("the other node")?,
        }
        write!(
            f,
            " runs {release} release, whose peer protocol {} this release does not support. \
             {remedy}, as \"Upgrading\" in the manual describes.",
            self.version
        )
    }
}

impl std::error::Error for VersionConflict {}

/// The timeout of a handshake.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);

const MAGIC: [u8; 8] = *b"rotabase";
const GREETING_BYTES_MAX: usize = 4 << 10;

/// The kind of a connection. Separate connections keep urgent messages from queueing behind large ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Purpose {
    /// Heartbeats, votes and leadership transfers.
    Control,
    /// Log entries and forwarded statements.
    Data,
    /// A single admin request, which needs no membership.
    Guest,
}

/// The client's first message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Hello {
    pub(super) cluster: Uuid,
    pub(super) shards: u16,
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) purpose: Purpose,
}

/// The server's reason for rejecting a connection.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub(super) struct Rejection {
    /// Whether the client was removed from the cluster.
    pub(super) removed: bool,
    pub(super) reason: String,
}

/// The prefix of a version rejection. Released nodes send it and clients parse it, so it must not change.
const VERSION_REJECTION: &str = "this node speaks version ";

impl Rejection {
    /// Creates the rejection of an unsupported protocol version.
    fn of_version(offered: u16, here: Versions) -> Self {
        let version = if offered > here.newest { here.newest } else { here.oldest };
        let reason = format!("{VERSION_REJECTION}{version} of the protocol, not {offered}");
        Self { removed: false, reason }
    }

    /// Returns the server's version, if this is a version rejection.
    fn server_version(&self) -> Option<u16> {
        self.reason.strip_prefix(VERSION_REJECTION)?.split(' ').next()?.parse().ok()
    }
}

impl Codec for Rejection {
    fn put(&self, out: &mut Vec<u8>) {
        self.removed.put(out);
        self.reason.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { removed: Codec::get(from)?, reason: Codec::get(from)? })
    }
}

impl Codec for Purpose {
    fn put(&self, out: &mut Vec<u8>) {
        out.push(match self {
            Self::Control => 1,
            Self::Data => 2,
            Self::Guest => 3,
        });
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match from.byte()? {
            1 => Self::Control,
            2 => Self::Data,
            3 => Self::Guest,
            purpose => return Err(from.error(format!("unknown connection purpose {purpose}"))),
        })
    }
}

impl Codec for Hello {
    fn put(&self, out: &mut Vec<u8>) {
        self.cluster.put(out);
        self.shards.put(out);
        self.from.put(out);
        self.to.put(out);
        self.purpose.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            cluster: Codec::get(from)?,
            shards: Codec::get(from)?,
            from: Codec::get(from)?,
            to: Codec::get(from)?,
            purpose: Codec::get(from)?,
        })
    }
}

fn malformed(error: &DecodeError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error.to_string())
}

pub(super) async fn in_time<T>(greeting: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    tokio::time::timeout(HANDSHAKE_TIMEOUT, greeting).await?
}

/// Connects with `dial` and performs the client's side of the handshake. Returns the connection and the newest version
/// that both sides support. If there is none, the error contains a [`VersionConflict`].
pub(super) async fn introduce<D: Future<Output = io::Result<Connection>>>(
    dial: impl Fn() -> D,
    hello: &Hello,
    versions: Versions,
) -> io::Result<(Connection, u16)> {
    let mut version = versions.newest;
    loop {
        let mut connection = dial().await?;
        let Err(error) = greet(&mut connection, hello, version).await else {
            return Ok((connection, version));
        };
        let refusal = error.get_ref().and_then(|it| it.downcast_ref::<Rejection>());
        match refusal.and_then(Rejection::server_version) {
            // Each retry offers an older version, so the loop terminates.
            Some(older) if older < version && versions.include(older) => version = older,
            Some(version) => {
                let peer = (hello.purpose != Purpose::Guest).then_some(hello.to);
                let is_older = version < versions.oldest;
                return Err(io::Error::other(VersionConflict { peer, version, is_older }));
            }
            None => return Err(error),
        }
    }
}

async fn greet(connection: &mut Connection, hello: &Hello, version: u16) -> io::Result<()> {
    in_time(async {
        connection.write_all(&MAGIC).await?;
        connection.write_u16(version).await?;
        connection.write_all(&frame::end([frame::begin(), pack(hello).to_vec()].concat())).await?;
        connection.flush().await?;
        let welcome = frame::read(connection, GREETING_BYTES_MAX).await?;
        match unpack::<Option<Rejection>>(&welcome).map_err(|error| malformed(&error))? {
            None => Ok(()),
            Some(refusal) => Err(io::Error::other(refusal)),
        }
    })
    .await
}

/// Performs the server's side of the handshake, and returns the client's greeting and version. `examine` may
/// reject a client of a supported version.
pub(super) async fn welcome(
    connection: &mut Connection,
    versions: Versions,
    examine: impl FnOnce(&Hello, u16) -> Option<Rejection>,
) -> io::Result<(Hello, u16)> {
    in_time(async {
        let mut magic = [0; MAGIC.len()];
        connection.read_exact(&mut magic).await?;
        if magic != MAGIC {
            return Err(io::Error::new(
                io::ErrorKind::InvalidData,
                "the other side is not a cluster node",
            ));
        }

        let version = connection.read_u16().await?;
        let hello = frame::read(connection, GREETING_BYTES_MAX).await?;

        let accepted = if versions.include(version) {
            let hello = unpack::<Hello>(&hello).map_err(|error| malformed(&error))?;
            examine(&hello, version).map_or(Ok(hello), Err)
        } else {
            Err(Rejection::of_version(version, versions))
        };

        // A rejected client also gets a response, so that it can report the reason.
        let response = pack(&accepted.as_ref().err().cloned()).to_vec();
        connection.write_all(&frame::end([frame::begin(), response].concat())).await?;
        connection.flush().await?;

        accepted.map(|hello| (hello, version)).map_err(io::Error::other)
    })
    .await
}
