//! Committed changes, and the effect of `CALL undo`.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::schedule::Schedule;
use super::schema::{Column, Key, Row, Table};
use super::statement::{Label, Statement};

/// The effect of one transaction.
#[derive(Clone, Debug, Default)]
pub(super) struct Change {
    pub(super) label: Label,
    pub(super) correlation: Option<u32>,
    pub(super) before: Schedule,
    pub(super) after: Schedule,
    /// The rows that any of its statements changed, even if a later statement restored them.
    pub(super) touched: BTreeSet<Key>,
    /// The columns that its UPDATEs have set, even to their current values.
    pub(super) assigned: BTreeSet<(Key, Column)>,
    pub(super) undoes: Vec<Label>,
    pub(super) steps: Vec<Arc<Step>>,
}

/// One writing statement of a transaction, with its result.
#[derive(Debug)]
pub(super) struct Step {
    pub(super) statement: Statement,
    pub(super) after: Schedule,
}

impl Change {
    pub(super) fn deletes(&self, key: &Key) -> bool {
        self.before.rows.contains_key(key) && !self.after.rows.contains_key(key)
    }

    /// Reverts the columns that this change set. Returns `None` if any of them has changed since.
    ///
    /// The caller checks the constraints, because several changes may be undone together.
    pub(super) fn revert(&self, now: &Schedule) -> Option<Schedule> {
        let mut reverted = now.clone();
        for key in &self.touched {
            let [before, after, current] =
                [&self.before, &self.after, now].map(|schedule| schedule.rows.get(key));
            match (before, after, current) {
                (None, None, _) => {}
                (Some(_), Some(_), _) if key.0 == Table::AirplaneRotations => {}
                (Some(before), None, None) => reverted.put(key.0, before.clone()),
                (None, Some(after), Some(current)) if after == current => {
                    reverted.rows.remove(key);
                }
                (Some(before), Some(after), Some(current)) => {
                    let mut row = revert_columns(before, after, current)?;
                    if key.0 == Table::Legs {
                        reverted.derive_offsets(&mut row, &[before, current]);
                    }
                    reverted.put(key.0, row);
                }
                _ => return None,
            }
        }
        self.airplanes_are_revertible(now).then_some(reverted)
    }

    /// An assignment also counts as a column of its airplane, `airplanes.rotation_id`.
    fn airplanes_are_revertible(&self, now: &Schedule) -> bool {
        let assignments = self.touched.iter().filter(|key| key.0 == Table::AirplaneRotations);
        assignments.map(|key| &key.1[0]).all(|registration| {
            let schedules = [&self.before, &self.after, now];
            let [before, after, current] = schedules.map(|it| it.rotations_of(registration));
            let exists = schedules.map(|it| it.get(Table::Airplanes, registration).is_some());
            let is_single = [&before, &after, &current].iter().all(|it| it.len() < 2);
            let is_replaced = is_single && before != after && after != current;
            !exists[1] || (exists[2] && !is_replaced)
        })
    }
}

fn revert_columns(before: &Row, after: &Row, current: &Row) -> Option<Row> {
    let mut row = current.clone();
    for (column, old) in before.iter().filter(|(column, old)| after[*column] != **old) {
        if current[column] != after[column] {
            return None;
        }
        row.insert(*column, old.clone());
    }
    let is_leg = before.contains_key(&Column::LegKey);
    let mixes = is_leg
        && (reroutes([before, after], [after, current])
            || reroutes([after, current], [before, after]));
    (!mixes && !splits_shift([before, after, current, &row])).then_some(row)
}

/// Returns whether two changes of a leg or a period alter its duration less than the first or the second does by itself.
fn splits_shift(rows: [&Row; 4]) -> bool {
    use Column::{ArrivalTime, DepartureTime, EndsAt, StartsAt};
    let duration = |row: &Row| {
        let time = |of_leg, of_period| row.get(&of_leg).or(row.get(&of_period))?.number();
        Some(time(ArrivalTime, EndsAt)? - time(DepartureTime, StartsAt)?)
    };
    let [Some(old), Some(first), Some(both), Some(second)] = rows.map(duration) else {
        return false;
    };
    [first, second].iter().all(|one| (both - old).abs() < (one - old).abs())
}

/// Returns whether one change of a leg sets an airport, and another the opposite airport or the time or offset at the
/// first one. A shift of both times does not count.
fn reroutes(one: [&Row; 2], other: [&Row; 2]) -> bool {
    use Column::*;
    let sets = |[from, to]: [&Row; 2], column: Column| from.get(&column) != to.get(&column);
    let [from, to] =
        other.map(|leg| Some(leg[&ArrivalTime].number()? - leg[&DepartureTime].number()?));
    [
        (DepartureAirport, DepartureTime, DepartureOffset, ArrivalAirport),
        (ArrivalAirport, ArrivalTime, ArrivalOffset, DepartureAirport),
    ]
    .into_iter()
    .any(|(airport, time, offset, opposite)| {
        sets(one, airport)
            && (sets(other, opposite) || sets(other, offset) || (sets(other, time) && from != to))
    })
}
