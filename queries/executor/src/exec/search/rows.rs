//! A search that returns batches of rows.

use std::collections::VecDeque;

use rotabase_projection::packed::Matches;
use rotabase_values::Datum;
use rotabase_values::error::Result;

use super::legs::LegReader;
use super::request::{Demand, Search, ViewSource};
use crate::exec::Batch;
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::relation::AccessPath;
use crate::tables::changed_columns::ColumnSet;

/// The state of a scan's search. It is kept between executions, so that a rescan repeats no set-up.
#[derive(Debug, Default)]
pub(crate) struct SearchRows {
    pub(crate) source: ViewSource,
    reader: Option<LegReader>,
    matches: Option<Matches>,
    /// The matches of the current batch.
    rows: Vec<u32>,
}

impl SearchRows {
    /// Starts an execution. Returns `false` if the scan must read stored rows instead.
    pub(crate) fn start(
        &mut self,
        search: &Search,
        columns_read: Option<ColumnSet>,
        accesses: &VecDeque<AccessPath>,
        demand: Demand,
        env: &Env<'_>,
    ) -> Result<bool> {
        if self.reader.is_none()
            && let Some(view) = self.source.view(search, accesses, demand, env)?
        {
            self.reader = Some(LegReader::new(&*search.relation, columns_read, view, env)?);
        }
        let Some(reader) = &mut self.reader else { return Ok(false) };
        reader.restart();
        let query = search.query(accesses, demand, env);
        self.matches = query.and_then(|query| Search::start(reader.view(), &query, env));
        Ok(self.matches.is_some())
    }

    /// Returns whether the packed table is available to this scan.
    pub(crate) fn has_view(&self) -> bool {
        self.reader.is_some()
    }

    /// Returns the estimated time of the current search, in nanoseconds.
    pub(crate) fn cost(&self) -> f64 {
        self.matches.as_ref().map_or(0.0, Matches::cost)
    }

    /// Finds up to `count` further matches, and returns their number.
    pub(crate) fn advance(
        &mut self,
        search: &Search,
        count: usize,
        env: &Env<'_>,
    ) -> Result<usize> {
        self.rows.clear();
        if let (Some(reader), Some(matches)) = (&self.reader, &mut self.matches) {
            matches.next(reader.view(), count, &env.eval().cancel, &mut self.rows)?;
            search.measure(matches);
        }
        Ok(self.rows.len())
    }

    /// Keeps the first `count` of the current matches for which `filter` is true. It reads only the positions `used`
    /// of the scan's `columns`. Returns the number of matches kept.
    pub(crate) fn retain(
        &mut self,
        filter: &Compiled,
        columns: &[usize],
        used: &[usize],
        count: usize,
        env: &Env<'_>,
    ) -> Result<usize> {
        let Some(reader) = &mut self.reader else { return Ok(0) };
        let (mut values, mut kept) = (vec![Datum::Null; columns.len()], 0);
        for at in 0..self.rows.len() {
            if kept == count {
                break;
            }
            let row = self.rows[at];
            for position in used {
                values[*position] = reader.datum(row, columns[*position])?;
            }
            if filter.test(&values, env)? == Some(true) {
                self.rows[kept] = row;
                kept += 1;
            }
        }
        self.rows.truncate(kept);
        Ok(kept)
    }

    /// Returns the `columns` of the current matches, and records those as read.
    pub(crate) fn batch(&mut self, columns: &[usize]) -> Result<Batch> {
        let mut values = Vec::new();
        if let Some(reader) = &mut self.reader {
            reader.note(&self.rows)?;
            reader.append(&self.rows, columns, &mut values)?;
        }
        Ok(Batch { width: columns.len(), rows: self.rows.len(), values })
    }
}
