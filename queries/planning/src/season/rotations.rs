//! Builds the commands that put the planned legs into rotations, and that dissolve their former rotations.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AggregateId, Command, DayOfOrigin, Leg, LegId, RotationId};
use rotabase_engine::sort::SharedSort as _;
use rotabase_executor::tables::command::request;
use rotabase_executor::tables::legs::move_leg;
use rotabase_projection::row::corrupted;
use rotabase_projection::{RotationLeg, Snapshot};
use rotabase_values::datetime::DAY;
use rotabase_values::error::Result;

use super::fleet::Route;
use super::selection::SeasonLegs;
use crate::ground::GroundMinimums;
use crate::routing::{Rerouting, unused_rotation_name};
use crate::undo::Limits;

pub(super) struct Commands<'c> {
    snapshot: &'c Snapshot,
    legs: &'c SeasonLegs,
    new_id: &'c dyn Fn() -> RotationId,
    rerouting: Rerouting,
    /// The names of the new rotations.
    names: BTreeSet<String>,
    /// The legs that each former rotation loses.
    removed: BTreeMap<RotationId, BTreeSet<LegId>>,
}

impl<'c> Commands<'c> {
    pub(super) fn new(
        snapshot: &'c Snapshot,
        legs: &'c SeasonLegs,
        new_id: &'c dyn Fn() -> RotationId,
    ) -> Self {
        let (rerouting, names, removed) = Default::default();
        Self { snapshot, legs, new_id, rerouting, names, removed }
    }

    /// Moves an airplane's new flights into its rotations. A flight between two legs of one rotation joins it. Other
    /// consecutive flights get one rotation per week.
    pub(super) fn assign(&mut self, route: &Route<'_>) -> Result<()> {
        if route.flights.is_empty() {
            return Ok(());
        }
        let legs = self.legs.all();
        let airports = route.legs().map(|leg| AggregateId::Airport(legs[leg].arrival_airport));
        self.rerouting.depends_on.extend(route.line.aggregates().chain(airports));

        let group = |flight: &[usize]| (route.position(&legs[flight[0]]), monday(&legs[flight[0]]));
        for flights in route.flights.chunk_by(|flight, next| group(flight) == group(next)) {
            let first = &legs[flights[0][0]];
            let rotation = match route.line.legs.split_at(route.position(first)) {
                ([.., before], [after, ..]) if before.rotation == after.rotation => before.rotation,
                _ => {
                    let id = self.create(route.registration().as_str(), first)?;
                    let airplane = AggregateId::Airplane(route.registration());
                    self.rerouting.commands.push(request(airplane, Command::AddRotation(id)));
                    id
                }
            };
            for leg in flights.iter().copied().flatten() {
                self.move_to(*leg, Some(rotation));
            }
        }
        Ok(())
    }

    /// Makes legs open, unless they already are.
    pub(super) fn open(&mut self, legs: impl Iterator<Item = usize>) {
        for leg in legs.filter(|leg| self.legs.rotations[*leg].is_some()) {
            self.move_to(leg, None);
        }
    }

    /// Deletes or splits the rotations that have lost legs, and returns their sorted names.
    pub(super) fn dissolve(
        &mut self,
        minimums: &GroundMinimums,
        limits: &Limits,
    ) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for (id, removed) in std::mem::take(&mut self.removed) {
            limits.check()?;
            let rotation = self.snapshot.rotation(id)?;
            let rotation = rotation.ok_or_else(|| corrupted("a leg has a missing rotation"))?;
            let name = rotation.name.unwrap_or_else(|| id.to_string());
            self.rerouting.depends_on.insert(AggregateId::Rotation(id));

            let parts = remaining_parts(&self.snapshot.rotation_legs(id)?, &removed, minimums);
            if parts.is_empty() {
                self.rerouting
                    .commands
                    .push(request(AggregateId::Rotation(id), Command::RemoveRotation));
            }
            for part in parts.iter().skip(1) {
                self.split_off(id, &name, part)?;
            }
            names.push(name);
        }
        names.sort_shared();
        Ok(names)
    }

    /// Returns the number of new rotations.
    pub(super) fn created(&self) -> usize {
        self.names.len()
    }

    pub(super) fn finish(self) -> Rerouting {
        self.rerouting
    }

    /// Creates a rotation, whose name ends with the date of its first leg.
    fn create(&mut self, prefix: &str, first: &Leg) -> Result<RotationId> {
        let name = format!("{prefix} {}", utc_date(first));
        let name = unused_rotation_name(self.snapshot, &name, &mut self.names)?;
        let id = (self.new_id)();
        self.rerouting
            .commands
            .push(request(AggregateId::Rotation(id), Command::CreateRotation(Some(name))));
        Ok(id)
    }

    /// Moves some legs of a rotation into a new one without an airplane.
    fn split_off(&mut self, former: RotationId, name: &str, legs: &[LegId]) -> Result<()> {
        let rows: Option<Vec<_>> = self.snapshot.legs(legs)?.into_iter().collect();
        let rows = rows.ok_or_else(|| corrupted("an index refers to a missing leg"))?;
        let id = self.create(without_date(name), &rows[0].leg)?;
        for row in rows {
            self.rerouting.commands.extend(move_leg(&row.leg, Some(former), &row.leg, Some(id)));
        }
        Ok(())
    }

    fn move_to(&mut self, at: usize, rotation: Option<RotationId>) {
        let (leg, former) = (&self.legs.all()[at], self.legs.rotations[at]);
        self.rerouting.commands.extend(move_leg(leg, former, leg, rotation));
        if let Some(former) = former {
            self.removed.entry(former).or_default().insert(leg.id);
        }
    }
}

/// Returns the legs that a rotation keeps, divided wherever the `removed` ones would leave a violation behind.
fn remaining_parts(
    legs: &[RotationLeg],
    removed: &BTreeSet<LegId>,
    minimums: &GroundMinimums,
) -> Vec<Vec<LegId>> {
    let connects = |leg: &RotationLeg, next: &RotationLeg| {
        let minimum = minimums.at(leg.arrival_airport, leg.aircraft_type);
        leg.arrival_airport == next.departure_airport
            && leg.arrival.0.saturating_add(minimum) <= next.departure.0
    };

    let kept: Vec<usize> = (0..legs.len()).filter(|at| !removed.contains(&legs[*at].id)).collect();
    let parts = kept.chunk_by(|at, next| at + 1 == *next || connects(&legs[*at], &legs[*next]));
    parts.map(|part| part.iter().map(|at| legs[*at].id).collect()).collect()
}

/// Returns a rotation's name without a final date such as `2027-03-29`.
fn without_date(name: &str) -> &str {
    let shape = |word: &str| word.replace(|it: char| it.is_ascii_digit(), "0");
    match name.rsplit_once(' ') {
        Some((prefix, last)) if shape(last) == "0000-00-00" => prefix,
        _ => name,
    }
}

/// Returns the date of a leg's departure in UTC.
fn utc_date(leg: &Leg) -> DayOfOrigin {
    let days = leg.block.departure().0.div_euclid(DAY);
    DayOfOrigin(i32::try_from(days).expect("2^63 microseconds are fewer than 2^27 days"))
}

/// Returns the day on which the UTC week of a leg's departure begins.
fn monday(leg: &Leg) -> i32 {
    let date = utc_date(leg);
    date.0 - i32::from(date.weekday())
}
