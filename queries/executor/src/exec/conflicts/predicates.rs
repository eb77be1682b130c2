//! Detects conflicts between concurrent changes and the read predicates of a SERIALIZABLE transaction.
//!
//! The old and new version of each changed row are tested against each predicate ("precision locks": Jordan, Banerjee
//! and Batman, 1981). There is a conflict if the row starts or stops matching, or if a column that was read has a new
//! value. Predicates that cannot be re-evaluated, such as subqueries, count as true. The check can therefore report
//! false conflicts but never misses a real one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, LegId, Registration, RotationId};
use rotabase_projection::{Changes, Snapshot};
use rotabase_values::Datum;
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;
use smallvec::SmallVec;

use crate::exec::build::builder;
use crate::exec::calls::Placement;
use crate::exec::condition::Condition;
use crate::exec::context::ExecContext;
use crate::exec::environment::{Env, ExecState};
use crate::exec::expression::Compiled;
use crate::exec::key::{compare, equal};
use crate::exec::tracked::{Tracked, flight_key, key_of};
use crate::relation::{AccessPath, Bound, Relation};
use crate::tables::Target;

/// The number of changed rows that are loaded at once and tested against all conditions.
const ROWS_PER_BATCH: usize = 1024;

/// The number of the `legs` index whose leading columns identify the flight.
const LEGS_BY_FLIGHT: usize = 2;

/// A changed row: the aggregate whose change affects it, and the row's values before and after the concurrent changes.
/// `None` means that the row does not exist at that point.
type ChangedRow = (AggregateId, Option<Vec<Datum>>, Option<Vec<Datum>>);

/// The concurrent changes and snapshots that a transaction's conditions are validated against.
#[derive(Debug)]
pub struct ConflictCheck<'a> {
    /// The changes that other transactions have committed.
    pub changes: &'a Changes,
    /// The aggregates that the transaction itself changed. Neither snapshot shows the derived values that result from
    /// combining its changes with the concurrent ones.
    pub own: &'a BTreeMap<AggregateId, Version>,
    /// The snapshot that the transaction read.
    pub before: &'a Snapshot,
    /// The current snapshot.
    pub after: &'a Snapshot,
}

impl ConflictCheck<'_> {
    /// Returns the rotations assigned to an airplane in either snapshot.
    fn rotations_of(&self, registration: Registration) -> Result<BTreeSet<RotationId>> {
        let mut rotations = BTreeSet::new();
        for snapshot in [self.before, self.after] {
            let assigned = snapshot.rotations_of_airplane(registration)?;
            rotations.extend(assigned.into_iter().map(|it| it.rotation));
        }
        Ok(rotations)
    }

    /// Returns the airplanes assigned to a rotation in either snapshot.
    fn airplanes(&self, rotation: RotationId) -> Result<BTreeSet<Registration>> {
        let mut airplanes = BTreeSet::new();
        for snapshot in [self.before, self.after] {
            let flying = snapshot.airplanes_of_rotation(rotation)?;
            airplanes.extend(flying.into_iter().map(|it| it.registration));
        }
        Ok(airplanes)
    }

    /// Adds all other rotations of the same airplanes, because violations also cover the connection between consecutive
    /// rotations.
    fn with_rotations_of_same_airplanes(
        &self,
        mut rotations: BTreeSet<RotationId>,
    ) -> Result<BTreeSet<RotationId>> {
        let mut airplanes = BTreeSet::new();
        for rotation in &rotations {
            airplanes.extend(self.airplanes(*rotation)?);
        }
        for airplane in airplanes {
            rotations.extend(self.rotations_of(airplane)?);
        }
        Ok(rotations)
    }
}

impl Condition {
    /// Returns the values that the scan would read from `row`, with a shared version column set to null. Returns `None`
    /// if the row is absent or does not match the condition. A row for which the filter raises an error counts as
    /// matching.
    fn read_image(
        &self,
        row: Option<&Vec<Datum>>,
        filter: Option<&Compiled>,
        statement: &ExecState,
    ) -> Option<Vec<Datum>> {
        let row = row.filter(|row| self.is_in_scanned_range(row))?;
        let mut read: Vec<Datum> = self.columns.iter().map(|column| row[*column].clone()).collect();
        if let Some(filter) = filter
            && matches!(filter.test(&read, &Env::new(statement)), Ok(Some(false) | None))
        {
            return None;
        }
        if let Some(version) = self.tracked.shared_version() {
            // Ignore the version, because changes to other rows of the aggregate also increment it.
            for (column, value) in self.columns.iter().zip(&mut read) {
                if *column == version {
                    *value = Datum::Null;
                }
            }
        }
        Some(read)
    }

    /// Returns whether `row` lies in one of the scanned index ranges.
    fn is_in_scanned_range(&self, row: &[Datum]) -> bool {
        match &*self.accesses.lock() {
            None => true,
            Some(accesses) => accesses.iter().any(|access| self.is_within(access, row)),
        }
    }

    fn is_within(&self, access: &AccessPath, row: &[Datum]) -> bool {
        let AccessPath::Index { index, prefix, lower, upper, .. } = access else { return true };
        let Some(index) = self.relation.schema().indexes.get(*index) else { return true };
        let same = |(column, value): (&usize, &Datum)| equal(&row[*column], value);
        if !index.columns.iter().zip(prefix).all(same) {
            return false;
        }
        let Some(next) = index.columns.get(prefix.len()).map(|column| &row[*column]) else {
            return true;
        };
        let above = match lower {
            Bound::Unbounded => true,
            Bound::Included(bound) => compare(next, bound).is_ge(),
            Bound::Excluded(bound) => compare(next, bound).is_gt(),
        };
        let below = match upper {
            Bound::Unbounded => true,
            Bound::Included(bound) => compare(next, bound).is_le(),
            Bound::Excluded(bound) => compare(next, bound).is_lt(),
        };
        above && below
    }

    /// Returns the rotations whose violations were looked up, or `None` if any access was not a lookup by rotation or
    /// the condition covers the whole relation.
    fn rotations(&self) -> Option<BTreeSet<RotationId>> {
        let accesses = self.accesses.lock();
        let rotation = |access: &AccessPath| match access {
            AccessPath::Index { prefix, .. } => match prefix.first() {
                Some(Datum::Uuid(id)) => Some(RotationId(*id)),
                _ => None,
            },
            AccessPath::Full => None,
        };
        accesses.as_ref()?.iter().map(rotation).collect()
    }

    /// Returns the first changed aggregate that may affect a derived relation, such as violations, whose rows cannot be
    /// compared by key.
    fn conflict_in_derived_rows(&self, judged: &ConflictCheck<'_>) -> Result<Option<AggregateId>> {
        if let Tracked::Children(target) = self.tracked {
            let is_owner = |id: &&AggregateId| match id {
                AggregateId::Airplane(_) => target == Target::MaintenancePeriods,
                AggregateId::Airport(_) => target == Target::GroundTimeRules,
                _ => false,
            };
            for id in judged.changes.aggregates.iter().filter(is_owner) {
                if judged.before.children(*id)? != judged.after.children(*id)? {
                    return Ok(Some(*id));
                }
            }
            return Ok(None);
        }
        let rotations = match self.tracked {
            Tracked::ContinuityViolations | Tracked::GroundTimeViolations => self.rotations(),
            _ => None,
        };
        let rotations =
            rotations.map(|some| judged.with_rotations_of_same_airplanes(some)).transpose()?;
        for id in &judged.changes.aggregates {
            let matters = match (id, &rotations) {
                (AggregateId::Rotation(id), Some(rotations)) => rotations.contains(id),
                (AggregateId::Rotation(_), None) => true,
                (AggregateId::IdempotencyKey(_) | AggregateId::Scenario(_), _) => false,
                (AggregateId::Airplane(id), Some(rotations)) => {
                    !judged.rotations_of(*id)?.is_disjoint(rotations)
                }
                (AggregateId::Airplane(_), None) => self.tracked != Tracked::DesignatorViolations,
                (AggregateId::Flight(_), _) => !matches!(
                    self.tracked,
                    Tracked::ContinuityViolations | Tracked::GroundTimeViolations
                ),
                (AggregateId::Airport(_), _) => !matches!(
                    self.tracked,
                    Tracked::ContinuityViolations | Tracked::DesignatorViolations
                ),
            };
            if matters {
                return Ok(Some(*id));
            }
        }
        Ok(None)
    }
}

/// Returns the first aggregate whose concurrent change conflicts with one of `conditions`, if any.
pub fn touched(
    conditions: &[Arc<Condition>],
    judged: &ConflictCheck<'_>,
    cancel: &Cancel,
) -> Result<Option<AggregateId>> {
    let (of_changes, conditions): (Vec<&Condition>, Vec<&Condition>) =
        conditions.iter().map(|it| &**it).partition(|it| it.tracked == Tracked::Changes);
    if let Some(id) = conflict_in_changes(&of_changes, judged, cancel)? {
        return Ok(Some(id));
    }
    for condition in conditions.iter().filter(|condition| !condition.tracked.has_own_rows()) {
        if let Some(id) = condition.conflict_in_derived_rows(judged)? {
            return Ok(Some(id));
        }
    }
    let with_rows = [
        Tracked::Airports,
        Tracked::Airplanes,
        Tracked::AirplaneRotations,
        Tracked::Rotations,
        Tracked::Legs,
    ];
    for tracked in with_rows {
        let of_relation: Vec<&Condition> =
            conditions.iter().copied().filter(|it| it.tracked == tracked).collect();
        let Some(first) = of_relation.first() else { continue };
        let keys = changed_keys(tracked, &of_relation, judged)?;
        let all: Vec<usize> = (0..first.relation.schema().columns.len()).collect();
        for keys in keys.chunks(ROWS_PER_BATCH) {
            cancel.check()?;
            let rows = changed_rows(&*first.relation, &first.context, keys, &all, judged)?;
            for condition in &of_relation {
                if let Some(id) = condition.conflict_in_rows(&rows, judged)? {
                    return Ok(Some(id));
                }
            }
        }
    }
    Ok(None)
}

/// Checks conditions on the `changes` relation, which gains a row for each concurrent transaction. Returns an aggregate
/// of a transaction whose row matches a condition.
///
/// Each row is tested individually, so that a transaction with a guard such as
/// `NOT EXISTS (… WHERE correlation_id = 'x')` can commit concurrently with unrelated writers. With
/// [`Changes::TRANSACTIONS_MAX`] or more concurrent transactions, a conflict is reported without testing any row.
fn conflict_in_changes(
    conditions: &[&Condition],
    judged: &ConflictCheck<'_>,
    cancel: &Cancel,
) -> Result<Option<AggregateId>> {
    let Some(first) = conditions.first() else { return Ok(None) };
    let (changes, columns) = (judged.changes, &first.relation.schema().columns);
    // An undo also changes `undone_by` in older rows of `changes`, so it conflicts with any read of that column.
    let mut read = conditions.iter().flat_map(|condition| &condition.columns);
    let sees_undo = changes.has_undo && read.any(|column| columns[*column].name == "undone_by");
    if sees_undo || changes.transactions.len() >= Changes::TRANSACTIONS_MAX {
        return Ok(changes.aggregates.first().copied());
    }
    let all: Vec<usize> = (0..columns.len()).collect();
    let context = ExecContext { snapshot: judged.after.clone(), ..first.context.clone() };
    let mut rows: Vec<ChangedRow> = Vec::with_capacity(changes.transactions.len());
    for (transaction, aggregate) in &changes.transactions {
        cancel.check()?;
        let by_id = AccessPath::with_prefix(0, vec![Datum::Uuid(*transaction)]);
        let mut row = Vec::with_capacity(all.len());
        first.relation.scan(&context, &by_id, &all)?.next(1, &mut row)?;
        rows.push((*aggregate, None, (!row.is_empty()).then_some(row)));
    }
    for condition in conditions {
        cancel.check()?;
        if let Some(id) = condition.conflict_in_rows(&rows, judged)? {
            return Ok(Some(id));
        }
    }
    Ok(None)
}

impl Condition {
    fn conflict_in_rows(
        &self,
        rows: &[ChangedRow],
        judged: &ConflictCheck<'_>,
    ) -> Result<Option<AggregateId>> {
        let statement = Arc::new(ExecState::unshared(self.context.clone(), Placement::Shared));
        let filter = builder(&statement, None).optional(self.filter.as_ref())?;
        let follows = self.columns.iter().any(|column| self.tracked.is_derived_from_legs(*column));
        let own =
            if follows { self.aggregates_related_to_own_changes(judged)? } else { BTreeSet::new() };
        let touched = rows.iter().find(|(id, before, after)| {
            if follows && own.contains(id) {
                return true;
            }
            let before = self.read_image(before.as_ref(), filter.as_ref(), &statement);
            let after = self.read_image(after.as_ref(), filter.as_ref(), &statement);
            match (before, after) {
                (None, None) => false,
                (Some(before), Some(after)) => {
                    !before.iter().zip(&after).all(|(before, after)| equal(before, after))
                }
                _ => true,
            }
        });
        Ok(touched.map(|(id, ..)| *id))
    }

    /// Returns the aggregates that the transaction itself changed, and those that share derived columns with them. A
    /// concurrent change to one of them produces combined values that neither snapshot shows.
    fn aggregates_related_to_own_changes(
        &self,
        judged: &ConflictCheck<'_>,
    ) -> Result<BTreeSet<AggregateId>> {
        let mut beside: BTreeSet<AggregateId> = judged.own.keys().copied().collect();
        if self.tracked == Tracked::Rotations {
            return Ok(beside);
        }
        for &id in judged.own.keys() {
            let airplanes = match id {
                AggregateId::Airplane(registration) => BTreeSet::from([registration]),
                AggregateId::Rotation(rotation) => judged.airplanes(rotation)?,
                AggregateId::Airport(_)
                | AggregateId::Flight(_)
                | AggregateId::IdempotencyKey(_)
                | AggregateId::Scenario(_) => continue,
            };
            for registration in airplanes {
                beside.insert(AggregateId::Airplane(registration));
                beside.extend(
                    judged.rotations_of(registration)?.into_iter().map(AggregateId::Rotation),
                );
            }
        }
        Ok(beside)
    }
}

/// The aggregate that changed and the primary key of an affected row.
type ChangedKey = (AggregateId, SmallVec<Datum, 2>);

/// Returns the keys of the `airplanes` or `airplane_rotations` rows that changed airplanes and rotations may affect.
fn keys_of_airplanes(tracked: Tracked, judged: &ConflictCheck<'_>) -> Result<Vec<ChangedKey>> {
    let mut keys = Vec::new();
    let text = |registration: Registration| Datum::text(registration.as_str());
    for id in &judged.changes.aggregates {
        let pairs: Vec<(Registration, Option<RotationId>)> = match id {
            AggregateId::Airplane(it) if tracked == Tracked::AirplaneRotations => judged
                .rotations_of(*it)?
                .into_iter()
                .map(|rotation| (*it, Some(rotation)))
                .collect(),
            AggregateId::Airplane(it) => vec![(*it, None)],
            AggregateId::Rotation(rotation) => {
                judged.airplanes(*rotation)?.into_iter().map(|it| (it, Some(*rotation))).collect()
            }
            AggregateId::Airport(_)
            | AggregateId::Flight(_)
            | AggregateId::IdempotencyKey(_)
            | AggregateId::Scenario(_) => Vec::new(),
        };
        keys.extend(pairs.into_iter().map(|(registration, rotation)| {
            let rotation = rotation.filter(|_| tracked == Tracked::AirplaneRotations);
            let rotation = rotation.map(|rotation| Datum::Uuid(rotation.0));
            (*id, std::iter::once(text(registration)).chain(rotation).collect())
        }));
    }
    Ok(keys)
}

/// Returns the keys of a relation's rows that may have changed, each with the aggregate responsible.
fn changed_keys(
    tracked: Tracked,
    conditions: &[&Condition],
    judged: &ConflictCheck<'_>,
) -> Result<Vec<ChangedKey>> {
    if matches!(tracked, Tracked::Airplanes | Tracked::AirplaneRotations) {
        return keys_of_airplanes(tracked, judged);
    }
    if tracked != Tracked::Legs {
        let ids = judged.changes.aggregates.iter();
        let key = |id: &AggregateId| Some((*id, SmallVec::from_iter([key_of(tracked, id)?])));
        return Ok(ids.filter_map(key).collect());
    }
    let mut legs = judged.changes.legs.clone();
    if let Some(condition) = conditions.iter().find(|condition| condition.looks_at_version) {
        for id in &judged.changes.aggregates {
            for snapshot in [judged.before, judged.after] {
                for leg in legs_of(condition, id, snapshot)? {
                    legs.entry(leg).or_insert(*id);
                }
            }
        }
    }
    let key = |(leg, id): (LegId, AggregateId)| (id, SmallVec::from_iter([Datum::Uuid(leg.0)]));
    Ok(legs.into_iter().map(key).collect())
}

/// Returns a superset of the legs that an aggregate holds.
fn legs_of(condition: &Condition, id: &AggregateId, snapshot: &Snapshot) -> Result<Vec<LegId>> {
    let flight = match id {
        AggregateId::Rotation(rotation) => {
            return Ok(snapshot.rotation_legs(*rotation)?.iter().map(|leg| leg.id).collect());
        }
        AggregateId::Flight(flight) => flight,
        AggregateId::Airport(_)
        | AggregateId::Airplane(_)
        | AggregateId::IdempotencyKey(_)
        | AggregateId::Scenario(_) => {
            return Ok(Vec::new());
        }
    };
    let context = ExecContext { snapshot: snapshot.clone(), ..condition.context.clone() };
    let access = AccessPath::with_prefix(LEGS_BY_FLIGHT, flight_key(flight));
    let mut scan = condition.relation.scan(&context, &access, &[0])?;
    let mut legs = Vec::new();
    while scan.next(ROWS_PER_BATCH, &mut legs)? {}
    let id = |value| if let Datum::Uuid(id) = value { Some(LegId(id)) } else { None };
    Ok(legs.into_iter().filter_map(id).collect())
}

/// Reads the row for each key from the transaction's snapshot and from the current snapshot.
fn changed_rows(
    relation: &dyn Relation,
    context: &ExecContext,
    keys: &[ChangedKey],
    columns: &[usize],
    judged: &ConflictCheck<'_>,
) -> Result<Vec<ChangedRow>> {
    let of = |snapshot: &Snapshot| ExecContext { snapshot: snapshot.clone(), ..context.clone() };
    let (before, after) = (of(judged.before), of(judged.after));
    let find = |context: &ExecContext, key: &[Datum]| {
        let mut row = Vec::with_capacity(columns.len());
        let found = relation.find(context, 0, key, columns, &mut row)?;
        Ok::<_, rotabase_values::error::SqlError>(found.then_some(row))
    };
    keys.iter().map(|(id, key)| Ok((*id, find(&before, key)?, find(&after, key)?))).collect()
}
