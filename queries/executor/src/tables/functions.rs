//! Table functions over the schedule's history: `violations_of_change`, `violation_causes`, `changes_since`,
//! `overruled_edits` and `affected_edits`.
//!
//! A call in FROM is planned as a scan of a relation whose first columns are the arguments. The function therefore reads
//! the statement's snapshot, supports time travel and requires table privileges.

use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Leg, LegId, RotationId, leg_of_event};
use rotabase_projection::encoded::ChangeKey;
use rotabase_projection::history::read::{records, states};
use rotabase_projection::history::state::{HistoricalState, newest, until};
use rotabase_projection::history::{Record, Row, Subject, between};
use rotabase_projection::row::corrupted;
use rotabase_projection::rows::{self, ReadRows};
use rotabase_projection::snapshot::Snapshot;
use rotabase_projection::verdict::{Causes, Effect, Effects, Limits};
use rotabase_projection::violations::{Violation, ViolationContext, ViolationScan};
use rotabase_values::Datum;
use rotabase_values::PgType::{self, Jsonb, Text, TimestampTz, Uuid};
use rotabase_values::error::{Result, SqlError};
use rotabase_values::functions::define::{RowIterator, rows};
use rotabase_values::functions::{FunctionTable, SetFunction};

use super::history::leg_jsonb;
use super::overruled_edits;
use super::schedule_violations::violations_of;
use crate::exec::{Cancel, ExecContext, Reservation};
use crate::relation::{AccessPath, Column, Index, Relation, RelationSchema, RowScan};

/// The number of legs that `changes_since` compares per batch, and the number of log entries that it looks up per read
/// of the time index.
const LEGS_TOGETHER: usize = 8192;

/// The entries of these functions in the function registry.
pub static FUNCTIONS: FunctionTable =
    FunctionTable { schema: "public", scalars: &[], aggregates: &[], sets: SETS, windows: &[] };

type Columns = &'static [(&'static str, PgType)];

const EFFECTS: Columns = &[
    ("effect", Text),
    ("kind", Text),
    ("rotation_id", Uuid),
    ("leg_id", Uuid),
    ("other_leg_id", Uuid),
    ("detail", Text),
    ("registration", Text),
];

const CAUSES: Columns = &[
    ("kind", Text),
    ("rotation_id", Uuid),
    ("leg_id", Uuid),
    ("other_leg_id", Uuid),
    ("detail", Text),
    ("registration", Text),
    ("change_id", Uuid),
    ("changed_at", TimestampTz),
    ("changed_by", Text),
    ("note", Text),
];

const SINCE: Columns = &[
    ("leg_id", Uuid),
    ("effect", Text),
    ("before", Jsonb),
    ("after", Jsonb),
    ("changed_by", Text),
    ("changed_at", TimestampTz),
];

static SETS: &[SetFunction] = &[
    rows(16900, "violations_of_change", &[Uuid], EFFECTS, |_, _| only_in_from()),
    rows(16901, "violation_causes", &[Uuid], CAUSES, |_, _| only_in_from()),
    rows(16902, "violation_causes", &[], CAUSES, |_, _| only_in_from()),
    rows(16903, "changes_since", &[TimestampTz], SINCE, |_, _| only_in_from()),
    rows(16909, "overruled_edits", &[Uuid], overruled_edits::OVERRULED_COLUMNS, |_, _| {
        only_in_from()
    }),
    rows(16914, "affected_edits", &[Uuid], overruled_edits::AFFECTED_COLUMNS, |_, _| {
        only_in_from()
    }),
];

/// The implementation in the function registry of a function that is planned as a relation.
pub fn only_in_from() -> Result<RowIterator> {
    Err(SqlError::unsupported("a schedule function can only be called in FROM"))
}

/// Computes a function's rows from its arguments, none of which is null.
pub type FunctionReader = fn(&ExecContext, &[Datum], Limits) -> Result<RowIterator>;

/// Returns the relation that implements `function`, if it is one of these table functions.
pub fn function_relation(function: &SetFunction) -> Option<Arc<dyn Relation>> {
    static RELATIONS: LazyLock<[(&str, Arc<FunctionRelation>); 5]> = LazyLock::new(|| {
        let of = |name, argument, columns, read| {
            (name, FunctionRelation::of(name, &[argument], columns, read))
        };
        [
            of("violations_of_change", Uuid, EFFECTS, effects),
            of("violation_causes", Uuid, CAUSES, causes_of),
            of("changes_since", TimestampTz, SINCE, since),
            of("overruled_edits", Uuid, overruled_edits::OVERRULED_COLUMNS, overruled),
            of("affected_edits", Uuid, overruled_edits::AFFECTED_COLUMNS, affected),
        ]
    });
    let known = RELATIONS.iter().find(|(name, _)| *name == function.name)?;
    let relation: Arc<dyn Relation> = Arc::<FunctionRelation>::clone(&known.1);
    Some(relation)
}

/// A table function exposed as a relation.
#[derive(Debug)]
pub struct FunctionRelation {
    schema: Arc<RelationSchema>,
    read: FunctionReader,
}

impl FunctionRelation {
    /// Creates the relation of a function. A call may omit trailing `arguments`.
    pub fn of(
        name: &'static str,
        arguments: &[PgType],
        columns: Columns,
        read: FunctionReader,
    ) -> Arc<Self> {
        let mut all: Vec<Column> =
            arguments.iter().map(|ty| Column::nullable("argument", *ty)).collect();
        all.extend(columns.iter().map(|(name, ty)| Column::nullable(name, *ty)));
        let schema = RelationSchema {
            schema: "pg_catalog",
            indexes: vec![Index::plain(0, name, &(0..arguments.len()).collect::<Vec<_>>())],
            read_as: Some("legs"),
            ..RelationSchema::view(0, name, all)
        };
        Arc::new(Self { schema: Arc::new(schema), read })
    }
}

impl Relation for FunctionRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let reserve = || Reservation::new(&context.resources.new_budget());
        self.scan_within(context, access, columns, &reserve)
    }

    fn scan_within(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
        reserve: &dyn Fn() -> Reservation,
    ) -> Result<Box<dyn RowScan>> {
        let arguments = match access {
            AccessPath::Full => &[][..],
            AccessPath::Index { prefix, .. } => prefix,
        };
        let rows = (self.read)(context, arguments, Limits::new(&context.eval.cancel, reserve()))?;
        // The rows do not contain the columns of the arguments.
        let skipped = self.schema.indexes[0].columns.len();
        Ok(Box::new(Scan {
            rows,
            columns: columns.iter().map(|it| it.wrapping_sub(skipped)).collect(),
        }))
    }

    fn is_expensive(&self) -> bool {
        true
    }

    fn estimate(&self) -> u64 {
        100
    }

    fn has_past(&self) -> bool {
        true
    }
}

/// A scan of some columns of computed rows.
pub(super) struct Scan {
    pub(super) rows: RowIterator,
    pub(super) columns: Vec<usize>,
}

impl RowScan for Scan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        for _ in 0..rows_max.max(1) {
            let Some(row) = self.rows.next() else { return Ok(false) };
            let row = row?;
            let value = |column: &usize| row.get(*column).cloned();
            out.extend(self.columns.iter().map(|column| value(column).unwrap_or(Datum::Null)));
        }
        Ok(true)
    }
}

/// Returns an iterator over the rows of all batches. It calls `next` for each batch until `next` returns `None`.
pub(super) fn batches(
    mut next: impl FnMut() -> Result<Option<RowIterator>> + Send + 'static,
) -> RowIterator {
    let failed = |error| -> RowIterator { Box::new(std::iter::once(Err(error))) };
    Box::new(std::iter::from_fn(move || next().unwrap_or_else(|it| Some(failed(it)))).flatten())
}

/// Returns a violation's values for the columns of `schedule_violations`.
fn violation_row(
    violation: &Violation,
    context: &impl ViolationContext,
) -> rows::Result<Vec<Datum>> {
    (0..Violation::COLUMNS.len()).map(|column| violation.value(column, context)).collect()
}

fn effects(context: &ExecContext, id: &[Datum], limits: Limits) -> Result<RowIterator> {
    let [Datum::Uuid(id)] = id else { return Ok(Box::new(std::iter::empty())) };
    let Some(change) = context.snapshot.change(*id)? else {
        return Ok(Box::new(std::iter::empty()));
    };
    let mut effects = Effects::of(&context.snapshot, &change, &limits)?;
    let size = effects.batch_size();
    let starts = Effect::BOTH
        .map(|effect| (0..effects.count(effect)).step_by(size).map(move |start| (effect, start)));
    let mut starts = starts.into_iter().flatten();
    Ok(batches(move || {
        let Some((effect, start)) = starts.next() else { return Ok(None) };
        let rows = effects.describe(effect, (start, size), |violation, context| {
            let mut row = vec![Datum::text(effect.name())];
            row.extend(violation_row(violation, context)?);
            Ok(row)
        })?;
        Ok(Some(Box::new(rows.into_iter().map(Ok))))
    }))
}

fn causes_of(context: &ExecContext, rotation: &[Datum], limits: Limits) -> Result<RowIterator> {
    let snapshot = context.snapshot.clone();
    let size = Causes::batch_size(&limits);
    match rotation.first() {
        Some(Datum::Uuid(id)) => {
            let mut violations = violations_of(&snapshot, RotationId(*id))?;
            Ok(batches(move || {
                with_causes(&snapshot, violations.by_ref().take(size).collect(), &limits)
            }))
        }
        Some(_) => Ok(Box::new(std::iter::empty())),
        None => {
            let mut left = ViolationScan::all();
            Ok(batches(move || {
                let violations = left.read(&snapshot, size)?;
                with_causes(&snapshot, by_rotation(&snapshot, violations, &limits)?, &limits)
            }))
        }
    }
}

/// Orders one batch of violations by rotation, with those of open legs last.
fn by_rotation(
    snapshot: &Snapshot,
    violations: Vec<Violation>,
    limits: &Limits,
) -> Result<Vec<Violation>> {
    let mut keyed = Vec::with_capacity(violations.len());
    for violation in violations {
        limits.check()?;
        keyed.push((violation.rotation(snapshot)?, violation));
    }
    keyed.sort_by_key(|(rotation, _)| (rotation.is_none(), *rotation));
    Ok(keyed.into_iter().map(|(_, violation)| violation).collect())
}

/// The rows of a batch of violations with their causes; `None` for an empty batch.
fn with_causes(
    snapshot: &Snapshot,
    violations: Vec<Violation>,
    limits: &Limits,
) -> Result<Option<RowIterator>> {
    if violations.is_empty() {
        return Ok(None);
    }
    let (causes, snapshot) = (Causes::of(snapshot, &violations, limits)?, snapshot.clone());
    Ok(Some(Box::new(violations.into_iter().map(move |violation| {
        let mut row = violation_row(&violation, &snapshot)?;
        match causes.get(&violation) {
            Some(change) => row.extend([
                Datum::Uuid(change.id),
                Datum::TimestampTz(change.timestamp.microseconds()),
                Datum::text(&change.metadata.user),
                change.metadata.note.as_ref().map_or(Datum::Null, Datum::text),
            ]),
            None => row.extend([Datum::Null, Datum::Null, Datum::Null, Datum::Null]),
        }
        Ok(row)
    }))))
}

fn overruled(context: &ExecContext, id: &[Datum], limits: Limits) -> Result<RowIterator> {
    edits(context, id, overruled_edits::Edits::Overruled, limits.reservation())
}

fn affected(context: &ExecContext, id: &[Datum], limits: Limits) -> Result<RowIterator> {
    edits(context, id, overruled_edits::Edits::Affected, limits.reservation())
}

fn edits(
    context: &ExecContext,
    id: &[Datum],
    wanted: overruled_edits::Edits,
    memory: Reservation,
) -> Result<RowIterator> {
    let [Datum::Uuid(id)] = id else { return Ok(Box::new(std::iter::empty())) };
    let mut scan = overruled_edits::EditScan::new(context, *id, wanted, memory)?;
    Ok(batches(move || {
        let rows = scan.next_batch()?;
        Ok(rows.map(|rows| -> RowIterator { Box::new(rows.into_iter().map(Ok)) }))
    }))
}

fn since(context: &ExecContext, instant: &[Datum], limits: Limits) -> Result<RowIterator> {
    let [Datum::TimestampTz(instant)] = instant else {
        return Ok(Box::new(std::iter::empty()));
    };
    let (snapshot, cancel) = (context.snapshot.committed_plan(), context.eval.cancel.clone());
    let next = Timestamp::from_microseconds(instant.saturating_add(1));
    let at = Timestamp(next.0.saturating_sub(1));
    let mut memory = limits.reservation();
    let mut legs = legs_since(&snapshot, next, &cancel, &mut memory)?.into_iter();
    Ok(batches(move || {
        let batch: Vec<LegId> = legs.by_ref().take(LEGS_TOGETHER).collect();
        if batch.is_empty() {
            memory.clear();
            return Ok(None);
        }
        differences(&snapshot, &batch, at, &cancel).map(Some)
    }))
}

/// Returns the legs that have events at or after `from`. The set is charged to `memory`.
fn legs_since(
    snapshot: &Snapshot,
    from: Timestamp,
    cancel: &Cancel,
    memory: &mut Reservation,
) -> Result<BTreeSet<LegId>> {
    let mut legs = BTreeSet::new();
    let Some(feed) = snapshot.feed() else { return Ok(legs) };
    let end = snapshot.as_of().map(|as_of| Timestamp(as_of.0.saturating_add(1)));
    let mut left = between(from, end);
    while !left.is_empty() {
        let places = snapshot.chunk(&mut left, LEGS_TOGETHER, |key, _| ChangeKey(key).entry())?;
        for (shard, index) in places {
            cancel.check()?;
            let committed = feed
                .entry(shard, index)?
                .ok_or_else(|| corrupted("an index refers to a missing log entry"))?;
            let (events, known) = (committed.entry.events.iter(), legs.len());
            legs.extend(events.filter_map(|it| leg_of_event(it.kind, it.payload)));
            memory.grow((legs.len() - known) * 2 * size_of::<LegId>())?;
        }
    }
    Ok(legs)
}

/// Returns the `changes_since` rows for those of `legs` whose current state differs from their state at `at`.
fn differences(
    snapshot: &Snapshot,
    legs: &[LegId],
    at: Timestamp,
    cancel: &Cancel,
) -> Result<RowIterator> {
    let Some(feed) = snapshot.feed() else { return Ok(Box::new(std::iter::empty())) };
    let subjects = legs.iter().copied().map(Subject::Leg);
    let then = states(snapshot, &**feed, subjects, at, &|| cancel.check().is_err())?;
    cancel.check()?;
    let then = then.unwrap_or_default();
    let (mut found, mut last) = (Vec::new(), Vec::new());
    for (id, now) in legs.iter().zip(snapshot.legs(legs)?) {
        let was = match then.get(&Subject::Leg(*id)) {
            Some(HistoricalState::Leg(claims)) => {
                newest(claims).map(|(owner, _, leg)| (owner.rotation(), leg))
            }
            _ => None,
        };
        let is = now.map(|row| (row.rotation(), row.leg));
        if but_for_revisions(was) == but_for_revisions(is) {
            continue;
        }
        found.push(Difference { id: *id, was, is });
    }

    let end = snapshot.as_of().unwrap_or(Timestamp(u64::MAX));
    let histories = found.iter().map(|it| until(Subject::Leg(it.id), end));
    for history in snapshot.chunks(histories, usize::MAX, Row::decode) {
        last.extend(history?.pop());
    }
    let last = records(&**feed, &last)?;
    Ok(Box::new(found.into_iter().zip(last).map(|(found, (_, record))| Ok(found.row(&record)))))
}

/// A leg with its rotation, if any.
type Placed = (Option<RotationId>, Leg);

/// Clears the revision, so that a difference in revision alone does not count as a change.
fn but_for_revisions(leg: Option<Placed>) -> Option<Placed> {
    leg.map(|(rotation, leg)| (rotation, Leg { revision: 0, ..leg }))
}

/// The old and current state of a leg that has changed.
struct Difference {
    id: LegId,
    was: Option<Placed>,
    is: Option<Placed>,
}

impl Difference {
    /// Builds the result row. `last` is the leg's most recent event.
    fn row(self, last: &Record) -> Vec<Datum> {
        let effect = match (&self.was, &self.is) {
            (None, _) => "added",
            (_, None) => "removed",
            _ => "changed",
        };
        let json = |leg: Option<Placed>| {
            leg.map_or(Datum::Null, |(rotation, leg)| leg_jsonb(rotation, &leg))
        };
        vec![
            Datum::Uuid(self.id.0),
            Datum::text(effect),
            json(self.was),
            json(self.is),
            Datum::text(&last.metadata.user),
            Datum::TimestampTz(last.timestamp.microseconds()),
        ]
    }
}
