//! Reads the decoded columns of small tables from a snapshot's in-memory copies.

use std::sync::Arc;

use rotabase_projection::rows::Result;
use rotabase_projection::snapshot::Snapshot;
use rotabase_values::Datum;

use super::{Table, Versions};
use crate::relation::RowScan;

/// A forward scan of a whole small table whose columns are already decoded.
pub(super) struct DecodedScan {
    columns: Vec<Arc<[Datum]>>,
    next: usize,
}

impl DecodedScan {
    /// Returns `None` unless the snapshot caches all `columns` of `T` and has no in-memory changes.
    pub(super) fn open<T: Table>(snapshot: &Snapshot, columns: &[usize]) -> Result<Option<Self>> {
        let Some(stored) = snapshot.stored().filter(|_| snapshot.pending().is_empty()) else {
            return Ok(None);
        };
        let mut decoded = Vec::with_capacity(columns.len());
        for column in columns {
            let mut versions = Versions::new(snapshot.clone());
            let table = T::INDEXES[0].table;
            let values = stored.caches().decoded_column(table, *column, |key, value| {
                let datum = T::value(*column, key, value, &mut versions)?;
                Ok((!versions.depends_on_time).then_some(datum))
            })?;
            let Some(values) = values else { return Ok(None) };
            decoded.push(values);
        }
        Ok((!decoded.is_empty()).then_some(Self { columns: decoded, next: 0 }))
    }
}

impl RowScan for DecodedScan {
    fn next(
        &mut self,
        rows_max: usize,
        out: &mut Vec<Datum>,
    ) -> rotabase_values::error::Result<bool> {
        let rows = self.columns[0].len();
        let end = self.next.saturating_add(rows_max.max(1)).min(rows);
        out.reserve((end - self.next) * self.columns.len());
        for row in self.next..end {
            out.extend(self.columns.iter().map(|values| values[row].clone()));
        }
        self.next = end;
        Ok(end < rows)
    }
}
