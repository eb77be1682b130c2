//! Connects a stored table to its [packed](rotabase_projection::packed) copy.

use std::collections::VecDeque;
use std::marker::PhantomData;
use std::sync::Arc;

use rotabase_projection::column::{ColumnBatch, ColumnKind, ColumnSource, Piece};
use rotabase_projection::packed::{KEY, Sweep, View};
use rotabase_projection::packed_loader::LegDecoder;
use rotabase_projection::rows;
use rotabase_projection::snapshot::Snapshot;
use rotabase_values::Datum;
use rotabase_values::error::Result;

use super::{Table, Versions};

/// Decodes the rows of `T` for packing.
pub(super) struct Decoder<T>(Versions, PhantomData<T>);

impl<T> Default for Decoder<T> {
    fn default() -> Self {
        // Only the version column looks anything up.
        Self(Versions::new(Snapshot::empty()), PhantomData)
    }
}

impl<T: Table> LegDecoder for Decoder<T> {
    fn kinds() -> impl Iterator<Item = Option<ColumnKind>> {
        let kinds = T::COLUMNS.iter().enumerate();
        kinds.map(|(column, kind)| (T::VERSION != Some(column)).then_some(*kind))
    }

    fn value(&mut self, column: usize, key: &[u8], value: &[u8]) -> rows::Result<Datum> {
        T::value(column, key, value, &mut self.0)
    }
}

/// Stored columns of all rows of a packed view.
pub(super) struct PackedColumns {
    view: Arc<View>,
    sweep: Sweep,
    columns: Vec<usize>,
    rows: u64,
}

impl PackedColumns {
    pub(super) fn new(view: Arc<View>, columns: &[usize], rows: u64) -> Self {
        Self { sweep: Sweep::new(&view, &[], true), view, columns: columns.to_vec(), rows }
    }
}

impl ColumnSource for PackedColumns {
    fn pieces(&self) -> VecDeque<Piece> {
        self.sweep.pieces()
    }

    fn read(&self, piece: Piece) -> Result<(ColumnBatch, Option<Piece>)> {
        let (rows, _) = self.sweep.read(piece);
        let selection = self.view.select(&rows);
        let column = |column: &usize| Arc::new(selection.column(*column));
        let columns = self.columns.iter().map(column).collect();
        Ok((ColumnBatch { keys: column(&KEY), columns, rows: rows.len() }, None))
    }

    fn rows(&self) -> u64 {
        self.rows
    }
}
