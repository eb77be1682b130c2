//! Builds the commands that put the planned legs into rotations, and that dissolve their former rotations.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{
    AggregateId, Command, DayOfOrigin, Leg, LegId, Registration, RotationId, is_automatic,
};
use rotabase_executor::tables::CommandRequest;
use rotabase_executor::tables::command::request;
use rotabase_executor::tables::legs::{add_leg, move_leg, remove_leg};
use rotabase_projection::row::corrupted;
use rotabase_projection::{RotationLeg, Snapshot};
use rotabase_values::error::Result;

use super::route::{PlannedLeg, Route, utc_date};
use super::selection::SeasonLegs;
use crate::ground::GroundMinimums;
use crate::routing::{Rerouting, unused_rotation_name};
use crate::undo::Limits;

pub(super) struct Commands<'c> {
    snapshot: &'c Snapshot,
    legs: &'c SeasonLegs,
    new_id: &'c dyn Fn() -> RotationId,
    /// The commands that take legs from airplanes. They come first, so that no leg overlaps one that has yet to move.
    releases: Vec<CommandRequest>,
    rerouting: Rerouting,
    /// The new rotations, each with the name that it gets unless that is taken.
    created: Vec<(RotationId, String)>,
    deleted: BTreeSet<RotationId>,
    pub(super) moves: Moves,
}

/// The differences between the stored rotations and the planned ones.
#[derive(Default)]
pub(super) struct Moves {
    /// The legs that each former rotation loses.
    removed: BTreeMap<RotationId, BTreeSet<LegId>>,
    /// The legs that each rotation gains.
    added: BTreeMap<RotationId, Vec<RotationLeg>>,
    /// The new rotations of each airplane.
    assigned: BTreeMap<Registration, Vec<RotationId>>,
}

impl Moves {
    pub(super) fn changes(&self, rotation: RotationId) -> bool {
        self.removed.contains_key(&rotation) || self.added.contains_key(&rotation)
    }

    pub(super) fn removes(&self, rotation: RotationId, leg: LegId) -> bool {
        self.removed.get(&rotation).is_some_and(|it| it.contains(&leg))
    }

    pub(super) fn new_rotations_of(
        &self,
        airplane: Registration,
    ) -> impl Iterator<Item = RotationId> {
        self.assigned.get(&airplane).into_iter().flatten().copied()
    }

    /// Returns the planned legs of a rotation in departure order.
    pub(super) fn legs_of(
        &self,
        snapshot: &Snapshot,
        rotation: RotationId,
    ) -> Result<Vec<RotationLeg>> {
        let mut legs = snapshot.rotation_legs(rotation)?;
        legs.retain(|leg| !self.removes(rotation, leg.id));
        legs.extend(self.added.get(&rotation).into_iter().flatten());
        legs.sort_by_key(|leg| leg.departure);
        Ok(legs)
    }
}

impl<'c> Commands<'c> {
    pub(super) fn new(
        snapshot: &'c Snapshot,
        legs: &'c SeasonLegs,
        new_id: &'c dyn Fn() -> RotationId,
    ) -> Self {
        let (releases, rerouting, created, deleted, moves) = Default::default();
        Self { snapshot, legs, new_id, releases, rerouting, created, deleted, moves }
    }

    /// Moves an airplane's new legs into its rotations. A leg between two legs of one rotation joins it. Other
    /// consecutive flights get one rotation per week.
    pub(super) fn assign(&mut self, route: &Route) -> Result<()> {
        if route.is_skipped {
            return Ok(());
        }
        let commands = self.rerouting.commands.len();
        let rotations = self.surrounding_rotations(route)?;

        let positions: Vec<usize> = (0..route.legs.len()).collect();
        let group = |at: &usize| (rotations[*at], route.legs[*at].monday);
        for run in positions.chunk_by(|at, next| group(at) == group(next)) {
            let (start, end) = (run[0], run[0] + run.len());
            let rotation = if let Some(rotation) = rotations[start] {
                rotation
            } else {
                let neighbours = rotations[..start].last().into_iter().chain(rotations.get(end));
                self.weekly_rotation(route, &route.legs[start], neighbours.flatten().copied())?
            };
            for planned in route.legs[start..end].iter().filter(|it| it.kept_in != Some(rotation)) {
                self.moves
                    .added
                    .entry(rotation)
                    .or_default()
                    .push(RotationLeg::of(rotation, &planned.leg));
                match planned.index {
                    Some(at) => self.move_to(at, Some(rotation), planned.kept_in.is_some()),
                    None => self.rerouting.commands.push(add_leg(&planned.leg, Some(rotation))),
                }
            }
        }

        if self.rerouting.commands.len() > commands || !route.lost.is_empty() {
            let airports = route.gained().map(|it| AggregateId::Airport(it.leg.arrival_airport));
            self.rerouting.depends_on.extend(route.line.aggregates().chain(airports));
        }
        Ok(())
    }

    /// Returns for each leg of a route the stored rotation that it stays in or lies within. Replanning thereby also
    /// separates overlapping rotations.
    fn surrounding_rotations(&self, route: &Route) -> Result<Vec<Option<RotationId>>> {
        let legs = || route.legs.iter().enumerate();
        let ends: BTreeMap<RotationId, usize> =
            legs().filter_map(|(at, it)| Some((it.kept_in?, at))).collect();
        let misnamed = self.misnamed_rotations(route)?;

        let (mut rotations, mut current) = (Vec::new(), None);
        for (at, planned) in legs() {
            let kept_in = planned.kept_in.filter(|it| !misnamed.contains(it));
            current = current.filter(|rotation| at <= ends[rotation]).or(kept_in);
            rotations.push(if self.may_move(planned) { current } else { kept_in.or(current) });
        }
        Ok(rotations)
    }

    fn may_move(&self, planned: &PlannedLeg) -> bool {
        self.legs.options.replan
            && planned.index.is_some()
            && self.legs.window.includes_departure(&planned.leg)
    }

    /// Returns the weekly rotations of a changed route that keep no leg of the airplane and week in their name. Their
    /// legs join other rotations, or they would divide a week, whose parts could need the same name.
    fn misnamed_rotations(&self, route: &Route) -> Result<BTreeSet<RotationId>> {
        let mut kept: BTreeMap<RotationId, Vec<&PlannedLeg>> = BTreeMap::new();
        if route.gained().next().is_some() || !route.lost.is_empty() {
            for (id, planned) in route.legs.iter().filter_map(|it| Some((it.kept_in?, it))) {
                kept.entry(id).or_default().push(planned);
            }
        }
        kept.retain(|_, legs| legs.iter().all(|it| self.may_move(it)));

        let mut misnamed = BTreeSet::new();
        for (id, legs) in kept {
            let name = self.snapshot.rotation(id)?.and_then(|it| it.name).unwrap_or_default();
            if without_date(&name) != name
                && let Ok(registration) = without_date(&name).parse()
                && self.snapshot.airplane(registration)?.is_some()
                && !legs.iter().any(|it| names_week(&name, route.registration(), it.monday))
            {
                misnamed.insert(id);
            }
        }
        Ok(misnamed)
    }

    /// Returns the rotation for the legs from `first` on. Replanning extends a neighbour that is named for their week, or
    /// each call would divide the weeks further.
    fn weekly_rotation(
        &mut self,
        route: &Route,
        first: &PlannedLeg,
        neighbours: impl Iterator<Item = RotationId>,
    ) -> Result<RotationId> {
        let registration = route.registration();
        if self.legs.options.replan {
            for id in neighbours {
                let name = self.snapshot.rotation(id)?.and_then(|it| it.name).unwrap_or_default();
                if names_week(&name, registration, first.monday)
                    && self.snapshot.airplanes_of_rotation(id)?.len() == 1
                {
                    return Ok(id);
                }
            }
        }

        // A repair or an import can have emptied the rotation that has this name.
        let name = dated_name(registration.as_str(), &first.leg);
        if let Some(id) = self.snapshot.rotations_named(&name, 1)?.pop()
            && !self.moves.changes(id)
            && self.snapshot.first_airplane_of(id)? == Some(registration)
            && self.snapshot.airplanes_of_rotation(id)?.len() == 1
            && self.snapshot.rotation_legs(id)?.is_empty()
        {
            return Ok(id);
        }

        let id = self.create(registration.as_str(), &first.leg);
        self.push(AggregateId::Airplane(registration), Command::AddRotation(id));
        self.moves.assigned.entry(registration).or_default().push(id);
        Ok(id)
    }

    /// Makes legs open. A rotation without an airplane stays whole unless one of its legs was [assigned](Self::assign).
    pub(super) fn open(&mut self, legs: impl Iterator<Item = usize>) {
        for leg in legs {
            let is_dissolved = self.legs.rotations[leg].is_some_and(|it| self.moves.changes(it));
            if is_dissolved || self.legs.has_airplane(leg) {
                self.move_to(leg, None, false);
            }
        }
    }

    /// Deletes automatic flights. The command fails if a planner has edited one in the meantime.
    pub(super) fn delete(&mut self, legs: &[usize]) {
        for at in legs {
            let leg = &self.legs.all()[*at];
            assert!(is_automatic(leg), "only automatic flights are deleted");
            self.take_out(*at, remove_leg(leg, self.legs.rotations[*at]));
        }
    }

    /// Deletes the rotations that have lost all legs, and splits those without an airplane that no longer connect.
    /// Returns the sorted names of the changed rotations without an airplane.
    pub(super) fn dissolve(
        &mut self,
        minimums: &GroundMinimums,
        limits: &Limits,
    ) -> Result<Vec<String>> {
        let mut names = Vec::new();
        for (id, removed) in std::mem::take(&mut self.moves).removed {
            limits.check()?;
            let rotation = self.snapshot.rotation(id)?;
            let rotation = rotation.ok_or_else(|| corrupted("a leg has a missing rotation"))?;
            let airplane = self.snapshot.first_airplane_of(id)?;
            self.rerouting.depends_on.insert(AggregateId::Rotation(id));

            let parts = remaining_parts(&self.snapshot.rotation_legs(id)?, &removed, minimums);
            if parts.is_empty() {
                if let Some(airplane) = airplane {
                    self.push(AggregateId::Airplane(airplane), Command::UnassignRotation(Some(id)));
                }
                self.push(AggregateId::Rotation(id), Command::RemoveRotation);
                self.deleted.insert(id);
            }
            if airplane.is_none() {
                let name = rotation.name.unwrap_or_else(|| id.to_string());
                for part in parts.iter().skip(1) {
                    self.split_off(id, &name, part)?;
                }
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    /// Returns the number of new rotations.
    pub(super) fn created(&self) -> usize {
        self.created.len()
    }

    /// Names the new rotations, now that the names of the deleted ones are free, and returns all commands.
    pub(super) fn finish(self) -> Result<Rerouting> {
        let (mut commands, mut names) = (self.releases, BTreeSet::new());
        for (id, name) in self.created {
            let name = unused_rotation_name(self.snapshot, &name, &self.deleted, &mut names)?;
            commands.push(request(AggregateId::Rotation(id), Command::CreateRotation(Some(name))));
        }

        let mut rerouting = self.rerouting;
        rerouting.commands.splice(..0, commands);
        Ok(rerouting)
    }

    fn push(&mut self, id: AggregateId, command: Command) {
        self.rerouting.commands.push(request(id, command));
    }

    /// Creates a rotation, whose name ends with the date of its first leg.
    fn create(&mut self, prefix: &str, first: &Leg) -> RotationId {
        let id = (self.new_id)();
        self.created.push((id, dated_name(prefix, first)));
        id
    }

    /// Moves some legs of a rotation into a new one without an airplane.
    fn split_off(&mut self, former: RotationId, name: &str, legs: &[LegId]) -> Result<()> {
        let rows: Option<Vec<_>> = self.snapshot.legs(legs)?.into_iter().collect();
        let rows = rows.ok_or_else(|| corrupted("an index refers to a missing leg"))?;
        let id = self.create(without_date(name), &rows[0].leg);
        for row in rows {
            self.rerouting.commands.extend(move_leg(&row.leg, Some(former), &row.leg, Some(id)));
        }
        Ok(())
    }

    /// Moves a leg, which loses its pin unless it stays on its airplane.
    fn move_to(&mut self, at: usize, rotation: Option<RotationId>, keeps_airplane: bool) {
        let leg = &self.legs.all()[at];
        let moved = Leg { is_pinned: leg.is_pinned && keeps_airplane, ..*leg };
        let [removal, addition] = move_leg(leg, self.legs.rotations[at], &moved, rotation);
        self.take_out(at, removal);
        self.rerouting.commands.push(addition);
    }

    fn take_out(&mut self, at: usize, removal: CommandRequest) {
        if self.legs.has_airplane(at) {
            self.releases.push(removal);
        } else {
            self.rerouting.commands.push(removal);
        }
        if let Some(former) = self.legs.rotations[at] {
            self.moves.removed.entry(former).or_default().insert(self.legs.all()[at].id);
        }
    }
}

/// Returns the legs that a rotation keeps, divided wherever the `removed` ones would leave a violation behind.
fn remaining_parts(
    legs: &[RotationLeg],
    removed: &BTreeSet<LegId>,
    minimums: &GroundMinimums,
) -> Vec<Vec<LegId>> {
    let kept: Vec<usize> = (0..legs.len()).filter(|at| !removed.contains(&legs[*at].id)).collect();
    let parts = kept
        .chunk_by(|at, next| at + 1 == *next || minimums.connects(&legs[*at], &legs[*next], None));
    parts.map(|part| part.iter().map(|at| legs[*at].id).collect()).collect()
}

fn dated_name(prefix: &str, first: &Leg) -> String {
    format!("{prefix} {}", utc_date(first.block.departure()))
}

/// Returns whether a name begins with a registration and a day of the week from `monday`.
fn names_week(name: &str, registration: Registration, monday: i32) -> bool {
    let mut days = (monday..monday + 7).map(DayOfOrigin);
    days.any(|day| name.starts_with(&format!("{registration} {day}")))
}

/// Returns a rotation's name without a final date such as `2027-03-29`.
fn without_date(name: &str) -> &str {
    let shape = |word: &str| word.replace(|it: char| it.is_ascii_digit(), "0");
    match name.rsplit_once(' ') {
        Some((prefix, last)) if shape(last) == "0000-00-00" => prefix,
        _ => name,
    }
}
