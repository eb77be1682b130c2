//! Implements `rotabase.verdict`: after a write, a notice reports the violations that it added and resolved.

use std::sync::Arc;

use rotabase_engine::env::Timestamp;
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, SqlState, error};
use rotabase_queries::types::wording::{counted_plain, first_lines};
use uuid::Uuid;

use super::client::Session;
use crate::context::api::Severity;
use crate::node::Consistency;
use crate::node::blocking::{blocking_for, permit};
use crate::node::roles::Privilege;
use crate::transaction::StatementContext;

/// The maximum number of violations listed in the notice.
const NAMED_MAX: usize = 10;

impl Session {
    /// Queues the verdict notice for the last stored change, if `rotabase.verdict` is on. The change is already
    /// committed, so a failure here only raises a warning.
    pub(crate) async fn report_verdict(&mut self) {
        let Some(change) = self.context.stored.take() else { return };
        if let Err(error) = Box::pin(verdict(self, change)).await {
            let message = format!("could not determine the change's effect on violations: {error}");
            self.context.notices.warn(SqlState::WARNING, &message);
        }
    }
}

async fn verdict(session: &mut Session, (change, timestamp): (Uuid, Timestamp)) -> Result<()> {
    // The notice contains rows of `violations_of_change`, so it requires the same privilege.
    session.context.names.check_privilege(Privilege::Select, PUBLIC, "legs")?;

    let statement = session.context.begin_statement();
    let StatementContext { visibility, database, notices, settings, resources, .. } =
        &mut session.context;
    let mut needed = visibility.written().clone();
    if database.node().shards() > 1 && settings.consistency() != Consistency::Eventual {
        // Earlier changes in other shards belong to the state before this change, and may still be in flight.
        needed.merge(&statement.wait(database.instant_barrier(timestamp)).await??);
    }
    visibility.wait_for(&needed, &statement).await?;

    let shared = database.shared();
    let permit = permit(&shared.queries, &statement).await?;
    let snapshot = shared.projections.snapshot();
    let cancel = statement.cancel();
    let bytes_max = resources.memory_bytes_max;
    let pool = Arc::clone(&resources.memory_pool);
    let verdict = blocking_for(&statement, move || {
        let _permit = permit;
        snapshot.verdict(change, NAMED_MAX, &cancel, (bytes_max, &pool))
    });
    let Some(verdict) = verdict.await? else {
        return Ok(());
    };

    let appeared = verdict.appeared;
    let ended = verdict.ended;
    let violations = counted_plain(appeared, "violation", "violations");
    let mut notice = error!(SUCCESSFUL_COMPLETION, "{violations} appeared, {ended} ended");
    if !verdict.named.is_empty() {
        notice = notice.with_detail(first_lines(verdict.named, appeared + ended));
    }
    notices.add(Severity::Notice, notice);
    Ok(())
}
