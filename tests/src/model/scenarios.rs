//! Edits a scenario and the plan in turn, drops entries and merges.
//!
//! Statements in the scenario must behave as in a database that holds the scenario's rows. The model keeps its own
//! entries. It does not repeat the server's search for conflicts, but checks that the result is valid and that each
//! reported conflict has a reason.
//!
//! The console's `move_model` predicts the entries of airplanes, assignments and maintenance periods. Here, those rows
//! must only be valid, and unchanged while neither the plan nor a conflict can affect them.

use std::collections::{BTreeMap, BTreeSet};

use super::Failure;
use super::client::{Client, with_leader};
use super::database::Database;
use super::deployment::Topology;
use super::generator::Generator;
use super::harness::{Harness, compare};
use super::schedule::Schedule;
use super::schema::{Column, DESIGNATOR, Key, Row, Table, Value};
use super::statement::{Statement, agree};
use crate::random::SplitMix;

/// A row, or `None` if it is absent.
type EntryRow = Option<Row>;

/// The tables for which the model keeps no entries.
const FLEET: [Table; 3] = [Table::Airplanes, Table::AirplaneRotations, Table::MaintenancePeriods];

struct Run {
    /// Edits the plan.
    plan: Harness,
    /// A connection in the scenario.
    client: Client,
    /// The scenario's rows and its open transaction.
    scenario: Database,
    /// The plan's row at the last edit, and the scenario's row.
    entries: BTreeMap<Key, [EntryRow; 2]>,
    conflicts: BTreeSet<Key>,
    /// Whether the scenario has an entry that deletes the plan's only filing.
    deletes_filing: bool,
    /// Each leg that the plan has had, in all its versions.
    planned_legs: BTreeSet<(Key, Row)>,
    /// The plan at the latest comparison.
    compared: Schedule,
    /// The scenario's version, with the plan's rows and the entries when it got that version.
    written: (String, BTreeSet<Key>, BTreeMap<Key, [EntryRow; 2]>),
}

/// The numbers of conflicts and merges that a seed has reached.
#[derive(Clone, Copy, Debug, Default)]
pub struct Coverage {
    /// The comparisons that found a conflict between values.
    pub value_conflicts: u32,
    /// The comparisons that found a broken constraint.
    pub constraint_conflicts: u32,
    /// The successful merges of at least one entry.
    pub merges: u32,
}

/// Runs `steps` statements of a seed against a new database.
pub async fn run(topology: Topology, seed: u64, steps: u32) -> Result<Coverage, Failure> {
    let random = SplitMix::new(seed);
    let plan = Harness::start(topology, &random).await?;
    let client = plan.deployment.connect(3).await?.remove(2);
    plan.session.query("CALL create_scenario('model')").await?;
    client.query("SET rotabase.scenario = model").await?;
    let scenario = Database::new(plan.model.committed.clone());
    let mut run = Run {
        plan,
        client,
        scenario,
        entries: BTreeMap::new(),
        conflicts: BTreeSet::new(),
        deletes_filing: false,
        planned_legs: BTreeSet::new(),
        compared: Schedule::default(),
        written: Default::default(),
    };
    let mut coverage = Coverage::default();
    let result = run.steps(&random, steps, &mut coverage).await;
    run.plan.finish(result).map(|()| coverage)
}

impl Run {
    async fn steps(
        &mut self,
        random: &SplitMix,
        steps: u32,
        coverage: &mut Coverage,
    ) -> Result<(), Failure> {
        for step in 0..steps {
            // The first steps fill the plan.
            let action = if step < steps / 5 { 0 } else { random.below(100) };
            match action {
                0..30 => {
                    let statement =
                        Generator { random, model: &self.plan.model, step }.data_statement();
                    // An open transaction in the scenario keeps its snapshot, which the model would have to copy.
                    if !self.scenario.in_transaction() {
                        self.plan.execute(&statement, random.chance(500)).await?;
                    }
                }
                30..34 if !self.scenario.in_transaction() => self.merge(random, coverage).await?,
                _ => self.edit(random, step).await?,
            }
            if !self.scenario.in_transaction() {
                self.check(coverage).await?;
            }
        }
        self.plan.compare().await
    }

    async fn edit(&mut self, random: &SplitMix, step: u32) -> Result<(), Failure> {
        let statement = Generator { random, model: &self.scenario, step }.statement();
        if matches!(statement, Statement::Undo(_) | Statement::Select { lock: Some(_), .. }) {
            return Ok(());
        }
        let bind = random.chance(500);
        let outcome =
            with_leader(async || self.client.execute(&statement, &self.plan.ids, bind).await).await;
        self.plan.record("/* scenario */ ", &statement, &outcome);
        let prediction = self.scenario.execute(&statement, 0);
        if !agree(&prediction, &outcome) {
            return Err(format!("the model expected {prediction:?} from the last statement"));
        }
        if std::mem::take(&mut self.scenario.has_truncated_legs) {
            self.deletes_filing |= !self.plan.session.query("TABLE filed_legs").await?.is_empty();
        }
        let assigned = std::mem::take(&mut self.scenario.assigned);
        let mut keys = self.scenario.changes.pop().map_or_default(|it| it.touched.clone());
        keys.extend(
            assigned.iter().map(|it| it.0.clone()).filter(|it| self.conflicts.contains(it)),
        );
        for key in keys.into_iter().filter(|key| !FLEET.contains(&key.0)) {
            let rows =
                [&self.plan.model.committed, &self.scenario.committed].map(|it| row_of(it, &key));
            let rows = if self.conflicts.contains(&key) {
                let columns: Vec<_> =
                    assigned.iter().filter(|it| it.0 == key).map(|it| it.1).collect();
                keeping_undecided(rows, &self.entries[&key], &columns)
            } else {
                keeping_shared(rows, self.entries.get(&key))
            };
            if rows[0] == rows[1] {
                self.entries.remove(&key);
            } else {
                self.entries.insert(key, rows);
            }
        }
        Ok(())
    }

    /// Merges the scenario, or drops an entry if the merge is refused for a conflict.
    async fn merge(&mut self, random: &SplitMix, coverage: &mut Coverage) -> Result<(), Failure> {
        const DROP: &str = "SELECT format('CALL drop_scenario_change(%L, %L, %L)', 'model', relation, key), relation, key
            FROM scenario_changes('model') WHERE conflict IS NOT NULL";
        self.plan.session.query("RESET rotabase.note").await?;
        let merged = self.plan.session.query("CALL merge_scenario('model')").await;
        self.plan.note(&format!("CALL merge_scenario('model'); -- {merged:?}"));
        if self.conflicts.is_empty() {
            coverage.merges += u32::from(!std::mem::take(&mut self.entries).is_empty());
            self.deletes_filing = false;
            self.plan.model = Database::new(self.scenario.committed.clone());
            return merged.and(self.plan.compare().await);
        }
        if !merged.is_err_and(|failure| failure.contains("55000")) {
            return Err("a merge with conflicts did not fail with 55000".to_owned());
        }
        for row in self.plan.session.query(DROP).await?.iter().filter(|_| random.chance(800)) {
            let call = row[0].as_deref().unwrap_or_default();
            self.entries.remove(&self.key(&row[1..]).await?);
            self.plan.note(call);
            self.plan.session.query(call).await?;
        }
        self.plan.compare().await
    }

    /// Converts the columns `relation` and `key` of `scenario_changes`.
    async fn key(&self, columns: &[Option<String>]) -> Result<Key, Failure> {
        let table = Table::ALL.into_iter().find(|it| Some(it.name()) == columns[0].as_deref());
        let table = table.ok_or_else(|| format!("unexpected entry {columns:?}"))?;
        let ids = self.client.with_generated_rotations(&self.plan.ids).await?;
        // The entry of an assignment or a period has only the last column of its key.
        let skipped = usize::from(FLEET[1..].contains(&table));
        let parts = table.key_columns()[skipped..]
            .iter()
            .zip(columns[1].iter().flat_map(|it| it.split(',')));
        Ok((table, parts.map(|(column, text)| ids.parse(column.kind(), Some(text))).collect()))
    }

    /// Gives each leg that both sides have added the plan's id, which lasts once the scenario is written. The server chooses
    /// among several legs with one designator, and has `listed` the resulting keys.
    async fn adopt_ids(&mut self, listed: &BTreeSet<Key>) -> Result<(), Failure> {
        let version = self.client.query("SELECT version FROM scenarios").await?;
        let (version, plan) = (format!("{version:?}"), &self.plan.model.committed);
        if version != self.written.0 {
            self.written = (version, plan.rows.keys().cloned().collect(), self.entries.clone());
        }
        self.entries = self.written.2.clone();
        let is_new = |key: &Key| key.0 == Table::Legs && !self.written.1.contains(key);
        let mut new: Vec<_> = plan.rows.iter().filter(|(key, _)| is_new(key)).collect();
        new.retain(|(key, _)| !self.entries.contains_key(key));
        new.sort_by_key(|(key, _)| !listed.contains(key));
        for (key, planned) in new {
            let twins = self.entries.iter().filter(|(own, [before, after])| {
                before.is_none()
                    && !plan.rows.contains_key(own)
                    && after.as_ref().is_some_and(|leg| are_twins(leg, planned))
            });
            let twin = twins.map(|(own, _)| own.clone()).min_by_key(|own| listed.contains(own));
            if let Some([_, Some(mut leg)]) = twin.and_then(|own| self.entries.remove(&own)) {
                leg.insert(Column::LegKey, planned[&Column::LegKey].clone());
                self.entries.insert(key.clone(), [None, Some(leg)]);
            }
        }
        Ok(())
    }

    /// Returns the plan with the scenario's [`FLEET`]: the predicted one if possible, and otherwise the one that is `shown`.
    fn plan_with_fleet(&mut self, shown: &Schedule) -> Schedule {
        let mut schedule = self.plan.model.committed.clone();
        let is_same_plan = std::mem::replace(&mut self.compared, schedule.clone()) == schedule;
        let is_known = is_same_plan && self.conflicts.is_empty();
        let mut fleet = if is_known { &self.scenario.committed } else { shown }.rows.clone();

        fleet.retain(|key, _| FLEET.contains(&key.0));
        schedule.rows.retain(|key, _| !FLEET.contains(&key.0));
        schedule.rows.extend(fleet);
        schedule
    }

    /// Returns whether an entry deletes a leg of a flight that has another in the plan, or adds one to a flight that has lost
    /// another there.
    fn may_divide_flight(&self, key: &Key) -> bool {
        use Column::{Carrier, DayOfOrigin, DepartureAirport, FlightNumber};
        let [before, after] = &self.entries[key];
        let Some(leg) = before.as_ref().xor(after.as_ref()).filter(|_| key.0 == Table::Legs) else {
            return false;
        };
        self.planned_legs.iter().any(|(id, other)| {
            let is_part = |row: &Row| {
                [Carrier, FlightNumber, DayOfOrigin].iter().all(|it| leg[it] == row[it])
            };
            is_part(other)
                && leg[&DepartureAirport] != other[&DepartureAirport]
                && self.plan.model.committed.rows.get(id).is_some_and(is_part) == after.is_none()
        })
    }

    /// Compares the scenario with the model's entries, applied to the plan.
    async fn check(&mut self, coverage: &mut Coverage) -> Result<(), Failure> {
        const ENTRIES: &str = "SELECT relation, key, conflict FROM scenario_changes('model')";
        let (mut listed, mut conflicts) = (self.client.query(ENTRIES).await?, BTreeSet::new());
        let filings: Vec<_> =
            listed.extract_if(.., |row| row[0].as_deref() == Some("filed_legs")).collect();
        if filings.len() != usize::from(self.deletes_filing)
            || filings.iter().any(|it| it[2].is_some())
        {
            return Err(format!("the entries of filings are {filings:?}"));
        }
        let legs = self.plan.model.committed.rows.iter().filter(|(key, _)| key.0 == Table::Legs);
        self.planned_legs.extend(legs.map(|(key, row)| (key.clone(), row.clone())));

        let mut keys = BTreeSet::new();
        for row in listed.iter().filter(|row| row[0].as_deref() == Some("legs")) {
            keys.insert(self.key(row).await?);
        }
        self.adopt_ids(&keys).await?;
        let is_fleet = |name: Option<&str>| FLEET.iter().any(|it| Some(it.name()) == name);
        if listed.iter().filter(|row| !is_fleet(row[0].as_deref())).count() != self.entries.len() {
            return Err(format!("the entries are {listed:?}, and not {:?}", self.entries));
        }
        for row in listed.iter().filter(|row| row[2].is_some()) {
            conflicts.insert(self.key(row).await?);
        }
        let shown = self.client.read_schedule(&self.plan.ids).await?;
        let (mut expected, mut rejected) = (self.plan_with_fleet(&shown), Vec::new());
        for (key, entry) in &self.entries {
            match (applied(entry, row_of(&self.plan.model.committed, key)), conflicts.contains(key))
            {
                (Some(row), false) => set_row(&mut expected, key, row),
                (Some(row), true) => rejected.push((key, row)),
                (None, true) => coverage.value_conflicts += 1,
                (None, false) => {
                    return Err(format!("entry {key:?} is not in conflict: {entry:?}"));
                }
            }
        }
        for (key, row) in &rejected {
            let mut alone = expected.clone();
            set_row(&mut alone, key, row.clone());
            let meets_other =
                rejected.iter().any(|other| other.0 != *key && overlap(row, &other.1));
            let mut others = self.plan.model.committed.rows.iter().filter(|it| it.0 != *key);
            let is_duplicate =
                others.any(|(_, other)| row.as_ref().is_some_and(|it| are_twins(it, other)));
            let has_reason = meets_other || is_duplicate || self.may_divide_flight(key);
            if alone.broken_constraints().is_empty() && !has_reason {
                return Err(format!("entry {key:?} is in conflict without a reason: {listed:?}"));
            }
            coverage.constraint_conflicts += 1;
        }
        compare(&shown, &expected).map_err(|it| format!("in the scenario, {it}"))?;
        (self.scenario, self.conflicts) = (Database::new(expected), conflicts);
        Ok(())
    }
}

fn row_of(schedule: &Schedule, key: &Key) -> EntryRow {
    schedule.rows.get(key).cloned()
}

fn set_row(schedule: &mut Schedule, key: &Key, row: EntryRow) {
    schedule.rows.remove(key);
    if let Some(row) = row {
        schedule.put(key.0, row);
    }
}

/// Returns whether two rows are legs with the same designator.
fn are_twins(one: &Row, other: &Row) -> bool {
    one.contains_key(&Column::LegKey) && DESIGNATOR.iter().all(|it| one.get(it) == other.get(it))
}

/// The columns of a leg that merge as one unit.
const ROUTE: [Column; 4] =
    [Column::DepartureAirport, Column::ArrivalAirport, Column::DepartureTime, Column::ArrivalTime];

/// Returns the values of the unit that a column belongs to.
fn unit(row: &Row, column: Column) -> Vec<&Value> {
    if ROUTE.contains(&column) {
        ROUTE.iter().map(|it| &row[it]).collect()
    } else {
        vec![&row[&column]]
    }
}

/// Adds the changes of a row's `earlier` entry that the plan shares to its new entry.
fn keeping_shared(entry: [EntryRow; 2], earlier: Option<&[EntryRow; 2]>) -> [EntryRow; 2] {
    let Some(earlier) = earlier else { return entry };
    if entry[0] == entry[1] && applied(earlier, entry[0].clone()).as_ref() == Some(&entry[0]) {
        return earlier.clone();
    }
    let ([Some(before), Some(after)], [Some(plan), Some(edited)]) = (earlier, &entry) else {
        return entry;
    };
    let is_shared = |it: Column| [plan, edited].iter().all(|row| unit(row, it) == unit(after, it));
    let mut kept = plan.clone();
    kept.extend(
        before.iter().filter(|(column, _)| is_shared(**column)).map(|(it, old)| (*it, old.clone())),
    );
    [Some(kept), Some(edited.clone())]
}

/// Adds the changes of a row's `earlier` entry in conflict to its new entry, unless the edit has changed or `assigned` their
/// columns.
fn keeping_undecided(
    entry: [EntryRow; 2],
    earlier: &[EntryRow; 2],
    assigned: &[Column],
) -> [EntryRow; 2] {
    let ([before, Some(after)], [Some(plan), Some(edited)]) = (earlier, &entry) else {
        return if entry[0] == entry[1] && assigned.is_empty() { earlier.clone() } else { entry };
    };
    let is_undecided = |column: Column| {
        let is_set = |it: &Column| *it == column || (ROUTE.contains(it) && ROUTE.contains(&column));
        unit(plan, column) == unit(edited, column) && !assigned.iter().any(is_set)
    };
    let mixed = |decided: &Row, kept: &Row| -> Row {
        let is_changed =
            |it| before.as_ref().is_none_or(|before| unit(before, it) != unit(after, it));
        let source = |it| if is_undecided(it) && is_changed(it) { kept } else { decided };
        plan.keys().map(|it| (*it, source(*it)[it].clone())).collect()
    };

    let own = [before.as_ref().map(|before| mixed(plan, before)), Some(mixed(edited, after))];
    match applied(&own, Some(edited.clone())) {
        Some(row) if before.is_none() => [Some(plan.clone()), row],
        _ => own,
    }
}

/// Returns the plan's row `now` with the fields that an entry changes, or `None` if the plan has changed them too.
fn applied([before, after]: &[EntryRow; 2], now: EntryRow) -> Option<EntryRow> {
    let (Some(before), Some(after), Some(current)) = (before, after, &now) else {
        return applied_whole([before, after], now);
    };
    let mut row = current.clone();
    for (column, new) in after.iter().filter(|(it, _)| unit(before, **it) != unit(after, **it)) {
        if [before, after].iter().all(|it| unit(it, *column) != unit(current, *column)) {
            return None;
        }
        row.insert(*column, new.clone());
    }
    Some(Some(row))
}

/// Like [`applied`], if one of the rows is absent. Only the rotations of two legs may differ.
fn applied_whole([before, after]: [&EntryRow; 2], now: EntryRow) -> Option<EntryRow> {
    if now == *before || now == *after {
        return Some(after.clone());
    }
    let mut planned = now.filter(|it| it.contains_key(&Column::LegKey))?;
    let own = before.as_ref().or(after.as_ref())?;
    let rotation = planned.insert(Column::RotationId, own[&Column::RotationId].clone())?;
    if planned != *own {
        return None;
    }
    if after.is_none() {
        return Some(None);
    }
    if own[&Column::RotationId] == Value::Null {
        planned.insert(Column::RotationId, rotation);
    } else if rotation != Value::Null {
        return None;
    }
    Some(Some(planned))
}

/// Returns whether two rows are legs that overlap in one rotation.
fn overlap(one: &EntryRow, other: &EntryRow) -> bool {
    use Column::{ArrivalTime, DepartureTime, LegKey, RotationId};
    let (Some(one), Some(other)) = (one, other) else { return false };
    one.contains_key(&LegKey)
        && other.contains_key(&LegKey)
        && one[&RotationId] != Value::Null
        && one[&RotationId] == other[&RotationId]
        && one[&DepartureTime] < other[&ArrivalTime]
        && other[&DepartureTime] < one[&ArrivalTime]
}
