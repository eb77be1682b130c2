//! Filters leg changes by the subscription's condition, and formats them as rows.

use std::sync::Arc;

use rotabase_engine::entry::Metadata;
use rotabase_engine::feed::Feed;
use rotabase_engine::schedule::{Related, leg_json};
use rotabase_values::error::Result;
use rotabase_values::{ArrayValue, Datum, PgType};

use super::facts::facts;
use super::related::FeedLeg;
use super::transaction::{Cause, ChangeHeader};
use crate::exec::{Batch, Evaluator, ExecContext};
use crate::plan::Expr;
use crate::subscription::token::PositionToken;
use crate::tables::legs::leg_row;

/// The columns of `leg_changes`.
pub const LEG_CHANGES_COLUMNS: [(&str, PgType); 13] = [
    ("op", PgType::Text),
    ("leg_id", PgType::Uuid),
    ("before", PgType::Jsonb),
    ("after", PgType::Jsonb),
    ("change_id", PgType::Uuid),
    ("changed_at", PgType::TimestampTz),
    ("changed_by", PgType::Text),
    ("position", PgType::Text),
    ("facts", PgType::TextArray),
    ("note", PgType::Text),
    ("correlation_id", PgType::Text),
    ("undoes", PgType::UuidArray),
    ("cause", PgType::Text),
];

/// The index of the column `position`.
pub(super) const POSITION: usize = 7;

/// The columns that follow those of `legs` in the row of a condition.
pub const RELATED_COLUMNS: [(&str, PgType); 2] =
    [("registrations", PgType::TextArray), ("filed_seats", PgType::Int4)];

/// An element of the feed before filtering.
#[derive(Debug)]
pub(super) enum FeedItem {
    /// A leg of the initial snapshot.
    Snapshot(FeedLeg),
    /// A leg before and after a transaction that has changed it.
    Change(Arc<ChangeHeader>, Option<FeedLeg>, Option<FeedLeg>),
    /// The end of a transaction or, without a header, of the initial rows.
    Commit(Option<Arc<ChangeHeader>>, PositionToken),
}

/// Converts the items of one subscription into rows.
#[derive(Debug)]
pub(super) struct RowWriter {
    feed: Arc<dyn Feed>,
    condition: Option<Evaluator>,
    /// The values of the current transaction, once it has produced a row.
    change: Option<ChangeValues>,
}

impl RowWriter {
    pub(super) fn new(
        feed: Arc<dyn Feed>,
        condition: Option<&Expr>,
        context: &ExecContext,
    ) -> Result<Self> {
        let evaluator = |condition| Evaluator::new(std::slice::from_ref(condition), context);
        let condition = condition.map(evaluator).transpose()?;
        Ok(Self { feed, condition, change: None })
    }

    /// Appends the row of an item, if it has one.
    pub(super) fn append(&mut self, item: FeedItem, out: &mut Batch) -> Result<()> {
        match item {
            FeedItem::Snapshot(leg) => {
                if self.matching(Some(&leg))?.is_some() {
                    let leg = [Datum::Uuid(leg.leg.id.0), Datum::Null, json(Some(&leg))];
                    Row { op: "snapshot", leg, ..Row::default() }.append(out);
                }
            }
            FeedItem::Change(header, before, after) => {
                self.append_change(&header, before.as_ref(), after.as_ref(), out)?;
            }
            FeedItem::Commit(header, token) => {
                if self.change.is_some() || header.is_none() {
                    let change = self.change.take().unwrap_or_default();
                    let position = self.position(&token);
                    Row { op: "commit", change, position, ..Row::default() }.append(out);
                }
            }
        }
        Ok(())
    }

    pub(super) fn append_heartbeat(&self, token: &PositionToken, out: &mut Batch) {
        Row { op: "heartbeat", position: self.position(token), ..Row::default() }.append(out);
    }

    fn append_change(
        &mut self,
        header: &ChangeHeader,
        before: Option<&FeedLeg>,
        after: Option<&FeedLeg>,
        out: &mut Batch,
    ) -> Result<()> {
        let (old, new) = (self.matching(before)?, self.matching(after)?);
        let (op, id) = match (old, new) {
            (None, Some(new)) => ("insert", new.leg.id),
            (Some(old), None) => ("delete", old.leg.id),
            (Some(old), Some(_)) => ("update", old.leg.id),
            (None, None) => return Ok(()),
        };

        let leg = [Datum::Uuid(id.0), json(old), json(new)];
        // Facts ignore the condition, so that a leg that leaves it is not reported as cancelled.
        let facts = array(PgType::Text, facts(before, after).into_iter().map(Datum::text));
        let change = self.change.get_or_insert_with(|| ChangeValues::of(header)).clone();
        Row { op, leg, change, facts, position: Datum::Null }.append(out);
        Ok(())
    }

    /// Returns the leg if it satisfies the condition.
    fn matching<'l>(&self, leg: Option<&'l FeedLeg>) -> Result<Option<&'l FeedLeg>> {
        let (Some(condition), Some(tested)) = (&self.condition, leg) else { return Ok(leg) };
        let registrations = tested.registrations.iter().map(|it| Datum::text(it.as_str()));
        let mut row = leg_row(&tested.leg, tested.rotation);
        row.push(array(PgType::Text, registrations));
        row.push(tested.filed_seats.map_or(Datum::Null, Datum::Int4));

        Ok(condition.holds(&row)?.then_some(tested))
    }

    /// Formats a token with public positions.
    fn position(&self, token: &PositionToken) -> Datum {
        Datum::text(token.public_text(&*self.feed))
    }
}

/// The values that all rows of a transaction share.
#[derive(Clone, Debug, Default)]
struct ChangeValues {
    /// `change_id`, `changed_at` and `changed_by`.
    identity: [Datum; 3],
    /// `note`, `correlation_id`, `undoes` and `cause`.
    reasons: [Datum; 4],
}

impl ChangeValues {
    fn of(header: &ChangeHeader) -> Self {
        let Metadata { transaction, user, note, correlation, undoes, .. } = &header.metadata;
        let id = transaction.map_or(Datum::Null, Datum::Uuid);
        let identity = [id, Datum::TimestampTz(header.timestamp.microseconds()), Datum::text(user)];

        let cause = header.cause.map(|cause| match cause {
            Cause::Import => "import",
            Cause::Merge => "merge",
            Cause::Undo => "undo",
        });
        let undoes = match &**undoes {
            [] => Datum::Null,
            ids => array(PgType::Uuid, ids.iter().copied().map(Datum::Uuid)),
        };
        let text = |text: Option<&str>| text.map_or(Datum::Null, Datum::text);
        let reasons = [text(note.as_deref()), text(correlation.as_deref()), undoes, text(cause)];
        Self { identity, reasons }
    }
}

/// A row of the feed. The default of a value is null.
#[derive(Default)]
struct Row {
    op: &'static str,
    /// `leg_id`, `before` and `after`.
    leg: [Datum; 3],
    change: ChangeValues,
    position: Datum,
    facts: Datum,
}

impl Row {
    fn append(self, out: &mut Batch) {
        out.values.push(Datum::text(self.op));
        out.values.extend(self.leg);
        out.values.extend(self.change.identity);
        out.values.extend([self.position, self.facts]);
        out.values.extend(self.change.reasons);
        out.rows += 1;
    }
}

/// Formats a leg with its related values, and all columns of `legs` but its version.
fn json(leg: Option<&FeedLeg>) -> Datum {
    leg.map_or(Datum::Null, |FeedLeg { leg, rotation, registrations, filed_seats }| {
        let related = Related { registrations, filed_seats: *filed_seats };
        Datum::jsonb_text(leg_json(leg, *rotation, related))
    })
}

fn array(element: PgType, elements: impl Iterator<Item = Datum>) -> Datum {
    Datum::Array(Arc::new(ArrayValue::list(element, elements.collect())))
}
