//! The generic implementation of relations that are stored in the projections.
//!
//! A [`Table`] describes the keys and columns of one relation. [`TableRelation`] provides scans, key lookups and
//! columnar access for it, and decodes only the requested columns.

mod cached_rows;
mod columns;
#[cfg(test)]
mod columns_tests;
mod packed;
mod parts;
pub(super) mod range;

use std::fmt::Debug;
use std::ops::ControlFlow;
use std::sync::Arc;

use rayon::ThreadPool;
use rotabase_engine::db::StoreError;
use rotabase_engine::schedule::{AggregateId, Registration, RotationId, UtcTime};
use rustc_hash::FxHashMap;

use crate::column::{ColumnKind, ColumnSource};
use crate::error::{Result, SqlError};
use crate::exec::{BATCH_ROWS, ExecContext};
use crate::readers::{PARALLEL_ROWS_MIN, readers};
use crate::relation::{AccessPath, Bound, Relation, RelationSchema, RowScan};
use crate::statistics::TableStatistics;
use crate::statistics::samples::{Decode, SampledTable, Samples};
use crate::types::{Datum, Interval};

use crate::projection::assignment::{assignments_of, at_instant};
use crate::projection::count::{Count, Estimates};
use crate::projection::key::Key;
use crate::projection::packed::View;
use crate::projection::row::corrupted;
use crate::projection::rows::{self, Direction, Range, ReadRows};
use crate::projection::snapshot::Snapshot;
use crate::projection::violation::days_and_rest;
use cached_rows::{CachedRows, DecodedScan};
use columns::TableColumns;
use parts::Parts;
use range::{KeyPart, key, range};

/// The minimum estimated row count for using the column cache. Smaller tables gain nothing from it.
const COLUMNS_ROWS_MIN: u64 = 2048;

/// The maximum number of aggregate versions that a scan caches. The cache helps because rows of one aggregate are often
/// adjacent or recur.
const VERSIONS_REMEMBERED_MAX: usize = 4096;

/// The storage layout of an index.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    /// The key prefix byte of its storage table.
    pub(super) table: u8,
    /// The encoding of the index columns in its keys.
    pub(super) parts: &'static [KeyPart],
    /// Resolves an index entry to row keys. `None` if the entries are the rows themselves.
    pub(super) rows: Option<RowsOf>,
}

impl Layout {
    /// Returns whether the first `columns` columns of the index form the complete key of one row.
    fn is_key(&self, columns: usize, unique: bool) -> bool {
        // The keys of a non-unique index have further parts after its columns.
        unique && self.rows.is_none() && columns == self.parts.len()
    }
}

/// Appends the keys of the rows that an index entry points to, in index order.
pub(super) type RowsOf = fn(&mut Versions, &[u8], &[u8], &mut Vec<Key>) -> rows::Result<()>;

/// Describes the schema and storage layout of one stored relation.
pub(super) trait Table: Debug + Send + Sync + 'static {
    /// Returns the relation's SQL schema.
    fn schema() -> Arc<RelationSchema>;

    /// Returns the layout of each index, in schema order. The first one holds the rows.
    fn indexes() -> &'static [Layout];

    /// The counter that maintains the relation's row count.
    const COUNT: Count;

    /// The representation of each column in the column cache, or empty if the table is not cached. The keys of a cached
    /// table must be a prefix byte and a 128-bit id.
    const COLUMNS: &'static [ColumnKind] = &[];

    /// The column with the version of the row's aggregate, which is looked up instead of cached.
    const VERSION: Option<usize> = None;

    /// See [`Relation::is_unique`].
    const UNIQUE: Option<&'static [usize]> = None;

    /// The columns that identify a row's aggregate.
    const AGGREGATE: &'static [usize] = &[];

    /// Returns the aggregate for the values of the [`Table::AGGREGATE`] columns.
    fn aggregate(_values: &[Datum]) -> rows::Result<AggregateId> {
        Err(corrupted("rows of this relation belong to no aggregate"))
    }

    /// Decodes one column of a stored row.
    fn value(
        column: usize,
        key: &[u8],
        value: &[u8],
        versions: &mut Versions,
    ) -> rows::Result<Datum>;
}

/// The relation for the stored table `T`.
#[derive(Debug)]
pub(super) struct TableRelation<T> {
    schema: Arc<RelationSchema>,
    estimates: Arc<Estimates>,
    statistics: Option<SampledTable>,
    table: std::marker::PhantomData<T>,
}

impl<T: Table> TableRelation<T> {
    pub(super) fn of(estimates: &Arc<Estimates>) -> Self {
        let relation = Self {
            schema: T::schema(),
            estimates: Arc::clone(estimates),
            statistics: None,
            table: std::marker::PhantomData,
        };
        assert!(relation.schema.indexes.len() == T::indexes().len(), "each index has its layout");
        relation
    }

    /// Gives the relation statistics.
    pub(super) fn sampled(self, samples: &Arc<Samples>) -> Self {
        let decode: Decode = |snapshot, column, rows| {
            let mut versions = Versions::new(snapshot);
            rows.iter().map(|(key, value)| T::value(column, key, value, &mut versions)).collect()
        };
        let (samples, prefix) = (Arc::clone(samples), T::indexes()[0].table);
        Self { statistics: Some(SampledTable { samples, count: T::COUNT, prefix, decode }), ..self }
    }
}

/// A simplified [`Relation`] that needs only the statement's snapshot and start time. Every implementor gets `Relation`
/// through a blanket implementation.
pub(crate) trait Projected: Debug + Send + Sync {
    /// See [`Relation::schema`].
    fn schema(&self) -> &Arc<RelationSchema>;

    /// See [`Relation::scan`].
    fn scan(
        &self,
        snapshot: &Snapshot,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>>;

    /// Like [`Projected::scan`], with the statement's start time for columns that depend on the current time.
    fn scan_at(
        &self,
        snapshot: &Snapshot,
        _: UtcTime,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        self.scan(snapshot, access, columns)
    }

    /// See [`Relation::is_key`].
    fn is_key(&self, _index: usize, _columns: usize) -> bool {
        false
    }

    /// See [`Relation::find`].
    fn find(
        &self,
        _: &Snapshot,
        _: UtcTime,
        _index: usize,
        _key: &[Datum],
        _columns: &[usize],
        _out: &mut Vec<Datum>,
    ) -> Result<bool> {
        Err(SqlError::internal("rows of this relation have no key"))
    }

    /// See [`Relation::columns`].
    fn columns(&self, _: &Snapshot, _columns: &[usize]) -> Option<Arc<dyn ColumnSource>> {
        None
    }

    /// See [`Relation::packed`].
    fn packed(&self, _: &ExecContext, _effort: usize) -> Result<Option<Arc<View>>> {
        Ok(None)
    }

    /// See [`Relation::note_unpacked_read`].
    fn note_unpacked_read(&self, _: &ExecContext, _rows: usize) {}

    /// See [`Relation::finds_more`].
    fn finds_more(&self, _: &Snapshot, _access: &AccessPath, _entries: u64) -> Result<bool> {
        Ok(false)
    }

    /// See [`Relation::keeps_columns`].
    fn keeps_columns(&self, _columns: &[usize]) -> bool {
        false
    }

    /// See [`Relation::count`].
    fn count(&self, snapshot: &Snapshot) -> rows::Result<u64>;

    /// See [`Relation::estimate`].
    fn estimate(&self) -> u64;

    /// See [`Relation::statistics`].
    fn statistics(&self) -> Option<&dyn TableStatistics> {
        None
    }

    /// See [`Relation::is_unique`].
    fn is_unique(&self, _columns: &[usize]) -> bool {
        false
    }
}

impl<P: Projected> Relation for P {
    fn schema(&self) -> &Arc<RelationSchema> {
        Projected::schema(self)
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        Projected::scan_at(self, &context.snapshot, began(context), access, columns)
    }

    fn is_key(&self, index: usize, columns: usize) -> bool {
        Projected::is_key(self, index, columns)
    }

    fn find(
        &self,
        context: &ExecContext,
        index: usize,
        key: &[Datum],
        columns: &[usize],
        out: &mut Vec<Datum>,
    ) -> Result<bool> {
        Projected::find(self, &context.snapshot, began(context), index, key, columns, out)
    }

    fn columns(
        &self,
        context: &ExecContext,
        columns: &[usize],
    ) -> Result<Option<Arc<dyn ColumnSource>>> {
        Ok(Projected::columns(self, &context.snapshot, columns))
    }

    fn packed(&self, context: &ExecContext, effort: usize) -> Result<Option<Arc<View>>> {
        Projected::packed(self, context, effort)
    }

    fn note_unpacked_read(&self, context: &ExecContext, rows: usize) {
        Projected::note_unpacked_read(self, context, rows);
    }

    fn finds_more(&self, context: &ExecContext, access: &AccessPath, entries: u64) -> Result<bool> {
        Projected::finds_more(self, &context.snapshot, access, entries)
    }

    fn keeps_columns(&self, columns: &[usize]) -> bool {
        Projected::keeps_columns(self, columns)
    }

    fn count(&self, context: &ExecContext) -> Result<Option<u64>> {
        Ok(Some(Projected::count(self, &context.snapshot)?))
    }

    fn estimate(&self) -> u64 {
        Projected::estimate(self)
    }

    fn statistics(&self) -> Option<&dyn TableStatistics> {
        Projected::statistics(self)
    }

    fn is_unique(&self, columns: &[usize]) -> bool {
        Projected::is_unique(self, columns)
    }

    fn has_past(&self) -> bool {
        true
    }
}

/// Returns the statement's start time.
fn began(context: &ExecContext) -> UtcTime {
    UtcTime(context.eval.statement_time)
}

impl<T: Table> Projected for TableRelation<T> {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        snapshot: &Snapshot,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let newest = UtcTime(snapshot.newest().microseconds());
        self.scan_at(snapshot, newest, access, columns)
    }

    fn scan_at(
        &self,
        snapshot: &Snapshot,
        instant: UtcTime,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        if is_whole_table(access)
            && let Some(scan) = DecodedScan::open::<T>(snapshot, columns)?
        {
            return Ok(Box::new(scan));
        }
        let (layout, rest, direction) = match access {
            AccessPath::Full => {
                let layout = &T::indexes()[0];
                let all = Range::prefix(Key::table(layout.table));
                let large = self.estimates.get(T::COUNT) >= PARALLEL_ROWS_MIN;
                let rest = match large.then(readers).flatten() {
                    Some(readers) => Rest::Whole(readers, all),
                    None => Rest::Range(all),
                };
                (layout, rest, Direction::Forward)
            }
            AccessPath::Index { index, prefix, lower, upper, backward } => {
                let layout = &T::indexes()[*index];
                let unique = self.schema.indexes[*index].unique;
                let direction = if *backward { Direction::Backward } else { Direction::Forward };
                let range = range(Key::table(layout.table), layout.parts, prefix, lower, upper)?;
                let rest = match range {
                    None => Rest::Nothing,
                    Some(range) if layout.is_key(prefix.len(), unique) => Rest::Row(range.from),
                    Some(range) => Rest::Range(range),
                };
                (layout, rest, direction)
            }
        };
        Ok(Box::new(TableScan::<T> {
            snapshot: snapshot.clone(),
            rows_of: layout.rows,
            rest,
            direction,
            rows: self.estimates.get(T::COUNT),
            columns: columns.to_vec(),
            versions: Versions::at(snapshot.clone(), instant),
            keys: Vec::new(),
            table: std::marker::PhantomData,
        }))
    }

    fn is_key(&self, index: usize, columns: usize) -> bool {
        T::indexes()[index].is_key(columns, self.schema.indexes[index].unique)
    }

    fn find(
        &self,
        snapshot: &Snapshot,
        instant: UtcTime,
        index: usize,
        values: &[Datum],
        columns: &[usize],
        out: &mut Vec<Datum>,
    ) -> Result<bool> {
        let layout = &T::indexes()[index];
        let Some(key) = key(Key::table(layout.table), layout.parts, values)? else {
            return Ok(false);
        };
        let mut versions = Versions::at(snapshot.clone(), instant);
        Ok(read_row::<T>(snapshot, &key, columns, &mut versions, out)?)
    }

    fn columns(&self, snapshot: &Snapshot, columns: &[usize]) -> Option<Arc<dyn ColumnSource>> {
        if !Projected::keeps_columns(self, columns) {
            return None;
        }
        let source = TableColumns::<T>::of(snapshot, columns, self.estimates.get(T::COUNT))?;
        Some(Arc::new(source))
    }

    fn packed(&self, context: &ExecContext, effort: usize) -> Result<Option<Arc<View>>> {
        if T::COLUMNS.is_empty() {
            return Ok(None);
        }
        let rows = self.estimates.get(T::COUNT);
        packed::view::<T>(&context.snapshot, rows, effort, &context.eval.cancel)
    }

    fn note_unpacked_read(&self, context: &ExecContext, read: usize) {
        if !T::COLUMNS.is_empty() {
            let rows = self.estimates.get(T::COUNT);
            packed::note_miss::<T>(&context.snapshot, rows, read, &context.eval.cancel);
        }
    }

    fn finds_more(&self, snapshot: &Snapshot, access: &AccessPath, entries: u64) -> Result<bool> {
        let AccessPath::Index { index, prefix, lower, upper, .. } = access else {
            return Ok(snapshot.count(T::COUNT)? > entries);
        };
        let layout = &T::indexes()[*index];
        let range = range(Key::table(layout.table), layout.parts, prefix, lower, upper)?;
        let Some(range) = range else { return Ok(false) };
        let mut left = entries;
        let mut more = false;
        snapshot.visit(&range, Direction::Forward, &mut |_, _| {
            more = left == 0;
            left = left.saturating_sub(1);
            Ok(if more { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        Ok(more)
    }

    fn keeps_columns(&self, columns: &[usize]) -> bool {
        !T::COLUMNS.is_empty()
            && self.estimates.get(T::COUNT) >= COLUMNS_ROWS_MIN
            && columns.iter().all(|column| *column < T::COLUMNS.len())
    }

    fn count(&self, snapshot: &Snapshot) -> rows::Result<u64> {
        snapshot.count(T::COUNT)
    }

    fn estimate(&self) -> u64 {
        self.estimates.get(T::COUNT)
    }

    fn statistics(&self) -> Option<&dyn TableStatistics> {
        Some(self.statistics.as_ref()?)
    }

    fn is_unique(&self, columns: &[usize]) -> bool {
        T::UNIQUE == Some(columns)
    }
}

/// Returns whether an access reads all rows, in ascending order of the primary key or in any order.
fn is_whole_table(access: &AccessPath) -> bool {
    match access {
        AccessPath::Full => true,
        AccessPath::Index { index, prefix, lower, upper, backward } => {
            let is_open = matches!((lower, upper), (Bound::Open, Bound::Open));
            *index == 0 && prefix.is_empty() && is_open && !backward
        }
    }
}

/// The unread part of a table scan.
enum Rest {
    Nothing,
    /// A single row, read with a point lookup instead of an iterator.
    Row(Key),
    Range(Range),
    /// A large table that may be read in any order. The scan switches to parallel reads once the caller requests a full
    /// batch. From then on, each call returns a whole part, regardless of the requested row count.
    Whole(&'static ThreadPool, Range),
    Parts(Parts),
}

/// A scan of a stored table. Between calls it keeps only the remaining key range, not an open iterator.
struct TableScan<T> {
    snapshot: Snapshot,
    rows_of: Option<RowsOf>,
    rest: Rest,
    direction: Direction,
    // The estimated row count of the table.
    rows: u64,
    columns: Vec<usize>,
    versions: Versions,
    keys: Vec<Key>,
    table: std::marker::PhantomData<fn() -> T>,
}

impl<T: Table> RowScan for TableScan<T> {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        let range = match std::mem::replace(&mut self.rest, Rest::Nothing) {
            Rest::Nothing => return Ok(false),
            Rest::Row(key) => {
                self.read_row(&key, out)?;
                return Ok(false);
            }
            Rest::Range(range) => range,
            Rest::Whole(readers, range) if rows_max < BATCH_ROWS => {
                let last = self.read_rows(&range, rows_max, out)?;
                return Ok(self.resume_after(range, last, |range| Rest::Whole(readers, range)));
            }
            Rest::Whole(readers, range) => return self.read_part(self.parts(readers, range), out),
            Rest::Parts(parts) => return self.read_part(parts, out),
        };
        let last = match self.rows_of {
            None => self.read_rows(&range, rows_max, out)?,
            Some(rows_of) => self.read_entries(&range, rows_max, rows_of, out)?,
        };
        Ok(self.resume_after(range, last, Rest::Range))
    }
}

impl<T: Table> TableScan<T> {
    /// Appends the row with `key` to `out`, and returns whether it exists.
    fn read_row(&mut self, key: &Key, out: &mut Vec<Datum>) -> rows::Result<bool> {
        let Self { snapshot, columns, versions, .. } = self;
        read_row::<T>(snapshot, key, columns, versions, out)
    }

    /// Saves the part of `range` after the key `last` for the next call, and returns whether more rows may follow.
    /// `last` is `None` if the range is exhausted.
    fn resume_after(
        &mut self,
        mut range: Range,
        last: Option<Key>,
        rest: impl FnOnce(Range) -> Rest,
    ) -> bool {
        let Some(last) = last else { return false };
        range.shrink(&last, self.direction);
        self.rest = rest(range);
        true
    }

    /// Reads up to `rows_max` rows, or one row if `rows_max` is 0. Returns the last key if more may follow.
    fn read_rows(
        &mut self,
        range: &Range,
        rows_max: usize,
        out: &mut Vec<Datum>,
    ) -> rows::Result<Option<Key>> {
        let Self { snapshot, columns, versions, .. } = self;
        read_rows::<T>(snapshot, range, self.direction, rows_max, columns, versions, out)
    }

    fn parts(&self, readers: &'static ThreadPool, range: Range) -> Parts {
        let (snapshot, instant) = (self.snapshot.clone(), self.versions.instant);
        let columns: Arc<[usize]> = self.columns.as_slice().into();
        let read = move |range: &Range, rows_max: usize, out: &mut Vec<Datum>| {
            let mut versions = Versions::at(snapshot.clone(), instant);
            let direction = Direction::Forward;
            read_rows::<T>(&snapshot, range, direction, rows_max, &columns, &mut versions, out)
        };
        Parts::new(readers, range, self.rows, Arc::new(read))
    }

    fn read_part(&mut self, mut parts: Parts, out: &mut Vec<Datum>) -> Result<bool> {
        let more = parts.next(out)?;
        if more {
            self.rest = Rest::Parts(parts);
        }
        Ok(more)
    }

    /// Reads secondary index entries until they refer to at least `rows_max` rows, and fetches those rows. One entry
    /// can refer to several rows, so the limit may be exceeded. Returns the last entry's key if more may follow.
    fn read_entries(
        &mut self,
        range: &Range,
        rows_max: usize,
        rows_of: RowsOf,
        out: &mut Vec<Datum>,
    ) -> rows::Result<Option<Key>> {
        let mut last = None;
        let Self { snapshot, keys, direction, versions, .. } = self;
        keys.clear();
        CachedRows(snapshot).visit(range, *direction, &mut |key, value| {
            let first = keys.len();
            rows_of(versions, key, value, keys)?;
            if *direction == Direction::Backward {
                keys[first..].reverse();
            }
            if keys.len() < rows_max.max(1) {
                return Ok(ControlFlow::Continue(()));
            }
            last = Some(Key::from(key));
            Ok(ControlFlow::Break(()))
        })?;
        let keys = std::mem::take(&mut self.keys);
        for key in &keys {
            if !self.read_row(key, out)? {
                return Err(corrupted("an index refers to a missing row"));
            }
        }
        self.keys = keys;
        Ok(last)
    }
}

/// Appends the row with `key` to `out`, and returns whether it exists.
fn read_row<T: Table>(
    snapshot: &Snapshot,
    key: &Key,
    columns: &[usize],
    versions: &mut Versions,
    out: &mut Vec<Datum>,
) -> rows::Result<bool> {
    let row = |value: &[u8]| {
        columns.iter().try_for_each(|column| {
            out.push(T::value(*column, key, value, versions)?);
            Ok(())
        })
    };
    Ok(snapshot.get(key, row)?.is_some())
}

/// Reads up to `rows_max` rows, or one row if `rows_max` is 0. Returns the last key if more may follow.
fn read_rows<T: Table>(
    snapshot: &Snapshot,
    range: &Range,
    direction: Direction,
    rows_max: usize,
    columns: &[usize],
    versions: &mut Versions,
    out: &mut Vec<Datum>,
) -> rows::Result<Option<Key>> {
    let mut left = rows_max.max(1);
    let mut last = None;
    CachedRows(snapshot).visit(range, direction, &mut |key, value| {
        for column in columns {
            out.push(T::value(*column, key, value, versions)?);
        }
        left -= 1;
        if left > 0 {
            return Ok(ControlFlow::Continue(()));
        }
        last = Some(Key::from(key));
        Ok(ControlFlow::Break(()))
    })?;
    Ok(last)
}

/// Looks up and caches column values that are not stored in the row itself, such as aggregate versions and an
/// airplane's current rotation.
#[derive(Debug)]
pub(super) struct Versions {
    pub(super) snapshot: Snapshot,
    // The time that determines an airplane's current rotation: the statement's start, or the timestamp of a time-travel
    // snapshot.
    instant: UtcTime,
    // Whether a result so far could differ at another instant.
    depends_on_time: bool,
    known: FxHashMap<AggregateId, i64>,
    // The most recent airplane-to-rotation and rotation-to-airplane lookups.
    last_rotation: Option<(Registration, Option<RotationId>)>,
    last_airplane: Option<(RotationId, Option<Registration>)>,
}

impl Versions {
    pub(super) fn new(snapshot: Snapshot) -> Self {
        let newest = UtcTime(snapshot.newest().microseconds());
        Self::at(snapshot, newest)
    }

    /// Creates the lookups for a statement that began at `instant`. A time-travel snapshot uses its own timestamp
    /// instead.
    pub(super) fn at(snapshot: Snapshot, instant: UtcTime) -> Self {
        let instant = snapshot.as_of().map_or(instant, |as_of| UtcTime(as_of.microseconds()));
        let known = FxHashMap::default();
        Self {
            snapshot,
            instant,
            depends_on_time: false,
            known,
            last_rotation: None,
            last_airplane: None,
        }
    }

    /// Returns the rotation that an airplane currently flies, or else its next one, or else its last one.
    pub(super) fn rotation_of(
        &mut self,
        registration: Registration,
    ) -> rows::Result<Option<RotationId>> {
        if let Some((_, rotation)) = self.last_rotation.filter(|known| known.0 == registration) {
            return Ok(rotation);
        }
        let assignments = assignments_of(&CachedRows(&self.snapshot), registration)?;
        self.depends_on_time |= assignments.len() > 1;
        let rotation = at_instant(&assignments, self.instant);
        self.last_rotation = Some((registration, rotation));
        Ok(rotation)
    }

    /// Returns the name of a rotation, or null if it has no name or does not exist.
    pub(super) fn name_of(&self, rotation: RotationId) -> rows::Result<Datum> {
        let name = self.snapshot.rotation(rotation)?.and_then(|row| row.name);
        Ok(name.map_or(Datum::Null, Datum::text))
    }

    /// Returns the lowest registration among the airplanes assigned to a rotation, or null if there is none.
    pub(super) fn airplane_of(&mut self, rotation: RotationId) -> rows::Result<Datum> {
        let registration = match self.last_airplane.filter(|known| known.0 == rotation) {
            Some((_, registration)) => registration,
            None => self.snapshot.first_airplane_of(rotation)?,
        };
        self.last_airplane = Some((rotation, registration));
        Ok(registration.map_or(Datum::Null, |it| Datum::text(it.as_str())))
    }

    pub(super) fn of(&mut self, aggregate: AggregateId) -> rows::Result<Datum> {
        if let Some(version) = self.known.get(&aggregate) {
            return Ok(Datum::Int8(*version));
        }
        let version = self.snapshot.version(&aggregate)?.to_i64();
        if self.known.len() >= VERSIONS_REMEMBERED_MAX {
            self.known.clear();
        }
        self.known.insert(aggregate, version);
        Ok(Datum::Int8(version))
    }
}

/// Returns the error for a column number that the relation does not have.
pub(super) fn no_column(column: usize) -> StoreError {
    corrupted(&format!("column {column} does not belong to this relation"))
}

/// Returns the 16-byte id at the end of a key.
pub(super) fn id_at_end(key: &[u8]) -> rows::Result<&[u8]> {
    key.last_chunk::<16>().map(<[u8; 16]>::as_slice).ok_or_else(|| corrupted("a key is too short"))
}

/// Converts a difference of timestamps to an interval of days and microseconds, as PostgreSQL's subtraction does.
pub(super) fn difference(microseconds: i64) -> Interval {
    let (days, microseconds) = days_and_rest(microseconds);
    Interval { months: 0, days, microseconds }
}
