//! Columnar reads of a stored table. Chunks come from the column cache. Missing chunks and changed rows are decoded
//! from the stored rows and then cached.

use std::collections::VecDeque;
use std::marker::PhantomData;
use std::ops::ControlFlow;
use std::sync::Arc;

use crate::column::{Column, ColumnBatch, ColumnKind, ColumnSource, GatheredRow, Piece};
use crate::error::Result;

use super::{Table, Versions};
use crate::projection::columns::{ChunkLookup, ChunkRows, Columns};
use crate::projection::key::Key;
use crate::projection::row::corrupted;
use crate::projection::rows::{self, Direction, Range, ReadRows};
use crate::projection::snapshot::Snapshot;
use crate::projection::store::StoreSnapshot;

/// A columnar view of a table in one snapshot.
pub(super) struct TableColumns<T> {
    snapshot: Snapshot,
    stored: StoreSnapshot,
    scan: u64,
    columns: Vec<usize>,
    /// The columns needed from the cache: the requested ones except the version, plus those that the version is looked
    /// up by.
    kept: Vec<usize>,
    rows: u64,
    table: PhantomData<fn() -> T>,
}

/// Decodes stored rows into columns.
struct Gathering {
    keys: Column,
    columns: Vec<Option<Column>>,
    versions: Versions,
}

impl<T: Table> TableColumns<T> {
    /// Opens `columns`, which must all be columns that the table supports in the cache. `rows` is the table's estimated
    /// row count. Returns `None` if the snapshot has no stored rows behind it.
    pub(super) fn of(snapshot: &Snapshot, columns: &[usize], rows: u64) -> Option<Self> {
        let stored = snapshot.stored()?.clone();
        let scan = stored.leg_columns().scan();
        let found = columns.iter().any(|column| T::VERSION == Some(*column));
        let by = if found { T::AGGREGATE } else { &[] };
        let kept = columns.iter().chain(by).filter(|column| T::VERSION != Some(**column));
        Some(Self {
            snapshot: snapshot.clone(),
            stored,
            scan,
            columns: columns.to_vec(),
            kept: kept.copied().collect(),
            rows,
            table: PhantomData,
        })
    }

    fn store(&self) -> &Columns {
        self.stored.leg_columns()
    }

    fn table() -> u8 {
        T::indexes()[0].table
    }

    /// Returns the chunk that contains the start of `piece`, without uncommitted changes, and its key range, which may
    /// extend beyond `piece`.
    fn stored_rows(&self, piece: Piece) -> rows::Result<(Piece, ChunkRows)> {
        let shows = self.stored.shows();
        match self.store().find(piece, shows, self.scan) {
            ChunkLookup::Miss { piece, keep } => {
                let wanted = |column: usize| self.kept.contains(&column);
                let (piece, rows) = self.read_rows(piece, wanted, self.store().chunk_rows_max())?;
                if keep {
                    self.keep(piece, &rows);
                }
                Ok((piece, rows))
            }
            ChunkLookup::Hit { piece, rows, changed } => {
                let known = |column: usize| rows.columns[column].is_some();
                let all = self.kept.iter().all(|column| known(*column));
                if all && changed.is_empty() {
                    return Ok((piece, rows));
                }
                if all {
                    let rows = self.read_changed(&rows, &changed)?;
                    self.keep(piece, &rows);
                    return Ok((piece, rows));
                }
                let wanted = |column: usize| known(column) || self.kept.contains(&column);
                // Read the whole chunk, because the requested rows may be at its end. It has grown by at most the
                // changed rows.
                let (piece, rows) = self.read_rows(piece, wanted, usize::MAX)?;
                self.keep(piece, &rows);
                Ok((piece, rows))
            }
        }
    }

    /// Decodes up to `rows_max` rows from the start of `piece`. Returns them with the key range that they cover.
    fn read_rows(
        &self,
        piece: Piece,
        wanted: impl Fn(usize) -> bool,
        rows_max: usize,
    ) -> rows::Result<(Piece, ChunkRows)> {
        let mut gathering = self.gathering(wanted, self.store().chunk_rows_max());
        let mut to = piece.to;
        self.stored.visit(&range::<T>(piece), Direction::Forward, &mut |key, value| {
            gathering.push::<T>(key, value)?;
            if gathering.keys.len() < rows_max {
                return Ok(ControlFlow::Continue(()));
            }
            to = number(key)?.checked_add(1);
            Ok(ControlFlow::Break(()))
        })?;
        Ok((Piece { to, ..piece }, gathering.finish()))
    }

    /// Stores a chunk in the cache, splitting it in two if it has grown too large.
    fn keep(&self, piece: Piece, rows: &ChunkRows) {
        let keep = |piece: Piece, rows: ChunkRows| {
            self.store().keep(piece, rows, self.stored.shows(), self.scan);
        };
        let count = rows.keys.len();
        if count <= self.store().chunk_rows_max() {
            return keep(piece, rows.clone());
        }
        let middle = rows.key(count / 2);
        keep(Piece { to: Some(middle), ..piece }, rows.slice(0..count / 2));
        keep(Piece { from: middle, ..piece }, rows.slice(count / 2..count));
    }

    /// Returns a cached chunk with the `changed` rows reread from the store.
    fn read_changed(&self, rows: &ChunkRows, changed: &[u128]) -> rows::Result<ChunkRows> {
        let keys: Vec<Key> = changed.iter().map(|id| key::<T>(*id)).collect();
        let mut gathering = self.gathering(|column| rows.columns[column].is_some(), keys.len());
        self.stored.walk(&keys, &mut |at, value| gathering.push::<T>(&keys[at], value))?;
        Ok(merged(rows, changed, &gathering.finish()))
    }

    /// Applies the snapshot's overlay, such as the transaction's own writes, to a chunk.
    fn with_own(&self, piece: Piece, rows: ChunkRows) -> rows::Result<ChunkRows> {
        let mut changed = Vec::new();
        let mut gathering = self.gathering(|column| rows.columns[column].is_some(), 0);
        for (key, value) in self.snapshot.own(&range::<T>(piece)) {
            changed.push(number(key)?);
            if let Some(value) = value {
                gathering.push::<T>(key, value)?;
            }
        }
        if changed.is_empty() {
            return Ok(rows);
        }
        Ok(merged(&rows, &changed, &gathering.finish()))
    }

    /// Looks up the aggregate version of each row in the snapshot. Versions cannot be cached, because changes to other
    /// rows increment them.
    fn versions(&self, rows: &ChunkRows) -> rows::Result<Column> {
        let by: Vec<&Arc<Column>> =
            T::AGGREGATE.iter().map(|column| known(rows, *column)).collect::<rows::Result<_>>()?;
        let mut versions = Versions::new(self.snapshot.clone());
        let mut column = Column::with_capacity(ColumnKind::Int8, rows.keys.len());
        let mut values = Vec::with_capacity(by.len());
        for row in 0..rows.keys.len() {
            values.clear();
            values.extend(by.iter().map(|column| column.datum(row)));
            if !column.push(&versions.of(T::aggregate(&values)?)?) {
                return Err(corrupted("invalid version"));
            }
        }
        Ok(column)
    }

    fn gathering(&self, wanted: impl Fn(usize) -> bool, rows: usize) -> Gathering {
        let kinds = T::COLUMNS.iter().enumerate();
        let column = |(column, kind): (usize, &ColumnKind)| {
            wanted(column).then(|| Column::with_capacity(*kind, rows))
        };
        Gathering {
            keys: Column::with_capacity(ColumnKind::Uuid, rows),
            columns: kinds.map(column).collect(),
            versions: Versions::new(self.snapshot.clone()),
        }
    }
}

impl<T: Table> ColumnSource for TableColumns<T> {
    fn pieces(&self) -> VecDeque<Piece> {
        self.store().pieces(self.rows)
    }

    fn read(&self, piece: Piece) -> Result<(ColumnBatch, Option<Piece>)> {
        let (at, rows) = self.stored_rows(piece)?;
        let rows = self.with_own(at, rows)?;
        // The requested piece may start or end inside the chunk.
        let start = rows.place(piece.from);
        let end = piece.to.map_or(rows.keys.len(), |to| rows.place(to));
        let rows = if end - start < rows.keys.len() { rows.slice(start..end) } else { rows };
        let columns = self.columns.iter().map(|column| {
            if T::VERSION == Some(*column) {
                Ok(Arc::new(self.versions(&rows)?))
            } else {
                Ok(Arc::clone(known(&rows, *column)?))
            }
        });
        let columns = columns.collect::<rows::Result<Vec<_>>>()?;
        let left = match at.to {
            Some(from) if piece.to.is_none_or(|to| from < to) => Some(Piece { from, ..piece }),
            _ => None,
        };
        Ok((ColumnBatch { keys: rows.keys, columns, rows: end - start }, left))
    }

    fn rows(&self) -> u64 {
        self.rows
    }
}

impl Gathering {
    fn push<T: Table>(&mut self, key: &[u8], value: &[u8]) -> rows::Result<()> {
        let misfit = || corrupted("a value does not fit its column");
        let id = crate::types::Datum::Uuid(uuid::Uuid::from_u128(number(key)?));
        if !self.keys.push(&id) {
            return Err(misfit());
        }
        for (place, column) in self.columns.iter_mut().enumerate() {
            let Some(column) = column else { continue };
            if !column.push(&T::value(place, key, value, &mut self.versions)?) {
                return Err(misfit());
            }
        }
        Ok(())
    }

    fn finish(self) -> ChunkRows {
        let columns = self.columns.into_iter().map(|column| column.map(Arc::new)).collect();
        ChunkRows { keys: Arc::new(self.keys), columns }
    }
}

/// Returns a column that must have been loaded.
fn known(rows: &ChunkRows, column: usize) -> rows::Result<&Arc<Column>> {
    let column = rows.columns.get(column).and_then(Option::as_ref);
    column.ok_or_else(|| corrupted("a requested column is missing"))
}

/// Returns `rows` with the changes applied. `changed` lists the ids of the changed rows in ascending order, and `found`
/// holds their current values. A changed row is inserted if `rows` lacks it, and deleted if `found` lacks it.
fn merged(rows: &ChunkRows, changed: &[u128], found: &ChunkRows) -> ChunkRows {
    let (old, new) = (rows.ids(), found.ids());
    let mut places = Vec::with_capacity(old.len() + new.len());
    let (mut old_at, mut new_at) = (0, 0);
    for id in changed {
        let until = old_at + old[old_at..].partition_point(|it| it < id);
        places.extend((old_at..until).map(GatheredRow::Left));
        old_at = until + usize::from(old.get(until) == Some(id));
        if new.get(new_at) == Some(id) {
            places.push(GatheredRow::Right(new_at));
            new_at += 1;
        }
    }
    places.extend((old_at..old.len()).map(GatheredRow::Left));
    let gather =
        |left: &Arc<Column>, right: &Arc<Column>| Arc::new(Column::gather(left, right, &places));
    let columns = rows.columns.iter().zip(&found.columns);
    let columns = columns.map(|(left, right)| Some(gather(left.as_ref()?, right.as_ref()?)));
    ChunkRows { keys: gather(&rows.keys, &found.keys), columns: columns.collect() }
}

/// Returns the storage key range of a piece.
pub(super) fn range<T: Table>(piece: Piece) -> Range {
    let to = match piece.to {
        Some(to) => Some(key::<T>(to)),
        None => Key::table(TableColumns::<T>::table()).successor(),
    };
    Range { from: key::<T>(piece.from), to }
}

/// Returns the storage key of a row.
pub(super) fn key<T: Table>(number: u128) -> Key {
    Key::table(TableColumns::<T>::table()).bytes(&number.to_be_bytes())
}

/// Returns the 128-bit id that follows a key's prefix byte.
pub(super) fn number(key: &[u8]) -> rows::Result<u128> {
    let number = key.get(1..).and_then(|number| number.try_into().ok());
    number.map(u128::from_be_bytes).ok_or_else(|| corrupted("key is not 16 bytes long"))
}
