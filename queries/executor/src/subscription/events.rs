//! Converts committed log entries into the rows of `SUBSCRIBE TO events`: filtered rows of `events`, and heartbeats.
//!
//! The caller reads the entries from the log and sends the rows to the client.

use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::position::{Position, Positions};
use rotabase_engine::timeline::Timeline;
use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::{Batch, Evaluator, ExecContext};
use crate::plan::{Expr, references};
use crate::relation::RowFilter;
use crate::tables::{ALL_EVENT_COLUMNS, LastMetadata, event_row, heartbeat_row};

/// Converts log entries into the filtered rows of one subscription.
#[derive(Debug)]
pub struct EventRows {
    condition: Option<Evaluator>,
    /// The columns that the condition reads.
    reads: Vec<usize>,
    /// The position after which the subscription starts. It may lie inside an entry, whose earlier events are skipped.
    after: Positions,
}

impl EventRows {
    /// Creates a converter for the events after `after` that satisfy `condition`. The snapshot in `context` is retained
    /// for the life of the subscription, so it should be empty.
    pub fn new(condition: Option<&Expr>, after: Positions, context: &ExecContext) -> Result<Self> {
        let evaluator = |condition| Evaluator::new(std::slice::from_ref(condition), context);
        let reads = condition.into_iter().flat_map(references::columns).collect();
        Ok(Self { condition: condition.map(evaluator).transpose()?, reads, after })
    }

    /// Appends the matching events of an entry, starting at ordinal `from` and examining at most `rows_max` events.
    /// Returns the ordinal to resume from, or `None` at the end of the entry.
    pub fn append(
        &self,
        committed: &CommittedEntry,
        timeline: Timeline,
        from: usize,
        rows_max: usize,
        out: &mut Batch,
    ) -> Result<Option<usize>> {
        let after = self.after.get(committed.shard);
        let mut evaluated = Vec::with_capacity(1);
        let test = &mut |row: &[Datum]| {
            let Some(condition) = &self.condition else { return Ok(true) };
            condition.evaluate(row, &mut evaluated)?;
            Ok(matches!(evaluated.pop(), Some(Datum::Bool(true))))
        };
        let filter = &mut RowFilter { reads: &self.reads, test };
        let metadata = &mut LastMetadata::default();

        let events = committed.entry.events.len();
        let end = events.min(from.saturating_add(rows_max));
        for ordinal in (from..end).filter(|it| Position::new(committed.index, *it) > after) {
            let event = (committed, ordinal, timeline);
            if event_row(event, &ALL_EVENT_COLUMNS, filter, metadata, &mut out.values)? {
                out.width = ALL_EVENT_COLUMNS.len();
                out.rows += 1;
            }
        }
        Ok((end < events).then_some(end))
    }

    /// Appends a heartbeat row, which reports that all events up to `positions` were delivered by `now`.
    pub fn append_heartbeat(&self, positions: &Positions, now: i64, out: &mut Batch) {
        let start = out.values.len();
        heartbeat_row(positions, now, &mut out.values);
        out.width = out.values.len() - start;
        out.rows += 1;
    }
}
