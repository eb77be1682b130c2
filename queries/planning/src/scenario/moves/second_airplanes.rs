//! Finds the rotations and maintenance periods that a merge or an undo puts on a second airplane.
//!
//! That is intended only if the other airplane already had the row at the undone change, or when the scenario last
//! placed the row. Entries do not record that time, so a merge reads it from the scenario's events.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::db::Direction;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Located;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{
    AggregateId, ChildKey, Command, Event, Registration, ScenarioId, Schedule, table_name,
};
use rotabase_executor::tables::CommandRequest;
use rotabase_projection::Snapshot;
use rotabase_projection::history::{Record, Subject};
use rotabase_values::error::Result;

use super::{Movable, airplane_of, airplanes_with, parts};
use crate::undo::obstacle::culprit;
use crate::undo::state::State;
use crate::undo::{Changed, Limits};

/// A rotation or a maintenance period that gains an airplane, and then has several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecondAirplane {
    /// `airplane_rotations` or `maintenance_periods`.
    pub table: &'static str,
    /// Names the rotation or period in a message.
    pub name: String,
    /// All of its airplanes, in ascending order.
    pub airplanes: Vec<Registration>,
    /// The change that has since given it to an airplane that keeps it, unless its number of airplanes does not grow.
    pub later: Option<Changed>,
}

/// Returns the rows that the `commands` of a merge or an undo put on a second airplane of `snapshot`. `since` is
/// the time of the oldest undone change, or of the creation of the merged `scenario`.
pub fn second_airplanes(
    snapshot: &Snapshot,
    commands: &[CommandRequest],
    (since, scenario): (Timestamp, Option<ScenarioId>),
    limits: &Limits,
) -> Result<Vec<SecondAirplane>> {
    let period =
        |key| if let ChildKey::Period(id) = key { Some(Movable::Period(id)) } else { None };
    let mut added = BTreeMap::<_, BTreeSet<_>>::new();
    let (mut removed, mut deleted) = (BTreeSet::new(), BTreeSet::new());
    for CommandRequest { id, command, .. } in commands {
        let AggregateId::Airplane(airplane) = *id else { continue };
        let (gained, lost) = match command {
            Command::AddRotation(id) => (Some(Movable::Rotation(*id)), None),
            Command::UnassignRotation(id) => (None, id.map(Movable::Rotation)),
            Command::AddChild(row) => (period(row.key()), None),
            Command::RemoveChild(key) => (None, period(*key)),
            _ => (None, None),
        };
        if let Some(row) = gained {
            added.entry(row).or_default().insert(airplane);
        }
        removed.extend(lost.map(|row| (row, airplane)));
        deleted.extend(matches!(command, Command::RemoveAirplane).then_some(airplane));
    }

    let mut planned = airplanes_with(snapshot, added.keys().copied(), limits)?;
    let (mut found, mut placed) = (Vec::new(), None);
    for (row, mut airplanes) in added {
        let stays = |at: &Registration| !deleted.contains(at) && !removed.contains(&(row, *at));
        let before = planned.remove(&row).unwrap_or_default();
        let staying: Vec<_> = before.iter().copied().filter(stays).collect();
        airplanes.extend(&staying);
        if airplanes.len() < 2 {
            continue;
        }

        let (table, name) = match row {
            Movable::Period(_) => (table_name::MAINTENANCE_PERIODS, row.to_string()),
            Movable::Rotation(id) => {
                let name = snapshot.rotation(id)?.and_then(|it| it.name);
                let name = name.map(|name| format!("rotation \"{name}\" (id {id})"));
                (table_name::AIRPLANE_ROTATIONS, name.unwrap_or_else(|| row.to_string()))
            }
        };
        let mut later = None;
        if airplanes.len() > before.len() {
            if let (None, Some(id)) = (&placed, scenario) {
                placed = Some(placement_times(snapshot, id, limits)?);
            }
            let since = placed.as_ref().and_then(|it| it.get(&row)).copied().unwrap_or(since);
            let gain = |at| gain_after(snapshot, (row, &name), at, since, limits);
            for at in &staying {
                later = later.or(gain(*at)?);
            }

            // The plan may only have moved a row that the scenario already showed.
            if later.is_some() && scenario.is_some() {
                let mut shown = 0;
                for at in possible_holders(snapshot, row)? {
                    shown += usize::from(!removed.contains(&(row, at)) && gain(at)?.is_none());
                }
                later.take_if(|_| shown >= staying.len());
            }
        }
        let airplanes = airplanes.into_iter().collect();
        found.push(SecondAirplane { table, name, airplanes, later });
    }
    Ok(found)
}

/// Returns the airplanes that may ever have had `row`. No index has those of a period.
fn possible_holders(snapshot: &Snapshot, row: Movable) -> Result<Vec<Registration>> {
    Ok(match row {
        Movable::Rotation(id) => snapshot.rotation_transitions(id)?.into_keys().collect(),
        Movable::Period(_) => snapshot.registrations()?,
    })
}

/// Returns the time at which a scenario last changed the airplanes of each rotation and period. The result is empty if
/// the scenario's events have no index.
fn placement_times(
    snapshot: &Snapshot,
    scenario: ScenarioId,
    limits: &Limits,
) -> Result<BTreeMap<Movable, Timestamp>> {
    let (mut times, mut stored) = (BTreeMap::new(), BTreeMap::new());
    let Some(feed) = snapshot.feed() else { return Ok(times) };
    let (mut id, last) = (Vec::new(), snapshot.scenario_version(scenario)?);
    Schedule::encode_id(&AggregateId::Scenario(scenario), &mut id);
    let located = feed.locate(&id, Version(1)..last.next(), (Direction::Forward, last.0))?;
    let Located::Runs(shard, runs) = located else { return Ok(times) };

    for run in runs {
        let Some(committed) = feed.effective_entry(shard, run.index)? else { continue };
        for ordinal in run.ordinals.into_iter().flatten() {
            limits.check()?;
            let Record { event, timestamp, .. } = Record::of(&committed, ordinal)?;
            let (key, has) = match event {
                Event::ScenarioEntryStored(entry) => {
                    (entry.key, BTreeSet::from_iter(parts(&entry)))
                }
                Event::ScenarioEntryRemoved(key) => (key, BTreeSet::new()),
                // The scenario was created, merged or dropped.
                _ => {
                    stored.clear();
                    continue;
                }
            };
            if airplane_of(key).is_some() {
                let had = stored.remove(&key).unwrap_or_default();
                times.extend(has.symmetric_difference(&had).map(|it| (it.0, timestamp)));
                stored.insert(key, has);
            }
        }
    }
    Ok(times)
}

/// Returns the change that has given `row` to `airplane`, unless the airplane already had it at the time `since`.
fn gain_after(
    snapshot: &Snapshot,
    (row, name): (Movable, &str),
    airplane: Registration,
    since: Timestamp,
    limits: &Limits,
) -> Result<Option<Changed>> {
    let has = |state: &State| row.is_in(state.row(row.key(airplane)).as_ref());
    let (had, is_committed) = (Cell::new(false), Cell::new(false));
    let gains = |was: &State, is: &State, by: &Record| {
        is_committed.set(has(is));
        if by.timestamp <= since {
            had.set(has(is));
        }
        has(is) && !has(was)
    };
    let by = culprit(snapshot, Subject::Airplane(airplane), &gains, limits)?;

    let what = format!("The {name} was given to airplane {airplane} later");
    Ok((!had.get()).then(|| Changed { what, by: by.filter(|_| is_committed.get()) }))
}
