//! Read consistency: makes a statement wait until the projections include the session's own writes and the writes that
//! its node has acknowledged.
//!
//! This module also throttles bulk writers. Writes do not wait for the projections, so a bulk load could leave readers
//! ever further behind. A session therefore periodically waits until its earlier writes are readable.

use std::time::Duration;

use futures::future::{OptionFuture, join};
use parking_lot::Mutex;
use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_raft::WriteError;

use super::early_barrier::EarlyBarrier;
use super::settings::SessionSettings;
use crate::node::positions::is_original;
use crate::node::write_node::time_zones::wait_for_copy;
use crate::node::{Consistency, Database, lease, running, sqlstate, time_zones};

/// The number of commands between two throttling waits. Each wait lasts until the projections have applied the writes
/// that preceded the previous wait, so only a fast writer is delayed.
const COMMANDS_AHEAD_MAX: usize = 4096;

/// The maximum throttling delay, so that stalled projections do not block writers.
const THROTTLE_TIMEOUT: Duration = Duration::from_secs(2);

/// How often a waiting statement checks the projections while they are being built from the log.
const BUILD_POLL: Duration = Duration::from_millis(50);

/// The log positions that a session's statements must see.
#[derive(Debug)]
pub(crate) struct Visibility {
    database: Database,
    /// The node's acknowledged positions, sampled at the start of the session and before each statement that selects
    /// rows to change.
    seen: Positions,
    /// The positions that cover all of this session's writes.
    written: Positions,
    /// Set while a write that reads the projections is running, to the positions of its outcome so far.
    reading_write: Option<Positions>,
    /// The positions that cover the rows which the session's writes have read. Only its token needs them, because this
    /// node already has those rows.
    read: Positions,
    /// Whether a write has read rows that neither `written` nor `read` may cover.
    has_uncovered_reads: bool,
    /// The catalog revision that covers this session's changes of roles and views, or 0.
    defined: u64,
    /// The revision of such a change that has yet to be announced to the other members.
    unannounced_catalog: Option<u64>,
    /// Whether the write in flight changes airport time zones.
    changes_time_zones: bool,
    /// The positions of a stored time zone change that has yet to be announced to the other nodes.
    stored_time_zones: Option<Positions>,
    /// Whether a write has set time zones without storing anything. It may repeat a change that was never announced.
    repeats_time_zones: bool,
    ahead: WriteThrottle,
    /// The last `rotabase.read_after` that was found to belong to this database's history.
    checked_read_after: Mutex<Positions>,
    /// The barrier that the running query passed before it was bound.
    early_barrier: Option<Box<EarlyBarrier>>,
}

/// The throttling state: the number of commands since the last wait, and the positions written at that time.
#[derive(Debug, Default)]
struct WriteThrottle {
    commands: usize,
    before: Positions,
}

impl WriteThrottle {
    /// Returns the positions to wait for if a throttling wait is due. `written` covers all of the session's writes.
    fn due(&mut self, written: &Positions) -> Option<Positions> {
        if self.commands < COMMANDS_AHEAD_MAX {
            return None;
        }
        self.commands = 0;
        Some(std::mem::replace(&mut self.before, written.clone()))
    }
}

impl Visibility {
    /// Creates the state for a new session, which must see every write that the node has acknowledged.
    pub(crate) fn new(database: Database) -> Self {
        let seen = database.shared().acknowledged_positions();
        Self {
            database,
            seen,
            written: Positions::default(),
            reading_write: None,
            read: Positions::default(),
            has_uncovered_reads: false,
            defined: 0,
            unannounced_catalog: None,
            changes_time_zones: false,
            stored_time_zones: None,
            repeats_time_zones: false,
            ahead: WriteThrottle::default(),
            checked_read_after: Mutex::default(),
            early_barrier: None,
        }
    }

    /// Returns the positions that cover all of the session's writes.
    pub(crate) fn written(&self) -> &Positions {
        &self.written
    }

    /// Returns positions that also cover the rows which the session's writes left unchanged or skipped.
    pub(crate) fn token_positions(&mut self) -> Positions {
        // A snapshot's positions would not do, because its entries can overtake an incomplete transaction.
        if std::mem::take(&mut self.has_uncovered_reads) {
            self.read.merge(&self.database.node().feed().committed_positions());
        }

        let mut positions = self.written.clone();
        positions.merge(&self.read);
        positions
    }

    /// Returns the catalog revision that covers the session's changes of roles and views, or 0.
    pub(crate) fn defined(&self) -> u64 {
        self.defined
    }

    /// Records a change of roles or views, which the node has already installed.
    pub(crate) fn note_defined(&mut self) {
        self.defined = self.database.catalog_revision();
        self.unannounced_catalog = Some(self.defined);
    }

    /// Records a write up to `positions`, which this session and all others on the node must then see.
    pub(crate) fn note_written(&mut self, positions: &Positions) {
        self.note_confirmed(positions);
        if let Some(outcome) = &mut self.reading_write {
            outcome.merge(positions);
        }
        if std::mem::take(&mut self.changes_time_zones) {
            self.database.shared().time_zones.merge(positions);
            self.stored_time_zones.get_or_insert_default().merge(positions);
        }
    }

    /// Like [`Self::note_written`], for rows that a write skips because their leader has them at `positions`.
    pub(crate) fn note_confirmed(&mut self, positions: &Positions) {
        self.written.merge(positions);
        self.database.shared().acknowledged.note(positions);
    }

    /// Makes the session's token cover the rows that this node has now.
    pub(crate) fn note_local_rows(&mut self) {
        self.has_uncovered_reads = true;
    }

    /// Records the start of a write that reads stored rows, and may therefore skip them or leave them unchanged.
    pub(crate) fn note_reading_write(&mut self) {
        self.reading_write.get_or_insert_default();
    }

    /// Records the end of a transaction, or of a statement outside one.
    pub(crate) fn end_write(&mut self, committed: bool) {
        self.repeats_time_zones |= std::mem::take(&mut self.changes_time_zones) && committed;

        // In a shard whose leader took part in the write, the outcome follows the rows that were read.
        if let Some(outcome) = self.reading_write.take()
            && committed
            && outcome.iter().count() < usize::from(self.database.node().shards())
        {
            self.note_local_rows();
        }
    }

    /// Announces the roles, views and time zones that the session has committed since the last call to the other members.
    pub(crate) async fn announce_changes(&mut self) -> Result<()> {
        let revision = self.unannounced_catalog.take();
        let repeats_zones = std::mem::take(&mut self.repeats_time_zones);
        let stored_zones = self.stored_time_zones.take();
        if revision.is_none() && !repeats_zones && stored_zones.is_none() {
            return Ok(());
        }

        let database = &self.database;
        let catalog = OptionFuture::from(revision.map(|it| lease::announce_catalog(database, it)));
        let zones = async {
            match &stored_zones {
                _ if repeats_zones => time_zones::announce_all(database).await,
                Some(positions) => time_zones::announce(database, positions).await,
                None => Ok(()),
            }
        };
        Box::pin(join(catalog, zones)).await.1
    }

    /// Records that the next write sets or removes airport time zones, even if they have those values already.
    pub(crate) fn note_time_zones(&mut self) {
        self.changes_time_zones = true;
    }

    /// Counts written commands for throttling.
    pub(crate) fn note_commands(&mut self, commands: usize) {
        self.ahead.commands = self.ahead.commands.saturating_add(commands);
    }

    /// Requires the session's later statements to see `positions`.
    pub(crate) fn note_seen(&mut self, positions: &Positions) {
        self.seen.merge(positions);
    }

    /// Sets or clears the barrier that satisfies `strong` consistency for the running query.
    pub(crate) fn set_early_barrier(&mut self, barrier: Option<Box<EarlyBarrier>>) {
        self.early_barrier = barrier;
    }

    /// Records that an error reveals another session's write, which later reads on this node must see.
    pub(crate) fn note_concurrent_write(&self) {
        self.database.shared().acknowledged.note_others();
    }

    /// Returns whether the projections already satisfy the session's consistency level, which is the common case.
    pub(crate) fn is_visible(&self, settings: &SessionSettings) -> bool {
        let shared = self.database.shared();
        let projections = self.database.projections();
        match settings.consistency() {
            Consistency::Eventual => projections.is_built(),
            Consistency::Session => {
                settings.read_after().is_none()
                    && shared.acknowledged.is_visible(projections)
                    && projections.reached(&self.seen)
            }
            Consistency::Strong => false,
        }
    }

    /// Waits until the projections satisfy the session's consistency level. On a member, a statement takes the barrier of
    /// `strong` itself, because many need none.
    pub(crate) async fn wait_until_visible(
        &self,
        settings: &SessionSettings,
        statement: &running::StatementGuard,
    ) -> Result<()> {
        if self.database.is_write_node() {
            return Ok(());
        }

        // Passed by value, the barrier would be stored again in each future that awaits it, and enlarge every statement.
        let barrier = std::pin::pin!(self.database.read_barrier());
        let mut needed = match settings.consistency() {
            Consistency::Eventual if self.database.projections().is_built() => return Ok(()),
            Consistency::Eventual => return statement.wait(Box::pin(self.first_build())).await?,
            Consistency::Session => {
                statement.wait(self.database.shared().acknowledged.all(barrier)).await??
            }
            Consistency::Strong if self.database.shared().membership().is_some() => {
                self.database.shared().acknowledged_positions()
            }
            Consistency::Strong => {
                match self.early_barrier.as_ref().and_then(|it| it.positions(&self.database)) {
                    Some(positions) => positions.clone(),
                    None => statement.wait(barrier).await??,
                }
            }
        };

        if let Some(read_after) = settings.read_after() {
            Box::pin(self.wait_for_token(read_after, statement)).await?;
        }

        needed.merge(&self.written);
        needed.merge(&self.seen);
        self.wait_for(&needed, statement).await
    }

    /// Waits until the projections are built from the log. Fails if they need a damaged file of the archive, or if the
    /// node receives no changes.
    async fn first_build(&self) -> Result<()> {
        let shared = self.database.shared();
        let projections = self.database.projections();
        let mut cut_off = std::pin::pin!(shared.cut_off());
        while !projections.is_built() {
            if let Some(failure) = projections.status().failure {
                return Err(failure.into());
            }
            if let Some(file) = shared.archive.as_ref().and_then(|it| it.unreadable_file()) {
                return Err(error!(
                    IO_ERROR,
                    "cannot rebuild the projections from the log archive"
                )
                .with_detail(file)
                .with_hint("The rebuild continues as soon as the file is readable."));
            }
            if tokio::time::timeout(BUILD_POLL, &mut cut_off).await.is_ok() {
                return Err(error!(CANNOT_CONNECT_NOW, "node is still building its projections")
                    .with_detail("It receives no changes, so the build may not finish.")
                    .with_hint("Retry, or read from another node."));
            }
        }
        Ok(())
    }

    /// Waits until the projections cover a client's token. Fails with 55000 if it belongs to another history.
    async fn wait_for_token(
        &self,
        token: &Positions,
        statement: &running::StatementGuard,
    ) -> Result<()> {
        if *self.checked_read_after.lock() == *token {
            return Ok(());
        }
        let database = &self.database;
        if database.may_be_foreign(token) {
            statement.wait(database.require_committed(token)).await??;
        }
        self.wait_for(token, statement).await?;
        if !is_original(&*database.node().feed(), token) {
            statement.wait(database.internal_token(token.clone().into())).await??;
        }
        self.checked_read_after.lock().clone_from(token);
        Ok(())
    }

    /// Waits for all writes that the node has acknowledged, before a statement selects rows to change.
    pub(crate) async fn wait_until_current(
        &mut self,
        statement: &running::StatementGuard,
    ) -> Result<()> {
        self.seen.merge(&self.database.shared().acknowledged_positions());
        self.wait_for(&self.written, statement).await?;
        self.wait_for(&self.seen, statement).await
    }

    /// Throttles a session that is far ahead of the projections. Fails only if the statement is cancelled.
    pub(crate) async fn wait_if_ahead(
        &mut self,
        statement: &running::StatementGuard,
    ) -> Result<()> {
        let Some(before) = self.ahead.due(&self.written) else { return Ok(()) };
        let waiting = Box::pin(self.wait_for(&before, statement));
        match tokio::time::timeout(THROTTLE_TIMEOUT, waiting).await {
            Ok(Err(error)) if error.state == SqlState::QUERY_CANCELED => Err(error),
            Ok(_) | Err(_) => Ok(()),
        }
    }

    /// Waits until new snapshots include all airport time zone changes that any node has acknowledged. Usually none is
    /// pending, and no message is sent.
    pub(crate) async fn wait_for_time_zones(
        &self,
        statement: &running::StatementGuard,
    ) -> Result<()> {
        if !lease::is_valid(self.database.shared()) {
            statement.wait(Box::pin(lease::renew(&self.database))).await??;
        }
        if self.database.is_write_node() {
            return wait_for_copy(&self.database, statement).await;
        }
        let changed = &self.database.shared().time_zones;
        if self.database.projections().catch_up_with(changed) {
            return Ok(());
        }
        Box::pin(async { self.wait_or(&changed.get(), statement, outdated_time_zones).await }).await
    }

    /// Waits until the projections cover `positions`.
    pub(crate) async fn wait_for(
        &self,
        positions: &Positions,
        statement: &running::StatementGuard,
    ) -> Result<()> {
        self.wait_or(positions, statement, unreachable_data).await
    }

    /// Like [`Self::wait_for`], and fails with `cut_off` if the node receives no changes.
    async fn wait_or(
        &self,
        positions: &Positions,
        statement: &running::StatementGuard,
        cut_off: fn() -> SqlError,
    ) -> Result<()> {
        let projections = self.database.projections();
        if projections.reached(positions) {
            return Ok(());
        }
        if !projections.is_built() && self.database.shared().archive.is_some() {
            statement.wait(Box::pin(self.first_build())).await??;
        }

        let (reached, waiting) = tokio::sync::oneshot::channel();
        let ready = Box::new(move |result| drop(reached.send(result)));
        let _registered = projections.wait_for(positions, ready).map_err(|error| {
            SqlError::new(SqlState::CONFIGURATION_LIMIT_EXCEEDED, error.to_string())
        })?;
        let arrived = async {
            tokio::select! { biased;
                reached = waiting => Ok(reached),
                () = self.database.shared().cut_off() => Err(if self.database.is_removed() {
                    sqlstate::write_error(WriteError::Removed)
                } else {
                    cut_off()
                }),
            }
        };
        match statement.wait(arrived).await?? {
            Ok(result) => Ok(result?),
            Err(_) => Err(error!(ADMIN_SHUTDOWN, "the projections have stopped")),
        }
    }
}

fn unreachable_data() -> SqlError {
    error!(
        CANNOT_CONNECT_NOW,
        "node cannot reach the data that the requested read consistency requires"
    )
    .with_hint(
        "Read from another node, or set rotabase.consistency = eventual to read this node's \
         possibly stale data.",
    )
}

fn outdated_time_zones() -> SqlError {
    error!(CANNOT_CONNECT_NOW, "node is behind, and may lack the current airport time zones")
        .with_detail("Nothing was stored.")
        .with_hint(
            "Write through another node. Check this node's free disk space and its connections.",
        )
}

/// Returns whether an error reveals a write by another session.
pub(crate) fn reveals_concurrent_write(error: &SqlError) -> bool {
    matches!(
        error.state,
        SqlState::UNIQUE_VIOLATION
            | SqlState::EXCLUSION_VIOLATION
            | SqlState::FOREIGN_KEY_VIOLATION
            | SqlState::SERIALIZATION_FAILURE
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::test_positions::at;

    #[test]
    fn bulk_writer_waits_for_its_previous_batch() {
        let mut ahead =
            WriteThrottle { commands: COMMANDS_AHEAD_MAX - 1, ..WriteThrottle::default() };
        assert_eq!(ahead.due(&at(1)), None);
        ahead.commands += 1;
        assert_eq!(ahead.due(&at(2)), Some(Positions::default()));
        assert_eq!(ahead.due(&at(3)), None);
        ahead.commands += 3 * COMMANDS_AHEAD_MAX;
        assert_eq!(ahead.due(&at(4)), Some(at(2)));
        assert_eq!(ahead.due(&at(5)), None);
    }
}
