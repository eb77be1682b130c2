//! Finds a lost update under READ COMMITTED: a row that a transaction has written, although a value that one of its queries
//! had read there was outdated by then.
//!
//! The transaction's latest snapshot has the state that it overwrote, because COMMIT fails if a written row has changed
//! since. The check therefore needs no leader, reservation or sentinel.

use rotabase_engine::position::{Positions, Version};
use rotabase_engine::schedule::{AggregateId, LegId};
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;

use super::{Conflict, changed_row};
use crate::exec::row_reads::{RowKeys, holds_legs};
use crate::exec::{AggregateKind, Cancel, ReadSet, Reads};
use crate::tables::changed_columns::{self, ColumnSet};

impl Reads {
    /// Returns one of the `written` rows in which `base` has another value than was read. `first` are the positions of the
    /// transaction's first snapshot.
    pub fn lost_update(
        &self,
        written: &RowKeys,
        (base, first): (&Snapshot, &Positions),
        cancel: &Cancel,
    ) -> Result<Option<Conflict>> {
        self.with_set(|reads| {
            let others = written.clone().without(&reads.renewed);
            let check = Check { reads, written, others, base };
            for (id, read) in reads.of_rows(written).aggregates() {
                if base.version(id)? != read.version
                    && let Some(found) = changed_row(id, read, base)?
                {
                    return Ok(Some(found));
                }
            }

            for (id, read) in reads.aggregates() {
                cancel.check()?;
                let found = match read.leg_times {
                    _ if read.whole => check.in_aggregate(id, read.version)?,
                    Some(version) => check.in_legs(id, version, ColumnSet::of_leg_times())?,
                    None => None,
                };
                if found.is_some() {
                    return Ok(found);
                }
            }
            check.after_overflow(first, cancel)
        })
    }
}

/// Compares the written rows with the reads that name no single row.
struct Check<'a> {
    reads: &'a ReadSet,
    written: &'a RowKeys,
    /// The written rows other than legs, unless a locking query has returned all their columns.
    others: RowKeys,
    base: &'a Snapshot,
}

impl Check<'_> {
    /// Returns the columns of a leg that no locking query has returned.
    fn stale_columns(&self, leg: LegId) -> ColumnSet {
        self.reads.stale_columns.get(&leg).copied().unwrap_or(ColumnSet::ALL)
    }

    /// Checks a read of some `columns` of all legs that an aggregate had at `version`.
    fn in_legs(
        &self,
        id: &AggregateId,
        version: Version,
        columns: ColumnSet,
    ) -> Result<Option<Conflict>> {
        if self.written.legs.is_empty() || self.base.version(id)? == version {
            return Ok(None);
        }

        let since = self.base.since(id, version, self.written.legs.iter().copied())?;
        for &leg in since.legs.keys().filter(|leg| self.written.legs.contains(leg)) {
            let changed = changed_columns::of_leg(self.base, id, leg, version)?;
            if changed.intersects(columns.intersection(self.stale_columns(leg))) {
                return Ok(Some(Conflict::Leg(leg)));
            }
        }
        Ok(None)
    }

    /// Like [`Self::in_legs`], for all rows of the aggregate.
    fn in_aggregate(&self, id: &AggregateId, version: Version) -> Result<Option<Conflict>> {
        if self.base.version(id)? == version {
            return Ok(None);
        }

        let rows = &self.others;
        let since = self.base.since(id, version, std::iter::empty())?;
        let mut children = rows.children.iter().filter(|_| !holds_legs(id));
        if (rows.aggregates.contains(id) && since.has_itself_changed(version))
            || children.any(|(_, child)| since.has_changed(*child, version))
        {
            return Ok(Some(Conflict::Aggregate(*id)));
        }
        if holds_legs(id) { self.in_legs(id, version, ColumnSet::ALL) } else { Ok(None) }
    }

    /// Checks the kinds of aggregates that count as read entirely, as of the transaction's first snapshot.
    fn after_overflow(&self, first: &Positions, cancel: &Cancel) -> Result<Option<Conflict>> {
        if !self.reads.has_overflowed() {
            return Ok(None);
        }
        let Some(changes) = self.base.changes_after(first, cancel)? else {
            return Ok(Some(Conflict::Anything));
        };

        let is_read = |id: &AggregateId| self.reads.reads_whole(AggregateKind::of(id));
        // A leg that has moved may have been read in an aggregate of the other kind.
        let reads_legs = [AggregateKind::Rotation, AggregateKind::Flight]
            .into_iter()
            .any(|kind| self.reads.reads_whole(kind));
        let is_lost = |leg: &&LegId| {
            reads_legs && self.written.legs.contains(leg) && !self.stale_columns(**leg).is_empty()
        };
        if let Some(leg) = changes.legs.keys().find(is_lost) {
            return Ok(Some(Conflict::Leg(*leg)));
        }

        let rows = &self.others;
        let mut changed = changes.aggregates.into_iter();
        Ok(changed.find(|id| is_read(id) && rows.has_rows_of(id)).map(Conflict::Aggregate))
    }
}
