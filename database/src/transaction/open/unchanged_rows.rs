//! The rows that a transaction has written or locked, and that no event of its own protects.
//!
//! A write of a row's current values emits no event. The transaction still relies on those values, so COMMIT fails if
//! another transaction has changed the row. Two transactions that both leave it unchanged do not conflict. Unlike reads,
//! these rows are never tracked coarsely. The transaction's memory limit bounds them.

use std::collections::BTreeMap;
use std::ops::Range;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Command, LegId, Schedule};
use rotabase_queries::error::Result;
use rotabase_queries::exec::{Conflict, Part, RowKeys};
use rotabase_queries::projection::{Snapshot, child_part};
use rotabase_raft::{Decided, Request};

/// Rows that must stay as a transaction saw them, in the order of its statements.
#[derive(Debug, Default)]
pub(crate) struct UnchangedRows(Vec<UnchangedRow>);

#[derive(Debug)]
struct UnchangedRow {
    id: AggregateId,
    part: Part,
    /// The aggregate's version without the transaction's own events.
    version: Version,
    access: Access,
}

/// The way in which a transaction has come to depend on a row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Access {
    /// It wrote the row, so its earlier reads of the row must also be current.
    Written,
    /// It locked the row, or required a version.
    Held,
}

impl UnchangedRows {
    /// Returns the rows that a statement has written or locked, as they are in `base`.
    pub(super) fn of(
        rows: &[(AggregateId, Part)],
        access: Access,
        base: &Snapshot,
    ) -> Result<Self> {
        let row = |&(id, part): &(AggregateId, Part)| {
            Ok(UnchangedRow { id, part, version: base.version(&id)?, access })
        };
        rows.iter().map(row).collect::<Result<_>>().map(Self)
    }

    /// Adds the rows that decided commands have written without an event for them, and the versions of their checks.
    pub(super) fn add_written(
        &mut self,
        requests: &[Request<Schedule>],
        decided: &Decided,
        base: &Snapshot,
    ) -> Result<()> {
        for check in
            requests.iter().filter(|it| it.command.is_none() && it.expected_version.is_some())
        {
            let (id, version) = (check.id, base.version(&check.id)?);
            self.0.push(UnchangedRow { id, part: Part::Whole, version, access: Access::Held });
        }

        let commands = requests.iter().filter_map(|it| Some((it, it.command.as_ref()?)));
        for ((request, command), emitted) in commands.zip(&decided.emitted) {
            // Setting an airplane's `rotation_id` writes its own row, but emits only the events of assignments.
            if *emitted > 0 && !matches!(command, Command::ChangeAirplane { rotation: Some(_), .. })
            {
                continue;
            }

            let Some(row) = written_row(command) else { continue };
            let id = request.id;
            let version = base.version(&id)?;
            self.0.push(UnchangedRow { id, part: row, version, access: Access::Written });
            if request.expected_version.is_some() {
                self.0.push(UnchangedRow { id, part: Part::Whole, version, access: Access::Held });
            }
        }
        Ok(())
    }

    pub(super) fn append(&mut self, mut other: Self) {
        self.0.append(&mut other.0);
    }

    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn truncate(&mut self, length: usize) {
        self.0.truncate(length);
    }

    /// Returns the approximate memory use. A growing vector has up to twice the capacity that it needs.
    pub(super) fn bytes(&self) -> usize {
        2 * size_of_val(self.0.as_slice())
    }

    /// Returns each row with its aggregate and version.
    pub(crate) fn rows(&self) -> impl Iterator<Item = (AggregateId, Version, Part)> {
        self.0.iter().map(|row| (row.id, row.version, row.part))
    }

    /// Adds the written rows at some `indexes` to `keys`.
    pub(super) fn add_written_to(&self, keys: &mut RowKeys, indexes: Range<usize>) {
        for row in self.0[indexes].iter().filter(|row| row.access == Access::Written) {
            keys.insert(row.id, row.part);
        }
    }

    /// Finds a row that another transaction has changed.
    pub(crate) fn conflict(&self, newest: &Snapshot) -> Result<Option<Conflict>> {
        let mut by_aggregate: BTreeMap<AggregateId, Vec<&UnchangedRow>> = BTreeMap::new();
        for row in &self.0 {
            by_aggregate.entry(row.id).or_default().push(row);
        }

        for (id, mut rows) in by_aggregate {
            let current = newest.version(&id)?;
            rows.retain(|row| row.version != current);
            let Some(oldest) = rows.iter().map(|row| row.version).min() else { continue };

            let since = newest.since(&id, oldest, rows.iter().filter_map(|row| row.leg()))?;
            let changed = rows.into_iter().find(|row| match row.part {
                Part::Leg(part) => since.has_changed(part, row.version),
                Part::Itself => since.has_itself_changed(row.version),
                _ => true,
            });
            if let Some(row) = changed {
                return Ok(Some(row.leg().map_or(Conflict::Aggregate(id), Conflict::Leg)));
            }
        }
        Ok(None)
    }
}

impl UnchangedRow {
    fn leg(&self) -> Option<LegId> {
        match (self.id, self.part) {
            (AggregateId::Rotation(_) | AggregateId::Flight(_), Part::Leg(leg)) => Some(leg),
            _ => None,
        }
    }
}

/// Returns the existing row that a command writes, if it can do so without an event.
fn written_row(command: &Command) -> Option<Part> {
    match command {
        Command::RescheduleLeg { leg, .. } | Command::RescheduleOpenLeg { leg, .. } => {
            Some(Part::Leg(leg.id))
        }
        Command::AddRotation(rotation) | Command::UnassignRotation(Some(rotation)) => {
            Some(Part::Leg(LegId(rotation.0)))
        }
        Command::FileFlight { .. } => None,
        _ => match command.child_key() {
            Some(key) => Some(Part::Leg(child_part(key))),
            None => Schedule::changed_part(command).map(|_| Part::Itself),
        },
    }
}
