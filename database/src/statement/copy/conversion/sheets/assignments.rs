//! Assigns the legs of a sheet by the rotation names and the registrations beside them.
//!
//! A first pass over the rows creates the missing airplanes, rotations and tail assignments. Each leg then gets its rotation's
//! id, so that one command moves and re-times it.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AggregateId, Command, Registration, RotationId};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::{Target, command};
use rotabase_queries::types::Datum;
use rotabase_queries::types::wording::listed;
use rotabase_raft::Request;
use rotabase_sheets::tables::ColumnId;
use rotabase_sheets::{Rows, Topic};

use super::row::{SheetRow, each_row};
use crate::state::session::api::Severity;
use crate::statement::copy::conversion::converter::CopyConverter;
use crate::statement::copy::conversion::rotation_names::NamedRotations;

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
    aircraft_types: BTreeSet<String>,
    /// Whether a leg names the airplane but no rotation.
    needs_rotation: bool,
    rotations: BTreeMap<RotationId, Span>,
}

pub(super) struct LegAssignments<'r> {
    rows: &'r Rows,
    /// The positions of the rotation's name, the registration and the departure.
    columns: [Option<usize>; 3],
    rotations: BTreeMap<String, Rotation>,
    airplanes: BTreeMap<Registration, Airplane>,
}

impl<'r> LegAssignments<'r> {
    /// Sends the commands that the assignments need. Returns `None` if the sheet has no legs or no such columns.
    pub(super) fn prepare(rows: &'r Rows, converter: &mut CopyConverter) -> Result<Option<Self>> {
        let columns = [ColumnId::Rotation, ColumnId::Registration, ColumnId::DepartureTime]
            .map(|id| rows.position(id));
        if !rows.table.has_legs() || columns[..2] == [None, None] {
            return Ok(None);
        }
        let (mut this, aircraft_type) = (
            Self { rows, columns, rotations: BTreeMap::new(), airplanes: BTreeMap::new() },
            rows.position(ColumnId::AircraftType),
        );
        each_row(rows, converter, |_, row| {
            this.collect(&row, row.text(aircraft_type)).map(|()| true)
        })?;
        let new_airplanes = this.register_airplanes(converter)?;
        let [from_sheet, generated] = this.assign_rotations(converter)?;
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
        Ok(Some(this))
    }

    fn cells<'v>(&self, row: &'v SheetRow<'_>) -> (Option<&'v str>, Option<Registration>, i64) {
        let [name, registration, departure] = self.columns;
        let departure =
            if let Some(Datum::TimestampTz(time)) = row.datum(departure) { *time } else { 0 };
        (row.text(name), row.text(registration).and_then(|it| it.parse().ok()), departure)
    }

    fn collect(&mut self, row: &SheetRow<'_>, aircraft_type: Option<&str>) -> Result<()> {
        let (name, registration, departure) = self.cells(row);
        if let Some(registration) = registration {
            let airplane = self
                .airplanes
                .entry(registration)
                .or_insert_with(|| Airplane { line: row.line, ..Airplane::default() });
            airplane.needs_rotation |= name.is_none();
            if let Some(aircraft_type) = aircraft_type.filter(|it| {
                airplane.aircraft_types.len() < 2 && !airplane.aircraft_types.contains(*it)
            }) {
                airplane.aircraft_types.insert(aircraft_type.to_owned());
            }
        }
        if let Some(name) = name {
            let rotation = self.rotations.entry(name.to_owned()).or_insert(Rotation {
                line: row.line,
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
                airplane.rotations = stored
                    .map(|it| {
                        (
                            it.rotation,
                            it.ends.map_or(NO_SPAN, |ends| {
                                (ends.first.departure.0, ends.last.arrival.0)
                            }),
                        )
                    })
                    .collect();
                continue;
            }
            let mut row = vec![None; Target::Airplanes.columns().len()];
            row[0] = Some(Datum::text(registration.as_str()));
            row[1] = airplane
                .aircraft_types
                .first()
                .filter(|_| airplane.aircraft_types.len() == 1)
                .map(Datum::text);
            let change =
                command::insert(Target::Airplanes, &row, false, &mut || converter.new_id())?;
            converter.send(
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
            let id = names.find_or_create(
                converter,
                line,
                &self.unused_name(registration, &converter.snapshot)?,
            )?;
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

    /// Returns the rotation of a row's leg. With only a registration, the leg stays with that airplane, or else joins its nearest
    /// rotation.
    pub(super) fn rotation(
        &self,
        row: &SheetRow<'_>,
        snapshot: &Snapshot,
    ) -> Result<Option<RotationId>> {
        let (name, registration, departure) = self.cells(row);
        if let Some(name) = name {
            return self.rotations.get(name).and_then(|it| it.id.clone()).transpose();
        }
        let Some(Airplane { rotations, .. }) = registration.and_then(|it| self.airplanes.get(&it))
        else {
            return Ok(None);
        };
        if let Some(designator) = (rotations.len() > 1).then(|| row.designator(self.rows)).flatten()
        {
            let mut stored = snapshot
                .legs_by_designator(&designator)?
                .into_iter()
                .filter_map(|it| it.rotation());
            if let Some(own) = stored.find(|it| rotations.contains_key(it)) {
                return Ok(Some(own));
            }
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
        converter.send(
            line,
            [Request::new(
                AggregateId::Airplane(other.registration),
                Command::UnassignRotation(Some(id)),
            )],
        )?;
    }
    let requests = [
        Request::new(AggregateId::Rotation(id), Command::RequireRotation),
        Request::new(AggregateId::Airplane(registration), Command::AddRotation(id)),
    ];
    converter.send(line, requests)
}
