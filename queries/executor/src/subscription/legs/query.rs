//! The rows of the table function `leg_changes`, which runs the feed up to the statement's snapshot.

use rotabase_engine::position::Position;
use rotabase_projection::waiting_entries::partly_folded;
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError};
use rotabase_values::functions::define::RowIterator;

use super::log::before_entry;
use super::rows::POSITION;
use super::{LegChanges, LegChangesStart, SeatDecoder};
use crate::exec::ExecContext;
use crate::subscription::{Delivered, PositionRange, Selection, applied_events, events_until};

/// Returns the `insert`, `update` and `delete` rows of the committed transactions after the `timestamptz` `since`.
pub fn leg_changes_since(
    context: &ExecContext,
    since: i64,
    decode_seats: SeatDecoder,
) -> Result<RowIterator> {
    if context.snapshot.travel_time().is_some() {
        return Err(SqlError::unsupported("leg_changes cannot be read as of a point in time")
            .with_detail("Its rows already describe the past.")
            .with_hint("Read it without time travel, and add a condition on changed_at."));
    }
    let (snapshot, cancel) = (context.snapshot.committed_plan(), context.eval.cancel.clone());
    let Some(feed) = snapshot.feed().cloned() else { return Ok(Box::new(std::iter::empty())) };

    // Skip the entries of incomplete transactions, which later entries of the snapshot have overtaken.
    let mut skipped = events_until(&*feed, &snapshot, since, &cancel)?;
    for (shard, progress) in partly_folded(&snapshot)? {
        let range =
            |it| PositionRange { shard, after: before_entry(it), last: Position::end_of(it) };
        skipped.ranges.extend(progress.held.into_iter().map(range));
    }

    let delivered = Delivered::read(&*feed, &skipped, Selection::default())?;
    let start = LegChangesStart::Resume;
    let mut changes = LegChanges::new(feed, delivered, start, None, decode_seats, context)?;
    changes.extend_horizon(&applied_events(&snapshot)?.highest());

    let mut rows = Vec::<Vec<Datum>>::new().into_iter();
    Ok(Box::new(std::iter::from_fn(move || {
        loop {
            if let Some(row) = rows.find(|row| row[POSITION].is_null()) {
                return Some(Ok(row));
            }
            if changes.is_at_horizon() {
                return None;
            }
            match cancel.check().and_then(|()| changes.next_batch(&snapshot)) {
                Ok(batch) => rows = batch.into_rows().into_iter(),
                Err(error) => return Some(Err(error)),
            }
        }
    })))
}
