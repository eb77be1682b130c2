//! The PostgreSQL client through which replicas and backups read another node's log.
//!
//! `COPY (SUBSCRIBE TO rotabase.entries)` returns log entries interleaved with control messages. Control messages have
//! shard -1 and their own [`Kind`].

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::ReadyChunks;
use futures::{Stream as _, StreamExt as _};
use rotabase_engine::db::StoreError;
use rotabase_engine::log::{Identity, Leader, LogRow, RowKind};
use rotabase_engine::position::{LogIndex, Positions, ShardId};
use rotabase_engine::supervision::supervised;
use rotabase_queries::error::{SqlError, SqlState};
use rotabase_raft::net::Resolver;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use tokio_postgres::binary_copy::{BinaryCopyOutRow, BinaryCopyOutStream};
use tokio_postgres::types::Type;
use tokio_postgres::{Client, NoTls, SimpleQueryMessage};

use super::activity::Activity;
use super::options::ReplicaOptions;
use super::progress::{REPLICA_REPORT, Report};
use crate::node::DATABASE_NAME;
use crate::node::freshness::Proof;

/// The interval at which an upstream sends heartbeats.
pub(crate) const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(100);

/// The setting for which `SHOW` returns positions that cover all acknowledged writes. Replicas query it on their
/// upstream.
pub(crate) const BARRIER: &str = "rotabase.barrier";

/// The `application_name` of read replicas.
pub(crate) const REPLICA_APPLICATION: &str = "rotabase replica";

/// Like [`BARRIER`], but covers every change with a timestamp up to now, acknowledged or not.
pub(crate) const INSTANT_BARRIER: &str = "rotabase.instant_barrier";

/// Like [`BARRIER`], but `SHOW` returns a revision that covers all acknowledged changes of roles and views.
pub(crate) const CATALOG_BARRIER: &str = "rotabase.catalog_barrier";

/// The setting that a backup queries with `SHOW` to notify the node that it has saved all entries so far.
pub(crate) const BACKED_UP: &str = "rotabase.backed_up";

/// The timeout for establishing a connection to a resolved address.
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The read timeout up to a stream's first catalog, which is one message of possibly many megabytes.
const CATALOG_TIMEOUT: Duration = Duration::from_mins(1);

/// The rates of two hosts' monotonic clocks may differ by one part in this many.
const DRIFT_PARTS: u32 = 100;

/// The remedy for [`UpstreamError::OlderRelease`].
pub(super) const OLDER_RELEASE_HINT: &str = "Upgrade that server first. Until then, its replicas and backups need the release that it runs.";

/// The port used for an address that specifies none.
const PORT_DEFAULT: u16 = 7432;

/// The maximum number of messages per batch. Each is at most as large as a log entry.
const MESSAGES_AT_ONCE: usize = 64;

/// The type of a row in the `rotabase.entries` stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// A log entry.
    Row(RowKind),
    /// The first row, which identifies the upstream ([`Hello`]).
    Hello,
    /// The complete set of roles and views.
    Catalog,
    /// The writable node's positions at a point in time ([`Heartbeat`]).
    Heartbeat,
}

impl Kind {
    /// Returns the code that represents this kind in the stream.
    pub(crate) fn number(self) -> i32 {
        match self {
            Self::Row(RowKind::Blank) => 0,
            Self::Row(RowKind::Events) => 1,
            Self::Row(RowKind::Membership) => 2,
            Self::Hello => 10,
            Self::Catalog => 11,
            Self::Heartbeat => 12,
        }
    }

    fn of(number: i32) -> Option<Self> {
        let rows = [RowKind::Blank, RowKind::Events, RowKind::Membership].map(Self::Row);
        let kinds = rows.into_iter().chain([Self::Hello, Self::Catalog, Self::Heartbeat]);
        kinds.into_iter().find(|kind| kind.number() == number)
    }
}

/// The first message of a replication stream, which identifies the upstream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Hello {
    /// The sender's release. A greeting without it is from a release before 0.2, and is rejected.
    pub(crate) release: String,
    /// The cluster ID, a UUID in text form.
    pub(crate) cluster: String,
    /// The number of shards.
    pub(crate) shards: u16,
    /// The address of the writable node, if the sender is a replica and knows it.
    pub(crate) writer: Option<String>,
    /// Whether the sender accepts writes.
    pub(crate) writable: bool,
    /// The cluster IDs of the databases that this one was derived from, most recent first.
    pub(crate) origins: Vec<String>,
    /// The id under which the sender accepts reports about this stream.
    pub(crate) stream: u64,
    /// The sender's LSN.
    pub(crate) entries: i64,
    /// The ids of the replicas through which the log passes, ending with the sender if it is one.
    pub(crate) chain: Vec<u64>,
    /// Whether the sender is a replica that receives no stream.
    pub(crate) lacks_upstream: bool,
}

impl Hello {
    /// Returns whether the sender stores the log with this identity.
    pub(super) fn is_of(&self, identity: Identity) -> bool {
        self.cluster == identity.cluster.to_string() && self.shards == identity.shards
    }

    fn decode(json: &[u8]) -> Result<Self, UpstreamError> {
        let malformed = |_| UpstreamError::Malformed("hello");
        let members: serde_json::Value = serde_json::from_slice(json).map_err(malformed)?;
        if members.get("release").is_none() {
            return Err(UpstreamError::OlderRelease);
        }
        serde_json::from_value(members).map_err(malformed)
    }
}

/// The writable node's log positions at a time on its own clock.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Heartbeat {
    /// Microseconds since 2000-01-01 UTC.
    pub(crate) at: i64,
    /// The positions, as text.
    pub(crate) positions: String,
    /// The milliseconds since that time, on the monotonic clocks of the senders.
    pub(crate) age_ms: u32,
    /// The milliseconds since the start of the stream, on the sender's monotonic clock.
    pub(crate) sent_ms: u64,
    /// The current value of [`Hello::chain`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) chain: Vec<u64>,
}

/// A decoded row of the replication stream.
#[derive(Debug)]
pub(crate) enum Message {
    Row(ShardId, LogRow),
    Hello(Hello),
    /// The roles and views, and the time at which the sender saw them.
    Catalog(Bytes, i64),
    Heartbeat(Proof),
}

/// A failure of the connection to an upstream.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UpstreamError {
    #[error("could not connect: {0}")]
    Connect(#[from] io::Error),
    #[error("TLS handshake failed: {0}")]
    Secure(io::Error),
    #[error("{}", reason_of(.0))]
    Protocol(#[from] tokio_postgres::Error),
    #[error("server did not respond in time")]
    Late,
    #[error("upstream sent an invalid {0} message")]
    Malformed(&'static str),
    #[error("upstream closed the subscription")]
    Ended,
    #[error("server runs a release older than 0.2")]
    OlderRelease,
}

impl UpstreamError {
    /// Returns the remedy if the upstream has rejected a replica's credentials, which no retry corrects.
    pub(super) fn credentials_hint(&self) -> Option<&'static str> {
        let Self::Protocol(error) = self else { return None };
        let state = error.code()?.code();
        (state.starts_with("28") || state == SqlState::INSUFFICIENT_PRIVILEGE.0).then_some(
            "Check ROTABASE_REPLICA_USER and ROTABASE_REPLICA_PASSWORD, and any peer certificate. \
             The role needs the attributes LOGIN and REPLICATION.",
        )
    }

    /// Returns whether the error has a SQLSTATE with which an upstream rejects a position of a shard that it lacks.
    pub(super) fn may_reject_positions(&self) -> bool {
        let Self::Protocol(error) = self else { return false };
        let states =
            [SqlState::INVALID_PARAMETER_VALUE, SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE];
        error.code().is_some_and(|code| states.iter().any(|state| state.0 == code.code()))
    }

    /// Returns the error to report if the upstream cannot serve its log to this release. `action` is the verb for the
    /// attempted use of it.
    pub(crate) fn refusal(&self, action: &str) -> Option<SqlError> {
        if !matches!(self, Self::OlderRelease) {
            return self.write_node_refusal(action);
        }
        let message = format!("could not {action} the node: {self}");
        Some(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_hint(OLDER_RELEASE_HINT))
    }

    /// Like [`Self::refusal`], but only if the upstream is a write node.
    pub(crate) fn write_node_refusal(&self, action: &str) -> Option<SqlError> {
        let Self::Protocol(error) = self else { return None };
        // The upstream sends only the SQLSTATE and the message to identify this error.
        let refusal = SqlError::from(StoreError::NoProjections);
        let error = error
            .as_db_error()
            .filter(|it| it.code().code() == refusal.state.0 && it.message() == refusal.message)?;
        let message = format!("could not {action} the node: {}", error.message());
        let hint = error.hint().unwrap_or("Connect to a full node.");
        Some(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message).with_hint(hint))
    }
}

/// Formats a client error as the server's SQLSTATE and message, or else as the transport error with its cause.
fn reason_of(error: &tokio_postgres::Error) -> String {
    match error.as_db_error() {
        Some(error) => format!("{}: {}", error.code().code(), error.message()),
        None => match std::error::Error::source(error) {
            Some(source) => format!("{error}: {source}"),
            None => error.to_string(),
        },
    }
}

/// A connection to a node.
#[derive(Debug)]
pub(crate) struct Upstream {
    client: Client,
    connection: tokio::task::JoinHandle<()>,
    /// The reads and the local address of a replica's connection.
    pub(super) activity: Activity,
    pub(super) local: Option<IpAddr>,
}

impl Drop for Upstream {
    fn drop(&mut self) {
        self.connection.abort();
    }
}

impl Upstream {
    /// Connects to a node.
    pub(super) async fn connect(
        node: &str,
        options: &ReplicaOptions,
        resolver: &Resolver,
    ) -> Result<Self, UpstreamError> {
        let (host, port) = address(node);
        let target = resolver.resolve(&format!("{host}:{port}")).await?;

        let mut config = tokio_postgres::Config::new();
        config.user(&options.user).dbname(DATABASE_NAME);
        config.application_name(REPLICA_APPLICATION);
        if let Some(password) = &options.password {
            config.password(password);
        }

        let (activity, mut local) = (Activity::default(), None);
        let connecting = async {
            let socket = target.connect().await?;
            local = Some(socket.local_addr()?.ip());
            let secured = options.security.client(socket, node).await;
            let connection = secured.map_err(UpstreamError::Secure)?;
            // TLS, if any, has already been negotiated.
            Ok::<_, UpstreamError>(config.connect_raw(activity.observe(connection), NoTls).await?)
        };
        let connected = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await;
        let (client, connection) = connected.map_err(|_| UpstreamError::Late)??;

        let mut upstream = Self::of(client, connection);
        (upstream.activity, upstream.local) = (activity, local);
        Ok(upstream)
    }

    /// Opens a stream of the entries after `positions`, and closes it after its greeting.
    pub(super) async fn hello_of(
        node: &str,
        options: &ReplicaOptions,
        resolver: &Resolver,
        positions: &Positions,
    ) -> Result<Hello, UpstreamError> {
        let upstream = Self::connect(node, options, resolver).await?;
        upstream.entries(positions).await?.hello().await
    }

    /// Wraps an established client, and spawns the task that drives its connection.
    pub(crate) fn of(
        client: Client,
        connection: impl Future<Output = Result<(), tokio_postgres::Error>> + Send + 'static,
    ) -> Self {
        let connection = tokio::spawn(supervised(async move {
            // The client's pending requests report any connection error.
            let _ = connection.await;
        }));
        Self { client, connection, activity: Activity::default(), local: None }
    }

    /// Returns the client, for statements other than those of replication.
    pub(crate) fn client(&self) -> &Client {
        &self.client
    }

    /// Subscribes to the log entries after `positions`.
    pub(crate) async fn entries(&self, positions: &Positions) -> Result<Entries, UpstreamError> {
        let sql = format!(
            "COPY (SUBSCRIBE TO rotabase.entries AFTER '{positions}') TO STDOUT (FORMAT binary)"
        );
        let types = [Type::INT4, Type::INT8, Type::INT4, Type::INT8, Type::INT8, Type::BYTEA];
        let subscribing = async {
            // The server's default timeout applies to a backup with another `application_name`.
            self.client.batch_execute("SET statement_timeout = 0").await?;
            self.client.copy_out(&sql).await
        };

        let copy = tokio::time::timeout(CATALOG_TIMEOUT, subscribing).await;
        let stream = BinaryCopyOutStream::new(copy.map_err(|_| UpstreamError::Late)??, &types);
        Ok(Entries {
            rows: Box::pin(stream.ready_chunks(MESSAGES_AT_ONCE)),
            clock: SenderClock { sent_ms: 0, sent: Instant::now(), transit: Duration::ZERO },
            has_catalog: false,
            chain: Vec::new(),
        })
    }

    /// Sends a replica's report.
    pub(super) async fn report(&self, report: Report) -> Result<(), UpstreamError> {
        let json =
            serde_json::to_string(&report).expect("a report has only numbers and an address");
        Ok(self.client.batch_execute(&format!("SET {REPLICA_REPORT} = '{json}'")).await?)
    }

    /// Queries and parses the value of a barrier's setting.
    pub(crate) async fn show<T: std::str::FromStr>(&self, name: &str) -> Result<T, UpstreamError> {
        let answer = self.client.simple_query(&format!("SHOW {name}")).await?;
        let text = answer.iter().find_map(|message| match message {
            SimpleQueryMessage::Row(row) => row.get(0),
            _ => None,
        });
        text.and_then(|text| text.parse().ok()).ok_or(UpstreamError::Malformed("position"))
    }
}

/// The message stream of a subscription to `rotabase.entries`.
pub(crate) struct Entries {
    rows: Pin<Box<ReadyChunks<BinaryCopyOutStream>>>,
    clock: SenderClock,
    has_catalog: bool,
    /// The latest [`Hello::chain`].
    pub(super) chain: Vec<u64>,
}

impl Entries {
    /// Returns the greeting of a new stream. Ignores a later error, such as that of an unavailable archive.
    pub(crate) async fn hello(mut self) -> Result<Hello, UpstreamError> {
        let rows = tokio::time::timeout(CATALOG_TIMEOUT, self.rows.next()).await;
        let rows = rows.map_err(|_| UpstreamError::Late)?.unwrap_or_default();
        let first = rows.into_iter().next().ok_or(UpstreamError::Ended)??;

        match message(&first, &mut self.clock, &mut self.chain)? {
            Message::Hello(hello) => Ok(hello),
            _ => Err(UpstreamError::Malformed("hello")),
        }
    }

    /// Returns the next batch of messages. Fails if none arrives within `timeout`.
    pub(crate) async fn next(&mut self, timeout: Duration) -> Result<Vec<Message>, UpstreamError> {
        debug_assert!(
            self.rows.size_hint().1.is_none(),
            "the subscription stream ended unexpectedly"
        );
        let timeout = if self.has_catalog { timeout } else { timeout.max(CATALOG_TIMEOUT) };
        let rows = tokio::time::timeout(timeout, self.rows.next()).await;
        let rows = rows.map_err(|_| UpstreamError::Late)?.ok_or(UpstreamError::Ended)?;
        let messages = rows.into_iter().map(|row| message(&row?, &mut self.clock, &mut self.chain));
        messages.inspect(|it| self.has_catalog |= matches!(it, Ok(Message::Catalog(..)))).collect()
    }

    /// Returns how long the last heartbeat was in transit.
    pub(super) fn transit(&self) -> Duration {
        self.clock.transit
    }
}

/// Converts the sender's monotonic time to this node's, so that a heartbeat's age includes its time in buffers.
struct SenderClock {
    /// When the last heartbeat was sent, on the sender's clock.
    sent_ms: u64,
    /// The same time on this node's clock.
    sent: Instant,
    transit: Duration,
}

impl SenderClock {
    /// Returns when a heartbeat was sent that arrives `now`.
    fn advance(&mut self, sent_ms: u64, now: Instant) -> Instant {
        let passed = Duration::from_millis(sent_ms.saturating_sub(self.sent_ms));
        self.sent += (passed + passed / DRIFT_PARTS).min(now - self.sent);
        (self.sent_ms, self.transit) = (sent_ms, now - self.sent);
        self.sent
    }
}

fn message(
    row: &BinaryCopyOutRow,
    clock: &mut SenderClock,
    chain: &mut Vec<u64>,
) -> Result<Message, UpstreamError> {
    let malformed = || UpstreamError::Malformed("row");
    let kind = Kind::of(row.try_get(2)?).ok_or_else(malformed)?;
    let payload: &[u8] = row.try_get(5)?;
    Ok(match kind {
        Kind::Row(kind) => {
            let shard = u16::try_from(row.try_get::<i32>(0)?).map_err(|_| malformed())?;
            let index = u64::try_from(row.try_get::<i64>(1)?).map_err(|_| malformed())?;
            let (term, node): (i64, i64) = (row.try_get(3)?, row.try_get(4)?);
            let leader = Leader { term: term.cast_unsigned(), node: node.cast_unsigned() };
            let payload = Bytes::copy_from_slice(payload);
            Message::Row(ShardId(shard), LogRow { index: LogIndex(index), leader, kind, payload })
        }
        Kind::Hello => {
            let hello = Hello::decode(payload)?;
            chain.clone_from(&hello.chain);
            Message::Hello(hello)
        }
        Kind::Catalog => Message::Catalog(Bytes::copy_from_slice(payload), row.try_get(1)?),
        Kind::Heartbeat => {
            let malformed = || UpstreamError::Malformed("heartbeat");
            let heartbeat: Heartbeat = serde_json::from_slice(payload).map_err(|_| malformed())?;
            let positions = heartbeat.positions.parse().map_err(|_| malformed())?;
            *chain = heartbeat.chain;

            let age = Duration::from_millis(heartbeat.age_ms.into());
            let sent = clock.advance(heartbeat.sent_ms, Instant::now());
            let began = sent.checked_sub(age).ok_or_else(malformed)?;
            Message::Heartbeat(Proof { at: heartbeat.at, began, positions })
        }
    })
}

/// Splits an address into host and port, using the default port if it has none.
pub(super) fn address(node: &str) -> (&str, u16) {
    let split = node.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse().ok()?)));
    let (host, port) = split.unwrap_or((node, PORT_DEFAULT));
    (host.trim_start_matches('[').trim_end_matches(']'), port)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_in_buffers_counts_as_transit_but_drift_does_not() {
        let start = Instant::now();
        let mut clock = SenderClock { sent_ms: 0, sent: start, transit: Duration::ZERO };
        for (sent_ms, arrived_ms, transit_ms) in
            [(100, 100, 0), (200, 8201, 8000), (8300, 8300, 0), (9_000_000, 9_005_000, 0)]
        {
            clock.advance(sent_ms, start + Duration::from_millis(arrived_ms));
            assert_eq!(clock.transit.as_millis(), transit_ms);
        }
    }

    #[test]
    fn addresses_split_into_host_and_port() {
        assert_eq!(address("10.0.0.1:7000"), ("10.0.0.1", 7000));
        assert_eq!(address("primary"), ("primary", 7432));
        assert_eq!(address("[::1]:7000"), ("::1", 7000));
    }

    #[test]
    fn kind_codes_round_trip() {
        for number in -1..20 {
            assert!(Kind::of(number).is_none_or(|kind| kind.number() == number));
        }
        assert_eq!(Kind::of(12), Some(Kind::Heartbeat));
    }
}
