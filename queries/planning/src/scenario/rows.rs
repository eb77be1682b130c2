//! Converts between the rows of a scenario's entries and the states that undo compares. A state of an airport or airplane
//! includes its child rows, which are separate entries.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{
    ChildKey, ChildRow, Filing, FlightDesignator, Leg, RowKey, RowState,
};
use rotabase_projection::history::Subject;
use rotabase_projection::history::state::{
    AirplaneWithRotations, AirportWithRules, HistoricalState, NamedRotation,
};
use rotabase_projection::{AirplaneRow, AirportRow, DesignatorLegs, LegRow, Snapshot};
use rotabase_values::error::{Result, SqlError};

use crate::undo::commands::leg_of;
use crate::undo::fields::{OwnerRow, PlacedLeg};
use crate::undo::state::{self, State};
use crate::undo::{Limits, obstacle};

/// Returns the subject whose state holds a row.
pub(super) fn subject_of(key: RowKey) -> Subject {
    match key {
        RowKey::Airport(code) | RowKey::Rule(code, _) => Subject::Airport(code),
        RowKey::Airplane(it) | RowKey::Period(it, _) => Subject::Airplane(it),
        RowKey::Rotation(id) => Subject::Rotation(id),
        RowKey::Leg(id) => Subject::Leg(id),
        RowKey::Filing(flight) => Subject::Filing(flight),
    }
}

/// Reads the states that hold the rows with these sorted keys.
pub(super) fn states(
    snapshot: &Snapshot,
    keys: impl Iterator<Item = RowKey>,
) -> Result<BTreeMap<Subject, State>> {
    let mut subjects: Vec<Subject> = keys.map(subject_of).collect();
    subjects.dedup();
    Ok(state::now(snapshot, &subjects)?.into_iter().collect())
}

/// Names a row in a message. `rows` are versions of it.
pub(super) fn name(key: RowKey, rows: [Option<&RowState>; 2]) -> String {
    if let Some(child) = key.child() {
        return format!("the {child} of {}", subject_of(key));
    }
    let [first, second] = rows.map(|row| State::of_row(key, row));
    let name = obstacle::name(subject_of(key), &[&first, &second]);
    if matches!(key, RowKey::Filing(_)) { format!("the {name}") } else { name }
}

impl State {
    /// Returns the state of a subject that consists of its own row.
    pub(super) fn of_row(key: RowKey, row: Option<&RowState>) -> Self {
        let mut state = Self::of(HistoricalState::unknown(subject_of(key)));
        state.set_row(key, row.cloned());
        state
    }

    /// The inverse of [`State::of`]. A leg keeps the hidden claims that it has in `plan`.
    pub(super) fn stored(self, subject: Subject, plan: &Snapshot) -> Result<HistoricalState> {
        let OwnerRow { row, children } = match (subject, self) {
            (_, Self::Owner(Some(owner))) => owner,
            (_, Self::Filing(filing)) => return Ok(HistoricalState::Filing(filing)),
            (Subject::Leg(id), Self::Leg(placed)) => {
                return plan.replaced_leg(id, placed.map(|it| (it.rotation, it.leg)));
            }
            _ => return Ok(HistoricalState::unknown(subject)),
        };
        Ok(match (subject, row) {
            (
                Subject::Airport(code),
                RowState::Airport { minimum_ground_time, time_zone, revision },
            ) => {
                let row = AirportRow { code, minimum_ground_time, time_zone, revision };
                HistoricalState::Airport(Some(AirportWithRules { row, rules: children }))
            }
            (
                Subject::Airplane(registration),
                RowState::Airplane { aircraft_type, minimum_ground_time, rotations, revision },
            ) => {
                let row =
                    AirplaneRow { registration, aircraft_type, minimum_ground_time, revision };
                let airplane = AirplaneWithRotations { row, rotations, periods: children };
                HistoricalState::Airplane(registration, Some(airplane))
            }
            (_, RowState::Rotation { name, revision }) => {
                HistoricalState::Rotation(Some(NamedRotation { name, revision }))
            }
            _ => return Err(SqlError::internal(format!("{subject} has a row of another table"))),
        })
    }

    /// Returns the keys of the child rows of the airport or airplane `owner`.
    pub(super) fn child_keys(&self, owner: RowKey) -> impl Iterator<Item = RowKey> {
        self.owner().into_iter().flat_map(|it| it.children.rows()).filter_map(move |row| {
            match (owner, row.key()) {
                (RowKey::Airport(code), ChildKey::Rule(ty)) => Some(RowKey::Rule(code, ty)),
                (RowKey::Airplane(it), ChildKey::Period(id)) => Some(RowKey::Period(it, id)),
                _ => None,
            }
        })
    }

    /// Returns one of the state's rows. A leg that does not arrive after it departs is absent.
    pub(super) fn row(&self, key: RowKey) -> Option<RowState> {
        if let Some(child) = key.child() {
            return self.owner()?.children.get(child).cloned().map(RowState::Child);
        }
        Some(match self {
            Self::Owner(owner) => owner.as_ref()?.row.clone(),
            Self::Leg(placed) => {
                let placed = placed.as_ref()?;
                RowState::Leg(placed.rotation, Box::new(leg_of(placed).ok()?))
            }
            Self::Filing(filing) => filing_row(filing.clone())?,
        })
    }

    /// Replaces or deletes one of the state's rows. A child row of a missing owner is ignored.
    pub(super) fn set_row(&mut self, key: RowKey, row: Option<RowState>) {
        if let Some(child) = key.child() {
            if let Self::Owner(Some(owner)) = self {
                owner.children.set(child, child_of(row.as_ref()).cloned());
            }
            return;
        }
        *self = match row {
            Some(RowState::Leg(rotation, leg)) => {
                Self::Leg(Some(Box::new(PlacedLeg::of(&leg, rotation))))
            }
            Some(RowState::Filing(filing)) => Self::Filing(filing),
            Some(RowState::Child(_)) | None => Self::of(HistoricalState::unknown(subject_of(key))),
            Some(row) => {
                let children = self.owner().map_or_default(|it| it.children.clone());
                Self::Owner(Some(OwnerRow { row, children }))
            }
        };
    }
}

/// Returns the maintenance period or ground time rule in a row.
pub(super) fn child_of(row: Option<&RowState>) -> Option<&ChildRow> {
    if let RowState::Child(child) = row? { Some(child) } else { None }
}

/// Returns the filing in a row. An absent row is an empty filing.
pub(super) fn filing_of(row: Option<&RowState>) -> Filing {
    if let Some(RowState::Filing(filing)) = row { filing.clone() } else { Filing::default() }
}

/// The inverse of [`filing_of`].
pub(super) fn filing_row(filing: Filing) -> Option<RowState> {
    (!filing.is_empty()).then_some(RowState::Filing(filing))
}

/// Returns the leg in a row, if it has one.
pub(super) fn leg_in(row: Option<&RowState>) -> Option<&Leg> {
    if let RowState::Leg(_, leg) = row? { Some(leg) } else { None }
}

/// Returns the legs of `plan` with these designators.
pub(super) fn planned_legs(
    plan: &Snapshot,
    designators: &[FlightDesignator],
    limits: &Limits,
) -> Result<Vec<LegRow>> {
    let mut rows = Vec::new();
    for (designator, found) in designators.iter().zip(plan.legs_by_designators(designators)?) {
        limits.check()?;
        match found {
            DesignatorLegs::None => {}
            DesignatorLegs::One(row) => rows.push(row),
            DesignatorLegs::Many(_) => rows.extend(plan.legs_by_designator(designator)?),
        }
    }
    Ok(rows)
}
