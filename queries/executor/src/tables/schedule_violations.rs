//! The `schedule_violations` relation, which combines all kinds of violations and gives each a readable description.

use std::cmp::Ordering;
use std::sync::Arc;

use rotabase_engine::schedule::{LegId, RotationId};
use rotabase_projection::count::Estimates;
use rotabase_projection::encoded::RotationLegKey;
use rotabase_projection::key::{Key, table};
use rotabase_projection::rows::{self, Direction, Range, ReadRows};
use rotabase_projection::snapshot::{CachedRows, Snapshot};
use rotabase_projection::statistics::{ColumnStatistics, TableStatistics};
use rotabase_projection::violations::{
    Kind, Violation, ViolationLookup, ViolationRenderer, ViolationScan, Violations,
};
use rotabase_values::Datum;
use rotabase_values::PgType::{Text, Uuid};
use rotabase_values::error::{Result, SqlError};
use rustc_hash::FxHashSet;

use super::stored::range::{KeyPart, range};
use crate::exec::{BATCH_ROWS, ExecContext};
use crate::relation::{
    AccessPath, Bound, ClosedScan, Column, Index, Relation, RelationSchema, RowScan,
};

/// The positions of the indexes. Among equally good ones, the optimiser chooses the first.
const ROTATION_INDEX: usize = 0;
const LEG_INDEX: usize = 1;
const KIND_INDEX: usize = 2;

const KIND_COLUMN: usize = 0;

/// The number of violations that a scan reads in the time of one lookup of a leg.
const ROWS_PER_LOOKUP: u64 = 32;

/// The number of violations that a scan reads in the time of its seeks, of which it needs one for each kind.
const ROWS_PER_START: u64 = 64;

/// The count of a kind below which its changes are no reason to plan a statement again.
const REPLANNED_ROWS_MIN: u64 = 64;

/// The relation `schedule_violations`.
#[derive(Debug)]
pub(super) struct ScheduleViolationsRelation {
    schema: Arc<RelationSchema>,
    estimates: Arc<Estimates>,
}

fn schema() -> Arc<RelationSchema> {
    let [kind, rotation, leg, other_leg, detail, registration] = Violation::COLUMNS;
    let columns = vec![
        Column::required(kind, Text),
        Column::nullable(rotation, Uuid),
        Column::required(leg, Uuid),
        Column::nullable(other_leg, Uuid),
        Column::required(detail, Text),
        Column::nullable(registration, Text),
    ];
    Arc::new(RelationSchema {
        indexes: vec![
            Index::plain(16461, "schedule_violations_rotation_id_idx", &[1]),
            Index { ordered: false, ..Index::plain(16463, "schedule_violations_leg_id_idx", &[2]) },
            Index::plain(16462, "schedule_violations_kind_idx", &[0]),
        ],
        comment: "All violations of the schedule.",
        read_as: Some("legs"),
        ..RelationSchema::view(16460, "schedule_violations", columns)
    })
}

impl ScheduleViolationsRelation {
    pub(super) fn of(estimates: &Arc<Estimates>) -> Self {
        Self { schema: schema(), estimates: Arc::clone(estimates) }
    }
}

impl Relation for ScheduleViolationsRelation {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let reader = Reader {
            snapshot: context.snapshot.clone(),
            lookup: ViolationLookup::default(),
            renderer: ViolationRenderer::new(columns),
        };
        Box::new(reader).open(access)
    }

    fn count(&self, context: &ExecContext) -> Result<Option<u64>> {
        count_all(&context.snapshot).map(Some)
    }

    fn estimate(&self) -> u64 {
        Kind::all().map(|kind| self.estimates.get(kind.count)).sum()
    }

    fn statistics(&self) -> Option<&dyn TableStatistics> {
        Some(self)
    }

    fn has_past(&self) -> bool {
        true
    }
}

impl TableStatistics for ScheduleViolationsRelation {
    fn column(&self, column: usize) -> Option<Arc<ColumnStatistics>> {
        if column != KIND_COLUMN {
            return None;
        }
        let counts = Kind::all().map(|it| (Datum::text(it.name), self.estimates.get(it.count)));
        ColumnStatistics::of_counts(&counts.collect::<Vec<_>>()).map(Arc::new)
    }

    /// Changes whenever the count of a kind crosses a power of two.
    fn version(&self) -> u64 {
        let counts = Kind::all().map(|it| self.estimates.get(it.count).max(REPLANNED_ROWS_MIN));
        counts.fold(0, |version: u64, rows| version.rotate_left(6) ^ u64::from(rows.ilog2()))
    }
}

fn count_all(snapshot: &Snapshot) -> Result<u64> {
    Kind::all().map(|kind| Ok(snapshot.count(kind.count)?)).sum()
}

/// The state that all ranges of a scan share.
struct Reader {
    snapshot: Snapshot,
    lookup: ViolationLookup,
    renderer: ViolationRenderer,
}

impl ClosedScan for Reader {
    fn open(mut self: Box<Self>, access: &AccessPath) -> Result<Box<dyn RowScan>> {
        let AccessPath::Index { index, prefix, lower, upper, backward } = access else {
            return Ok(Box::new(FullScan { reader: self, left: ViolationScan::all() }));
        };
        if *index == KIND_INDEX {
            let mut kinds = Kind::all().map(|kind| (kind.name, kind.table)).collect::<Vec<_>>();
            kinds.retain(|(kind, _)| is_within(kind, prefix, lower, upper));
            kinds.sort_unstable();
            if *backward {
                kinds.reverse();
            }
            let left = ViolationScan::of_tables(kinds.into_iter().map(|(_, table)| table));
            return Ok(Box::new(FullScan { reader: self, left }));
        }

        let rows = CachedRows(&self.snapshot);
        let (found, left): (Violations, _) = match (*index, prefix.as_slice()) {
            (LEG_INDEX, [Datum::Uuid(id)]) => (self.lookup.of_leg(&rows, LegId(*id))?, None),
            (ROTATION_INDEX, [Datum::Uuid(id)]) => {
                (self.lookup.of_rotation(&rows, RotationId(*id))?, None)
            }
            (ROTATION_INDEX, _) => {
                let legs = Key::table(table::ROTATION_LEGS);
                (Box::new(std::iter::empty()), range(legs, &[KeyPart::Uuid], prefix, lower, upper)?)
            }
            _ => return Err(SqlError::internal("a lookup of a leg's violations has no leg id")),
        };
        let direction = if *backward { Direction::Backward } else { Direction::Forward };
        Ok(Box::new(LookupScan { reader: self, found, left, direction, listed: None }))
    }
}

/// Returns whether `kind` lies in the range of an access to the index on `kind`.
fn is_within(kind: &str, prefix: &[Datum], lower: &Bound, upper: &Bound) -> bool {
    // A comparison with null matches no kind.
    let is = |value: &Datum, wanted: fn(Ordering) -> bool| match value {
        Datum::Text(text) => wanted(kind.cmp(text)),
        _ => false,
    };
    prefix.first().is_none_or(|value| is(value, Ordering::is_eq))
        && match lower {
            Bound::Unbounded => true,
            Bound::Included(value) => is(value, Ordering::is_ge),
            Bound::Excluded(value) => is(value, Ordering::is_gt),
        }
        && match upper {
            Bound::Unbounded => true,
            Bound::Included(value) => is(value, Ordering::is_le),
            Bound::Excluded(value) => is(value, Ordering::is_lt),
        }
}

/// A scan of all violations of the selected kinds, one kind at a time.
struct FullScan {
    reader: Box<Reader>,
    left: ViolationScan,
}

impl RowScan for FullScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        let rows = CachedRows(&self.reader.snapshot);
        let violations = self.left.read(&rows, rows_max.max(1))?;
        self.reader.renderer.write_scanned(&rows, &violations, out)?;
        Ok(violations.len() == rows_max.max(1))
    }

    fn close(self: Box<Self>) -> Option<Box<dyn ClosedScan>> {
        Some(self.reader)
    }
}

/// A scan of the violations of a leg, a list of legs, a rotation or a range of rotations.
struct LookupScan {
    reader: Box<Reader>,
    // The unread violations of the leg or of the current rotation.
    found: Violations,
    // The remaining range of the index of legs by rotation, or `None` if no rotation follows.
    left: Option<Range>,
    direction: Direction,
    listed: Option<ListedLegs>,
}

/// Legs whose violations are picked from a scan of all. A lookup of a leg returns exactly the rows of that scan with its
/// id, so only the order differs.
struct ListedLegs {
    ids: FxHashSet<LegId>,
    left: ViolationScan,
}

impl RowScan for LookupScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        let Reader { snapshot, lookup, renderer } = &mut *self.reader;
        let rows = CachedRows(snapshot);
        let mut written = 0;
        while written < rows_max.max(1) {
            if let Some(violation) = self.found.next() {
                renderer.write(&rows, &violation, out)?;
                written += 1;
                continue;
            }

            if let Some(mut listed) = self.listed.take() {
                let mut batch = listed.left.read(&rows, BATCH_ROWS)?;
                let has_more = batch.len() == BATCH_ROWS;
                batch.retain(|violation| listed.ids.contains(&violation.leg()));
                self.found = Box::new(batch.into_iter());
                self.listed = has_more.then_some(listed);
                // The caller checks for cancellation between batches.
                return Ok(true);
            }

            let Some(mut range) = self.left.take() else { return Ok(false) };
            let rotation =
                rows.first(&range, self.direction, |key, _| RotationLegKey(key).rotation())?;
            let Some(rotation) = rotation else { return Ok(false) };
            self.found = lookup.of_rotation(&rows, rotation)?;

            let legs = Key::legs_of(rotation);
            match self.direction {
                Direction::Forward => {
                    let Some(next) = legs.successor() else { continue };
                    range.from = next;
                }
                Direction::Backward => range.to = Some(legs),
            }
            self.left = (!range.is_empty()).then_some(range);
        }
        Ok(true)
    }

    fn take_keys(&mut self, keys: &[AccessPath]) -> Result<bool> {
        let lookups = u64::try_from(keys.len()).expect("usize fits in u64");
        if keys.first().and_then(leg_of).is_none()
            || lookups * ROWS_PER_LOOKUP < ROWS_PER_START + count_all(&self.reader.snapshot)?
        {
            return Ok(false);
        }

        let ids: Option<_> = keys.iter().map(leg_of).collect();
        self.listed = ids.map(|ids| ListedLegs { ids, left: ViolationScan::all() });
        Ok(self.listed.is_some())
    }

    fn close(self: Box<Self>) -> Option<Box<dyn ClosedScan>> {
        Some(self.reader)
    }
}

/// Returns the leg that an access looks up, if it uses the index on `leg_id`.
fn leg_of(access: &AccessPath) -> Option<LegId> {
    let AccessPath::Index { index: LEG_INDEX, prefix, .. } = access else { return None };
    let [Datum::Uuid(id)] = prefix.as_slice() else { return None };
    Some(LegId(*id))
}

/// Returns the violations of one rotation. Several rotations should share a [`ViolationLookup`].
pub fn violations_of(snapshot: &Snapshot, rotation: RotationId) -> rows::Result<Violations> {
    ViolationLookup::default().of_rotation(snapshot, rotation)
}
