//! Converts the rows of a COPY into a table to commands, whether they come from records or from a sheet.

use std::sync::Arc;

use rotabase_engine::schedule::{Command, LegId, Refusal};
use rotabase_queries::error::Result;
use rotabase_queries::projection::{Count, TimeZones};
use rotabase_queries::relation::Relation;
use rotabase_queries::sql::{CopyConflict, dump};
use rotabase_queries::tables::order::moves_legs;
use rotabase_queries::tables::{KeyCheck, RowChange, Target, command, legs};
use rotabase_queries::types::Datum;
use rotabase_raft::{Request, WriteError};
use rustc_hash::FxHashSet;

use super::airplane_rotations::AirplaneRotations;
use super::converter::CopyConverter;
use super::deleted_legs::DeletedLegs;
use super::identity::RowIds;
use super::moved_legs::{LEGS_MAX, MovedLegs};
use super::on_conflict::ExistingRows;
use crate::context::api::Severity;
use crate::node::leg_ids::LegIdSource;
use crate::node::sqlstate::{refused, write_error};
use crate::statement::copy::commands::leg_warnings::SuspiciousLegs;

/// One row of the input.
pub(super) struct InputRow<'r> {
    /// The value of each of the table's columns, or `None` for its default.
    pub(super) values: Vec<Option<Datum>>,
    /// The columns whose cells are empty. They get their defaults even in an existing row.
    pub(super) defaulted: &'r [usize],
    /// The UTC offsets and the leg sequence that the input does not state, but that follow from its times.
    pub(super) derived: &'r [(usize, Datum)],
}

/// The numbers of existing rows that an input changes, and that it leaves as they are.
#[derive(Clone, Copy, Default)]
pub(super) struct ExistingCounts {
    pub(super) changed: u64,
    pub(super) kept: u64,
}

/// The state of a COPY into one table while its rows arrive.
pub(super) struct TableRows {
    target: Target,
    suspicious_legs: SuspiciousLegs,
    time_zones: TimeZones,
    /// The lookup of existing rows, if the statement has `ON_CONFLICT`.
    existing: Option<ExistingRows>,
    /// The source of the ids that rows omit, unless these are random.
    ids: Option<RowIds>,
    moved: MovedLegs,
    /// The check of `COPY legs` with `ON_CONFLICT`. A sheet is checked before its rows arrive, so that they can be skipped.
    deleted: Option<DeletedLegs>,
    /// The leg ids seen in the input so far.
    leg_ids: FxHashSet<LegId>,
    /// Whether the snapshot has legs. If not, the input's legs need no lookup.
    has_stored_legs: bool,
    /// The buffered rows of a COPY into `airplane_rotations`, which are processed together at the end.
    assignments: Option<AirplaneRotations>,
}

impl TableRows {
    /// The rows of a sheet rarely have ids, so with `is_sheet` their other values always identify them.
    pub(super) fn new(
        table: &Arc<dyn Relation>,
        target: Target,
        converter: &mut CopyConverter,
        is_sheet: bool,
    ) -> Result<Self> {
        let action = converter.copy.options.on_conflict;
        let has_stored_legs = target == Target::Legs && converter.snapshot.count(Count::Legs)? > 0;
        let identifies = is_sheet || (target, action) == (Target::Legs, CopyConflict::Update);
        Ok(Self {
            target,
            suspicious_legs: SuspiciousLegs::default(),
            time_zones: converter.snapshot.time_zones()?,
            existing: converter
                .existing
                .take()
                .map(|it| ExistingRows::new(Arc::clone(table), target, it, action)),
            ids: identifies
                .then(|| RowIds::new(converter.snapshot.clone(), action, has_stored_legs)),
            moved: MovedLegs::default(),
            deleted: (has_stored_legs && !is_sheet && action != CopyConflict::Refuse)
                .then(DeletedLegs::default),
            leg_ids: FxHashSet::default(),
            has_stored_legs,
            assignments: (target.rules().key_check == KeyCheck::Snapshot)
                .then(AirplaneRotations::default),
        })
    }

    pub(super) fn has_existing(&self) -> bool {
        self.existing.is_some()
    }

    /// Converts the row on `line` into commands. Returns `false` if the WHERE clause or `ON_CONFLICT ignore` excludes it.
    pub(super) fn put(
        &mut self,
        converter: &mut CopyConverter,
        line: u64,
        row: InputRow<'_>,
    ) -> Result<bool> {
        let InputRow { values: mut row, defaulted, derived } = row;
        if let Some(assignments) = &mut self.assignments {
            return assignments.row(converter, line, row);
        }
        if let Some(ids) = &mut self.ids {
            ids.complete(self.target, &mut row)?;
        }
        let leg_id = if let (Target::Legs, Some(Datum::Uuid(id))) = (self.target, &row[legs::ID]) {
            Some(LegId(*id))
        } else {
            None
        };
        // Keep the row as the input gave it, because `ON_CONFLICT update` changes only the columns that the input has.
        let may_exist = self.target != Target::Legs || self.has_stored_legs || leg_id.is_some();
        let mut given = (self.existing.is_some() && may_exist).then(|| row.clone());
        if let Some(given) = &mut given {
            for column in defaulted {
                given[*column].get_or_insert(Datum::Null);
            }
        }
        for (column, value) in derived {
            row[*column] = Some(value.clone());
        }
        (self.target.rules().fill_zoned)(&mut row, &self.time_zones)?;
        if !converter.wants(&row)? {
            return Ok(false);
        }
        let mut change = self.target.insert(&row, given.is_some(), &mut || converter.new_id())?;
        if let Some(id) = leg_id {
            self.note_leg_id(converter, id)?;
            if let Some((deleted, existing)) = self.deleted.as_mut().zip(self.existing.as_mut()) {
                let is_stored = existing.legs.leg(id)?.is_some();
                let revision = self.target.revision_column().and_then(|it| row[it].as_ref());
                let exported = revision.filter(|it| !it.is_null() && !is_stored);
                let leg = exported.map(|_| legs::read_leg(&change.row)).transpose()?;
                deleted.add((line, id), is_stored, leg.map(|it| it.0.designator));
            }
        } else if self.target == Target::Legs && self.ids.is_some() {
            converter.output.leg_ids = converter.output.leg_ids.max(LegIdSource::FoundFree);
            if !self.identify_leg(line, &row, &mut change)? {
                given = None;
            }
        }
        if let Some((existing, given)) = self.existing.as_mut().zip(given) {
            match existing.resolve(line, &given, derived, change)? {
                Some(resolved) => change = resolved,
                None => return Ok(false),
            }
        }
        if let Err(error) = command::check_if_new(&change)
            && !dump::is_restoring(&converter.fields.settings)
        {
            return Err(error);
        }

        self.suspicious_legs.note(&change.requests);
        let may_wait =
            self.existing.is_some() && self.has_stored_legs || converter.output.opens_overlaps();
        if may_wait && moves_legs(&change.requests) {
            return self.moved.push(line, change.requests).map(|()| true);
        }
        let requests = change
            .requests
            .into_iter()
            .map(|it| Request::new(it.id, it.command).expecting(it.expected_version));
        converter.output.send(line, requests).map(|()| true)
    }

    /// Gives its id to the leg that `change` inserts. Returns whether that is the id of a stored leg.
    fn identify_leg(
        &mut self,
        line: u64,
        row: &[Option<Datum>],
        change: &mut RowChange,
    ) -> Result<bool> {
        let (Some(ids), Command::AddLeg(leg) | Command::ScheduleOpenLeg(leg)) =
            (&mut self.ids, &mut change.requests[0].command)
        else {
            return Ok(false);
        };
        let Some(stored) = ids.stored_leg(line, leg)? else {
            leg.id = ids.new_leg_id(leg)?;
            return Ok(false);
        };
        // The row identifies the leg by its designator, so empty cells leave the rest of its identity alone.
        for ((at, name), value) in
            self.target.columns().iter().enumerate().zip(legs::leg_row(&stored, None))
        {
            if matches!(*name, "id" | "leg_sequence" | "itinerary_variation")
                && row[at].as_ref().is_none_or(Datum::is_null)
            {
                change.row[at] = value;
            }
        }
        Ok(true)
    }

    /// Records that the input gives a leg's id. Without `ON_CONFLICT`, rejects an id that exists or occurs in an earlier line.
    /// Concurrent writes are checked later ([`crate::node::leg_ids`]).
    fn note_leg_id(&mut self, converter: &mut CopyConverter, id: LegId) -> Result<()> {
        if let Some(ids) = &mut self.ids {
            ids.reserve(id.0);
        }
        if self.existing.is_some() {
            converter.output.leg_ids = LegIdSource::FoundFree;
            return Ok(());
        }
        converter.output.leg_ids = converter.output.leg_ids.max(LegIdSource::Client);
        if self.leg_ids.len() >= LEGS_MAX {
            return Err(write_error(WriteError::TooLarge));
        }
        if !self.leg_ids.insert(id)
            || (self.has_stored_legs && converter.snapshot.leg(id)?.is_some())
        {
            return Err(refused(&Refusal::LegExists(id)));
        }
        Ok(())
    }

    /// Sends the deferred commands and queues the notices, after the last row.
    pub(super) fn finish(mut self, converter: &mut CopyConverter) -> Result<ExistingCounts> {
        if let Some(deleted) = &self.deleted {
            let hint =
                "Export the legs again, or leave the row's \"revision\" empty to restore the leg.";
            deleted.refuse(converter, hint)?;
        }
        let unmoved = self.moved.send(converter)?;
        let mut counts = ExistingCounts::default();
        if let Some(existing) = &mut self.existing {
            (existing.changed, existing.kept) =
                (existing.changed - unmoved, existing.kept + unmoved);
            counts = ExistingCounts { changed: existing.changed, kept: existing.kept };
            converter.output.notice(Severity::Notice, existing.notice());
        }
        for warning in self.suspicious_legs.warnings().chain(self.ids.and_then(RowIds::warning)) {
            converter.output.input_notice(warning);
        }
        counts.kept +=
            self.assignments.map_or(Ok(0), |assignments| assignments.finish(converter))?;
        Ok(counts)
    }
}
