//! The replication stream: `COPY (SUBSCRIBE TO rotabase.entries …) TO STDOUT` sends log entries in their stored form.
//!
//! A receiver that stores every entry has a full replica of this node's logs. Control messages are interleaved with the
//! entries and use shard -1: a greeting that identifies the sender, the roles and views whenever they change, and
//! heartbeats. A heartbeat carries a [`Proof`] of a writable node, and is sent after all entries up to its
//! positions. A read replica forwards the heartbeats that it receives, so cascading replicas measure their
//! lag against the same primary. The stream ends on a node that is [cut off](super::cut_off), so that the receiver
//! tries its next upstream.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rotabase_engine::log::LogRow;
use rotabase_engine::position::ShardId;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::exec::Batch;
use rotabase_queries::sql::{CopyFormat, CopyTo, Set, Subscribe};
use rotabase_queries::types::Datum;
use rotabase_raft::{RowSubscription, offload};
use tokio::sync::watch;
use tokio::time::Instant;

use super::cut_off::CutOffTimer;
use super::events::failed;
use crate::context::api::{CopyOut, CopyRows, CopySource, CopyStep, Execution};
use crate::node::freshness::Proof;
use crate::node::replica::progress::lsn;
use crate::node::replica::{HEARTBEAT_INTERVAL, Heartbeat, Hello, Kind, StreamProgress};
use crate::node::roles::Objects;
use crate::node::{Database, running};
use crate::statement::copy::formats::encoder::Encoder;
use crate::transaction::StatementContext;

/// The shard number that marks a control message.
const NO_SHARD: i32 = -1;

/// Starts a replication stream, after checking the session's privilege and certificate.
pub(crate) fn copy_entries(
    context: &StatementContext,
    copy: &CopyTo,
    subscribe: &Subscribe,
    statement: running::StatementGuard,
) -> Result<Execution> {
    if !context.names.may_replicate() {
        return Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied for rotabase.entries")
            .with_hint(
                "Only superusers and roles with the REPLICATION attribute can subscribe to it.",
            ));
    }
    if !context.names.may_follow() {
        let message = "rotabase.entries requires a client certificate";
        return Err(SqlError::new(SqlState::INVALID_AUTHORIZATION_SPECIFICATION, message)
            .with_hint("Set peer_certificate, peer_key and peer_ca on the read replica."));
    }
    let after = context.database.parse_token(subscribe.after.as_deref().unwrap_or("0"))?.prefix;
    let columns = Arc::clone(&subscribe.columns);
    let (binary, width) = (copy.options.format == CopyFormat::Binary, columns.len());
    let mut encoder = Encoder::new(copy.options.clone(), columns, context.settings.shared());
    let begun = encoder.header()?;
    let pid = context.settings.shared().backend_pid;
    let id = context.database.shared().config.random.next_u64();

    let source = ReplicationStream {
        progress: context.database.shared().running.streams.register(pid, id),
        subscription: context.database.node().subscribe_rows(&after),
        database: context.database.clone(),
        encoder,
        begun: Some(begun),
        catalog: None,
        mark: None,
        proofs: context.database.shared().freshness.changes(),
        started: Instant::now(),
        mark_at: Instant::now(),
        cut_off: CutOffTimer::default(),
        statement,
    };
    Ok(Execution::CopyOut(CopyOut::new(binary, width, Box::new(source))))
}

/// Stores the report that a replica sends about its stream.
pub(crate) fn record_report(context: &StatementContext, set: &Set) -> Result<()> {
    if !context.names.may_replicate() {
        return Err(error!(
            INSUFFICIENT_PRIVILEGE,
            "permission denied to report a replica's progress"
        ));
    }

    let shared = context.database.shared();
    let json = set.values.as_deref().unwrap_or_default().concat();
    shared.running.streams.record_report(&json, shared.config.clock.now_microseconds())
}

/// The state of one replication stream.
struct ReplicationStream {
    subscription: RowSubscription,
    progress: Arc<StreamProgress>,
    database: Database,
    encoder: Encoder,
    /// The COPY header, until it has been sent.
    begun: Option<CopyRows>,
    /// The roles and views that were last sent.
    catalog: Option<Arc<Objects>>,
    /// The pending heartbeat, which is sent once the stream has reached its positions.
    mark: Option<Proof>,
    /// The latest proof of a member or a read replica.
    proofs: watch::Receiver<Option<Proof>>,
    /// When the first catalog was read.
    started: Instant,
    /// When to sample the next heartbeat.
    mark_at: Instant,
    cut_off: CutOffTimer,
    statement: running::StatementGuard,
}

impl ReplicationStream {
    async fn step(&mut self) -> Result<CopyStep> {
        if let Some(begun) = self.begun.take() {
            // A new replica admits logins with the first catalog that it receives.
            if self.database.shared().membership().is_some() && self.database.reaches_catalog() {
                self.statement.wait(self.database.catalog_barrier()).await??;
            }
            return self.greet(begun).map(CopyStep::Rows);
        }
        loop {
            self.statement.check()?;
            // Sample first, so that the roles and views are at least as new as the heartbeat. The first catalog is the
            // exception: a backup that ends at the first heartbeat must include its time.
            if self.catalog.is_some() {
                self.sample();
            }
            if let Some(catalog) = self.changed_catalog()? {
                return Ok(CopyStep::Rows(catalog));
            }
            if let Some(heartbeat) = self.heartbeat()? {
                return Ok(CopyStep::Rows(heartbeat));
            }
            let Self { subscription, statement, .. } = self;
            let (shard, rows) = statement.wait(subscription.read()).await?.map_err(failed)?;
            if rows.is_empty() {
                self.cut_off.check(&self.database)?;
                self.wait().await?;
                continue;
            }
            let mut batch = Batch::default();
            for row in &rows {
                append(shard, row, &mut batch);
            }
            let mut out = CopyRows::default();
            self.encoder.rows(&batch, &mut out)?;
            return Ok(CopyStep::Rows(out));
        }
    }

    /// Waits until there are new entries or a new proof, or a heartbeat is due.
    async fn wait(&mut self) -> Result<()> {
        let Self { subscription, statement, proofs, mark_at, .. } = self;
        let woken = async {
            tokio::select! {
                changed = subscription.changed() => return changed.map_err(failed),
                _ = proofs.changed() => proofs.mark_changed(),
                () = tokio::time::sleep_until(*mark_at) => {}
            }
            Ok(())
        };
        statement.wait(woken).await?
    }

    /// Appends the greeting, which is the first row of the stream.
    fn greet(&mut self, out: CopyRows) -> Result<CopyRows> {
        let replica = self.database.replica();
        let hello = Hello {
            release: env!("CARGO_PKG_VERSION").to_owned(),
            cluster: self.database.cluster().to_string(),
            shards: self.database.node().shards(),
            writer: replica.and_then(|replica| replica.writer()),
            writable: replica.is_none(),
            origins: self.database.origins(),
            stream: self.progress.id,
            entries: lsn(&self.database.node().applied()),
            chain: self.chain(),
            lacks_upstream: replica.is_some_and(|replica| !replica.is_connected()),
        };
        self.message(Kind::Hello, None, &encoded(&hello)?, out)
    }

    fn chain(&self) -> Vec<u64> {
        self.database.replica().map_or_default(|replica| replica.chain())
    }

    /// Returns a message with the roles and views if they have changed since they were last sent.
    fn changed_catalog(&mut self) -> Result<Option<CopyRows>> {
        let current = self.database.shared().objects.current();
        if self.catalog.as_ref().is_some_and(|sent| Arc::ptr_eq(sent, &current)) {
            return Ok(None);
        }
        let mut at = self.database.node().now_microseconds();
        if self.catalog.is_none() {
            self.started = Instant::now();
            if self.database.replica().is_some() {
                // A replica's first heartbeat is from the past.
                at = self.proofs.borrow().as_ref().map_or(at, |proof| proof.at);
            }
        }
        let catalog = offload::run(|| encoded(&*current))?;
        self.catalog = Some(current);
        self.message(Kind::Catalog, Some(at), &catalog, CopyRows::default()).map(Some)
    }

    /// Chooses the next heartbeat, unless one is pending.
    fn sample(&mut self) {
        let (shared, now) = (self.database.shared(), Instant::now());
        let is_due = now >= self.mark_at;
        if is_due {
            self.mark_at = now + HEARTBEAT_INTERVAL;
            shared.freshness.request_proof();
        }
        let latest = self.proofs.borrow_and_update();
        if self.mark.is_some() || !(is_due || latest.has_changed()) {
            return;
        }
        self.mark = if shared.replica.is_some() {
            // A replica without an upstream repeats its last proof, so that the receiver can still copy its data.
            latest.clone()
        } else if shared.is_single_node() {
            shared.own_proof()
        } else {
            // The receiver relies on its first heartbeat to cover the writes that preceded its connection.
            latest.clone().filter(|proof| latest.has_changed() && proof.began >= self.started)
        };
    }

    /// Returns the pending heartbeat once the stream has reached its positions.
    fn heartbeat(&mut self) -> Result<Option<CopyRows>> {
        let sent = self.subscription.positions();
        self.progress.set_sent(&sent);
        let Some(proof) = self.mark.take_if(|proof| sent.covers(&proof.positions)) else {
            return Ok(None);
        };
        self.progress.set_sent_until(proof.at);
        let heartbeat = Heartbeat {
            at: proof.at,
            positions: proof.positions.to_string(),
            age_ms: u32::try_from(proof.began.elapsed().as_millis()).unwrap_or(u32::MAX),
            sent_ms: u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX),
            chain: self.chain(),
        };
        self.message(Kind::Heartbeat, None, &encoded(&heartbeat)?, CopyRows::default()).map(Some)
    }

    /// Appends a control message. Its time `at` takes the place of the log index.
    fn message(
        &mut self,
        kind: Kind,
        at: Option<i64>,
        payload: &[u8],
        mut out: CopyRows,
    ) -> Result<CopyRows> {
        let values = vec![
            Datum::Int4(NO_SHARD),
            at.map_or(Datum::Null, Datum::Int8),
            Datum::Int4(kind.number()),
            Datum::Null,
            Datum::Null,
            Datum::Bytea(payload.into()),
        ];
        let batch = Batch { width: values.len(), rows: 1, values };
        self.encoder.rows(&batch, &mut out)?;
        Ok(out)
    }
}

/// Appends a log entry to `batch` as one row.
fn append(shard: ShardId, row: &LogRow, batch: &mut Batch) {
    // Terms and node ids use all 64 bits, so they are reinterpreted as signed `bigint` values.
    let signed = |number: u64| Datum::Int8(i64::from_be_bytes(number.to_be_bytes()));
    let values = [
        Datum::Int4(i32::from(shard.0)),
        signed(row.index.0),
        Datum::Int4(Kind::Row(row.kind).number()),
        signed(row.leader.term),
        signed(row.leader.node),
        Datum::Bytea(row.payload.as_ref().into()),
    ];
    batch.width = values.len();
    batch.rows += 1;
    batch.values.extend(values);
}

fn encoded(value: &impl serde::Serialize) -> Result<Vec<u8>> {
    serde_json::to_vec(value).map_err(|error| SqlError::internal(error.to_string()))
}

impl CopySource for ReplicationStream {
    fn next(&mut self) -> BoxFuture<'_, Result<CopyStep>> {
        self.step().boxed()
    }
}
