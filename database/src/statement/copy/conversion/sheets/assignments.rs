//! Assigns the legs of a sheet by the rotation names and the registrations beside them.
//!
//! A first pass over the rows creates the missing airplanes, rotations and tail assignments. Each leg then gets its rotation's
//! id, so that one command moves and re-times it.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AggregateId, AircraftType, Command, Registration, RotationId};
use rotabase_merge::{Assignment, ConflictKind, Decision, SheetLeg, SheetMerge};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::{Ends, LegRow, Snapshot};
use rotabase_queries::tables::Target;
use rotabase_queries::types::Datum;
use rotabase_queries::types::wording::listed;
use rotabase_raft::Request;
use rotabase_sheets::tables::ColumnId;
use rotabase_sheets::{Rows, Topic};

use super::row::{SheetRow, each_row};
use crate::context::api::Severity;
use crate::statement::copy::conversion::converter::CopyConverter;
use crate::statement::copy::conversion::rotation_names::{NamedRotations, RotationNames};

/// The maximum number of rotation names and registrations in one sheet.
const NAMES_MAX: usize = 100_000;

/// The maximum number of new airplanes or rotations that a notice names.
const NAMED_MAX: usize = 20;

/// The first and the last departure of a rotation's legs, or its first departure and last arrival.
type Span = (i64, i64);

/// The span of a rotation without legs, which is far from every leg.
const NO_SPAN: Span = (i64::MAX, i64::MIN);

/// A rotation that the sheet names.
struct Rotation {
    line: u64,
    airplane: Option<Registration>,
    span: Span,
    /// The id, or the error for its rows. It is unknown during the first pass.
    id: Option<Result<RotationId>>,
}

#[derive(Default)]
struct Airplane {
    line: u64,
    aircraft_types: BTreeSet<AircraftType>,
    /// Whether a leg names the airplane but no rotation.
    needs_rotation: bool,
    rotations: BTreeMap<RotationId, Span>,
}

/// The cells of a row that assign its leg.
#[derive(Clone, Copy)]
struct Cells<'v> {
    line: u64,
    name: Option<&'v str>,
    registration: Option<Registration>,
    departure: i64,
    aircraft_type: Option<AircraftType>,
}

impl<'v> Cells<'v> {
    fn of_row(rows: &Rows, row: &'v SheetRow<'_>) -> Self {
        let text = |id| row.text(rows.position(id));
        let departure = row.datum(rows.position(ColumnId::DepartureTime));
        Self {
            line: row.line,
            name: text(ColumnId::Rotation),
            registration: text(ColumnId::Registration).and_then(|it| it.parse().ok()),
            departure: if let Some(Datum::TimestampTz(time)) = departure { *time } else { 0 },
            aircraft_type: text(ColumnId::AircraftType).and_then(|it| it.parse().ok()),
        }
    }
}

/// Assigns the new and the open legs of a filed sheet. A leg that has another rotation or airplane is a conflict.
/// A row can also pin its leg, unless the leg stays on another airplane.
pub(crate) fn assign_filed(
    legs: &[SheetLeg],
    merge: &mut SheetMerge<'_>,
    converter: &mut CopyConverter,
) -> Result<()> {
    let (mut assignments, mut stored) = (LegAssignments::default(), StoredRotations::default());
    let (mut wanted, mut pinned) = (Vec::new(), Vec::new());
    for row in legs.iter().filter(|row| !merge.skips(row)) {
        pinned.extend(row.is_pinned.then_some(row));
        let Some(Assignment { name, id, registration }) = row.assignment.as_deref() else {
            continue;
        };
        converter.cancel.check()?;
        let (leg, current) = (&row.leg, merge.rotation_of(row));
        let mut cells = Cells {
            line: row.line,
            name: name.as_deref(),
            registration: *registration,
            departure: leg.block.departure().0,
            aircraft_type: leg.aircraft_type,
        };
        let id = id.filter(|_| name.is_none() && registration.is_none());

        if let Some(cause) = stored.contradiction(&cells, id, current, &converter.snapshot)? {
            let cause = || format!("Line {} assigns {} {cause}.", row.line, leg.label());
            let (names, day) = ([leg.flight()], leg.designator.day_of_origin.0);
            let decision =
                converter.output.conflicts.decide(ConflictKind::Reassigned, &names, day, cause)?;
            if decision != Some(Decision::Accept) {
                pinned.pop_if(|_| row.is_pinned);
                if current.is_some() {
                    continue;
                }
                // The leg still joins its rotation, which keeps its airplane.
                cells.registration = None;
            }
        }
        assignments.collect(cells)?;
        wanted.push((row, cells, id, current));
    }

    assignments.prepare(converter)?;
    for (row, cells, id, current) in wanted {
        let rotation = assignments.rotation(cells, current.as_slice())?.or(id);
        if let Some(rotation) = rotation.filter(|it| Some(*it) != current) {
            merge.assign(row, rotation);
        }
    }
    for row in pinned {
        merge.pin(row);
    }
    Ok(())
}

/// The stored rotations that the rows of a sheet name or have their legs in.
#[derive(Default)]
struct StoredRotations {
    names: RotationNames,
    airplanes: BTreeMap<RotationId, Vec<Registration>>,
}

impl StoredRotations {
    /// Describes how a row contradicts the `current` rotation of its leg, or the airplane of the rotation that it names.
    fn contradiction(
        &mut self,
        cells: &Cells<'_>,
        id: Option<RotationId>,
        current: Option<RotationId>,
        snapshot: &Snapshot,
    ) -> Result<Option<String>> {
        let named = match cells.name {
            Some(name) => match name.trim().parse() {
                Ok(id) => Some(RotationId(id)),
                Err(_) => self.names.find(name, snapshot)?,
            },
            None => id,
        };
        if current.is_some() && (cells.name.is_some() || id.is_some()) && named != current {
            let name =
                cells.name.map_or_else(|| id.map_or_default(|it| it.to_string()), str::to_owned);
            return Ok(Some(format!("to rotation {name}, but it is in another one")));
        }

        let Some((rotation, wanted)) = named.or(current).zip(cells.registration) else {
            return Ok(None);
        };
        let airplanes = match self.airplanes.entry(rotation) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => unknown.insert(
                snapshot
                    .airplanes_of_rotation(rotation)?
                    .iter()
                    .map(|it| it.registration)
                    .collect(),
            ),
        };
        Ok(match airplanes.first() {
            Some(_) if airplanes.contains(&wanted) => None,
            Some(other) => Some(format!("to {wanted}, but {other} flies its rotation")),
            None if named.is_some() => None,
            None => Some(format!("to {wanted}, but it is in a rotation without an airplane")),
        })
    }
}

#[derive(Default)]
pub(super) struct LegAssignments {
    rotations: BTreeMap<String, Rotation>,
    airplanes: BTreeMap<Registration, Airplane>,
}

impl LegAssignments {
    /// Prepares the assignments of a sheet of edits. Returns `None` if it has no legs or no such columns.
    pub(super) fn of_sheet(rows: &Rows, converter: &mut CopyConverter) -> Result<Option<Self>> {
        let columns = [ColumnId::Rotation, ColumnId::Registration].map(|id| rows.position(id));
        if !rows.table.has_legs() || columns == [None, None] {
            return Ok(None);
        }
        let mut this = Self::default();
        each_row(rows, converter, |_, row| this.collect(Cells::of_row(rows, &row)).map(|()| true))?;
        this.prepare(converter)?;
        Ok(Some(this))
    }

    /// Sends the commands that the collected rows need.
    fn prepare(&mut self, converter: &mut CopyConverter) -> Result<()> {
        let new_airplanes = self.register_airplanes(converter)?;
        let [from_sheet, generated] = self.assign_rotations(converter)?;
        let lists = [
            ("airplanes", new_airplanes, false),
            ("rotations", from_sheet, false),
            ("rotations", generated, true),
        ];
        for (what, names, is_generated) in lists.into_iter().filter(|it| !it.1.is_empty()) {
            let message = format!("new {what}: {}", listed(names.iter(), NAMED_MAX));
            let state = SqlState::SUCCESSFUL_COMPLETION;
            let notice = if is_generated {
                Topic::Reading.message(state, message)
            } else {
                SqlError::new(state, message)
            };
            converter.output.notice(Severity::Notice, notice);
        }
        Ok(())
    }

    fn collect(&mut self, cells: Cells<'_>) -> Result<()> {
        let Cells { line, name, registration, departure, aircraft_type } = cells;
        if let Some(registration) = registration {
            let airplane = self
                .airplanes
                .entry(registration)
                .or_insert_with(|| Airplane { line, ..Airplane::default() });
            airplane.needs_rotation |= name.is_none();
            airplane.aircraft_types.extend(aircraft_type);
        }
        if let Some(name) = name {
            let rotation = self.rotations.entry(name.to_owned()).or_insert(Rotation {
                line,
                airplane: None,
                span: NO_SPAN,
                id: None,
            });
            (rotation.airplane, rotation.span) = (
                rotation.airplane.or(registration),
                (rotation.span.0.min(departure), rotation.span.1.max(departure)),
            );
        }
        if self.rotations.len() + self.airplanes.len() > NAMES_MAX {
            let message = format!("the file names more than {NAMES_MAX} rotations and airplanes");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
                .with_hint("Split the file."));
        }
        Ok(())
    }

    /// Reads the rotations of the known airplanes, and registers the others. A new one gets the type that all its legs have.
    fn register_airplanes(&mut self, converter: &mut CopyConverter) -> Result<Vec<String>> {
        let mut new = Vec::new();
        for (registration, airplane) in &mut self.airplanes {
            if converter.snapshot.airplane(*registration)?.is_some() {
                let stored = converter.snapshot.rotations_of_airplane(*registration)?.into_iter();
                let span = |it: Ends| (it.first.departure.0, it.last.arrival.0);
                airplane.rotations =
                    stored.map(|it| (it.rotation, it.ends.map_or(NO_SPAN, span))).collect();
                continue;
            }
            let mut row = vec![None; Target::Airplanes.columns().len()];
            row[0] = Some(Datum::text(registration.as_str()));
            row[1] = airplane
                .aircraft_types
                .first()
                .filter(|_| airplane.aircraft_types.len() == 1)
                .map(|it| Datum::text(it.as_str()));
            let change = Target::Airplanes.insert(&row, false, &mut || converter.new_id())?;
            converter.output.send(
                airplane.line,
                change.requests.into_iter().map(|it| Request::new(it.id, it.command)),
            )?;
            new.push(registration.to_string());
        }
        Ok(new)
    }

    /// Finds or creates the rotations, and gives each that has a registration beside it to that airplane, instead of any other.
    /// Returns the new rotations that the sheet names, and those with generated names.
    fn assign_rotations(&mut self, converter: &mut CopyConverter) -> Result<[Vec<String>; 2]> {
        let mut names = NamedRotations::default();
        for (name, rotation) in &mut self.rotations {
            let id = rotation.id.insert(names.find_or_create(converter, rotation.line, name));
            if let (Ok(id), Some(registration)) = (id, rotation.airplane) {
                assign(converter, &mut self.airplanes, registration, (*id, rotation.span))?;
            }
        }
        let from_sheet = std::mem::take(&mut names.created);
        let unrouted =
            self.airplanes.iter().filter(|(_, it)| it.needs_rotation && it.rotations.is_empty());
        for (registration, line) in
            unrouted.map(|(registration, it)| (*registration, it.line)).collect::<Vec<_>>()
        {
            let name = self.unused_name(registration, &converter.snapshot)?;
            let id = names.find_or_create(converter, line, &name)?;
            assign(converter, &mut self.airplanes, registration, (id, NO_SPAN))?;
        }
        Ok([from_sheet, names.created])
    }

    /// Names an airplane's new rotation after it, unless another airplane flies the rotation with that name.
    fn unused_name(&self, registration: Registration, snapshot: &Snapshot) -> Result<String> {
        let mut name = registration.to_string();
        for number in 2..NAMES_MAX {
            let is_taken = match snapshot.rotations_named(&name, 2)?.as_slice() {
                [] => false,
                [id] => snapshot.first_airplane_of(*id)?.is_some(),
                _ => true,
            };
            if !is_taken && self.rotations.get(&name).is_none_or(|it| it.airplane.is_none()) {
                break;
            }
            name = format!("{registration} ({number})");
        }
        Ok(name)
    }

    /// Returns the rotation of the leg in a row of edits.
    pub(super) fn rotation_of_row(
        &self,
        rows: &Rows,
        row: &SheetRow<'_>,
        snapshot: &Snapshot,
    ) -> Result<Option<RotationId>> {
        let cells = Cells::of_row(rows, row);
        let airplane = cells.registration.and_then(|it| self.airplanes.get(&it));
        let has_choice = cells.name.is_none() && airplane.is_some_and(|it| it.rotations.len() > 1);
        let mut current = Vec::new();
        if let Some(designator) = has_choice.then(|| row.designator(rows)).flatten() {
            current.extend(
                snapshot.legs_by_designator(&designator)?.iter().filter_map(LegRow::rotation),
            );
        }
        self.rotation(cells, &current)
    }

    /// Returns the rotation of a leg. With only a registration, the leg stays in a `current` rotation of that airplane, or else
    /// joins its nearest one.
    fn rotation(&self, cells: Cells<'_>, current: &[RotationId]) -> Result<Option<RotationId>> {
        let Cells { name, registration, departure, .. } = cells;
        if let Some(name) = name {
            return self.rotations.get(name).and_then(|it| it.id.clone()).transpose();
        }
        let Some(Airplane { rotations, .. }) = registration.and_then(|it| self.airplanes.get(&it))
        else {
            return Ok(None);
        };
        if let Some(own) = current.iter().find(|it| rotations.contains_key(it)) {
            return Ok(Some(*own));
        }
        let distance = |(first, last): &Span| {
            first.saturating_sub(departure).max(departure.saturating_sub(*last))
        };
        Ok(rotations.iter().min_by_key(|(_, span)| distance(span)).map(|(id, _)| *id))
    }
}

fn assign(
    converter: &mut CopyConverter,
    airplanes: &mut BTreeMap<Registration, Airplane>,
    registration: Registration,
    (id, span): (RotationId, Span),
) -> Result<()> {
    let Some(Airplane { line, rotations, .. }) = airplanes.get_mut(&registration) else {
        return Ok(());
    };
    if rotations.contains_key(&id) {
        return Ok(());
    }
    let line = *line;
    rotations.insert(id, span);
    for other in converter.snapshot.airplanes_of_rotation(id)? {
        airplanes.entry(other.registration).and_modify(|it| _ = it.rotations.remove(&id));
        let airplane = AggregateId::Airplane(other.registration);
        converter
            .output
            .send(line, [Request::new(airplane, Command::UnassignRotation(Some(id)))])?;
    }
    let requests = [
        Request::new(AggregateId::Rotation(id), Command::RequireRotation),
        Request::new(AggregateId::Airplane(registration), Command::AddRotation(id)),
    ];
    converter.output.send(line, requests)
}
