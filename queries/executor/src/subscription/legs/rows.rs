//! Filters leg changes by the subscription's condition, and formats them as rows.

use std::sync::Arc;

use rotabase_engine::feed::Feed;
use rotabase_engine::schedule::leg_json;
use rotabase_values::error::Result;
use rotabase_values::{Datum, PgType};

use super::state::PlacedLeg;
use super::transaction::ChangeHeader;
use crate::exec::{Batch, Evaluator, ExecContext};
use crate::plan::Expr;
use crate::subscription::token::PositionToken;
use crate::tables::legs::leg_row;

/// The columns of `leg_changes`.
pub const LEG_CHANGES_COLUMNS: [(&str, PgType); 8] = [
    ("op", PgType::Text),
    ("leg_id", PgType::Uuid),
    ("before", PgType::Jsonb),
    ("after", PgType::Jsonb),
    ("change_id", PgType::Uuid),
    ("changed_at", PgType::TimestampTz),
    ("changed_by", PgType::Text),
    ("position", PgType::Text),
];

/// An element of the feed before filtering.
#[derive(Debug)]
pub(super) enum FeedItem {
    /// A leg of the initial snapshot.
    Snapshot(PlacedLeg),
    /// A leg before and after a transaction.
    Change(Arc<ChangeHeader>, Option<PlacedLeg>, Option<PlacedLeg>),
    /// The end of a transaction or, without a header, of the initial rows.
    Commit(Option<Arc<ChangeHeader>>, PositionToken),
}

/// Converts the items of one subscription into rows.
#[derive(Debug)]
pub(super) struct RowWriter {
    feed: Arc<dyn Feed>,
    condition: Option<Evaluator>,
    /// Whether the current transaction has produced a row.
    has_rows: bool,
}

impl RowWriter {
    pub(super) fn new(
        feed: Arc<dyn Feed>,
        condition: Option<&Expr>,
        context: &ExecContext,
    ) -> Result<Self> {
        let evaluator = |condition| Evaluator::new(std::slice::from_ref(condition), context);
        let condition = condition.map(evaluator).transpose()?;
        Ok(Self { feed, condition, has_rows: false })
    }

    /// Appends the row of an item, if it has one.
    pub(super) fn append(&mut self, item: FeedItem, out: &mut Batch) -> Result<()> {
        match item {
            FeedItem::Snapshot(leg) => {
                if let Some(leg) = self.matching(Some(leg))? {
                    let values = [Datum::Uuid(leg.0.id.0), Datum::Null, json(Some(&leg))];
                    append_row("snapshot", values, None, Datum::Null, out);
                }
            }
            FeedItem::Change(header, before, after) => {
                let (before, after) = (self.matching(before)?, self.matching(after)?);
                let (op, id) = match (&before, &after) {
                    (None, Some((leg, _))) => ("insert", leg.id),
                    (Some((leg, _)), None) => ("delete", leg.id),
                    (Some((leg, _)), Some(_)) if before != after => ("update", leg.id),
                    _ => return Ok(()),
                };
                let (before, after) = (json(before.as_ref()), json(after.as_ref()));
                append_row(op, [Datum::Uuid(id.0), before, after], Some(&header), Datum::Null, out);
                self.has_rows = true;
            }
            FeedItem::Commit(header, token) => {
                if std::mem::take(&mut self.has_rows) || header.is_none() {
                    let position = self.position(&token);
                    append_row("commit", Default::default(), header.as_deref(), position, out);
                }
            }
        }
        Ok(())
    }

    pub(super) fn append_heartbeat(&self, token: &PositionToken, out: &mut Batch) {
        append_row("heartbeat", Default::default(), None, self.position(token), out);
    }

    /// Returns the leg if it satisfies the condition.
    fn matching(&self, leg: Option<PlacedLeg>) -> Result<Option<PlacedLeg>> {
        let Some((leg, rotation)) = leg else { return Ok(None) };
        if let Some(condition) = &self.condition {
            let mut result = Vec::with_capacity(1);
            condition.evaluate(&leg_row(&leg, rotation), &mut result)?;
            if !matches!(result.first(), Some(Datum::Bool(true))) {
                return Ok(None);
            }
        }
        Ok(Some((leg, rotation)))
    }

    /// Formats a token with public positions.
    fn position(&self, token: &PositionToken) -> Datum {
        Datum::text(token.public_text(&*self.feed))
    }
}

/// Formats a leg with all columns of `legs` but its version.
fn json(leg: Option<&PlacedLeg>) -> Datum {
    leg.map_or(Datum::Null, |(leg, rotation)| Datum::jsonb_text(leg_json(leg, *rotation, None)))
}

/// Appends a row. `leg` holds the columns `leg_id`, `before` and `after`.
fn append_row(
    op: &str,
    leg: [Datum; 3],
    header: Option<&ChangeHeader>,
    position: Datum,
    out: &mut Batch,
) {
    out.values.push(Datum::text(op));
    out.values.extend(leg);
    out.values.extend(header.map_or_else(<[Datum; 3]>::default, |header| {
        let id = header.id.map_or(Datum::Null, Datum::Uuid);
        [id, Datum::TimestampTz(header.timestamp.microseconds()), Datum::text(&header.user)]
    }));
    out.values.push(position);
    out.rows += 1;
}
