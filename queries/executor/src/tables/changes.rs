//! The `changes` relation, an audit log with one row per committed transaction: its role, time, note, size and undo
//! status.
//!
//! It also exists in the `rotabase` schema, for databases in which a user-defined view is named `changes`.

use std::sync::Arc;

use rotabase_engine::env::{LOGICAL_BITS, Timestamp};
use rotabase_projection::count::{Count, Estimates};
use rotabase_projection::encoded::NoteKey;
use rotabase_projection::history::TimeCursor;
use rotabase_projection::key::{Key, table};
use rotabase_projection::rows::{self, Direction, Range, ReadRows as _};
use rotabase_projection::snapshot::Snapshot;
use rotabase_projection::{HistoryChange, Touched};
use rotabase_values::PgType::{self, Int8, Text, TimestampTz, Uuid, UuidArray};
use rotabase_values::error::{Result, SqlError};
use rotabase_values::{ArrayValue, Datum};
use uuid::Uuid as Id;

use super::stored::no_column;
use super::stored::range::{KeyPart, range};
use crate::exec::{Cancel, ExecContext};
use crate::relation::{self, AccessPath, Bound, Index, Relation, RelationSchema, RowScan};

/// A column definition, with the function that computes its value.
struct Column {
    name: &'static str,
    ty: PgType,
    nullable: bool,
    comment: &'static str,
    value: fn(&Row<'_>) -> rows::Result<Datum>,
}

/// The inputs from which a row's values are computed.
struct Row<'a> {
    change: &'a HistoryChange,
    touched: &'a Touched,
    snapshot: &'a Snapshot,
}

const fn column(
    name: &'static str,
    ty: PgType,
    nullable: bool,
    comment: &'static str,
    value: fn(&Row<'_>) -> rows::Result<Datum>,
) -> Column {
    Column { name, ty, nullable, comment, value }
}

static COLUMNS: [Column; 13] = [
    column(
        "id",
        Uuid,
        false,
        "Id of the change. It is the argument of undo() and the transaction_id in histories.",
        |it| Ok(Datum::Uuid(it.change.id)),
    ),
    column("changed_at", TimestampTz, false, "Time at which the change was recorded.", |it| {
        Ok(Datum::TimestampTz(it.change.timestamp.microseconds()))
    }),
    column("changed_by", Text, false, "Role that made the change.", |it| {
        Ok(Datum::text(&it.change.metadata.user))
    }),
    column(
        "application",
        Text,
        false,
        "Value of application_name in the session that made the change.",
        |it| Ok(Datum::text(&it.change.metadata.application)),
    ),
    column(
        "correlation_id",
        Text,
        true,
        "Value of rotabase.correlation_id in the session that made the change.",
        |it| Ok(it.change.metadata.correlation.as_ref().map_or(Datum::Null, Datum::text)),
    ),
    column("note", Text, true, "Reason for the change, from rotabase.note.", |it| {
        Ok(it.change.metadata.note.as_ref().map_or(Datum::Null, Datum::text))
    }),
    column("legs", Int8, false, "Number of legs affected.", |it| number(it.touched.legs)),
    column(
        "rotations",
        Int8,
        false,
        "Number of rotations affected, including the rotations of affected legs.",
        |it| number(it.touched.rotations),
    ),
    column("airplanes", Int8, false, "Number of airplanes affected.", |it| {
        number(it.touched.airplanes)
    }),
    column("airports", Int8, false, "Number of airports affected.", |it| {
        number(it.touched.airports)
    }),
    column("undoes", UuidArray, true, "Ids of the changes that this change undid.", |it| {
        Ok(match &*it.change.metadata.undoes {
            [] => Datum::Null,
            undone => array(undone),
        })
    }),
    column(
        "undone_by",
        Uuid,
        true,
        "Id of the change that undid this change, unless that undo was itself undone.",
        |it| Ok(it.snapshot.undone_by(it.change.id)?.map_or(Datum::Null, Datum::Uuid)),
    ),
    column(
        "idempotency_key",
        Text,
        true,
        "Value of rotabase.idempotency_key with which the change was committed.",
        |it| Ok(it.change.metadata.idempotency_key.as_ref().map_or(Datum::Null, Datum::text)),
    ),
];

const ID: usize = 0;
const CHANGED_AT: usize = 1;
const NOTE: usize = 5;

// The positions of two indexes.
const BY_ID: usize = 0;
const BY_NOTE: usize = 2;

fn number(number: u64) -> rows::Result<Datum> {
    Ok(Datum::Int8(i64::try_from(number).unwrap_or(i64::MAX)))
}

fn array(ids: &[Id]) -> Datum {
    let elements = ids.iter().copied().map(Datum::Uuid).collect();
    Datum::Array(ArrayValue { element: Uuid, dimensions: vec![(ids.len(), 1)], elements }.into())
}

/// The relation `changes`.
#[derive(Debug)]
pub(super) struct ChangesRelation {
    schema: Arc<RelationSchema>,
    estimates: Arc<Estimates>,
}

impl ChangesRelation {
    /// Creates the relation for the schema `public` or `rotabase`.
    pub(super) fn of(schema: &'static str, estimates: &Arc<Estimates>) -> Self {
        let oid = if schema == "public" { 16520 } else { 16530 };
        let shown = |column: &Column| {
            let Column { name, ty, nullable, comment, .. } = *column;
            relation::Column {
                comment,
                not_null: !nullable,
                ..relation::Column::required(name, ty)
            }
        };
        let schema = Arc::new(RelationSchema {
            schema,
            indexes: vec![
                Index::unordered(oid + 1, "changes_pkey", &[ID]),
                Index::plain(oid + 2, "changes_changed_at_idx", &[CHANGED_AT]),
                Index::plain(oid + 3, "changes_note_changed_at_idx", &[NOTE, CHANGED_AT]),
            ],
            comment: "Audit trail with one row per transaction that stored changes: its author, time, reason and size.",
            read_as: Some("legs"),
            ..RelationSchema::view(oid, "changes", COLUMNS.iter().map(shown).collect())
        });
        Self { schema, estimates: Arc::clone(estimates) }
    }
}

impl Relation for ChangesRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let (snapshot, columns) = (context.snapshot.clone(), columns.to_vec());
        let (mut found, mut left) = (Vec::new(), None);
        match access {
            AccessPath::Index { index: BY_ID, prefix, .. } => {
                if let [Datum::Uuid(id)] = &**prefix
                    && let Some(change) = snapshot.change(*id)?
                {
                    found = changes_at(&snapshot, change.timestamp)?;
                    found.retain(|(it, _)| it.id == *id);
                }
            }
            AccessPath::Index { index: BY_NOTE, prefix, lower, upper, .. } => {
                let parts = [KeyPart::Text, KeyPart::Time];
                let notes = range(Key::table(table::NOTES), &parts, prefix, lower, upper)?;
                left = notes.map(|notes| Unread::Notes(notes, direction(access)));
            }
            _ => {
                let cursor = TimeCursor::new(&snapshot, times(access)?, direction(access));
                left = Some(Unread::Times(cursor));
            }
        }

        let cancel = context.eval.cancel.clone();
        Ok(Box::new(ChangeScan { snapshot, cancel, columns, found: found.into_iter(), left }))
    }

    fn estimate(&self) -> u64 {
        self.estimates.get(Count::Events)
    }

    fn publishes_estimate(&self) -> bool {
        // The estimate counts events, and one change can have millions.
        false
    }

    fn is_expensive(&self) -> bool {
        true
    }

    fn is_history(&self) -> bool {
        true
    }

    fn has_past(&self) -> bool {
        true
    }
}

type Changes = Vec<(HistoryChange, Touched)>;

fn changes_at(snapshot: &Snapshot, at: Timestamp) -> rows::Result<Changes> {
    let mut cursor = TimeCursor::new(snapshot, at..Timestamp(at.0 + 1), Direction::Forward);
    Ok(cursor.next_changes()?.unwrap_or_default())
}

/// Returns the order in which an access reads its index.
pub(super) fn direction(access: &AccessPath) -> Direction {
    match access {
        AccessPath::Index { backward: true, .. } => Direction::Backward,
        _ => Direction::Forward,
    }
}

/// Converts an access through an index on the time of changes to log timestamps.
pub(super) fn times(access: &AccessPath) -> Result<std::ops::Range<Timestamp>> {
    let AccessPath::Index { prefix, lower, upper, .. } = access else {
        return Ok(Timestamp::default()..Timestamp(u64::MAX));
    };
    times_within(prefix.first(), lower, upper)
}

/// Returns the log timestamps of the time `equal`, if it is given, and otherwise those within the bounds.
pub(super) fn times_within(
    equal: Option<&Datum>,
    lower: &Bound,
    upper: &Bound,
) -> Result<std::ops::Range<Timestamp>> {
    let time = |value: &Datum| match value {
        Datum::TimestampTz(time) => Ok(*time),
        other => Err(SqlError::internal(format!("{other:?} is not a valid timestamp bound"))),
    };
    // SQL times have microsecond resolution. Log timestamps add a logical counter below that.
    let at = |time: i64| Timestamp::from_microseconds(time.clamp(0, i64::MAX >> LOGICAL_BITS));
    let after = |time: i64| at(time.saturating_add(1));
    if let Some(value) = equal {
        let time = time(value)?;
        return Ok(at(time)..after(time));
    }
    let from = match lower {
        Bound::Unbounded => Timestamp::default(),
        Bound::Included(value) => at(time(value)?),
        Bound::Excluded(value) => after(time(value)?),
    };
    let to = match upper {
        Bound::Unbounded => after(i64::MAX),
        Bound::Included(value) => after(time(value)?),
        Bound::Excluded(value) => at(time(value)?),
    };
    Ok(from..to)
}

/// The part of an index that a scan has not read.
enum Unread {
    Times(TimeCursor),
    Notes(Range, Direction),
}

impl Unread {
    /// Returns the next changes that share a timestamp, or `None` at the end.
    fn next_changes(&mut self, snapshot: &Snapshot) -> rows::Result<Option<Changes>> {
        let (notes, direction) = match self {
            Self::Times(cursor) => return cursor.next_changes(),
            Self::Notes(notes, direction) => (notes, *direction),
        };
        let Some(key) = snapshot.first(notes, direction, |key, _| Ok(Key::from(key)))? else {
            return Ok(None);
        };
        notes.shrink(&key, direction);

        let at = NoteKey(&key).timestamp()?;
        let is_indexed = |note| key.starts_with(&Key::table(table::NOTES).text(note));
        let changes = changes_at(snapshot, at)?;
        let noted =
            changes.iter().filter(|(it, _)| it.metadata.note.as_deref().is_some_and(is_indexed));
        Ok(Some(noted.cloned().collect()))
    }
}

/// A scan of `changes`.
struct ChangeScan {
    snapshot: Snapshot,
    cancel: Cancel,
    columns: Vec<usize>,
    // The changes that are loaded but not yet returned.
    found: std::vec::IntoIter<(HistoryChange, Touched)>,
    left: Option<Unread>,
}

impl RowScan for ChangeScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        let mut rows = 0;
        loop {
            for (change, touched) in self.found.by_ref().take(rows_max.max(1) - rows) {
                let row = Row { change: &change, touched: &touched, snapshot: &self.snapshot };
                for column in &self.columns {
                    let column = COLUMNS.get(*column).ok_or_else(|| no_column(*column))?;
                    out.push((column.value)(&row)?);
                }
                rows += 1;
            }
            let Some(left) = &mut self.left else { return Ok(self.found.len() > 0) };
            if rows >= rows_max.max(1) {
                return Ok(true);
            }

            // The entries of scenarios yield no row, and any number of them can follow.
            self.cancel.check()?;
            let Some(found) = left.next_changes(&self.snapshot)? else { return Ok(false) };
            self.found = found.into_iter();
        }
    }
}
