//! A search of the packed table as the source of a flow.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_projection::column::{ColumnKind, Piece, index};
use rotabase_projection::memory::Reservation;
use rotabase_projection::packed::{KEY, Matches, Query, Sweep, View};
use rotabase_values::error::Result;

use super::deferred_filter::DeferredFilter;
use crate::exec::BATCH_ROWS;
use crate::exec::builder::Builder;
use crate::exec::columnar::filter::Filter;
use crate::exec::columnar::flow::{
    Chunk, FlowColumn, Source, Stage, numbered, numbers, placeholder_column,
};
use crate::exec::environment::Env;
use crate::exec::explain::Counters;
use crate::exec::operators::scan::{self, ReadPredicate};
use crate::exec::search::terms::recognise;
use crate::exec::search::{Demand, LegReader, Search, VERSION, ViewSource};
use crate::plan::{Expr, Plan, PlanNode, references, walk};

/// The minimum estimated number of matches for a flow. With fewer, the row-based operators are faster.
const FLOW_ROWS_MIN: f64 = 200.0;

/// The minimum for a flow whose chunks are only converted to rows, which pays off on several threads.
const ROOT_ROWS_MIN: f64 = 65_536.0;

/// The minimum estimated number of matches for which the reader threads search key ranges themselves.
const SWEEP_ROWS_MIN: f64 = 32_768.0;

/// The number of consecutive executions with few matches after which a rescanned flow is no longer tried.
const FEW_ROWS_RUNS_MAX: u32 = 8;

/// A scan that is compiled for the packed table.
pub(super) struct PackedScan {
    source: scan::Source,
    search: Search,
    predicate: Option<ReadPredicate>,
    /// The conjuncts that the search does not evaluate.
    residual: Arc<Filter>,
    /// The same conjuncts if they have subqueries. `residual` is empty until those have run.
    deferred: Option<DeferredFilter>,
    columns: Vec<OutputColumn>,
    /// Whether the parent reads rows.
    is_root: bool,
    views: ViewSource,
    few_rows_runs: u32,
}

/// A column of the scan's output.
#[derive(Clone, Copy, Debug)]
struct OutputColumn {
    /// The position in the table.
    column: usize,
    kind: ColumnKind,
    /// Whether any stage reads the column.
    is_read: bool,
}

struct PackedSource {
    view: Arc<View>,
    rows: Rows,
    count: u64,
    columns: Vec<OutputColumn>,
    residual: Arc<Filter>,
    /// `None` if no version is read and no read is tracked.
    reader: Option<Mutex<LegReader>>,
    counters: Option<Arc<Counters>>,
}

/// The matches of a source.
enum Rows {
    /// They are found while the pieces are read.
    Sweep(Sweep),
    /// They were found when the source was opened.
    Found {
        rows: Vec<u32>,
        #[expect(dead_code, reason = "held to charge the rows to the statement")]
        memory: Reservation,
    },
}

impl PackedScan {
    /// Returns `None` if the search needs a subquery, or if another condition is neither row-local nor a
    /// [`DeferredFilter`].
    pub(super) fn compile(
        builder: &mut Builder<'_>,
        plan: &Plan,
        types: &[FlowColumn],
        is_root: bool,
    ) -> Result<Option<Self>> {
        let PlanNode::Scan { relation, columns, filter, .. } = &plan.node else {
            return Ok(None);
        };
        let mut has_subquery = false;
        walk::expressions(&plan.node, &mut |expr| has_subquery |= references::has_subquery(expr));
        if has_subquery && (is_root || searches_by_subquery(&plan.node, columns, filter.as_ref())) {
            return Ok(None);
        }
        let (filter, compile) = (filter.as_ref(), &mut |expr: &Expr| builder.expression(expr));
        let Some((mut search, rest)) = Search::compile(relation, columns, filter, compile)? else {
            return Ok(None);
        };
        let source = scan::Source::compile(&plan.node, compile)?;
        let (deferred, rest) = if has_subquery {
            let Some(deferred) = DeferredFilter::new(builder, &rest)? else { return Ok(None) };
            (Some(deferred), None)
        } else {
            (None, walk::conjunction(rest.into_iter().cloned().collect()))
        };
        let Some(residual) = Filter::compile(builder, rest.as_ref(), columns.len())? else {
            return Ok(None);
        };
        let output = |(column, it): (&usize, &FlowColumn)| OutputColumn {
            column: *column,
            kind: it.kind,
            is_read: true,
        };
        search.counters = builder.counters(plan);
        Ok(Some(Self {
            source,
            search,
            predicate: ReadPredicate::new(builder, columns, filter),
            residual: Arc::new(residual),
            deferred,
            columns: columns.iter().zip(types).map(output).collect(),
            is_root,
            views: ViewSource::default(),
            few_rows_runs: 0,
        }))
    }

    /// Replaces a deferred filter with its compiled form. Returns `false` if the row-based scan must run instead.
    fn compile_deferred(&mut self, env: &Env<'_>) -> Result<bool> {
        let Some(deferred) = &self.deferred else { return Ok(true) };
        let Some(filter) = deferred.compile(self.columns.len(), env)? else {
            // A rescan would only repeat the failing subquery.
            self.few_rows_runs = FEW_ROWS_RUNS_MAX;
            return Ok(false);
        };
        (self.residual, self.deferred) = (Arc::new(filter), None);
        Ok(true)
    }

    /// Finds the matches, or leaves that to the reader threads. Returns `None` if they exceed the memory budget.
    fn rows(
        &self,
        view: &Arc<View>,
        query: &Query,
        estimate: f64,
        env: &Env<'_>,
    ) -> Result<Option<Rows>> {
        let by_key = query.order.first().is_none_or(|key| key.column == KEY && !key.descending);
        let sweep = || Rows::Sweep(Sweep::new(view, &query.predicates, !query.order.is_empty()));
        if by_key && query.predicates.is_empty() {
            return Ok(Some(sweep()));
        }
        let matches = Search::start(view, query, env);
        let has_index = |matches: &Matches| matches.indexes().next().is_some();
        let is_large = estimate >= SWEEP_ROWS_MIN && !matches.as_ref().is_some_and(has_index);
        let Some(mut matches) = matches.filter(|_| !(by_key && is_large)) else {
            return Ok(by_key.then(sweep));
        };
        let (mut rows, mut memory) = (Vec::new(), env.statement.reservation());
        matches.next(view, usize::MAX, &env.eval().cancel, &mut rows)?;
        self.search.measure(&mut matches);
        if !memory.try_grow(size_of_val(&*rows)) {
            return Ok(by_key.then(sweep));
        }
        Ok(Some(Rows::Found { rows, memory }))
    }
}

impl Stage for PackedScan {
    fn narrow(&mut self, wanted: &[bool]) {
        let filtered =
            self.deferred.as_ref().map_or_else(|| self.residual.columns(), DeferredFilter::columns);
        for (position, (column, wanted)) in self.columns.iter_mut().zip(wanted).enumerate() {
            column.is_read = *wanted || filtered.contains(&position);
        }
    }

    /// Returns `None` if the packed table is unavailable, or if the row-based scan is faster.
    fn open(&mut self, is_ordered: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        let is_limited = self.is_root && env.rows < BATCH_ROWS && self.residual.is_empty();
        if self.few_rows_runs >= FEW_ROWS_RUNS_MAX || self.residual.keeps_nothing() {
            return Ok(None);
        }
        let accesses = self.source.accesses(env)?;
        let demand = Demand { wanted: None, is_ordered, is_brief: false };
        let Some(view) = self.views.view(&self.search, &accesses, demand, env)? else {
            return Ok(None);
        };
        let query = self.search.query(&accesses, demand, env).filter(|_| !is_limited);
        let rows_min =
            if self.is_root && self.residual.is_empty() { ROOT_ROWS_MIN } else { FLOW_ROWS_MIN };
        let query = query.map(|query| (view.estimate(&query.predicates), query));
        let Some((estimate, query)) = query.filter(|(estimate, _)| *estimate >= rows_min) else {
            self.few_rows_runs += 1;
            return Ok(None);
        };
        self.few_rows_runs = 0;
        let Some(rows) = self.rows(&view, &query, estimate, env)? else {
            return Ok(None);
        };
        if !self.compile_deferred(env)? {
            return Ok(None);
        }
        for access in &accesses {
            if let Some(predicate) = &mut self.predicate {
                predicate.note(&self.source, access, env)?;
            }
            self.source.note_access(access, env)?;
        }
        let reader = LegReader::new(
            &*self.source.relation,
            self.source.columns_read(env),
            Arc::clone(&view),
            env,
        )?;
        let has_version = self.columns.iter().any(|it| it.column == VERSION);
        let needs_reader = has_version || reader.is_tracking();
        let count = match &rows {
            Rows::Found { rows, .. } => u64::try_from(rows.len()).unwrap_or(u64::MAX),
            Rows::Sweep(_) => self.source.relation.estimate(),
        };
        Ok(Some(Arc::new(PackedSource {
            view,
            rows,
            count,
            columns: self.columns.clone(),
            residual: Arc::clone(&self.residual),
            reader: needs_reader.then(|| Mutex::new(reader)),
            counters: self.search.counters.clone(),
        })))
    }
}

/// Returns whether a subquery may supply a value for the index range or the search of a scan of `columns`. It would run
/// a second time if the search then found too few rows for a flow.
fn searches_by_subquery(scan: &PlanNode, columns: &[usize], filter: Option<&Expr>) -> bool {
    let is_searched = |conjunct: &Expr| {
        references::has_subquery(conjunct)
            && recognise(conjunct, &|position| Search::column(columns, position)).is_some()
    };
    let mut found = false;
    walk::expressions(scan, &mut |expr| {
        found |= if filter.is_some_and(|filter| std::ptr::eq(filter, expr)) {
            walk::conjuncts_of(expr).into_iter().any(is_searched)
        } else {
            references::has_subquery(expr)
        };
    });
    found
}

impl Source for PackedSource {
    fn pieces(&self) -> VecDeque<Piece> {
        match &self.rows {
            Rows::Sweep(sweep) => sweep.pieces(),
            Rows::Found { rows, .. } => numbered(rows.len()),
        }
    }

    fn read(&self, piece: Piece, env: &Env<'_>) -> Result<(Chunk, Option<Piece>)> {
        let swept;
        let found = match &self.rows {
            Rows::Found { rows, .. } => &rows[numbers(piece)],
            Rows::Sweep(sweep) => {
                swept = sweep.read(piece);
                if let Some(counters) = &self.counters {
                    counters.record_search(std::iter::empty(), swept.1);
                }
                &swept.0
            }
        };
        let selection = self.view.select(found);
        let mut columns = Vec::with_capacity(self.columns.len());
        for column in &self.columns {
            columns.push(match (column.column, &self.reader) {
                _ if !column.is_read => placeholder_column(column.kind),
                (VERSION, Some(reader)) => Arc::new(reader.lock().versions(found)?),
                (column, _) => Arc::new(selection.column(column)),
            });
        }
        let rows = self.residual.rows(&columns, found.len(), env)?;
        match &self.reader {
            Some(reader) if rows.len() == found.len() => reader.lock().note(found)?,
            Some(reader) => {
                let passed: Vec<u32> = rows.iter().map(|row| found[index(*row)]).collect();
                reader.lock().note(&passed)?;
            }
            None => {}
        }
        Ok((Chunk { place: 0, columns, rows }, None))
    }

    fn rows(&self) -> u64 {
        self.count
    }
}
