//! Converts committed log entries into the rows of `SUBSCRIBE TO events`: filtered rows of `events`, and heartbeats.
//!
//! The caller reads the entries from the log and sends the rows to the client.

use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::position::Positions;
use rotabase_engine::timeline::Timeline;
use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::{Batch, Evaluator, ExecContext};
use crate::plan::Expr;
use crate::tables::{event_row, heartbeat_row};

/// Converts log entries into the filtered rows of one subscription.
#[derive(Debug)]
pub struct EventRows {
    condition: Option<Evaluator>,
    /// The position after which the subscription starts. It may lie inside an entry, whose earlier events are skipped.
    after: Positions,
}

impl EventRows {
    /// Creates a converter for the events after `after` that satisfy `condition`. The snapshot in `context` is retained
    /// for the life of the subscription, so it should be empty.
    pub fn new(condition: Option<&Expr>, after: Positions, context: &ExecContext) -> Result<Self> {
        let evaluator = |condition| Evaluator::new(std::slice::from_ref(condition), context);
        Ok(Self { condition: condition.map(evaluator).transpose()?, after })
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
        for (looked_at, (position, _)) in committed.events().skip(from).enumerate() {
            if looked_at == rows_max {
                return Ok(Some(position.ordinal()));
            }
            if position <= after {
                continue;
            }
            let start = out.values.len();
            event_row(committed, position.ordinal(), timeline, &mut out.values)?;
            if let Some(condition) = &self.condition {
                evaluated.clear();
                condition.evaluate(&out.values[start..], &mut evaluated)?;
                if !matches!(evaluated.first(), Some(Datum::Bool(true))) {
                    out.values.truncate(start);
                    continue;
                }
            }
            out.width = out.values.len() - start;
            out.rows += 1;
        }
        Ok(None)
    }

    /// Appends a heartbeat row, which reports that all events up to `positions` were delivered by `now`.
    pub fn append_heartbeat(&self, positions: &Positions, now: i64, out: &mut Batch) {
        let start = out.values.len();
        heartbeat_row(positions, now, &mut out.values);
        out.width = out.values.len() - start;
        out.rows += 1;
    }
}
