//! The rows of all tables, their constraints, and the effect of each write on them.
//!
//! A write is applied without checks, and the constraints are then checked over all rows. The server works the other
//! way round, with one command at a time, so the two are unlikely to share a mistake.

use std::collections::{BTreeMap, BTreeSet};

use super::schema::Column::*;
use super::schema::{
    Column, DESIGNATOR, GENERATED_ROTATIONS, Key, Row, Table, Value, project, rotation_name,
};
use super::statement::{Errors, Expression, Filter, OnConflict, Write, by_key};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Schedule {
    pub(super) rows: BTreeMap<Key, Row>,
    /// Whether the rows have the columns of [`super::time_zones`].
    pub(super) has_time_zones: bool,
}

impl Schedule {
    pub(super) fn table(&self, table: Table) -> impl Iterator<Item = &Row> {
        self.rows.iter().filter(move |(key, _)| key.0 == table).map(|(_, row)| row)
    }

    /// Looks up a row of a table whose key has one column.
    pub(super) fn get(&self, table: Table, key: &Value) -> Option<&Row> {
        self.rows.get(&(table, vec![key.clone()]))
    }

    pub(super) fn select(&self, table: Table, filter: &Filter) -> Vec<Row> {
        let matches = |row: &&Row| filter.iter().all(|condition| condition.matches(row));
        self.table(table).filter(matches).cloned().collect()
    }

    pub(super) fn put(&mut self, table: Table, row: Row) {
        self.rows.insert(table.key(&row), row);
    }

    /// The legs of a rotation in order of departure.
    pub(super) fn legs_of(&self, rotation: &Value) -> Vec<&Row> {
        let mut legs: Vec<_> =
            self.table(Table::Legs).filter(|leg| leg[&RotationId] == *rotation).collect();
        legs.sort_by_key(|leg| &leg[&DepartureTime]);
        legs
    }

    /// The first departure and the last arrival of a rotation that has legs.
    pub(super) fn span(&self, rotation: &Value) -> Option<(i64, i64)> {
        let legs = self.legs_of(rotation);
        legs.first()?[&DepartureTime].number().zip(legs.last()?[&ArrivalTime].number())
    }

    pub(super) fn rotations_of(&self, registration: &Value) -> BTreeSet<Value> {
        let rows = self.table(Table::AirplaneRotations);
        let rows = rows.filter(|row| row[&Registration] == *registration);
        rows.map(|row| row[&RotationId].clone()).collect()
    }

    /// The keys of the rows that differ between two schedules.
    pub(super) fn differences(&self, other: &Self) -> BTreeSet<Key> {
        let keys = self.rows.keys().chain(other.rows.keys());
        keys.filter(|key| self.rows.get(key) != other.rows.get(key)).cloned().collect()
    }

    /// Whether a rotation or period has more airplanes than in `now`, and keeps one that lacked it in `earlier`.
    pub(super) fn doubles_a_later_row(&self, now: &Self, earlier: &Self) -> bool {
        let airplanes = |schedule: &Self, (table, key): &Key| {
            schedule.rows.keys().filter(|it| it.0 == *table && it.1[1] == key[1]).count()
        };
        now.rows.keys().any(|key| {
            matches!(key.0, Table::AirplaneRotations | Table::MaintenancePeriods)
                && self.rows.contains_key(key)
                && !earlier.rows.contains_key(key)
                && airplanes(self, key) > airplanes(now, key)
        })
    }

    /// The SQLSTATEs of all constraints that the rows break.
    pub(super) fn broken_constraints(&self) -> Errors {
        let mut errors = Errors::new();
        for ((table, _), row) in &self.rows {
            errors.extend(row_errors(*table, row));
            let dangles = |column: Column, target: Table| {
                let reference = row.get(&column).filter(|value| **value != Value::Null);
                reference.is_some_and(|key| self.get(target, key).is_none())
            };
            if dangles(RotationId, Table::Rotations)
                || dangles(Registration, Table::Airplanes)
                || dangles(RuleAirport, Table::Airports)
            {
                errors.insert("23503");
            }
        }
        for rotation in self.table(Table::Rotations) {
            let legs = self.legs_of(&rotation[&RotationKey]);
            if legs.windows(2).any(|pair| pair[1][&DepartureTime] < pair[0][&ArrivalTime]) {
                errors.insert("23P01");
            }
        }
        errors
    }

    /// Returns the schedule after a write, and the row count of the command tag.
    pub(super) fn after(&self, write: &Write) -> Result<(Self, usize), Errors> {
        let mut draft = Draft { schedule: self.clone(), errors: Errors::new() };
        let count = draft.apply(write);
        let Draft { mut schedule, mut errors } = draft;
        schedule.follow_clocks(self);
        errors.extend(schedule.broken_constraints());
        if errors.is_empty() { Ok((schedule, count)) } else { Err(errors) }
    }
}

/// The NOT NULL and CHECK constraints that one row breaks.
fn row_errors(table: Table, row: &Row) -> Errors {
    let mut errors = Errors::new();
    if row.iter().any(|(column, value)| *value == Value::Null && !table.is_nullable(*column)) {
        errors.insert("23502");
    }
    let number = |column: Column| row.get(&column).and_then(Value::number);
    if number(MinimumGroundTime).is_some_and(|minutes| minutes < 0)
        || number(FlightNumber).is_some_and(|flight| !(1..=9999).contains(&flight))
        || number(DepartureTime).zip(number(ArrivalTime)).is_some_and(|(from, to)| to <= from)
        || number(StartsAt).zip(number(EndsAt)).is_some_and(|(from, to)| to <= from)
    {
        errors.insert("23514");
    }
    errors
}

/// A schedule during a write, before its constraints are checked.
struct Draft {
    schedule: Schedule,
    errors: Errors,
}

impl Draft {
    fn apply(&mut self, write: &Write) -> usize {
        match write {
            Write::Insert { table, rows, on_conflict, .. } => {
                self.insert(*table, rows, *on_conflict)
            }
            Write::Update { table, filter, set } => self.update(*table, filter, set),
            Write::Delete { table, filter } => self.delete(*table, filter),
            Write::Truncate(table) => {
                if *table == Table::Rotations {
                    self.delete(Table::Legs, &Filter::new());
                    self.delete(Table::Airplanes, &Filter::new());
                }
                self.delete(*table, &Filter::new());
                0
            }
            Write::InsertAirplane { row, rotation } => {
                self.assign(&row[&Registration], rotation);
                self.insert(Table::Airplanes, std::slice::from_ref(row), OnConflict::Fail)
            }
            Write::SetAirplaneRotation { registration, rotation } => {
                self.set_rotation(registration, rotation)
            }
            Write::CopyLegRotations(records) => self.copy_leg_rotations(records),
            Write::CopyAssignments(rows) => self.copy_assignments(rows),
            Write::Advance { leg, minutes } => {
                let set = [DepartureTime, ArrivalTime].map(|it| (it, Expression::Plus(-minutes)));
                if self.update(Table::Legs, &by_key(&(Table::Legs, vec![leg.clone()])), &set) == 0 {
                    self.errors.insert("P0002");
                }
                0
            }
        }
    }

    fn insert(&mut self, table: Table, rows: &[Row], on_conflict: OnConflict) -> usize {
        let (mut count, mut seen) = (0, BTreeSet::new());
        for row in rows {
            // As in PostgreSQL, a row must pass its own constraints even if a conflict then skips it.
            self.errors.extend(row_errors(table, row));
            let key = table.key(row);
            let is_repeated = !seen.insert(key.clone());
            if self.schedule.rows.contains_key(&key) {
                match on_conflict {
                    OnConflict::Skip => continue,
                    OnConflict::Update if !is_repeated => {}
                    OnConflict::Update => self.reject_duplicate(table, row, "21000"),
                    OnConflict::Fail => self.reject_duplicate(table, row, "23505"),
                }
            }
            self.schedule.put(table, row.clone());
            count += 1;
        }
        count
    }

    /// Records a duplicate key, and the other errors that the server may find first with either of the two rows.
    fn reject_duplicate(&mut self, table: Table, row: &Row, sqlstate: &'static str) {
        self.errors.insert(sqlstate);
        let mut both = self.schedule.clone();
        both.rows.insert((table, Vec::new()), row.clone());
        self.errors.extend(both.broken_constraints());

        // The new row replaces the old one in the draft, but later rows can still conflict with the old one.
        if let Some(old) = self.schedule.rows.get(&table.key(row)).cloned() {
            let spare_key = vec![Value::Null; self.schedule.rows.len()];
            self.schedule.rows.insert((table, spare_key), old);
        }
    }

    fn update(&mut self, table: Table, filter: &Filter, set: &[(Column, Expression)]) -> usize {
        let rows = self.schedule.select(table, filter);
        for mut row in rows.iter().cloned() {
            for (column, expression) in set {
                row.insert(*column, expression.evaluate(&row[column]));
            }
            self.schedule.put(table, row);
        }
        rows.len()
    }

    fn delete(&mut self, table: Table, filter: &Filter) -> usize {
        let rows = self.schedule.select(table, filter);
        for row in &rows {
            self.schedule.rows.remove(&table.key(row));
            let (column, key) = match table {
                Table::Rotations => (RotationId, &row[&RotationKey]),
                Table::Airplanes => (Registration, &row[&Registration]),
                Table::Airports => (RuleAirport, &row[&Code]),
                _ => continue,
            };
            self.schedule.rows.retain(|(table, _), other| {
                *table == Table::Legs || other.get(&column) != Some(key)
            });
            // Legs remain, and become open.
            let references = self.schedule.rows.values_mut().filter_map(|it| it.get_mut(&column));
            references.filter(|value| *value == key).for_each(|value| *value = Value::Null);
        }
        rows.len()
    }

    fn assign(&mut self, registration: &Value, rotation: &Value) {
        if *rotation != Value::Null {
            let table = Table::AirplaneRotations;
            self.schedule.put(table, table.row([registration.clone(), rotation.clone()]));
        }
    }

    fn unassign(&mut self, registration: &Value, rotation: Value) {
        let key = (Table::AirplaneRotations, vec![registration.clone(), rotation]);
        self.schedule.rows.remove(&key);
    }

    fn set_rotation(&mut self, registration: &Value, rotation: &Value) -> usize {
        if self.schedule.get(Table::Airplanes, registration).is_none() {
            return 0;
        }
        let assigned = self.schedule.rotations_of(registration);
        if !assigned.contains(rotation) {
            if assigned.len() > 1 {
                self.errors.insert("55000");
            }
            for old in assigned {
                self.unassign(registration, old);
            }
            self.assign(registration, rotation);
        }
        1
    }

    fn copy_leg_rotations(&mut self, records: &[(i64, Vec<Value>)]) -> usize {
        for (id, designator) in records {
            let rotation = Value::from(*id);
            if self.schedule.get(Table::Rotations, &rotation).is_none() {
                let is_named = *id >= GENERATED_ROTATIONS;
                let name = if is_named { Value::Text(rotation_name(*id)) } else { Value::Null };
                self.schedule.put(Table::Rotations, Table::Rotations.row([rotation.clone(), name]));
            }
            let legs = self.schedule.table(Table::Legs);
            let mut legs: Vec<Row> =
                legs.filter(|leg| project(leg, &DESIGNATOR) == *designator).cloned().collect();
            match legs.pop() {
                Some(mut leg) if legs.is_empty() => {
                    leg.insert(RotationId, rotation);
                    self.schedule.put(Table::Legs, leg);
                }
                Some(_) => self.errors.extend(["21000"]),
                None => self.errors.extend(["23503"]),
            }
        }
        records.len()
    }

    /// Each listed rotation gets exactly the listed airplanes.
    fn copy_assignments(&mut self, rows: &[Row]) -> usize {
        let stored: Vec<Row> = self.schedule.table(Table::AirplaneRotations).cloned().collect();
        for old in stored.iter().filter(|it| !rows.contains(it)) {
            if rows.iter().any(|row| row[&RotationId] == old[&RotationId]) {
                self.unassign(&old[&Registration], old[&RotationId].clone());
            }
        }
        for row in rows {
            self.assign(&row[&Registration], &row[&RotationId]);
        }
        rows.len()
    }
}
