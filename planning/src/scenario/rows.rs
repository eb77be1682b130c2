//! Converts between the rows of a scenario's entries and the states that undo compares. A state of an airport or airplane
//! includes its child rows and assignments, which are separate entries.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    ChildKey, ChildRow, Children, Filing, FlightDesignator, Leg, RowKey, RowState, ScenarioEntry,
};
use rotabase_projection::history::state::{
    AirplaneWithRotations, AirportWithRules, HistoricalState, NamedRotation,
};
use rotabase_projection::history::{Subject, read};
use rotabase_projection::{AirplaneRow, AirportRow, DesignatorLegs, LegRow, Snapshot};
use rotabase_values::context::Cancel;
use rotabase_values::error::{Result, SqlError};

use super::placements::{airplanes, is_placed, place};
use crate::undo::commands::leg_of;
use crate::undo::fields::{OwnerRow, PlacedLeg};
use crate::undo::state::{self, State};
use crate::undo::{Limits, cancelled, obstacle};

/// The states of some subjects.
pub(super) type States = BTreeMap<Subject, State>;

/// Returns the subject whose state holds a row. The row must not [move between airplanes](is_placed).
pub(super) fn subject_of(key: RowKey) -> Subject {
    match key {
        RowKey::Airport(code) | RowKey::Rule(code, _) => Subject::Airport(code),
        RowKey::Airplane(it) | RowKey::OnAirplane(it, _) => Subject::Airplane(it),
        RowKey::Rotation(id) => Subject::Rotation(id),
        RowKey::Leg(id) => Subject::Leg(id),
        RowKey::Filing(flight) => Subject::Filing(flight),
        RowKey::Assignment(_) | RowKey::Period(_) => unreachable!("several subjects hold {key}"),
    }
}

/// Returns whether a row is read by itself. The state of an airplane can have thousands of rows.
fn is_of_fleet(key: RowKey) -> bool {
    is_placed(key) || matches!(key, RowKey::Airplane(_))
}

/// Reads the states that [`row_in`] needs for the rows with these sorted keys.
pub(super) fn states(snapshot: &Snapshot, keys: impl Iterator<Item = RowKey>) -> Result<States> {
    let mut subjects: Vec<Subject> = keys.filter(|it| !is_of_fleet(*it)).map(subject_of).collect();
    subjects.dedup();
    Ok(state::now(snapshot, &subjects)?.into_iter().collect())
}

/// Returns the states that some subjects had at a past time. A snapshot that cannot read the log has none.
pub(super) fn past_states(
    plan: &Snapshot,
    subjects: impl IntoIterator<Item = Subject>,
    at: Timestamp,
    cancel: &Cancel,
) -> Result<States> {
    let Some(feed) = plan.feed() else { return Ok(States::new()) };
    let then = read::states(plan, &**feed, subjects.into_iter(), at, &|| cancel.check().is_err())?;
    Ok(then.ok_or_else(cancelled)?.into_iter().map(|(key, it)| (key, State::of(it))).collect())
}

/// Returns the entry for a row among entries that are sorted by key.
pub(super) fn entry_in(entries: &[ScenarioEntry], key: RowKey) -> Option<&ScenarioEntry> {
    entries.binary_search_by_key(&key, |it| it.key).ok().map(|at| &entries[at])
}

/// Returns a row of `snapshot`, from its [`states`] if they have it.
pub(super) fn row_in(
    states: &States,
    snapshot: &Snapshot,
    key: RowKey,
) -> Result<Option<RowState>> {
    Ok(match key {
        RowKey::Airplane(it) => snapshot.airplane(it)?.map(state::airplane_row),
        RowKey::Assignment(id) => {
            let airplanes =
                snapshot.airplanes_of_rotation(id)?.into_iter().map(|it| it.registration);
            (airplanes.len() > 0).then(|| RowState::Assignment(airplanes.collect()))
        }
        RowKey::Period(id) => {
            let periods = snapshot.periods_with_id(id)?;
            (!periods.is_empty()).then_some(RowState::Period(periods))
        }
        _ => match states.get(&subject_of(key)) {
            Some(state) => state.row(key),
            None => read_state(snapshot, subject_of(key))?.row(key),
        },
    })
}

/// Reads a single row.
pub(super) fn read_row(snapshot: &Snapshot, key: RowKey) -> Result<Option<RowState>> {
    row_in(&States::new(), snapshot, key)
}

pub(super) fn read_state(snapshot: &Snapshot, subject: Subject) -> Result<State> {
    let state = state::now(snapshot, &[subject])?.pop();
    Ok(state.map_or_else(|| State::of(HistoricalState::unknown(subject)), |(_, state)| state))
}

/// Returns the keys of the rules of an airport, or of the assignments and periods of an airplane.
pub(super) fn child_keys(snapshot: &Snapshot, owner: RowKey) -> Result<Vec<RowKey>> {
    if !matches!(owner, RowKey::Airport(_) | RowKey::Airplane(_)) {
        return Ok(Vec::new());
    }
    let State::Owner(Some(state)) = read_state(snapshot, subject_of(owner))? else {
        return Ok(Vec::new());
    };

    let children = state.children.rows().filter_map(|row| match (owner, row.key()) {
        (RowKey::Airport(code), ChildKey::Rule(ty)) => Some(RowKey::Rule(code, ty)),
        (_, ChildKey::Period(id)) => Some(RowKey::Period(id)),
        _ => None,
    });
    Ok(state.rotations.iter().copied().map(RowKey::Assignment).chain(children).collect())
}

/// Returns the states of `snapshot` that get the `rows`, with those rows. The rows are sorted, so that an owner precedes its
/// child rows. `known` saves reading states again.
pub(super) fn with_rows(
    snapshot: &Snapshot,
    known: &States,
    rows: impl IntoIterator<Item = (RowKey, Option<RowState>)>,
    limits: &Limits,
) -> Result<States> {
    let mut states = States::new();
    let mut edit = |subject: Subject, change: &mut dyn FnMut(&mut State)| -> Result<()> {
        change(match states.entry(subject) {
            Entry::Occupied(it) => it.into_mut(),
            Entry::Vacant(it) => it.insert(match known.get(&subject) {
                Some(state) => state.clone(),
                None => read_state(snapshot, subject)?,
            }),
        });
        Ok(())
    };

    for (key, mut row) in rows {
        limits.check()?;
        if !is_placed(key) {
            edit(subject_of(key), &mut |state| state.set_row(key, row.take()))?;
            continue;
        }

        let old = read_row(snapshot, key)?;
        let holders = [&old, &row].into_iter().flat_map(|it| airplanes(it.as_ref()));
        for airplane in holders.filter(|_| old != row) {
            edit(Subject::Airplane(airplane), &mut |state| {
                if let State::Owner(Some(owner)) = state {
                    place((airplane, owner), key, row.as_ref());
                }
            })?;
        }
    }
    Ok(states)
}

/// Names a row in a message. `rows` are versions of it. An assignment has only the id of its rotation.
pub(super) fn name(key: RowKey, rows: [Option<&RowState>; 2]) -> String {
    match (key, rows[0].or(rows[1]), key.child()) {
        (RowKey::Assignment(id), ..) => obstacle::rotation(id, None),
        (_, Some(RowState::Period(periods)), _) if let [(_, period), ..] = &periods[..] => {
            format!("the maintenance period that starts at {}", period.time.departure())
        }
        (RowKey::Period(id), ..) => format!("the {}", ChildKey::Period(id)),
        (.., Some(child)) => format!("the {child} of {}", subject_of(key)),
        _ => {
            let [first, second] = rows.map(|row| State::of_row(key, row));
            let name = obstacle::name(subject_of(key), &[&first, &second]);
            if matches!(key, RowKey::Filing(_)) { format!("the {name}") } else { name }
        }
    }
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
        let OwnerRow { row, rotations, children } = match (subject, self) {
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
                RowState::Airplane { aircraft_type, minimum_ground_time, revision },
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

    /// Returns one of the state's rows. A leg that does not arrive after it departs is absent.
    pub(super) fn row(&self, key: RowKey) -> Option<RowState> {
        if let Some(child) = key.child() {
            return self.owner()?.children.get(child).cloned().map(RowState::Child);
        }
        Some(match self {
            Self::Owner(owner) => match (key, owner.as_ref()?) {
                (
                    RowKey::OnAirplane(..),
                    OwnerRow {
                        row: RowState::Airplane { aircraft_type, minimum_ground_time, revision },
                        rotations,
                        ..
                    },
                ) => RowState::AirplaneWithRotations {
                    aircraft_type: *aircraft_type,
                    minimum_ground_time: *minimum_ground_time,
                    rotations: rotations.clone(),
                    revision: *revision,
                },
                (_, owner) => owner.row.clone(),
            },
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
        let (rotations, children) = match std::mem::replace(self, Self::Owner(None)) {
            Self::Owner(Some(owner)) => (owner.rotations, owner.children),
            _ => (Vec::new(), Children::default()),
        };
        *self = match row {
            Some(RowState::Leg(rotation, leg)) => {
                Self::Leg(Some(Box::new(PlacedLeg::of(&leg, rotation))))
            }
            Some(RowState::Filing(filing)) => Self::Filing(filing),
            Some(RowState::Child(_)) | None => Self::of(HistoricalState::unknown(subject_of(key))),
            Some(RowState::AirplaneWithRotations {
                aircraft_type,
                minimum_ground_time,
                rotations,
                revision,
            }) => {
                let row = RowState::Airplane { aircraft_type, minimum_ground_time, revision };
                Self::Owner(Some(OwnerRow { row, rotations, children }))
            }
            Some(row) => Self::Owner(Some(OwnerRow { row, rotations, children })),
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
