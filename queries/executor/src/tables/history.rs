//! The relations `leg_history`, `rotation_history`, `airplane_history` and `airport_history`.
//!
//! A row describes one event of a subject (a leg, rotation, airplane or airport), with the role that caused it, its
//! time, and the subject's state before and after it. [`super::history_walk`] merges the two events of a moved leg into
//! one row, and omits events that only set the revision.

use std::collections::VecDeque;
use std::ops::ControlFlow;
use std::sync::Arc;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Leg, LegId, RotationId, RowState, event_name, row_json};
use rotabase_projection::count::{Count, Estimates};
use rotabase_projection::history::state::{self, HistoricalState, NamedRotation};
use rotabase_projection::history::{Record, Row, Subject};
use rotabase_projection::key::{Key, table};
use rotabase_projection::row::{AirplaneRow, AirportRow};
use rotabase_projection::rows::{self, Direction, Range, ReadRows};
use rotabase_projection::snapshot::Snapshot;
use rotabase_values::Datum;
use rotabase_values::PgType::{Int8, Jsonb as JsonbType, Text, TimestampTz, Uuid};
use rotabase_values::error::Result;

use super::changes::direction;
use super::history_by_time::FactsByTime;
use super::history_selection::{BY_SUBJECT, BY_SUBJECT_AND_TRANSACTION, Selection};
use super::history_walk::HistoryWalk;
use super::stored::no_column;
use super::stored::range::{KeyPart, range};
use crate::entry_cache::EntryCache;
use crate::exec::ExecContext;
use crate::relation::{AccessPath, Column, Index, Relation, RelationSchema, RowScan};

/// The number of events that a scan loads in its first read.
const ROWS_MIN: usize = if cfg!(test) { 2 } else { 64 };

/// The maximum number of events that a scan loads per read. Each read may pass over the whole log, so large reads keep
/// a full scan fast. An event takes about 250 bytes of memory.
const ROWS_MAX: usize = if cfg!(test) { 7 } else { 1 << 16 };

/// The type of subject that a history relation covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Leg,
    Rotation,
    Airplane,
    Airport,
}

/// The history relation for one type of subject.
#[derive(Debug)]
pub(super) struct HistoryRelation {
    kind: Kind,
    schema: Arc<RelationSchema>,
    estimates: Arc<Estimates>,
}

/// Builds the schema of a history relation. `subject` holds the columns that identify the subject. The indexes get
/// the OIDs after `oid`.
fn schema(
    oid: u32,
    name: &'static str,
    subject: Vec<Column>,
    [by_subject, by_time, by_transaction, by_subject_and_transaction]: [&'static str; 4],
    comment: &'static str,
) -> Arc<RelationSchema> {
    let columns = columns(subject);
    let column = |name| columns.iter().position(|it| it.name == name).expect("a common column");
    let (time, transaction) = (column("changed_at"), column("transaction_id"));

    Arc::new(RelationSchema {
        indexes: vec![
            Index::plain(oid + 1, by_subject, &[0, time]),
            Index::plain(oid + 2, by_time, &[time]),
            Index::plain(oid + 3, by_transaction, &[transaction, time]),
            Index {
                ordered: false,
                ..Index::plain(oid + 4, by_subject_and_transaction, &[0, transaction])
            },
        ],
        comment,
        ..RelationSchema::view(oid, name, columns)
    })
}

/// Appends the columns common to all history relations.
fn columns(mut columns: Vec<Column>) -> Vec<Column> {
    columns.extend([
        Column::required("version", Int8),
        Column::required("changed_at", TimestampTz),
        Column::required("changed_by", Text),
        Column::required("application", Text),
        Column::nullable("transaction_id", Uuid),
        Column::nullable("correlation_id", Text),
        Column::required("event_type", Text),
        Column::nullable("before", JsonbType),
        Column::nullable("after", JsonbType),
        Column::nullable("change", JsonbType),
    ]);
    columns
}

impl HistoryRelation {
    pub(super) fn of(kind: Kind, estimates: &Arc<Estimates>) -> Self {
        let schema = match kind {
            Kind::Leg => schema(
                16470,
                "leg_history",
                vec![Column::required("leg_id", Uuid)],
                [
                    "leg_history_leg_id_idx",
                    "leg_history_changed_at_idx",
                    "leg_history_transaction_id_idx",
                    "leg_history_leg_id_transaction_id_idx",
                ],
                "Change history of a leg, with author, time, and old and new values.",
            ),
            Kind::Rotation => schema(
                16480,
                "rotation_history",
                vec![Column::required("rotation_id", Uuid), Column::nullable("leg_id", Uuid)],
                [
                    "rotation_history_rotation_id_idx",
                    "rotation_history_changed_at_idx",
                    "rotation_history_transaction_id_idx",
                    "rotation_history_rotation_id_transaction_id_idx",
                ],
                "Change history of a rotation and its legs, with author, time, and old and new values.",
            ),
            Kind::Airplane => schema(
                16490,
                "airplane_history",
                vec![Column::required("registration", Text)],
                [
                    "airplane_history_registration_idx",
                    "airplane_history_changed_at_idx",
                    "airplane_history_transaction_id_idx",
                    "airplane_history_registration_transaction_id_idx",
                ],
                "Change history of an airplane, with author, time, and old and new values.",
            ),
            Kind::Airport => schema(
                16500,
                "airport_history",
                vec![Column::required("code", Text)],
                [
                    "airport_history_code_idx",
                    "airport_history_changed_at_idx",
                    "airport_history_transaction_id_idx",
                    "airport_history_code_transaction_id_idx",
                ],
                "Change history of an airport, with author, time, and old and new values.",
            ),
        };
        Self { kind, schema, estimates: Arc::clone(estimates) }
    }

    fn table(&self) -> (u8, KeyPart) {
        let by_code = |table| (table, KeyPart::Code(Subject::width(table)));
        match self.kind {
            Kind::Leg => (table::LEG_HISTORY, KeyPart::Uuid),
            Kind::Rotation => (table::ROTATION_HISTORY, KeyPart::Uuid),
            Kind::Airplane => by_code(table::AIRPLANE_HISTORY),
            Kind::Airport => by_code(table::AIRPORT_HISTORY),
        }
    }
}

impl Relation for HistoryRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let (snapshot, direction) = (&context.snapshot, direction(access));
        let selection = Selection::of(snapshot, access)?;

        let subject = match access {
            AccessPath::Full => return self.open(snapshot, access, selection, columns),
            AccessPath::Index {
                index: BY_SUBJECT | BY_SUBJECT_AND_TRANSACTION, prefix, ..
            } => match self.subjects(access)?.filter(|_| !prefix.is_empty()) {
                Some(one) if direction == Direction::Backward => Some(one),
                Some(one)
                    if self.kind == Kind::Rotation && selection.is_sparse_in(snapshot, &one)? =>
                {
                    Some(one)
                }
                _ => return self.open(snapshot, access, selection, columns),
            },
            AccessPath::Index { .. } => None,
        };

        let rows = (self.table().0, subject);
        Ok(Box::new(TimeScan {
            batches: FactsByTime::new(context, rows, &selection.times, direction)?,
            selection,
            columns: self.common_numbers(columns),
            facts: Vec::new().into_iter(),
        }))
    }

    fn estimate(&self) -> u64 {
        self.estimates.get(Count::Events)
    }

    fn is_larger(&self, context: &ExecContext, rows: usize) -> Result<bool> {
        // Most events concern legs and their rotations, so the estimate is far too high only for the other histories.
        if matches!(self.kind, Kind::Leg | Kind::Rotation) {
            return Ok(u64::try_from(rows).is_ok_and(|rows| self.estimate() > rows));
        }

        let mut all = Range::prefix(Key::table(self.table().0));
        Ok(context.snapshot.chunk(&mut all, rows.saturating_add(1), |_, _| Ok(()))?.len() > rows)
    }

    fn is_expensive(&self) -> bool {
        true
    }

    fn is_history(&self) -> bool {
        true
    }

    fn sequence_column(&self) -> Option<usize> {
        // The timestamps of an aggregate never decrease. A leg has the versions of several aggregates, and a rotation's
        // merged row can take the position of its first event.
        matches!(self.kind, Kind::Airplane | Kind::Airport).then_some(VERSION)
    }

    fn has_past(&self) -> bool {
        true
    }
}

impl HistoryRelation {
    /// Maps columns to the numbering of [`Fact::value`]. `rotation_history` has an extra `leg_id` after its key.
    fn common_numbers(&self, columns: &[usize]) -> Vec<usize> {
        let number = |column: &usize| match (self.kind, *column) {
            (Kind::Rotation, 1) => LEG,
            (Kind::Rotation, column @ 2..) => column - 1,
            (_, column) => column,
        };
        columns.iter().map(number).collect()
    }

    /// Returns the key range of the subjects that an access by subject selects, or `None` if it selects none.
    fn subjects(&self, access: &AccessPath) -> Result<Option<Range>> {
        let (table, part) = self.table();
        let AccessPath::Index { prefix, lower, upper, .. } = access else {
            return Ok(Some(Range::prefix(Key::table(table))));
        };
        range(Key::table(table), &[part], &prefix[..prefix.len().min(1)], lower, upper)
    }

    /// Opens a scan in the order of the subjects. The rows of each subject ascend in time, in either direction.
    pub(super) fn open(
        &self,
        snapshot: &Snapshot,
        access: &AccessPath,
        selection: Selection,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let (times, direction) = (&selection.times, direction(access));
        let mut subjects = self.subjects(access)?.filter(|_| !times.is_empty());
        let is_one = matches!(access, AccessPath::Index { prefix, .. } if !prefix.is_empty());
        if let Some(history) = subjects.as_mut().filter(|_| is_one) {
            history.to = Some(history.from.clone().uint8(times.end.0));

            // Without a selected event, the scan ends without a replay.
            let selected =
                Range { from: history.from.clone().uint8(times.start.0), ..history.clone() };
            if times.start > Timestamp::default()
                && snapshot.first(&selected, Direction::Forward, |_, _| Ok(()))?.is_none()
            {
                subjects = None;
            }
        }

        Ok(Box::new(HistoryScan {
            snapshot: snapshot.clone(),
            columns: self.common_numbers(columns),
            ascending: subjects.take_if(|_| is_one || direction == Direction::Forward),
            descending: subjects,
            selection,
            events_read: 0,
            entries: EntryCache::default(),
            rows_max: ROWS_MIN,
            events: Vec::new().into_iter(),
            walk: None,
            facts: VecDeque::new(),
        }))
    }
}

// Column numbers of [`Fact::value`].
const VERSION: usize = 1;
const BEFORE: usize = 8;
const AFTER: usize = 9;
const CHANGE: usize = 10;

/// The internal column number of `rotation_history.leg_id`.
const LEG: usize = usize::MAX;

/// A history row: an event, with the state of its subject before and after it.
pub(super) struct Fact {
    pub(super) subject: Subject,
    pub(super) record: Record,
    pub(super) leg: Option<LegId>,
    pub(super) before: Option<RowState>,
    pub(super) after: Option<RowState>,
}

/// A scan in the order of time.
struct TimeScan {
    batches: FactsByTime,
    selection: Selection,
    columns: Vec<usize>,
    facts: std::vec::IntoIter<Fact>,
}

impl RowScan for TimeScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        while self.facts.as_slice().is_empty() {
            let Some(mut facts) = self.batches.next_batch()? else { return Ok(false) };
            facts.retain(|fact| self.selection.contains(&fact.record));
            self.facts = facts.into_iter();
        }

        for fact in self.facts.by_ref().take(rows_max.max(1)) {
            fact.write(&self.columns, out)?;
        }
        Ok(true)
    }

    fn take_events_read(&mut self) -> Option<usize> {
        Some(std::mem::take(&mut self.batches.events_read))
    }

    fn share_entries(&mut self, entries: &EntryCache) {
        self.batches.entries = entries.clone();
    }
}

/// A scan that returns the history of one subject after another.
struct HistoryScan {
    snapshot: Snapshot,
    columns: Vec<usize>,
    // The unread keys that are read next, in ascending order.
    ascending: Option<Range>,
    // The keys of the remaining subjects of a backward scan.
    descending: Option<Range>,
    selection: Selection,
    events_read: usize,
    entries: EntryCache,
    // The number of events to load in the next read.
    rows_max: usize,
    events: std::vec::IntoIter<(Subject, Record)>,
    walk: Option<HistoryWalk>,
    facts: VecDeque<Fact>,
}

impl RowScan for HistoryScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        let mut left = rows_max.max(1);
        loop {
            while let Some(fact) = self.facts.pop_front() {
                if !self.selection.contains(&fact.record) {
                    continue;
                }
                fact.write(&self.columns, out)?;
                left -= 1;
                if left == 0 {
                    return Ok(true);
                }
            }
            if !self.advance()? {
                return Ok(false);
            }
        }
    }

    fn take_events_read(&mut self) -> Option<usize> {
        Some(std::mem::take(&mut self.events_read))
    }

    fn share_entries(&mut self, entries: &EntryCache) {
        self.entries = entries.clone();
    }
}

impl HistoryScan {
    /// Processes the next event. Returns `false` at the end of the scan.
    fn advance(&mut self) -> rows::Result<bool> {
        if self.events.as_slice().is_empty() {
            self.read()?;
        }
        let Some((subject, record)) = self.events.next() else {
            let last = self.walk.take();
            return Ok(last.map(|mut last| last.finish(&mut self.facts)).is_some());
        };
        let walk = self.walk.get_or_insert_with(|| HistoryWalk::new(subject));
        if walk.subject != subject {
            walk.finish(&mut self.facts);
            *walk = HistoryWalk::new(subject);
        }
        if matches!(subject, Subject::Airplane(_)) && !self.selection.contains(&record) {
            walk.skip(&record);
        } else {
            walk.push(record, &mut self.facts);
        }
        Ok(true)
    }

    /// Loads the next events. Reads start small and grow, in case the query needs only a few rows.
    fn read(&mut self) -> rows::Result<()> {
        let Some(feed) = self.snapshot.feed().cloned() else { return Ok(()) };
        let mut rows: Vec<Row> = Vec::new();
        while rows.is_empty() {
            if let Some(mut range) = self.ascending.take() {
                rows = self.snapshot.chunk(&mut range, self.rows_max, Row::decode)?;
                self.ascending = (!range.is_empty()).then_some(range);
            } else if let Some(range) = self.descending.take() {
                rows = self.read_descending(range)?;
            } else {
                break;
            }
            rows.retain(|row| row.first.timestamp < self.selection.times.end);
        }
        self.rows_max = (self.rows_max * 8).min(ROWS_MAX);
        let records = self.entries.records(&*feed, &rows)?.into_iter();
        let events: Vec<_> = records.map(|(row, record)| (rows[row].subject, record)).collect();
        self.events_read += events.len();
        self.events = events.into_iter();
        Ok(())
    }

    /// Returns the whole histories of the last subjects in `range`. The one that does not fit is left to `ascending`.
    fn read_descending(&mut self, range: Range) -> rows::Result<Vec<Row>> {
        let mut rows = Vec::new();
        self.snapshot.visit(&range, Direction::Backward, &mut |key, value| {
            rows.push(Row::decode(key, value)?);
            Ok(if rows.len() < self.rows_max {
                ControlFlow::Continue(())
            } else {
                ControlFlow::Break(())
            })
        })?;

        if let Some(&Row { subject, .. }) = rows.get(self.rows_max - 1) {
            rows.retain(|row| row.subject != subject);
            self.ascending = Some(Range::prefix(subject.key()));
            self.descending = Some(Range { to: Some(subject.key()), ..range });
        }
        rows.chunk_by_mut(|a, b| a.subject == b.subject).for_each(<[Row]>::reverse);
        Ok(rows)
    }
}

/// Returns the state that a history row shows for a subject, or `None` if the subject does not exist at that point.
/// During a move, two aggregates may both hold a leg, and the one that received it last is shown.
pub(super) fn shown(then: &HistoricalState) -> Option<RowState> {
    match then {
        HistoricalState::Leg(claims) => state::newest(claims)
            .map(|(owner, _, leg)| RowState::Leg(owner.rotation(), Box::new(leg))),
        HistoricalState::Rotation(rotation) => rotation
            .clone()
            .map(|NamedRotation { name, revision }| RowState::Rotation { name, revision }),
        HistoricalState::Airplane(_, it) => it.as_ref().map(|it| {
            let AirplaneRow { aircraft_type, minimum_ground_time, revision, .. } = it.row;
            let rotations = it.rotations.clone();
            RowState::AirplaneWithRotations {
                aircraft_type,
                minimum_ground_time,
                rotations,
                revision,
            }
        }),
        HistoricalState::Airport(it) => it.as_ref().map(|it| {
            let AirportRow { minimum_ground_time, time_zone, revision, .. } = it.row;
            RowState::Airport { minimum_ground_time, time_zone, revision }
        }),
        // Filings have no history relation.
        HistoricalState::Filing(_) => None,
    }
}

impl Fact {
    /// Appends the values of `columns`. Each state is converted at most once, because an airplane's can be large.
    fn write(&self, columns: &[usize], out: &mut Vec<Datum>) -> rows::Result<()> {
        let has_change = columns.contains(&CHANGE) && self.before.is_some() && self.after.is_some();
        let is_needed = |column: usize| has_change || columns.contains(&column);
        let before = row_jsonb(self.before.as_ref().filter(|_| is_needed(BEFORE)));
        let after = row_jsonb(self.after.as_ref().filter(|_| is_needed(AFTER)));

        for column in columns {
            out.push(self.value(*column, &before, &after)?);
        }
        Ok(())
    }

    fn value(&self, column: usize, before: &Datum, after: &Datum) -> rows::Result<Datum> {
        let metadata = &self.record.metadata;
        Ok(match column {
            0 => match self.subject {
                Subject::Leg(LegId(id)) | Subject::Rotation(RotationId(id)) => Datum::Uuid(id),
                Subject::Airplane(registration) => Datum::text(registration.as_str()),
                Subject::Airport(code) => Datum::text(code.as_str()),
                Subject::Filing(_) => Datum::Null,
            },
            VERSION => Datum::Int8(self.record.version.to_i64()),
            2 => Datum::TimestampTz(self.record.timestamp.microseconds()),
            3 => Datum::text(&metadata.user),
            4 => Datum::text(&metadata.application),
            5 => metadata.transaction.map_or(Datum::Null, Datum::Uuid),
            6 => metadata.correlation.as_ref().map_or(Datum::Null, Datum::text),
            7 => Datum::text(event_name(self.record.event_type).unwrap_or("unknown")),
            BEFORE => before.clone(),
            AFTER => after.clone(),
            CHANGE => change(before, after),
            LEG => self.leg.map_or(Datum::Null, |leg| Datum::Uuid(leg.0)),
            _ => return Err(no_column(column)),
        })
    }
}

/// Computes the `change` column: the old and new value of each field that differs. It is null if the subject was created
/// or removed.
fn change(before: &Datum, after: &Datum) -> Datum {
    let (Datum::Jsonb(before), Datum::Jsonb(after)) = (before, after) else { return Datum::Null };

    // The keys have the order of `jsonb`. A field without a value may be omitted, so it counts as null.
    let mut sides = [before, after].map(|state| state.field_texts().peekable());
    let mut text = String::from("{");
    while let Some(key) =
        sides.iter_mut().filter_map(|it| Some(it.peek()?.0)).min_by_key(|key| (key.len(), *key))
    {
        let values = sides.each_mut().map(|side| side.next_if(|it| it.0 == key));
        let [was, is] = values.map(|field| field.map_or("null", |it| it.1));
        if was != is {
            let start = if text.len() > 1 { ", \"" } else { "\"" };
            text.extend([start, key, r#"": {"to": "#, is, r#", "from": "#, was, "}"]);
        }
    }
    text.push('}');
    Datum::jsonb_text(text)
}

/// Converts a leg to the `jsonb` form of the `before` and `after` columns.
pub(super) fn leg_jsonb(rotation: Option<RotationId>, leg: &Leg) -> Datum {
    row_jsonb(Some(&RowState::Leg(rotation, Box::new(*leg))))
}

/// Converts a row to the form of the `before` and `after` columns. An absent row is null.
pub fn row_jsonb(state: Option<&RowState>) -> Datum {
    state.map_or(Datum::Null, |state| Datum::jsonb_text(row_json(state)))
}
