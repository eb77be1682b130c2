//! Converts committed log entries into the rows of `SUBSCRIBE TO events`: filtered rows of `events`, and the checkpoints
//! and heartbeats that carry tokens.
//!
//! The caller reads the entries from the log and sends the rows to the client.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{Position, Positions};
use rotabase_values::Datum;
use rotabase_values::error::Result;

use super::check::TransactionMark;
use super::delivered::Delivered;
use super::token::PositionRange;
use crate::exec::{Batch, Evaluator, ExecContext};
use crate::plan::{Expr, references};
use crate::relation::RowFilter;
use crate::tables::{ALL_EVENT_COLUMNS, LastMetadata, event_row, token_row};

/// The number of events that are examined for one batch.
const BATCH_EVENTS_MAX: usize = 256;

/// The number of rows without a token after which a checkpoint follows the current entry.
const CHECKPOINT_ROWS: usize = 1000;

/// Converts log entries into the filtered rows of one subscription.
#[derive(Debug)]
pub struct EventRows {
    feed: Arc<dyn Feed>,
    condition: Option<Evaluator>,
    /// The columns that the condition reads.
    reads: Vec<usize>,
    delivered: Delivered,
    /// The unconverted entries of one read of the feed.
    waiting: VecDeque<CommittedEntry>,
    /// The ordinal of the next event in the first entry of `waiting`.
    from: usize,
    rows_since_token: usize,
}

impl EventRows {
    /// Creates a converter for the undelivered events that satisfy `condition`. The snapshot in `context` is retained
    /// for the life of the subscription, so it should be empty.
    pub fn new(
        feed: Arc<dyn Feed>,
        delivered: Delivered,
        condition: Option<&Expr>,
        context: &ExecContext,
    ) -> Result<Self> {
        let evaluator = |condition| Evaluator::new(std::slice::from_ref(condition), context);
        Ok(Self {
            feed,
            condition: condition.map(evaluator).transpose()?,
            reads: condition.into_iter().flat_map(references::columns).collect(),
            delivered,
            waiting: VecDeque::new(),
            from: 0,
            rows_since_token: 0,
        })
    }

    /// Queues the next entries of a shard.
    pub fn push(&mut self, entries: Vec<CommittedEntry>) {
        self.waiting.extend(entries);
    }

    /// Returns whether all queued entries are converted.
    pub fn is_drained(&self) -> bool {
        self.waiting.is_empty()
    }

    /// Appends the rows of the next queued events. Returns whether a checkpoint must follow them. If the last token
    /// `is_old`, that is the case at the end of the next entry.
    pub fn append_events(&mut self, is_old: bool, out: &mut Batch) -> Result<bool> {
        let mut left = BATCH_EVENTS_MAX;
        while let Some(committed) = self.waiting.front() {
            let length = committed.entry.events.len();
            let end = length.min(self.from + left);
            self.rows_since_token += self.append_rows(committed, self.from..end, out)?;
            if end < length {
                self.from = end;
                break;
            }

            left -= end - std::mem::take(&mut self.from);
            if let Some(transaction) = TransactionMark::of_event(&committed.entry, length) {
                let (shard, last) = (committed.shard, committed.end());
                let range = PositionRange { shard, after: Position::START, last };
                self.delivered.add_events(range, transaction);
            }
            self.waiting.pop_front();
            if is_old || self.rows_since_token >= CHECKPOINT_ROWS {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Appends the rows of some events of an entry, and returns their number.
    fn append_rows(
        &self,
        committed: &CommittedEntry,
        ordinals: Range<usize>,
        out: &mut Batch,
    ) -> Result<usize> {
        let mut evaluated = Vec::with_capacity(1);
        let test = &mut |row: &[Datum]| {
            let Some(condition) = &self.condition else { return Ok(true) };
            condition.evaluate(row, &mut evaluated)?;
            Ok(matches!(evaluated.pop(), Some(Datum::Bool(true))))
        };
        let filter = &mut RowFilter { reads: &self.reads, test };
        let metadata = &mut LastMetadata::default();

        let CommittedEntry { shard, index, .. } = *committed;
        let timeline = self.feed.timeline(shard, index).unwrap_or_default();
        let earlier = out.rows;
        for ordinal in
            ordinals.filter(|it| !self.delivered.contains(shard, Position::new(index, *it)))
        {
            let event = (committed, ordinal, timeline);
            if event_row(event, &ALL_EVENT_COLUMNS, filter, metadata, &mut out.values)? {
                out.width = ALL_EVENT_COLUMNS.len();
                out.rows += 1;
            }
        }
        Ok(out.rows - earlier)
    }

    /// Appends a checkpoint, whose token covers the converted entries.
    pub fn append_checkpoint(&mut self, now: i64, out: &mut Batch) {
        self.append_token("checkpoint", now, out);
    }

    /// Appends a heartbeat. All entries up to `read` must have been converted.
    pub fn append_heartbeat(&mut self, read: &Positions, now: i64, out: &mut Batch) {
        for (shard, last) in read.iter() {
            self.delivered.add(PositionRange { shard, after: Position::START, last });
        }
        self.append_token("heartbeat", now, out);
    }

    fn append_token(&mut self, event_type: &str, now: i64, out: &mut Batch) {
        let token = self.delivered.token().public_text(&*self.feed);
        token_row(event_type, token, now, &mut out.values);
        out.width = ALL_EVENT_COLUMNS.len();
        out.rows += 1;
        self.rows_since_token = 0;
    }
}
