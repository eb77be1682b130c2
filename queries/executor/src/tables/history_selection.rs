//! Converts an access through one of a history's indexes to the times and transactions that it selects.

use std::ops::{self, ControlFlow, RangeBounds as _};

use rotabase_engine::env::Timestamp;
use rotabase_projection::history::{Record, Row};
use rotabase_projection::rows::{self, Direction, Range, ReadRows as _};
use rotabase_projection::snapshot::Snapshot;
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError};
use uuid::Uuid;

use super::changes::{times, times_within};
use crate::relation::{AccessPath, Bound};

// The positions of the indexes.
pub(super) const BY_SUBJECT: usize = 0;
const BY_TIME: usize = 1;
const BY_TRANSACTION: usize = 2;
pub(super) const BY_SUBJECT_AND_TRANSACTION: usize = 3;

/// The assumed cost of replaying one leg by itself, in events of its rotation.
const EVENTS_PER_LEG: usize = 8;

/// The events whose rows a scan returns.
pub(super) struct Selection {
    pub(super) times: ops::Range<Timestamp>,
    /// The bounds of the transaction id, or `None` if events need none.
    transactions: Option<(ops::Bound<Uuid>, ops::Bound<Uuid>)>,
}

impl Selection {
    pub(super) fn of(snapshot: &Snapshot, access: &AccessPath) -> Result<Self> {
        let end = snapshot.as_of().map_or(u64::MAX, |at| at.0.saturating_add(1));
        let all = Self { times: Timestamp::default()..Timestamp(end), transactions: None };
        let AccessPath::Index { index, prefix, lower, upper, .. } = access else { return Ok(all) };

        match (*index, prefix.as_slice()) {
            (BY_SUBJECT, []) => Ok(all),
            (BY_SUBJECT, _) => Ok(all.within(times_within(prefix.get(1), lower, upper)?)),
            (BY_TIME, _) => Ok(all.within(times(access)?)),
            (BY_TRANSACTION, []) => {
                Ok(Self { transactions: Some((id_bound(lower)?, id_bound(upper)?)), ..all })
            }
            (BY_TRANSACTION, [Datum::Uuid(id), ..]) => {
                let times = times_within(prefix.get(1), lower, upper)?;
                all.within(times).of_transaction(snapshot, *id)
            }
            (BY_SUBJECT_AND_TRANSACTION, [_, Datum::Uuid(id)]) => all.of_transaction(snapshot, *id),
            _ => Err(SqlError::internal("a lookup by transaction has no id")),
        }
    }

    fn within(self, times: ops::Range<Timestamp>) -> Self {
        Self { times: self.times.start.max(times.start)..self.times.end.min(times.end), ..self }
    }

    fn of_transaction(self, snapshot: &Snapshot, id: Uuid) -> Result<Self> {
        let at = snapshot.change(id)?.map(|change| change.timestamp);
        let times = at.map_or_default(|at| at..Timestamp(at.0 + 1));
        let only = ops::Bound::Included(id);
        Ok(Self { transactions: Some((only, only)), ..self.within(times) })
    }

    pub(super) fn contains(&self, record: &Record) -> bool {
        let id = record.metadata.transaction;
        self.times.contains(&record.timestamp)
            && self.transactions.is_none_or(|ids| id.is_some_and(|id| ids.contains(&id)))
    }

    /// Whether so few of a rotation's events are selected that replaying their legs is cheaper than replaying the
    /// rotation. `history` is the key range of its rows.
    pub(super) fn is_sparse_in(&self, snapshot: &Snapshot, history: &Range) -> rows::Result<bool> {
        if self.times.start == Timestamp::default() {
            return Ok(false);
        }

        // The newest rows come first, so the count of the selected events is complete before any earlier one.
        let (mut selected, mut earlier) = (0, 0);
        snapshot.visit(history, Direction::Backward, &mut |key, value| {
            let row = Row::decode(key, value)?;
            if row.first.timestamp < self.times.start {
                earlier += row.places().len();
            } else if row.first.timestamp < self.times.end {
                selected += row.places().len();
            }

            let is_sparse = earlier > selected * EVENTS_PER_LEG;
            Ok(if is_sparse { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        Ok(earlier > selected * EVENTS_PER_LEG)
    }
}

fn id_bound(bound: &Bound) -> Result<ops::Bound<Uuid>> {
    match bound {
        Bound::Unbounded => Ok(ops::Bound::Unbounded),
        Bound::Included(Datum::Uuid(id)) => Ok(ops::Bound::Included(*id)),
        Bound::Excluded(Datum::Uuid(id)) => Ok(ops::Bound::Excluded(*id)),
        other => Err(SqlError::internal(format!("{other:?} is not a valid transaction bound"))),
    }
}
