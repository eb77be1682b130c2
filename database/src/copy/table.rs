//! Records of a COPY into a table: values of its columns, and the commands that insert them.

use std::sync::Arc;

use rotabase_engine::schedule::{Leg, LegId, Refusal};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::TimeZones;
use rotabase_queries::relation::Relation;
use rotabase_queries::sql::{CopyColumns, CopyFormat};
use rotabase_queries::tables::command::CommandRequests;
use rotabase_queries::tables::order::{arrange, moves_legs};
use rotabase_queries::tables::{
    CommandRequest, Target, airplane_rotations, command, fill_in_offsets, legs,
};
use rotabase_queries::types::{Datum, PgType};
use rotabase_raft::node::STATEMENT_BYTES_MAX;
use rotabase_raft::{Request, WriteError};
use rustc_hash::FxHashSet;

use super::airplane_rotations::AirplaneRotations;
use super::existing::Existing;
use super::heading::Shape;
use super::input::Converter;
use super::record::Record;
use super::remarks::{self, Doubtful, MINUTES_HINT};
use crate::leg_ids::LegIdSource;
use crate::sqlstate::write_error;

/// The columns that a row may have where neither the statement nor a header names them, told apart by their number: what
/// COPY TO writes and wrote, with and without what the database maintains. The first of a number counts.
pub(super) fn layouts(target: Target) -> Vec<Vec<usize>> {
    if target == Target::AirplaneRotations {
        use airplane_rotations::{REGISTRATION, ROTATION, ROTATION_ID};
        let pair = vec![REGISTRATION, ROTATION];
        return vec![
            (0..target.columns().len()).collect(),
            pair,
            vec![REGISTRATION, ROTATION_ID, ROTATION],
        ];
    }
    let all = target.columns().len();
    let revision = target.revision_column().unwrap_or(all);
    let given = |columns: usize| (0..columns).filter(|column| target.insertable(*column)).collect();
    // Exports without revisions.
    let mut layouts = vec![(0..all).collect(), (0..revision).collect(), given(revision)];
    if all > revision + 1 {
        // Exports without what came after these.
        layouts.push((0..=revision).collect());
        layouts.push(given(revision + 1));
    }
    layouts.push(given(all));
    if target == Target::Legs {
        // Before that, the operating carrier had come behind the version.
        layouts.splice(0..0, [legs::VERSION, legs::OPERATING_CARRIER].map(|it| (0..it).collect()));
    }
    layouts
}

/// Rows of a table that takes commands.
pub(super) struct TableRows {
    target: Target,
    /// The fields of a row in each layout that it may have.
    layouts: Vec<Vec<Field>>,
    /// The column of minimum ground times, and those that are likely to be misreadings.
    ground_time: Option<usize>,
    ground_times: Doubtful,
    time_zones: TimeZones,
    /// What is there already, where that is no error.
    existing: Option<Existing>,
    /// Legs that come to stand elsewhere, each with its line: they may take each other's places, so that the last one has
    /// to be known before the first can be moved.
    moved: Vec<(u64, CommandRequests)>,
    /// The leg ids of the lines so far.
    leg_ids: FxHashSet<LegId>,
    /// Rows of `airplane_rotations`, which are looked at together.
    flown: Option<AirplaneRotations>,
}

/// The number of legs that a COPY keeps track of. No transaction can hold the commands of more
/// ([`rotabase_raft::node::STATEMENT_BYTES_MAX`]).
const LEGS_MAX: usize = STATEMENT_BYTES_MAX / size_of::<Leg>();

/// What a field of a row is.
struct Field {
    column: usize,
    ty: PgType,
    force_not_null: bool,
    force_null: bool,
}

impl TableRows {
    /// Reads rows of a table of this shape. `columns` are those that the statement's options are about.
    pub(super) fn new(
        table: &Arc<dyn Relation>,
        target: Target,
        columns: &[usize],
        shape: &Shape,
        converter: &mut Converter,
    ) -> Result<Self> {
        let options = &converter.copy.options;
        let forced = |which: &CopyColumns, column: usize| match which {
            CopyColumns::None => false,
            CopyColumns::All => true,
            CopyColumns::Some(indexes) => indexes.iter().any(|index| columns[*index] == column),
        };
        let is_text = options.format != CopyFormat::Binary;
        let field = |column: &usize| Field {
            column: *column,
            ty: match (target, *column) {
                // A heading may call names ids.
                (Target::AirplaneRotations, airplane_rotations::ROTATION_ID) if is_text => {
                    PgType::Text
                }
                _ => table.schema().columns[*column].ty,
            },
            force_not_null: forced(&options.force_not_null, *column),
            force_null: forced(&options.force_null, *column),
        };
        let layouts = shape.layouts.iter();
        let layouts = layouts.map(|columns| columns.iter().map(field).collect()).collect();
        let action = options.on_conflict;
        let existing = converter.existing.take();
        let time_zones = converter.snapshot.time_zones()?;
        Ok(Self {
            target,
            layouts,
            ground_time: target.columns().iter().position(|it| *it == "minimum_ground_time"),
            ground_times: Doubtful::default(),
            time_zones,
            existing: existing.map(|it| Existing::new(Arc::clone(table), target, it, action)),
            flown: (target == Target::AirplaneRotations).then(AirplaneRotations::default),
            moved: Vec::new(),
            leg_ids: FxHashSet::default(),
        })
    }

    /// Takes the commands of a record, which has the layout with this number; false if the statement's condition does
    /// not hold for it, or what is there already stays as it is.
    pub(super) fn row(
        &mut self,
        converter: &mut Converter,
        record: &Record,
        layout: usize,
    ) -> Result<bool> {
        let mut row = vec![None; self.target.columns().len()];
        for (at, field) in self.layouts[layout].iter().enumerate() {
            // What the database maintains is as it is, whatever the input says.
            let value = if self.target.insertable(field.column) {
                value(converter, record, at, field).map(Some)
            } else {
                self.check_maintained(converter, record, at, field).map(|()| None)
            };
            row[field.column] = value.map_err(|mut error| {
                error.column = Some(self.target.columns()[field.column].to_owned());
                error
            })?;
        }
        if let Some(flown) = &mut self.flown {
            return flown.row(converter, record.line, row);
        }
        // Of a row that is there already, only what the input says changes.
        let said = self.existing.is_some().then(|| row.clone());
        fill_in_offsets(self.target, &mut row, &self.time_zones)?;
        if !converter.wants(&row)? {
            return Ok(false);
        }
        let is_looked_at = self.existing.is_some();
        let mut new_id = || converter.new_id();
        let mut change = command::insert(self.target, &row, is_looked_at, &mut new_id)?;
        if let (Target::Legs, Some(Datum::Uuid(id))) = (self.target, &row[legs::ID]) {
            self.note_leg_id(converter, LegId(*id))?;
        }
        if let Some(existing) = &mut self.existing {
            match existing.resolve(record.line, said.as_deref().unwrap_or(&row), change)? {
                Some(resolved) => change = resolved,
                None => return Ok(false),
            }
        }
        if let Some(column) = self.ground_time {
            self.look_at_ground_time(record, layout, column, row[column].as_ref());
        }
        if self.existing.is_some() && self.target == Target::Legs && moves_legs(&change.requests) {
            if self.moved.len() >= LEGS_MAX {
                return Err(write_error(WriteError::TooLarge));
            }
            self.moved.push((record.line, change.requests));
            return Ok(true);
        }
        let requests = change.requests.into_iter().map(|it| Request::new(it.id, it.command));
        converter.send(record.line, requests)?;
        Ok(true)
    }

    /// Records that the input gives a leg's id. Without `ON_CONFLICT`, rejects an id that exists or occurs in an earlier line.
    /// Concurrent writes are checked later ([`crate::leg_ids`]).
    fn note_leg_id(&mut self, converter: &mut Converter, id: LegId) -> Result<()> {
        if self.existing.is_some() {
            converter.output.leg_ids = LegIdSource::FoundFree;
            return Ok(());
        }
        converter.output.leg_ids = LegIdSource::Client;
        if self.leg_ids.len() >= LEGS_MAX {
            return Err(write_error(WriteError::TooLarge));
        }
        if !self.leg_ids.insert(id) || converter.snapshot.leg(id)?.is_some() {
            return Err(crate::sqlstate::refused(&Refusal::LegExists(id)));
        }
        Ok(())
    }

    /// Hands over the commands of the legs that come to stand elsewhere.
    fn send_moved(&mut self, converter: &mut Converter) -> Result<()> {
        let mut moved = std::mem::take(&mut self.moved);
        let order =
            arrange(&mut moved.iter_mut().map(|(_, requests)| requests).collect::<Vec<_>>());
        let request = |it: CommandRequest| Request::new(it.id, it.command);
        let Some(order) = order else {
            for (line, requests) in moved {
                converter.send(line, requests.into_iter().map(request))?;
            }
            return Ok(());
        };
        for (row, at) in order {
            let (line, requests) = &moved[row];
            converter.send(*line, [request(requests[at].clone())])?;
        }
        Ok(())
    }

    fn look_at_ground_time(
        &mut self,
        record: &Record,
        layout: usize,
        column: usize,
        read: Option<&Datum>,
    ) {
        let Some(read) = read.filter(|it| remarks::is_doubtful(it)) else { return };
        let at = self.layouts[layout].iter().position(|field| field.column == column);
        // Who names a unit means it; in binary there is nothing else that it could mean.
        if let Some(Ok(Some(written))) = at.map(|at| record.text(at))
            && !written.contains(char::is_alphabetic)
        {
            self.ground_times.note(record.line, written, read, PgType::Interval);
        }
    }

    /// Hands over what has waited for the last row, and says what there is to say of them.
    pub(super) fn finish(mut self, converter: &mut Converter) -> Result<()> {
        self.send_moved(converter)?;
        let ground_times = self.ground_times.notice("minimum ground time", MINUTES_HINT);
        let existing = self.existing.as_ref().and_then(Existing::notice);
        for notice in ground_times.into_iter().chain(existing) {
            converter.notice(notice);
        }
        self.flown.map_or(Ok(()), |flown| flown.finish(converter))
    }

    /// Fails if what stands where the version is expected is no version: then it is another column, and would be lost.
    fn check_maintained(
        &self,
        converter: &Converter,
        record: &Record,
        at: usize,
        field: &Field,
    ) -> Result<()> {
        let is_version = self.target.version_column() == Some(field.column);
        if converter.copy.options.format == CopyFormat::Binary {
            let fits = record.field(at).is_none_or(|bytes| bytes.len() == size_of::<i64>());
            return if is_version && !fits { Err(not_a_version("")) } else { Ok(()) };
        }
        let found = record.text(at)?.unwrap_or_default();
        let fits = !is_version || found.bytes().all(|it| it.is_ascii_digit());
        if fits { Ok(()) } else { Err(not_a_version(found)) }
    }
}

fn not_a_version(found: &str) -> SqlError {
    let message = format!("invalid input syntax for type bigint: \"{found}\"");
    SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message)
        .with_hint("To give other columns than these, name them in the statement or in a heading.")
}

fn value(converter: &Converter, record: &Record, at: usize, field: &Field) -> Result<Datum> {
    let null = converter.copy.options.null.as_str();
    if field.force_not_null && record.field(at).is_none() {
        return converter.parse(field.ty, null);
    }
    if field.force_null && record.field(at) == Some(null.as_bytes()) {
        return Ok(Datum::Null);
    }
    converter.value(record, at, field.ty)
}
