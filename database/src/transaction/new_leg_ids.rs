//! Enforces the primary key of `legs` at COMMIT. A transaction does not lock the ids of its new legs while it runs, so
//! only this check detects a concurrent insert of the same id. It also covers the ids that the transaction did not find.
//!
//! An id that the server has generated needs no check, unless the client may have seen it before COMMIT and passed it on.
//!
//! # Absent ids
//!
//! An absent leg has no version, so a commit also locks and looks up the ids that it did not find. Its position in the
//! serial order is the moment at which it has all its key locks. Its reservations are valid then, because their shards
//! confirm them afterwards. If T inserts an id that U did not find, either U waits and finds the leg, or T gets its
//! lock after U's outcome. Sentinels would not suffice, because T takes none.
//!
//! A commit that does not insert such an id also shares one sentinel. A holder of all sentinels validates its reads
//! before it locks its keys, so it would otherwise miss a commit between those two steps. Below SERIALIZABLE, a commit
//! that inserts and keeps all its absent ids needs no sentinel, because the second of two inserters finds the leg of
//! the first.

use std::collections::BTreeSet;

use rotabase_engine::planted::{self, Bug};
use rotabase_engine::schedule::{Event, LegId, Refusal, Schedule};
use rotabase_queries::error::Result;
use rotabase_queries::projection::LegIdChanges;
use rotabase_queries::sql::Bound;
use rotabase_raft::{Write, WriteError, offload};

use crate::node::blocking::blocking;
use crate::node::bound::BoundStatement;
use crate::node::leg_ids::LegIdSource;
use crate::node::{leg_ids, running, sqlstate};
use crate::transaction::StatementContext;
use crate::transaction::open::{CommitRequest, OpenTransaction, PendingEvent};
use crate::transaction::unique_keys;

/// Checks the idempotency key of a decided transaction, and the ids of the legs that it inserts or did not find. The
/// outer error ends the transaction. The inner one is handled like any other failure of the write.
pub(super) async fn check(
    context: &StatementContext,
    finished: &CommitRequest,
    write: &mut Write<Schedule>,
    statement: &running::StatementGuard,
) -> Result<std::result::Result<(), WriteError<Schedule>>> {
    let changes =
        if finished.leg_ids.needs_check() { changes_of(finished) } else { LegIdChanges::default() };
    let absent = if inserts_absent_legs(finished) || planted::has(Bug::AbsentIdsUnlocked) {
        Vec::new()
    } else {
        finished.reads.absent_legs().iter().copied().collect()
    };

    let checked = unique_keys::check(write, &context.database, changes, absent);
    match statement.wait(checked).await? {
        Err(error) if leg_ids::is_taken(&error) && inserts_unconditionally(finished) => {
            Err(sqlstate::write_error(error))
        }
        checked => Ok(checked),
    }
}

/// Called after a serialization failure. Fails with a unique violation instead if the transaction inserts a
/// client-chosen leg id that is now taken. This is needed because two inserts of one id into the same aggregate
/// conflict before their ids are checked.
pub(super) async fn report_taken(
    context: &mut StatementContext,
    finished: &CommitRequest,
    statement: &running::StatementGuard,
) -> Result<()> {
    if !inserts_unconditionally(finished) {
        return Ok(());
    }
    context.visibility.wait_until_current(statement).await?;
    let changes = changes_of(finished);
    let snapshot = context.database.projections().snapshot();
    let taken = blocking(move || match changes.into_new_ids() {
        Ok(ids) => Ok(ids.first_taken(&snapshot)?),
        Err(repeated) => Ok(Some(repeated)),
    });
    taken.await?.map_or(Ok(()), |id| Err(sqlstate::refused(&Refusal::LegExists(id))))
}

impl OpenTransaction {
    /// Records that a statement is about to read or write data, and whether it can show the client a generated leg id.
    /// `in_sequence` specifies that more statements of an implicit transaction follow.
    pub(crate) fn note_data_statement(&mut self, statement: &BoundStatement, in_sequence: bool) {
        // A single statement sends its result after its commit.
        let is_single = self.implicit && !self.queried && !in_sequence;
        self.queried = true;

        // Even a statement without result rows can pass a row that it reads to `set_config` or to a notice.
        let may_read_new_legs = self.events() > 0;
        let may_show = match &statement.bound {
            Bound::Insert(insert) if insert.returning.is_none() && insert.on_conflict.is_none() => {
                may_read_new_legs && !statement.rows.as_ref().is_some_and(|rows| rows.literal)
            }
            Bound::Query(_) | Bound::Update(_) | Bound::Delete(_) => may_read_new_legs,
            // The notice of a skipped row can name the leg that it overlaps.
            Bound::CopyFrom(copy) => copy.options.messages.skips_errors == Some(true),
            _ => true,
        };
        self.may_have_shown_ids |= may_show && !is_single;
    }

    /// Returns whether COMMIT must check the generated ids of new legs, like those of a client.
    pub(super) fn are_ids_shown(&self) -> bool {
        self.may_have_shown_ids && !planted::has(Bug::GeneratedIdUnchecked)
    }
}

/// Makes a commit check all ids of its new legs, if it has any. A moved leg is not new.
pub(super) fn include_generated(finished: &mut CommitRequest) {
    let has_new_legs = || changes_of(finished).into_new_ids().map_or(true, |ids| !ids.is_empty());
    if !finished.leg_ids.needs_check() && offload::run_if_large(finished.events.len(), has_new_legs)
    {
        finished.leg_ids = LegIdSource::Client;
    }
}

/// Returns whether the transaction relies on an id being free, but may leave no row that fails a concurrent insert of it.
pub(super) fn leaves_ids_absent(finished: &CommitRequest) -> bool {
    !inserts_absent_legs(finished) || has_transient_ids(finished)
}

/// Returns whether the transaction inserts every leg that it did not find.
fn inserts_absent_legs(finished: &CommitRequest) -> bool {
    if finished.reads.absent_legs().is_empty() {
        return true;
    }
    // A large transaction gains little, and would sort its ids on a runtime worker.
    if !finished.leg_ids.needs_check() || finished.events.len() > unique_keys::INLINE_IDS_MAX {
        return false;
    }

    let Ok(inserted) = changes_of(finished).into_new_ids() else { return false };
    let locked: BTreeSet<u128> = inserted.keys().collect();
    finished.reads.absent_legs().iter().all(|leg| locked.contains(&leg.0.as_u128()))
        || planted::has(Bug::AbsenceAssumedLocked)
}

/// Returns whether a retry would insert the same ids. As in PostgreSQL, a transaction that has searched for rows gets a
/// serialization failure instead of a unique violation, because its retry might find the leg.
fn inserts_unconditionally(finished: &CommitRequest) -> bool {
    // The commit of a locking transaction determines that for each id.
    finished.leg_ids == LegIdSource::Client && !finished.reads.has_ranges() && !finished.is_locking
}

/// Returns the additions and removals of leg ids. The id of a leg that the transaction has inserted and deleted again
/// must also be free, so one of its removals is left out.
fn changes_of(finished: &CommitRequest) -> LegIdChanges {
    let mut transient = transient_legs(&finished.events);
    let mut changes = LegIdChanges::default();
    for (_, _, event) in &finished.events {
        if !removed_leg(event).is_some_and(|leg| transient.remove(&leg)) {
            changes.note_event(event);
        }
    }
    changes
}

/// Returns the legs that exist neither before nor after `events`, but in between.
fn transient_legs(events: &[PendingEvent]) -> BTreeSet<LegId> {
    let mut transient: BTreeSet<_> = events.iter().filter_map(|it| removed_leg(&it.2)).collect();

    let mut added = BTreeSet::new();
    for (holder, _, event) in events {
        let Some(leg) = event.leg_id().filter(|leg| transient.contains(leg)) else { continue };
        if matches!(event, Event::LegAdded(_) | Event::OpenLegScheduled(_)) {
            added.insert((*holder, leg));
        } else if removed_leg(event).is_some() && !added.remove(&(*holder, leg)) {
            transient.remove(&leg);
        }
    }

    for (_, remaining) in added {
        transient.remove(&remaining);
    }
    transient
}

fn removed_leg(event: &Event) -> Option<LegId> {
    match event {
        Event::LegRemoved { id } | Event::OpenLegRemoved { id } => Some(*id),
        _ => None,
    }
}

/// Returns whether an id to check belongs to a leg that the transaction inserts and deletes again.
fn has_transient_ids(finished: &CommitRequest) -> bool {
    finished.leg_ids.needs_check() && !transient_legs(&finished.events).is_empty()
}
