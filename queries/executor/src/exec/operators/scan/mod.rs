//! The scan operator: full scans, index ranges, key lists and row counts. It also records its reads in the
//! transaction's read set. If possible, it [searches](crate::exec::search) the packed table instead of reading stored
//! rows.

pub(crate) mod ordered;

use std::collections::VecDeque;
use std::sync::Arc;

use rotabase_projection::{Days, Snapshot};
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError};

use crate::entry_cache::EntryCache;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::exec::key::compare;
use crate::exec::operators::filter::retain;
use crate::exec::operators::{BoxOperator, Operator};
use crate::exec::search::{Demand, Search, SearchRows};
use crate::exec::tracked::Tracked;
use crate::exec::{BATCH_ROWS, Batch, Condition, Reads};
use crate::optimize::day_bounds;
use crate::plan::{Expr, Plan, PlanNode, ScanAccess, references, walk};
use crate::relation::{AccessPath, Bound, ClosedScan, Relation, RowFilter, RowScan};
use crate::tables::changed_columns::ColumnSet;

/// The minimum number of rows per read if there is a filter, even when the caller needs fewer.
const FILTERED_ROWS_MIN: usize = 64;

struct Scan {
    source: Source,
    predicate: Option<ReadPredicate>,
    filter: Option<Compiled>,
    /// The positions of the columns that the filter reads.
    filter_reads: Vec<usize>,
    /// `None` if the relation is never packed.
    searching: Option<Box<Searching>>,
    state: Progress,
    /// The number of rows that the next read requests. It doubles whenever the filter rejects a whole batch, up to
    /// [`BATCH_ROWS`].
    chunk: usize,
    /// The maximum number of rows that the parent will read.
    bound: Option<usize>,
    /// Whether rows must be in the order of the access path.
    is_ordered: bool,
    entries: EntryCache,
    /// The state that the scan of the previous range has left.
    closed: Option<Box<dyn ClosedScan>>,
}

/// The search of a scan.
struct Searching {
    search: Search,
    /// The conjuncts that the search does not evaluate, unless the scan's whole filter is evaluated instead.
    residual: Option<Compiled>,
    /// The positions of the columns that this remaining filter reads, or `None` if there is no such filter.
    used: Option<Vec<usize>>,
    /// The table columns to return.
    output: Vec<usize>,
    rows: SearchRows,
}

/// The read predicate of a scan in a SERIALIZABLE transaction.
pub(crate) struct ReadPredicate {
    columns: Vec<usize>,
    filter: Option<Expr>,
    condition: Option<Arc<Condition>>,
}

/// The relation, columns and access path of a scan. The direct path uses it too.
#[derive(Debug)]
pub(crate) struct Source {
    pub(crate) relation: Arc<dyn Relation>,
    /// The relation's columns to read. If `rows_only` is set, this is just column 0.
    pub(crate) columns: Vec<usize>,
    /// Whether the scan has no output columns. One column is then read to count the rows, and dropped.
    pub(crate) rows_only: bool,
    /// How rows map to aggregates for read tracking, or `None` if the relation is not tracked.
    tracked: Option<Tracked>,
    /// The columns in which a concurrent change to a tracked row is a conflict. They include those of the access
    /// path, because the optimiser chooses it after it has pruned the columns.
    columns_read: ColumnSet,
    recording: Recording,
    has_filter: bool,
    pub(crate) access: ScanAccess<Compiled>,
    /// Whether `access` specifies a complete unique key.
    pub(crate) is_key: bool,
    /// The [`day_bounds`] of the filter.
    days: [Option<Box<Compiled>>; 2],
}

/// The reads that a scan records, in addition to the keys that it looks up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Recording {
    /// The rows that it returns.
    Rows,
    /// The existence of the rotations that it selects. A join with their legs returns no row for an empty one.
    Rotations,
    /// Nothing, because [a join records the rows](crate::exec::joined_reads).
    Nothing,
}

enum Progress {
    Start,
    Reading { scan: Box<dyn RowScan>, access: AccessPath, rest: VecDeque<AccessPath> },
    Searching,
    End,
}

/// Builds the operator of a [`PlanNode::Scan`].
pub(crate) fn build(builder: &mut Builder<'_>, plan: &Plan) -> Result<BoxOperator> {
    Ok(Box::new(Scan::new(builder, plan)?))
}

impl ReadPredicate {
    /// Prepares the read predicate of a scan, if the transaction tracks predicates.
    pub(crate) fn new(
        builder: &Builder<'_>,
        columns: &[usize],
        filter: Option<&Expr>,
    ) -> Option<Self> {
        let reads = builder.statement().context.reads.as_deref()?;
        let new = || Self { columns: columns.to_vec(), filter: filter.cloned(), condition: None };
        reads.keeps_conditions().then(new)
    }

    /// Adds a range to the predicate, which enters the read set with its first range.
    pub(crate) fn note(
        &mut self,
        source: &Source,
        access: &AccessPath,
        env: &Env<'_>,
    ) -> Result<()> {
        let context = &env.statement.context;
        let Some(reads) = &context.reads else { return Ok(()) };
        let Some(snapshot) = context.tracked_snapshot(source.relation.instant()) else {
            return Ok(());
        };
        if self.condition.is_none() {
            let filter = self.filter.as_ref();
            let condition = Condition::new(context, &source.relation, &self.columns, filter);
            self.condition = condition.map(Arc::new).inspect(|it| reads.note_condition(it));
        }
        let Some(condition) = &self.condition else { return Ok(()) };
        condition.add(access);
        if !condition.tracked.note_version(access, &source.columns, snapshot, reads)? {
            reads.note_beyond_versions();
        }
        Ok(())
    }
}

impl Source {
    /// Compiles a scan's access.
    pub(crate) fn compile(
        scan: &PlanNode,
        compile: &mut dyn FnMut(&Expr) -> Result<Compiled>,
    ) -> Result<Self> {
        let PlanNode::Scan { relation, columns, access, filter, defers_reads, .. } = scan else {
            return Err(SqlError::internal("the plan node is not a scan"));
        };
        let is_selective = filter.is_some() || !matches!(access, ScanAccess::Full);

        let access = match access {
            ScanAccess::Full => ScanAccess::Full,
            ScanAccess::Count => ScanAccess::Count,
            ScanAccess::Index { index, prefix, lower, upper, backward, broad } => {
                ScanAccess::Index {
                    index: *index,
                    prefix: prefix.iter().map(&mut *compile).collect::<Result<_>>()?,
                    lower: compile_bound(lower.as_ref(), compile)?,
                    upper: compile_bound(upper.as_ref(), compile)?,
                    backward: *backward,
                    broad: *broad,
                }
            }
            ScanAccess::IndexAny { index, keys, lower, upper, broad } => ScanAccess::IndexAny {
                index: *index,
                keys: Box::new(compile(keys)?),
                lower: compile_bound(lower.as_ref(), compile)?,
                upper: compile_bound(upper.as_ref(), compile)?,
                broad: *broad,
            },
        };
        let [first, last] = day_bounds(scan).map(|day| day.map(&mut *compile).transpose());
        let days = [first?.map(Box::new), last?.map(Box::new)];

        let rows_only = columns.is_empty();
        let columns = if rows_only { vec![0] } else { columns.clone() };
        let tracked = Tracked::of(relation.schema());
        let is_key = match &access {
            ScanAccess::Index { index, prefix, lower: None, upper: None, .. } => {
                relation.is_key(*index, prefix.len())
            }
            _ => false,
        };

        let recording = match tracked {
            _ if !defers_reads => Recording::Rows,
            Some(Tracked::Rotations) if is_selective => Recording::Rotations,
            _ => Recording::Nothing,
        };
        let recorded_columns = if *defers_reads { &[][..] } else { &columns };
        let columns_read = tracked.map_or(ColumnSet::ALL, |it| it.columns_read(recorded_columns));

        let relation = Arc::clone(relation);
        Ok(Self {
            relation,
            columns,
            rows_only,
            tracked,
            columns_read,
            recording,
            has_filter: filter.is_some(),
            access,
            is_key,
            days,
        })
    }

    /// Returns whether this is an untracked lookup by unique key, which the direct path performs without opening a
    /// scan.
    pub(crate) fn is_one_row(&self, env: &Env<'_>) -> bool {
        self.is_key && self.tracking(env).is_none()
    }

    /// Opens a scan of one range, with the state of the `previous` one. Its rows have [`Source::read_width`] columns.
    pub(crate) fn open(
        &self,
        access: &AccessPath,
        previous: Option<Box<dyn ClosedScan>>,
        env: &Env<'_>,
    ) -> Result<Box<dyn RowScan>> {
        let (context, reserve) = (&env.statement.context, || env.statement.reservation());
        if self.has_filter || self.recording != Recording::Rows {
            self.note_access(access, env)?;
        } else {
            // The scan records every row that it finds, which saves a lookup.
            self.note_range(access, env)?;
        }

        if let Some(previous) = previous {
            return previous.open(access);
        }

        let columns = match self.row_tracking(env) {
            Some((tracked, ..)) => &[&self.columns, tracked.columns()].concat(),
            None => &self.columns,
        };
        let mut scan = self.relation.scan_within(context, access, columns, &reserve)?;

        // The filter still tests each row, and reports the error of a bound.
        let [first, last] =
            self.days.each_ref().map(|day| match *day.as_ref()?.eval(&[], env).ok()? {
                Datum::Date(day) => Some(day),
                _ => None,
            });
        scan.skip_outside(Days {
            first: first.unwrap_or(i32::MIN),
            last: last.unwrap_or(i32::MAX),
        });
        Ok(scan)
    }

    /// Offers the `rest` of a list to the scan of its first key. Removes and returns the keys that the scan will read.
    pub(crate) fn offer_keys(
        &self,
        scan: &mut dyn RowScan,
        rest: &mut VecDeque<AccessPath>,
        env: &Env<'_>,
    ) -> Result<VecDeque<AccessPath>> {
        if rest.is_empty() || !scan.take_keys(rest.make_contiguous())? {
            return Ok(VecDeque::new());
        }
        rest.iter().try_for_each(|access| self.note_access(access, env))?;
        Ok(std::mem::take(rest))
    }

    /// Records a range that is read, and the row of its key, if the transaction tracks individual rows.
    pub(crate) fn note_access(&self, access: &AccessPath, env: &Env<'_>) -> Result<()> {
        self.note_range(access, env)?;
        let Some((tracked, reads, snapshot)) = self.tracking(env) else { return Ok(()) };
        tracked.note_tested_row(access, self.columns_read, snapshot, reads)
    }

    fn note_range(&self, access: &AccessPath, env: &Env<'_>) -> Result<()> {
        let context = &env.statement.context;
        if let Some(reads) = &context.reads
            && context.tracked_snapshot(self.relation.instant()).is_none()
        {
            reads.note_past_rows();
        }

        let Some((tracked, reads, snapshot)) = self.tracking(env) else { return Ok(()) };
        tracked.note_access(access, self.columns_read, snapshot, reads)
    }

    /// Returns the relation's mapping, the read set and the snapshot, if the transaction tracks individual rows.
    fn tracking<'e>(&self, env: &Env<'e>) -> Option<(Tracked, &'e Reads, &'e Snapshot)> {
        let context = &env.statement.context;
        let reads = context.reads.as_deref()?;
        let tracked = self.tracked.filter(|tracked| reads.keeps_rows_of(*tracked))?;
        Some((tracked, reads, context.tracked_snapshot(self.relation.instant())?))
    }

    /// Like [`Source::tracking`], if the scan itself records its rows.
    fn row_tracking<'e>(&self, env: &Env<'e>) -> Option<(Tracked, &'e Reads, &'e Snapshot)> {
        self.tracking(env).filter(|_| self.recording != Recording::Nothing)
    }

    /// Returns the columns to record with each row, or `None` if the scan records no rows.
    pub(crate) fn columns_read(&self, env: &Env<'_>) -> Option<ColumnSet> {
        self.row_tracking(env).map(|_| self.columns_read)
    }

    /// Returns the number of columns read: those in `columns`, followed by those needed for read tracking.
    pub(crate) fn read_width(&self, env: &Env<'_>) -> usize {
        let tracked_columns =
            self.row_tracking(env).map_or(0, |(tracked, ..)| tracked.columns().len());
        self.columns.len() + tracked_columns
    }

    /// Records rows in the transaction's read set, if it tracks individual rows of this relation. The rows must still
    /// have all [`Source::read_width`] columns.
    pub(crate) fn note(&self, rows: &[Datum], env: &Env<'_>) -> Result<()> {
        let Some((tracked, reads, snapshot)) = self.row_tracking(env) else { return Ok(()) };
        let (width, wanted) = (self.read_width(env), self.columns.len());
        let tracked_columns = rows.chunks_exact(width).map(|row| &row[wanted..]);
        if self.recording == Recording::Rotations {
            // The join above determines which of them match.
            let reads = &reads.without_matching();
            return tracked.note_rows(tracked_columns, self.columns_read, false, snapshot, reads);
        }
        let counts = self.columns.iter().any(|column| tracked.is_derived_from_legs(*column));
        tracked.note_rows(tracked_columns, self.columns_read, counts, snapshot, reads)
    }

    /// Records the rows of a batch as read, and removes the columns that were not requested.
    fn strip(&self, batch: &mut Batch, env: &Env<'_>) -> Result<()> {
        let width = self.width();
        if batch.width == width {
            return Ok(());
        }
        self.note(&batch.values, env)?;
        let mut place = 0;
        let read = batch.width;
        batch.values.retain(|_| {
            place += 1;
            (place - 1) % read < width
        });
        batch.width = width;
        Ok(())
    }

    /// Returns the number of output columns.
    pub(crate) fn width(&self) -> usize {
        if self.rows_only { 0 } else { self.columns.len() }
    }

    /// Evaluates the access path into the ranges to read, in order. A null key or bound matches no row.
    pub(crate) fn accesses(&self, env: &Env<'_>) -> Result<VecDeque<AccessPath>> {
        let mut accesses = VecDeque::new();
        match &self.access {
            ScanAccess::Full | ScanAccess::Count => accesses.push_back(AccessPath::Full),
            ScanAccess::Index { index, prefix, lower, upper, backward, .. } => {
                let mut values = Vec::with_capacity(prefix.len());
                for expression in prefix {
                    let value = expression.eval(&[], env)?.into_owned();
                    if value.is_null() {
                        return Ok(accesses);
                    }
                    values.push(value);
                }
                if let Some((lower, upper)) = bounds(lower.as_ref(), upper.as_ref(), env)? {
                    let (index, prefix, backward) = (*index, values, *backward);
                    accesses.push_back(AccessPath::Index { index, prefix, lower, upper, backward });
                }
            }
            ScanAccess::IndexAny { index, keys, lower, upper, .. } => {
                let keys = keys.eval(&[], env)?;
                let Datum::Array(array) = &*keys else { return Ok(accesses) };
                let Some((lower, upper)) = bounds(lower.as_ref(), upper.as_ref(), env)? else {
                    return Ok(accesses);
                };
                let mut keys: Vec<Datum> =
                    array.elements.iter().filter(|key| !key.is_null()).cloned().collect();
                keys.sort_by(compare);
                keys.dedup_by(|left, right| compare(left, right).is_eq());
                accesses.extend(keys.into_iter().map(|key| AccessPath::Index {
                    index: *index,
                    prefix: vec![key],
                    lower: lower.clone(),
                    upper: upper.clone(),
                    backward: false,
                }));
            }
        }
        Ok(accesses)
    }

    /// Returns the relation's row count, scanning it if no count is maintained.
    pub(crate) fn count(&self, env: &Env<'_>) -> Result<i64> {
        if let Some(count) = self.relation.count(&env.statement.context)? {
            return Ok(i64::try_from(count).unwrap_or(i64::MAX));
        }
        let (context, reserve) = (&env.statement.context, || env.statement.reservation());
        let mut scan =
            self.relation.scan_within(context, &AccessPath::Full, &self.columns, &reserve)?;
        let mut rows = 0;
        let mut values = Vec::new();
        loop {
            env.check()?;
            let more = scan.next(BATCH_ROWS, &mut values)?;
            let read = values.len() / self.columns.len();
            env.statement.note_rows_read(scan.take_events_read().unwrap_or(read));
            rows += read;
            values.clear();
            if !more {
                return Ok(i64::try_from(rows).unwrap_or(i64::MAX));
            }
        }
    }
}

fn compile_bound(
    bound: Option<&(Expr, bool)>,
    compile: &mut dyn FnMut(&Expr) -> Result<Compiled>,
) -> Result<Option<(Compiled, bool)>> {
    let Some((bound, included)) = bound else { return Ok(None) };
    Ok(Some((compile(bound)?, *included)))
}

/// Evaluates the bounds of a range. Returns `None` if either is null.
fn bounds(
    lower: Option<&(Compiled, bool)>,
    upper: Option<&(Compiled, bool)>,
    env: &Env<'_>,
) -> Result<Option<(Bound, Bound)>> {
    let evaluate = |bound: Option<&(Compiled, bool)>| -> Result<Option<Bound>> {
        let Some((expression, included)) = bound else { return Ok(Some(Bound::Unbounded)) };
        Ok(match expression.eval(&[], env)?.into_owned() {
            Datum::Null => None,
            value if *included => Some(Bound::Included(value)),
            value => Some(Bound::Excluded(value)),
        })
    };
    Ok(evaluate(lower)?.zip(evaluate(upper)?))
}

impl Searching {
    fn new(
        builder: &mut Builder<'_>,
        plan: &Plan,
        source: &Source,
        filter: Option<&Expr>,
    ) -> Result<Option<Box<Self>>> {
        let columns = &source.columns[..source.width()];
        let compile = &mut |expr: &Expr| builder.expression(expr);
        let Some((mut search, rest)) = Search::compile(&source.relation, columns, filter, compile)?
        else {
            return Ok(None);
        };
        search.counters = builder.counters(plan);
        // Compiling subqueries again would double the work at each level of nesting.
        let reuses_filter =
            !search.has_terms() || rest.iter().any(|it| references::has_subquery(it));
        let own = walk::conjunction(rest.into_iter().filter(|_| !reuses_filter).cloned().collect());
        let residual = if reuses_filter { filter } else { own.as_ref() };
        let used = residual.map(|it| references::columns(it).into_iter().collect());
        let residual = builder.optional(own.as_ref())?;
        let (output, rows) = (columns.to_vec(), SearchRows::default());
        Ok(Some(Box::new(Self { search, residual, used, output, rows })))
    }
}

impl Scan {
    fn new(builder: &mut Builder<'_>, plan: &Plan) -> Result<Self> {
        let PlanNode::Scan { columns, access, filter, .. } = &plan.node else {
            return Err(SqlError::internal("the plan node is not a scan"));
        };
        let filter = filter.as_ref();
        let source = Source::compile(&plan.node, &mut |expr| builder.expression(expr))?;
        let searching = match access {
            ScanAccess::Count => None,
            _ => Searching::new(builder, plan, &source, filter)?,
        };
        let predicate = ReadPredicate::new(builder, columns, filter);
        let filter_reads = filter.into_iter().flat_map(references::columns).collect();
        let filter = builder.optional(filter)?;

        let repeats = builder.is_rescanned() || matches!(access, ScanAccess::IndexAny { .. });
        let entries = if repeats && source.relation.is_history() {
            EntryCache::new(builder.statement().reservation())
        } else {
            EntryCache::default()
        };

        let (state, bound) = (Progress::Start, None);
        Ok(Self {
            source,
            predicate,
            filter,
            filter_reads,
            searching,
            state,
            chunk: 0,
            bound,
            is_ordered: true,
            entries,
            closed: None,
        })
    }

    /// Opens a scan of one range. In a SERIALIZABLE transaction, also adds the range to the read predicate.
    fn open(
        &mut self,
        access: AccessPath,
        rest: VecDeque<AccessPath>,
        env: &Env<'_>,
    ) -> Result<Progress> {
        self.note_predicate(&access, env)?;
        let mut scan = self.source.open(&access, self.closed.take(), env)?;
        scan.share_entries(&self.entries);
        Ok(Progress::Reading { scan, access, rest })
    }

    /// Opens a scan of the first range, which may take over the others.
    fn open_first(
        &mut self,
        mut accesses: VecDeque<AccessPath>,
        env: &Env<'_>,
    ) -> Result<Progress> {
        let Some(first) = accesses.pop_front() else { return Ok(Progress::End) };
        let mut state = self.open(first, accesses, env)?;

        if let Progress::Reading { scan, rest, .. } = &mut state {
            for access in self.source.offer_keys(&mut **scan, rest, env)? {
                self.note_predicate(&access, env)?;
            }
        }
        Ok(state)
    }

    /// Ends the current range, and returns the remaining ones.
    fn close(&mut self) -> VecDeque<AccessPath> {
        let state = std::mem::replace(&mut self.state, Progress::End);
        let Progress::Reading { scan, rest, .. } = state else { return VecDeque::new() };
        self.closed = scan.close();
        rest
    }

    fn note_predicate(&mut self, access: &AccessPath, env: &Env<'_>) -> Result<()> {
        self.predicate.as_mut().map_or(Ok(()), |it| it.note(&self.source, access, env))
    }

    /// Starts a search of the packed table instead of reading `accesses`, and returns whether it could.
    fn search(&mut self, accesses: &VecDeque<AccessPath>, env: &Env<'_>) -> Result<bool> {
        let Some(searching) = &mut self.searching else { return Ok(false) };
        let wanted = self.bound.or((env.rows < BATCH_ROWS).then_some(env.rows));
        let demand = Demand { wanted, is_ordered: self.is_ordered, is_brief: false };
        let columns_read = self.source.columns_read(env);
        if !searching.rows.start(&searching.search, columns_read, accesses, demand, env)? {
            return Ok(false);
        }
        for access in accesses {
            self.note_predicate(access, env)?;
            self.source.note_access(access, env)?;
        }
        self.state = Progress::Searching;
        Ok(true)
    }

    /// Returns the next batch of the search.
    fn next_match(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        let Some(searching) = self.searching.as_deref_mut() else { return Ok(None) };
        let Searching { search, residual, used, output, rows } = searching;
        let columns = &self.source.columns[..self.source.width()];
        let residual = residual.as_ref().or(self.filter.as_ref()).zip(used.as_deref());
        self.chunk = if residual.is_some() { self.chunk.max(env.rows) } else { env.rows };
        while rows.advance(search, self.chunk, env)? > 0 {
            let Some((filter, used)) = residual else { return rows.batch(output).map(Some) };
            if rows.retain(filter, columns, used, usize::MAX, env)? > 0 {
                return rows.batch(output).map(Some);
            }
            self.chunk = (self.chunk * 2).min(BATCH_ROWS);
            env.check()?;
        }
        self.state = Progress::End;
        Ok(None)
    }

    /// Reads about `self.chunk` rows, continuing across ranges, and returns those that pass the filter. Returns `None` at
    /// the end.
    fn read(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        let width = self.source.read_width(env);
        let mut values = Vec::with_capacity(width * self.chunk.min(FILTERED_ROWS_MIN));
        let mut rejected = 0;
        while let Progress::Reading { scan, access, .. } = &mut self.state {
            let before = values.len();
            let inner_filter = self.filter.as_ref().filter(|_| scan.applies_filter());
            let more = match inner_filter {
                Some(filter) => {
                    let test = &mut |row: &[Datum]| {
                        let passes = filter.test(row, env)? == Some(true);
                        rejected += usize::from(!passes);
                        Ok(passes)
                    };
                    let filter = &mut RowFilter { reads: &self.filter_reads, test };
                    scan.next_matching(self.chunk, filter, &mut values)?
                }
                None => scan.next(self.chunk, &mut values)?,
            };
            let is_filtered = inner_filter.is_some();

            let read = (values.len() - before) / width;
            env.statement.note_rows_read(scan.take_events_read().unwrap_or(read));
            if let Some(it) = &mut self.searching {
                it.rows.source.note_miss(&it.search, access, read, env);
            }
            if !more {
                let mut rest = self.close();
                if let Some(access) = rest.pop_front() {
                    self.state = self.open(access, rest, env)?;
                }
            }
            let rows = values.len() / width;
            let done = matches!(self.state, Progress::End);
            if rows + rejected >= self.chunk || (rows > 0 && done) {
                let mut batch = Batch { width, rows, values };
                if let Some(filter) = self.filter.as_ref().filter(|_| !is_filtered) {
                    retain(&mut batch, filter, env)?;
                }
                return Ok(Some(batch));
            }
            if !done {
                env.check()?;
            }
        }
        Ok(None)
    }

    fn next_filtered(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        if matches!(self.state, Progress::Start) {
            if self.filter.as_ref().is_some_and(Compiled::is_never_true) {
                return Ok(None);
            }
            let accesses = self.source.accesses(env)?;
            if !self.search(&accesses, env)? {
                self.state = self.open_first(accesses, env)?;
            }
        }
        if matches!(self.state, Progress::Searching) {
            return self.next_match(env);
        }
        let least = if self.filter.is_some() { FILTERED_ROWS_MIN } else { 1 };
        self.chunk = self.chunk.max(env.rows.max(least)).min(BATCH_ROWS);
        while let Some(mut batch) = self.read(env)? {
            if batch.rows > 0 {
                self.source.strip(&mut batch, env)?;
                return Ok(Some(batch));
            }
            self.chunk = (self.chunk * 2).min(BATCH_ROWS);
            env.check()?;
        }
        Ok(None)
    }
}

impl Operator for Scan {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        if matches!(self.source.access, ScanAccess::Count) {
            if matches!(self.state, Progress::End) {
                return Ok(None);
            }
            self.state = Progress::End;
            self.note_predicate(&AccessPath::Full, &env)?;
            let count = self.source.count(&env)?;
            return Ok(Some(Batch { width: 1, rows: 1, values: vec![Datum::Int8(count)] }));
        }
        self.next_filtered(&env)
    }

    fn rewind(&mut self) {
        self.close();
        self.state = Progress::Start;
        self.chunk = 0;
        self.bound = None;
    }

    fn bound(&mut self, rows: usize) {
        self.bound = Some(rows);
    }

    fn ignore_order(&mut self) {
        self.is_ordered = false;
    }
}
