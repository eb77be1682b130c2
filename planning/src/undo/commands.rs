//! Turns the target states of an undo into commands, after checking that restored legs do not overlap others and that
//! rotation references stay valid.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{
    AggregateId, BlockTime, Children, Command, Filing, FlightId, Leg, LegId, RotationId, RowKey,
    RowState,
};
use rotabase_executor::tables::CommandRequest;
use rotabase_executor::tables::command::{CommandRequests, request};
use rotabase_executor::tables::legs::{add_leg, change_leg, remove_leg};
use rotabase_executor::tables::order::arrange;
use rotabase_projection::Snapshot;
use rotabase_projection::history::{Record, Subject};
use rotabase_values::error::{Result, SqlError};

use super::fields::{OwnerRow, PlacedLeg, changed_children, difference};
use super::obstacle::{self, Changed, Obstacle, culprit, is_moved};
use super::state::{State, aggregate};
use super::{Limits, SubjectUndo, SubjectUndos};

/// Builds the commands that take each subject in `works` to its target state, or returns the first obstacle to
/// executing them.
pub(super) fn commands(
    snapshot: &Snapshot,
    works: &SubjectUndos,
    limits: &Limits,
) -> Result<Result<Vec<CommandRequest>, Obstacle>> {
    let mut plan = Plan { restores: true, ..Plan::default() };
    for (subject, work) in works.iter().filter(|(_, work)| work.now != work.back) {
        limits.check()?;
        if let Err(what) = plan.take(*subject, work) {
            let by = culprit(snapshot, *subject, &is_moved, limits)?;
            return Ok(Err(Obstacle::Changed(Changed { what, by })));
        }
    }
    if let Some(changed) = (ConflictSearch { snapshot, works, limits }).first(&plan.filled)? {
        return Ok(Err(Obstacle::Changed(changed)));
    }
    plan.finish(snapshot).map(Ok)
}

/// Like [`commands`], for target states that are known to be valid. A new row keeps its revision.
pub(crate) fn valid_commands(
    snapshot: &Snapshot,
    works: &SubjectUndos,
    limits: &Limits,
) -> Result<Vec<CommandRequest>> {
    let mut plan = Plan::default();
    for (subject, work) in works {
        limits.check()?;
        plan.take(*subject, work).map_err(SqlError::internal)?;
    }
    plan.finish(snapshot)
}

/// The commands of an undo, grouped into phases in execution order.
#[derive(Default)]
struct Plan {
    /// Whether a row that is created has existed before, so that its revision grows.
    restores: bool,
    /// Commands for airports, and commands that create or rename rotations.
    first: Vec<CommandRequest>,
    legs: Vec<CommandRequests>,
    /// Commands for filings, airplanes, periods and rules.
    then: Vec<CommandRequest>,
    /// Commands that remove rotations.
    last: Vec<CommandRequest>,
    /// The aggregates whose version must still equal the snapshot's at execution.
    pinned: BTreeSet<AggregateId>,
    /// For each rotation, the legs that are restored into it or retimed within it.
    filled: BTreeMap<RotationId, Vec<Leg>>,
}

impl Plan {
    fn take(&mut self, subject: Subject, work: &SubjectUndo) -> Result<(), String> {
        match (subject, &work.now, &work.back) {
            (_, State::Owner(now), State::Owner(back)) => {
                let id = aggregate(subject).ok_or("a leg has the state of an aggregate")?;
                self.pinned.insert(id);
                self.owner(id, now.as_ref(), back.as_ref());
            }
            (_, State::Leg(now), State::Leg(back)) => self.leg(now.as_deref(), back.as_deref())?,
            (Subject::Filing(flight), State::Filing(now), State::Filing(back)) => {
                self.filing(flight, now, back);
            }
            _ => unreachable!("all states of a subject have the same kind"),
        }
        Ok(())
    }

    fn owner(&mut self, id: AggregateId, now: Option<&OwnerRow>, back: Option<&OwnerRow>) {
        let Some(back) = back else {
            return match id {
                AggregateId::Airport(_) => self.first.push(request(id, Command::RemoveAirport)),
                AggregateId::Airplane(_) => self.then.push(request(id, Command::RemoveAirplane)),
                _ => self.last.push(request(id, Command::RemoveRotation)),
            };
        };
        // An undo of assignments or child rows alone needs no privilege on the owner's table.
        if now.is_none_or(|now| !now.has_columns_of(back)) || matches!(id, AggregateId::Rotation(_))
        {
            let commands = column_commands(now.map(|it| &it.row), &back.row);
            self.phase(id).extend(commands.into_iter().map(|command| request(id, command)));
        } else if now.is_some_and(|now| now.rotations == back.rotations) {
            return self.children(id, now.map(|it| &it.children), &back.children);
        }
        let assigned = now.map_or_default(|it| &it.rotations[..]);
        for rotation in difference(assigned, &back.rotations) {
            self.then.push(request(id, Command::UnassignRotation(Some(*rotation))));
        }
        for rotation in difference(&back.rotations, assigned) {
            self.then.push(request(AggregateId::Rotation(*rotation), Command::RequireRotation));
            self.then.push(request(id, Command::AddRotation(*rotation)));
        }
        // One command sets the revision, so that all commands of the row count as one change.
        let step = i64::from(self.restores || now.is_some());
        let revision = now.unwrap_or(back).row.revision().wrapping_add(step);
        self.phase(id).push(request(id, Command::Revise(revision)));
        self.children(id, now.map(|it| &it.children), &back.children);
    }

    /// Returns the phase that creates or changes the row of an aggregate.
    fn phase(&mut self, id: AggregateId) -> &mut Vec<CommandRequest> {
        if matches!(id, AggregateId::Airplane(_)) { &mut self.then } else { &mut self.first }
    }

    fn children(&mut self, id: AggregateId, now: Option<&Children>, back: &Children) {
        let (none, step) = (Children::default(), i64::from(self.restores));
        let commands =
            changed_children(now.unwrap_or(&none), back).map(|(key, now, back)| {
                match (now, back) {
                    (_, None) => Command::RemoveChild(key),
                    (Some(_), Some(row)) => Command::ChangeChild(Box::new(row.clone())),
                    (None, Some(row)) => Command::AddChild(Box::new(
                        row.clone().with_revision(row.revision().wrapping_add(step)),
                    )),
                }
            });
        self.then.extend(commands.map(|command| request(id, command)));
    }

    fn leg(&mut self, now: Option<&PlacedLeg>, back: Option<&PlacedLeg>) -> Result<(), String> {
        let Some(back) = back else {
            let gone = now.map(|now| remove_leg(&now.leg, now.rotation));
            self.legs.push(gone.into_iter().collect());
            return Ok(());
        };
        let leg = leg_of(back)?;
        if let Some(rotation) = back.rotation {
            let is_moved = now.is_none_or(|now| {
                (now.rotation, now.departure, now.arrival)
                    != (back.rotation, back.departure, back.arrival)
            });
            if is_moved {
                self.filled.entry(rotation).or_default().push(leg);
            }
        }
        self.legs.push(match now {
            Some(now) => change_leg(&now.leg, now.rotation, &leg, back.rotation),
            None => {
                let leg = Leg { revision: leg.revision.wrapping_add(self.restores.into()), ..leg };
                CommandRequests::from_iter([add_leg(&leg, back.rotation)])
            }
        });
        Ok(())
    }

    fn filing(&mut self, flight: FlightId, now: &Filing, back: &Filing) {
        let command = Command::FileFlight { filing: back.clone(), replaced: Some(now.checksum()) };
        self.then.push(request(AggregateId::Flight(flight), command));
    }

    fn finish(mut self, snapshot: &Snapshot) -> Result<Vec<CommandRequest>> {
        let order = arrange(&mut self.legs.iter_mut().collect::<Vec<_>>());
        let mut commands = self.first;
        match order {
            Some(order) => {
                commands.extend(order.into_iter().map(|(row, at)| self.legs[row][at].clone()));
            }
            None => commands.extend(self.legs.into_iter().flatten()),
        }
        commands.extend(self.then);
        commands.extend(self.last);
        // The first command for each pinned aggregate carries the expected version.
        for command in &mut commands {
            if self.pinned.remove(&command.id) {
                command.expected_version = Some(snapshot.version(&command.id)?);
            }
            if self.pinned.is_empty() {
                break;
            }
        }
        Ok(commands)
    }
}

/// Returns the commands that create the row `back`, or give its columns to the existing row `now`.
fn column_commands(now: Option<&RowState>, back: &RowState) -> Vec<Command> {
    match (now, back) {
        (None, &RowState::Airport { minimum_ground_time, time_zone, .. }) => {
            vec![
                Command::RegisterAirport(minimum_ground_time),
                Command::SetAirportTimeZone(time_zone),
            ]
        }
        (
            Some(&RowState::Airport { time_zone: was, .. }),
            &RowState::Airport { minimum_ground_time, time_zone, .. },
        ) => {
            let zone = (was != time_zone).then_some(Command::SetAirportTimeZone(time_zone));
            [Command::ChangeAirportMinimumGroundTime(minimum_ground_time)]
                .into_iter()
                .chain(zone)
                .collect()
        }
        (None, &RowState::Airplane { aircraft_type, minimum_ground_time, .. }) => {
            vec![Command::RegisterAirplane { aircraft_type, minimum_ground_time }]
        }
        (Some(_), &RowState::Airplane { aircraft_type, minimum_ground_time, .. }) => {
            vec![Command::ChangeAirplane {
                aircraft_type: Some(aircraft_type),
                minimum_ground_time: Some(minimum_ground_time),
                rotation: None,
            }]
        }
        (None, RowState::Rotation { name, .. }) => vec![Command::CreateRotation(name.clone())],
        (Some(_), RowState::Rotation { name, .. }) => vec![Command::RenameRotation(name.clone())],
        _ => unreachable!("all states of a subject have the same kind"),
    }
}

/// Builds the restored leg. Fails if a later change to one of its times would make it arrive no later than it departs.
pub(crate) fn leg_of(back: &PlacedLeg) -> Result<Leg, String> {
    let leg = back.leg;
    let block = BlockTime::new(back.departure, back.arrival).ok_or_else(|| {
        let leg = obstacle::leg(&leg);
        format!(
            "Restoring {leg} would make it arrive no later than it departs, \
             because its times were changed later"
        )
    })?;
    Ok(Leg {
        block,
        operating_carrier: leg.operating_carrier.filter(|it| *it != leg.carrier()),
        ..leg
    })
}

/// Checks the target states of an undo against the rows that it does not change.
struct ConflictSearch<'a> {
    snapshot: &'a Snapshot,
    works: &'a SubjectUndos,
    limits: &'a Limits,
}

impl ConflictSearch<'_> {
    /// Returns the first conflict: an overlapping leg, a missing rotation, or a rotation to remove that is still in
    /// use. `filled` is that of the [`Plan`].
    fn first(&self, filled: &BTreeMap<RotationId, Vec<Leg>>) -> Result<Option<Changed>> {
        let Self { works, limits, .. } = *self;
        // This check comes first, because the others would report such a rotation as deleted.
        for (subject, work) in works {
            limits.check()?;
            if let (Subject::Rotation(id), State::Owner(None)) = (subject, &work.back)
                && work.now != work.back
                && let Some(changed) = self.still_used(*id, &work.now)?
            {
                return Ok(Some(changed));
            }
        }

        let mut staying: BTreeMap<RotationId, Vec<(BlockTime, LegId)>> = BTreeMap::new();
        for work in works.values() {
            let State::Leg(Some(back)) = &work.back else { continue };
            if let Some(rotation) = back.rotation.filter(|it| filled.contains_key(it)) {
                let block = BlockTime::new(back.departure, back.arrival);
                staying.entry(rotation).or_default().extend(block.map(|it| (it, back.leg.id)));
            }
        }
        for (rotation, legs) in filled {
            limits.check()?;
            if let Some(changed) = self.missing(*rotation, &obstacle::leg(&legs[0]))? {
                return Ok(Some(changed));
            }
            let staying = staying.remove(rotation).unwrap_or_default();
            if let Some(changed) = self.overlap(*rotation, legs, staying)? {
                return Ok(Some(changed));
            }
        }
        for (subject, work) in works {
            limits.check()?;
            if let (Subject::Airplane(registration), State::Owner(Some(back))) =
                (subject, &work.back)
                && work.now != work.back
            {
                let name = format!("airplane {registration}");
                for rotation in &back.rotations {
                    if let Some(changed) = self.missing(*rotation, &name)? {
                        return Ok(Some(changed));
                    }
                }
            }
        }
        Ok(None)
    }

    /// Returns a conflict if rotation `id` will not exist after the undo. `what` names the leg or airplane that needs it.
    fn missing(&self, id: RotationId, what: &str) -> Result<Option<Changed>> {
        let Self { snapshot, works, limits } = *self;
        let subject = Subject::Rotation(id);
        let is_there = match works.get(&subject) {
            Some(work) => !matches!(work.back, State::Owner(None)),
            None => snapshot.rotation(id)?.is_some(),
        };
        if is_there {
            return Ok(None);
        }
        let by = culprit(snapshot, subject, &|_, is, _| matches!(is, State::Owner(None)), limits)?;
        let rotation = obstacle::rotation(id, None);
        Ok(Some(Changed { what: format!("The {rotation} of {what} was deleted"), by }))
    }

    /// Returns a conflict if any two legs of the rotation would overlap after the undo. `legs` are the legs that are
    /// restored into the rotation or retimed within it. `staying` holds the target times of the rotation's legs that the
    /// undone changes touched.
    fn overlap(
        &self,
        rotation: RotationId,
        legs: &[Leg],
        staying: Vec<(BlockTime, LegId)>,
    ) -> Result<Option<Changed>> {
        let Self { snapshot, works, limits } = *self;
        let mut all: Vec<(BlockTime, LegId)> = Vec::new();
        for leg in snapshot.rotation_legs(rotation)? {
            if !works.contains_key(&Subject::Leg(leg.id)) {
                all.extend(BlockTime::new(leg.departure, leg.arrival).map(|block| (block, leg.id)));
            }
        }
        let others: BTreeSet<LegId> = all.iter().map(|(_, id)| *id).collect();
        all.extend(staying);
        all.sort_unstable_by_key(|(block, id)| (block.departure(), *id));
        let Some(pair) = all.windows(2).find(|pair| pair[0].0.overlaps(pair[1].0)) else {
            return Ok(None);
        };
        let (blocking, blocked) = if others.contains(&pair[0].1) {
            (pair[0].1, pair[1].1)
        } else {
            (pair[1].1, pair[0].1)
        };
        let blocked = legs.iter().find(|leg| leg.id == blocked).unwrap_or(&legs[0]);
        let name = match snapshot.leg(blocking)? {
            Some(row) => obstacle::leg(&row.leg),
            None => format!("leg {blocking}"),
        };
        let what = format!(
            "Restoring {} would overlap {name}, which was placed there later",
            obstacle::leg(blocked)
        );
        let by = culprit(snapshot, Subject::Leg(blocking), &is_moved, limits)?;
        Ok(Some(Changed { what, by }))
    }

    /// Returns a conflict if a rotation that the undo removes would still have legs or an airplane.
    fn still_used(&self, id: RotationId, now: &State) -> Result<Option<Changed>> {
        let Self { snapshot, works, limits } = *self;
        let name = obstacle::rotation(id, now.owner().and_then(OwnerRow::name));
        let legs = snapshot.rotation_legs(id)?;
        let stays = |leg| works.get(&Subject::Leg(leg)).is_none_or(|work| is_in(&work.back, id));
        let mut left = legs.iter().filter(|leg| stays(leg.id));
        if let Some(first) = left.next() {
            let row = snapshot.leg(first.id)?;
            let leg =
                row.map_or_else(|| format!("leg {}", first.id), |row| obstacle::leg(&row.leg));
            let what = match left.count() {
                0 => format!("The {name} was later given {leg}"),
                more => format!("The {name} was later given {leg} and {more} more"),
            };
            let comes = |was: &State, is: &State, _: &Record| is_in(is, id) && !is_in(was, id);
            let by = culprit(snapshot, Subject::Leg(first.id), &comes, limits)?;
            return Ok(Some(Changed { what, by }));
        }
        for airplane in snapshot.airplanes_of_rotation(id)? {
            let subject = Subject::Airplane(airplane.registration);
            if works.get(&subject).is_some_and(|work| !flies(&work.back, id)) {
                continue;
            }
            let what =
                format!("The {name} was later assigned to airplane {}", airplane.registration);
            let by =
                culprit(snapshot, subject, &|was, is, _| flies(is, id) && !flies(was, id), limits)?;
            return Ok(Some(Changed { what, by }));
        }
        Ok(None)
    }
}

fn is_in(leg: &State, id: RotationId) -> bool {
    matches!(leg, State::Leg(Some(placed)) if placed.rotation == Some(id))
}

fn flies(airplane: &State, id: RotationId) -> bool {
    airplane.owner().is_some_and(|it| it.has(RowKey::Assignment(id)))
}
