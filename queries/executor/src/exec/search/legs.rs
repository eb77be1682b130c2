//! Turns the matches of a search into rows of `legs`. It looks up the `version` column, which is not packed, and
//! records the rows in the transaction's read set.

use std::sync::Arc;

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, LegId};
use rotabase_projection::Snapshot;
use rotabase_projection::column::{Column, ColumnKind, Values, index};
use rotabase_projection::packed::{Segment, View};
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError};
use rustc_hash::FxHashMap;
use uuid::Uuid;

use crate::exec::environment::Env;
use crate::exec::reads::{READ_ROWS_MAX, Reads};
use crate::exec::row_reads::{Part, RowRead};
use crate::exec::tracked::Tracked;
use crate::exec::tracked::{flight, rotation};
use crate::relation::Relation;
use crate::tables::changed_columns::ColumnSet;

/// The positions of `rotation_id`; of `carrier`, `flight_number` and `suffix`; and of `version`.
const ROTATION: usize = 1;
const FLIGHT: [usize; 3] = [2, 3, 4];
pub(crate) const VERSION: usize = 16;

/// The maximum number of aggregates whose versions a reader caches.
const OWNERS_MAX: usize = 1 << 15;

/// The maximum number of aggregates for which a reader allocates memory in advance.
const OWNERS_RESERVED_MAX: usize = 1 << 9;

/// A segment's position, and the code of a rotation or the codes of a flight in that segment.
type OwnerKey = (usize, [u32; 4]);

/// The aggregate that holds a leg.
#[derive(Clone, Copy, Debug)]
struct Owner {
    id: AggregateId,
    /// The value of the `version` column, which counts the transaction's own events.
    version: Version,
    /// The version at which reads are recorded, without the transaction's own events.
    read_version: Version,
    /// Whether the whole aggregate is recorded as read.
    is_read: bool,
}

/// Reads the rows of one view.
#[derive(Debug)]
pub(crate) struct LegReader {
    view: Arc<View>,
    snapshot: Snapshot,
    /// The read set, if the transaction tracks individual rows.
    reads: Option<Arc<Reads>>,
    /// The snapshot without the transaction's own events, if it has any and rows are recorded.
    committed: Option<Snapshot>,
    columns_read: ColumnSet,
    owners: FxHashMap<OwnerKey, Owner>,
    /// The number of rows recorded as read since the last [`LegReader::restart`].
    noted: usize,
    /// For each code of `rotation_id` in the oldest segment, whether the whole rotation is recorded as read.
    read_rotations: Vec<bool>,
}

impl LegReader {
    /// Creates a reader for the view that `relation` has returned. Without `columns_read`, it records no rows.
    pub(crate) fn new(
        relation: &dyn Relation,
        columns_read: Option<ColumnSet>,
        view: Arc<View>,
        env: &Env<'_>,
    ) -> Result<Self> {
        let context = &env.statement.context;
        let snapshot = match relation.instant() {
            Some(instant) => context.past.find(instant)?,
            None => &context.snapshot,
        };
        let is_tracked = context.tracked_snapshot(relation.instant()).is_some();
        let reads = context.reads.clone().filter(|_| is_tracked && columns_read.is_some());
        let committed = reads.as_ref().map(|_| snapshot.committed()).filter(|it| !it.is(snapshot));
        let (snapshot, owners) = (snapshot.clone(), FxHashMap::default());
        Ok(Self {
            view,
            snapshot,
            reads,
            committed,
            columns_read: columns_read.unwrap_or_default(),
            owners,
            noted: 0,
            read_rotations: Vec::new(),
        })
    }

    pub(crate) fn view(&self) -> &Arc<View> {
        &self.view
    }

    /// Returns whether the transaction tracks the rows that are read.
    pub(crate) fn is_tracking(&self) -> bool {
        self.reads.is_some()
    }

    /// Starts another execution of the scan, which may return the same rows again.
    pub(crate) fn restart(&mut self) {
        self.noted = 0;
    }

    fn owner(&mut self, row: u32) -> Result<&mut Owner> {
        let (position, segment, row) = self.view.locate(row);
        let rotations = segment.column(ROTATION);
        let code = rotations.code(row);
        let [carrier, number, suffix] = if code == rotations.null_code() {
            FLIGHT.map(|column| segment.column(column).code(row))
        } else {
            [0; 3]
        };
        if self.owners.len() >= OWNERS_MAX {
            self.owners.clear();
        }
        Ok(match self.owners.entry((position, [code, carrier, number, suffix])) {
            std::collections::hash_map::Entry::Occupied(known) => known.into_mut(),
            std::collections::hash_map::Entry::Vacant(free) => {
                let id = aggregate(segment, row)?;
                let version = self.snapshot.version(&id)?;
                let read_version = match &self.committed {
                    Some(committed) => committed.version(&id)?,
                    None => version,
                };
                free.insert(Owner { id, version, read_version, is_read: false })
            }
        })
    }

    /// Returns one column of a row.
    pub(crate) fn datum(&mut self, row: u32, column: usize) -> Result<Datum> {
        if column == VERSION {
            return Ok(Datum::Int8(self.owner(row)?.version.to_i64()));
        }
        let (_, segment, row) = self.view.locate(row);
        Ok(segment.column(column).datum(row))
    }

    /// Appends the `columns` of each row to `out`.
    pub(crate) fn append(
        &mut self,
        rows: &[u32],
        columns: &[usize],
        out: &mut Vec<Datum>,
    ) -> Result<()> {
        let (start, width) = (out.len(), columns.len());
        out.reserve(rows.len() * width);
        for row in rows {
            let (_, segment, row) = self.view.locate(*row);
            out.extend(columns.iter().map(|column| match *column {
                VERSION => Datum::Null,
                column => segment.column(column).datum(row),
            }));
        }
        for (position, _) in columns.iter().enumerate().filter(|(_, it)| **it == VERSION) {
            for (number, row) in rows.iter().enumerate() {
                out[start + number * width + position] = self.datum(*row, VERSION)?;
            }
        }
        Ok(())
    }

    /// Returns the `version` column of the rows.
    pub(crate) fn versions(&mut self, rows: &[u32]) -> Result<Column> {
        let versions = rows.iter().map(|row| Ok(self.owner(*row)?.version.to_i64()));
        let values = Values::Int8(versions.collect::<Result<_>>()?);
        Ok(Column { kind: ColumnKind::Int8, values, nulls: None })
    }

    /// Records rows as read, if the transaction tracks rows.
    pub(crate) fn note(&mut self, rows: &[u32]) -> Result<()> {
        let Some(reads) = self.reads.clone() else { return Ok(()) };
        let before = self.noted;
        self.noted += rows.len();
        if self.noted <= READ_ROWS_MAX {
            // Reading the ids in a loop of their own lets their cache misses overlap.
            let key = |row: &u32| {
                let (_, segment, row) = self.view.locate(*row);
                segment.keys()[index(row)]
            };
            let keys: Vec<u128> = rows.iter().map(key).collect();
            if self.owners.is_empty() {
                self.owners.reserve(rows.len().min(OWNERS_RESERVED_MAX));
            }
            let mut legs = Vec::with_capacity(rows.len());
            for (row, key) in rows.iter().zip(keys) {
                let Owner { id, read_version, .. } = *self.owner(*row)?;
                let read = RowRead { version: read_version, columns: self.columns_read };
                legs.push((id, read, LegId(Uuid::from_u128(key))));
            }
            reads.note_legs(legs);
            return Ok(());
        }
        if before <= READ_ROWS_MAX {
            reads.note_too_many_rows();
        }
        self.note_aggregates(rows, &reads)
    }

    /// Records the whole aggregates of rows as read.
    fn note_aggregates(&mut self, rows: &[u32], reads: &Reads) -> Result<()> {
        let view = Arc::clone(&self.view);
        let rotations = view.locate(0).1.column(ROTATION);
        self.read_rotations.resize(index(rotations.null_code()), false);
        let mut unread = Vec::new();
        for row in rows {
            if let (0, _, row) = view.locate(*row)
                && let Some(is_read) = self.read_rotations.get_mut(index(rotations.code(row)))
                && std::mem::replace(is_read, true)
            {
                continue;
            }
            let owner = self.owner(*row)?;
            if !std::mem::replace(&mut owner.is_read, true) {
                unread.push((owner.id, owner.read_version, Part::Whole));
            }
        }
        reads.note_selected(Tracked::Legs, unread, ColumnSet::ALL);
        Ok(())
    }
}

/// Returns the aggregate that holds a leg.
fn aggregate(segment: &Segment, row: u32) -> Result<AggregateId> {
    let datum = |column: usize| segment.column(column).datum(row);
    let of_flight = || {
        let [carrier, number, suffix] = FLIGHT.map(datum);
        flight(&carrier, &number, &suffix)
    };
    rotation(&datum(ROTATION))
        .or_else(of_flight)
        .ok_or_else(|| SqlError::internal("a leg belongs to neither a rotation nor a flight"))
}
