//! Makes a statement that reads in order to write see the writes that any node acknowledged before it began.
//!
//! A cluster member must ask the leaders for those. A statement that finds all its rows by key skips the request, because
//! its commands carry the state that it read, and the leaders reject them if that state is outdated.
//!
//! A transaction that keeps one snapshot cannot catch up when it writes. It asks the leaders before it fixes the snapshot.

use rotabase_queries::error::Result;
use rotabase_queries::exec::ExecContext;

use super::snapshot::wait_until_current;
use crate::state::node::Consistency;
use crate::state::session::bound::Planned;
use crate::state::session::running;
use crate::transaction::Access;
use crate::transaction::newest_snapshot;
use crate::transaction::open::OpenTransaction;

/// Returns whether the local log may lack acknowledged writes that the running statement has to see.
fn may_lag(access: &Access) -> bool {
    let (database, txn) = (&access.database, access.transaction.open());
    // The level `strong` contacts the leaders for every statement. The parts of a `WITH` share an earlier snapshot.
    access.settings.consistency() == Consistency::Session
        && !database.shared().is_single_node()
        && !database.is_write_node()
        && access.parts.snapshot().is_none()
        && !txn.is_some_and(|txn| txn.is_fixed() && txn.has_view())
}

/// Makes the session's next wait for the projections cover the writes that other nodes have acknowledged.
pub(crate) async fn require_latest(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<()> {
    if may_lag(access) {
        access.database.projections().note_reader();
        let latest = statement.wait(Box::pin(access.database.read_barrier())).await??;
        access.visibility.note_seen(&latest);
    }
    Ok(())
}

/// Like [`wait_until_current`], but also waits for the writes that other nodes have acknowledged.
pub(crate) async fn wait_until_latest(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<()> {
    require_latest(access, statement).await?;
    wait_for_time_zones_if_eventual(access, statement).await?;
    wait_until_current(access, statement).await
}

/// Waits for the airports' time zones, which a write needs even if it accepts outdated rows. At the other consistency
/// levels, its read barrier covers them.
pub(crate) async fn wait_for_time_zones_if_eventual(
    access: &Access,
    statement: &running::Statement,
) -> Result<()> {
    if access.settings.consistency() == Consistency::Eventual && !access.database.is_write_node() {
        Box::pin(access.visibility.wait_for_time_zones(statement)).await?;
    }
    Ok(())
}

/// Returns whether a later statement may write in the open transaction. `continues` is whether more statements of an
/// implicit transaction follow.
pub(crate) fn may_write_later(access: &Access, continues: bool) -> bool {
    let txn = access.transaction.open();
    txn.is_some_and(|txn| !txn.stays_read_only() && (continues || !txn.implicit))
}

/// Gives a REPEATABLE READ or SERIALIZABLE transaction that [may write later](may_write_later) its snapshot, with every
/// acknowledged write.
pub(crate) async fn begin_at_latest(
    access: &mut Access,
    continues: bool,
    statement: &running::Statement,
) -> Result<()> {
    let is_fixed = access.transaction.open().is_some_and(OpenTransaction::is_fixed);
    if is_fixed && may_write_later(access, continues) {
        advance_to_latest(access, statement).await?;
    }
    Ok(())
}

/// Moves a READ COMMITTED transaction to every acknowledged write, if `commands` more may end the advance of its snapshot.
pub(crate) async fn advance_before_limit(
    access: &mut Access,
    commands: usize,
    statement: &running::Statement,
) -> Result<()> {
    if access.transaction.open().is_some_and(|txn| txn.may_stop_advancing(commands)) {
        advance_to_latest(access, statement).await?;
    }
    Ok(())
}

/// Catches up with every acknowledged write after this node's state has refused a row. Returns whether that state may
/// have been outdated, so that the caller must check the row again.
pub(crate) async fn advance_after_refusal(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<bool> {
    let may_be_outdated = may_lag(access);
    advance_to_latest(access, statement).await?;
    Ok(may_be_outdated)
}

async fn advance_to_latest(access: &mut Access, statement: &running::Statement) -> Result<()> {
    if may_lag(access) {
        Box::pin(wait_until_latest(access, statement)).await?;
        newest_snapshot(access)?;
    }
    Ok(())
}

/// The currency of the rows that a statement selects, over its attempts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WriteInput {
    /// The statement may look its keys up in this node's state.
    Local,
    /// This node's state does not suffice.
    Insufficient,
    /// The statement sees all acknowledged writes.
    Latest,
}

impl WriteInput {
    pub(crate) fn new(access: &Access) -> Self {
        if may_lag(access) { Self::Local } else { Self::Latest }
    }

    /// Like [`Self::new`], for an UPDATE or a DELETE. A transaction sends the leaders no command that changed nothing in
    /// the local state, so they could not reject it.
    pub(crate) fn of_change(access: &Access) -> Self {
        match Self::new(access) {
            Self::Local if access.transaction.open().is_some() => Self::Insufficient,
            input => input,
        }
    }

    /// Waits until an attempt can run `planned`.
    pub(crate) async fn wait(
        &mut self,
        access: &mut Access,
        planned: &Planned,
        statement: &running::Statement,
    ) -> Result<()> {
        if *self == Self::Latest || (*self == Self::Local && planned.keys.is_some()) {
            return wait_until_current(access, statement).await;
        }
        *self = Self::Latest;
        wait_until_latest(access, statement).await
    }

    /// Returns whether an attempt must be repeated on newer data. `found` is its number of rows and its context, or
    /// `None` if it failed.
    pub(crate) fn must_repeat(
        &mut self,
        planned: &Planned,
        found: Option<(usize, &ExecContext)>,
    ) -> Result<bool> {
        let (Self::Local, Some(keys)) = (*self, &planned.keys) else { return Ok(false) };
        if let Some((rows, context)) = found
            && rows == keys.count(context)?
        {
            return Ok(false);
        }
        *self = Self::Insufficient;
        Ok(true)
    }
}
