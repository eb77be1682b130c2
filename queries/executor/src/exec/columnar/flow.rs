//! Columnar pipelines. A flow is a subplan whose stages pass chunks of columns to each other instead of rows.
//!
//! A [`Flow`] has one stage for a scan and one for each filter, column projection, join, window or aggregation above it
//! that supports columns. Opening the stages creates a chain of [`Source`]s. Windows, aggregations and the right sides
//! of joins consume their whole input at that point. The other stages process a chunk when it is read. Many threads can
//! read a source concurrently, and each runs the whole chain for its piece of the table.
//!
//! A stage cannot be opened if the table has no packed copy for the snapshot, the scan finds only a few rows, or
//! the stage's state does not fit in memory. No output exists at that point, so execution falls back to the row-based
//! operators, which can spill. Both paths return the same result.

use std::collections::VecDeque;
use std::sync::Arc;

use parking_lot::Mutex;
use rayon::ThreadPool;
use rotabase_projection::column::{Column, ColumnKind, Piece};
use rotabase_projection::readers::{PARALLEL_ROWS_MIN, readers};
use rotabase_values::error::Result;

use super::filter::{Filter, Filtered};
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::explain::Counters;
use crate::plan::{Expr, Plan};

/// A group of rows stored as columns, with a selection vector.
#[derive(Clone, Debug)]
pub(super) struct Chunk {
    /// The chunk's position within its source, assigned by [`Pieces`]. Rows are ordered by this position and then by
    /// row number.
    pub(super) place: u64,
    /// The columns. Unused ones may be empty.
    pub(super) columns: Vec<Arc<Column>>,
    /// The selection vector: the numbers of the selected rows, in ascending order.
    pub(super) rows: Vec<u32>,
}

/// An opened stage, from which many threads can read chunks concurrently.
pub(super) trait Source: Send + Sync {
    /// Returns the ranges to read, in output order.
    fn pieces(&self) -> VecDeque<Piece>;

    /// Reads the first chunk of `piece`, and returns it with the unread remainder of the piece.
    fn read(&self, piece: Piece, env: &Env<'_>) -> Result<(Chunk, Option<Piece>)>;

    /// Returns the estimated number of rows.
    fn rows(&self) -> u64;
}

/// Returns a source that has the pieces of `input`, and reads each through `read`.
pub(super) fn wrap_source<F>(input: Arc<dyn Source>, read: F) -> Arc<dyn Source>
where
    F: Fn(&dyn Source, Piece, &Env<'_>) -> Result<(Chunk, Option<Piece>)> + Send + Sync + 'static,
{
    Arc::new(WrappedSource { input, read })
}

struct WrappedSource<F> {
    input: Arc<dyn Source>,
    read: F,
}

impl<F> Source for WrappedSource<F>
where
    F: Fn(&dyn Source, Piece, &Env<'_>) -> Result<(Chunk, Option<Piece>)> + Send + Sync,
{
    fn pieces(&self) -> VecDeque<Piece> {
        self.input.pieces()
    }

    fn read(&self, piece: Piece, env: &Env<'_>) -> Result<(Chunk, Option<Piece>)> {
        (self.read)(&*self.input, piece, env)
    }

    fn rows(&self) -> u64 {
        self.input.rows()
    }
}

/// A compiled step of a flow. Opening it yields a [`Source`].
pub(super) trait Stage: Send {
    /// Specifies which output columns are used, so that the stage can skip the others.
    fn narrow(&mut self, wanted: &[bool]);

    /// Starts execution. If `ordered` is set, the output must be in the order that the row-based operator would
    /// produce, and otherwise it may be in any order. Returns `None` if the plan must fall back to row-based execution.
    /// Opening the stage again restarts it.
    fn open(&mut self, ordered: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>>;
}

/// The type of a column in a flow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FlowColumn {
    /// The physical representation of the values.
    pub(super) kind: ColumnKind,
    /// Whether the column can contain nulls.
    pub(super) nullable: bool,
}

/// A subplan compiled for columnar execution.
pub(crate) struct Flow {
    pub(super) columns: Vec<FlowColumn>,
    pub(super) stage: Box<dyn Stage>,
}

impl Flow {
    /// Reports the flow's rows as those of `plan`, if `EXPLAIN ANALYZE` is requested.
    pub(super) fn counted(self, builder: &mut Builder<'_>, plan: &Plan) -> Self {
        let Some(counters) = builder.counters(plan) else { return self };
        Self { stage: Box::new(Counting { input: self.stage, counters }), ..self }
    }

    /// Adds a filter stage. Returns `None` if the predicate depends on more than the current row.
    pub(super) fn filtered(
        self,
        builder: &mut Builder<'_>,
        condition: Option<&Expr>,
    ) -> Result<Option<Self>> {
        let Some(filter) = Filter::compile(builder, condition, self.columns.len())? else {
            return Ok(None);
        };
        let stage = Box::new(Filtered { input: self.stage, filter: Arc::new(filter) });
        Ok(Some(Self { stage, ..self }))
    }

    /// Adds a projection stage. Returns `None` if an expression is not a plain column reference.
    pub(super) fn projected(self, expressions: &[Expr]) -> Option<Self> {
        let of = expressions.iter().map(Expr::column).collect::<Option<Vec<_>>>()?;
        let columns = of.iter().map(|at| self.columns.get(*at).copied()).collect::<Option<_>>()?;
        let width = self.columns.len();
        Some(Self { columns, stage: Box::new(Projected { input: self.stage, of, width }) })
    }
}

/// Returns an empty placeholder for an unused column.
pub(super) fn placeholder_column(kind: ColumnKind) -> Arc<Column> {
    Arc::new(Column::with_capacity(kind, 0))
}

/// Returns a mask of length `width` in which `columns` are set.
pub(super) fn wanted(columns: impl IntoIterator<Item = usize>, width: usize) -> Vec<bool> {
    let mut wanted = vec![false; width];
    for column in columns {
        if let Some(wanted) = wanted.get_mut(column) {
            *wanted = true;
        }
    }
    wanted
}

/// A stage that selects and reorders the columns of its input.
struct Projected {
    input: Box<dyn Stage>,
    of: Vec<usize>,
    /// The number of input columns.
    width: usize,
}

impl Stage for Projected {
    fn narrow(&mut self, columns: &[bool]) {
        let of = self.of.iter().zip(columns).filter(|(_, wanted)| **wanted);
        self.input.narrow(&wanted(of.map(|(column, _)| *column), self.width));
    }

    fn open(&mut self, ordered: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        let Some(input) = self.input.open(ordered, env)? else { return Ok(None) };
        let of = self.of.clone();
        Ok(Some(wrap_source(input, move |input, piece, env| {
            let (mut chunk, left) = input.read(piece, env)?;
            chunk.columns = of.iter().map(|column| Arc::clone(&chunk.columns[*column])).collect();
            Ok((chunk, left))
        })))
    }
}

/// A stage that records its input's rows and time for `EXPLAIN ANALYZE`.
struct Counting {
    input: Box<dyn Stage>,
    counters: Arc<Counters>,
}

impl Stage for Counting {
    fn narrow(&mut self, wanted: &[bool]) {
        self.input.narrow(wanted);
    }

    fn open(&mut self, ordered: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        let (input, took) = env.timed(|| self.input.open(ordered, env));
        let Some(input) = input? else { return Ok(None) };
        self.counters.record(true, 0, took);
        let counters = Arc::clone(&self.counters);
        Ok(Some(wrap_source(input, move |input, piece, env| {
            let (read, took) = env.timed(|| input.read(piece, env));
            read.inspect(|(chunk, _)| counters.record(false, chunk.rows.len(), took))
        })))
    }
}

/// A work queue that distributes the pieces of a source among reader threads.
pub(super) struct Pieces<'s> {
    source: &'s dyn Source,
    left: Mutex<VecDeque<Numbered>>,
}

/// A piece's number, the number of chunks already read from it, and its unread remainder.
type Numbered = (u32, u32, Piece);

impl<'s> Pieces<'s> {
    /// Creates a queue of all pieces of `source`.
    pub(super) fn of(source: &'s dyn Source) -> Self {
        let pieces = (0..).zip(source.pieces()).map(|(number, piece)| (number, 0, piece));
        Self { source, left: Mutex::new(pieces.collect()) }
    }

    /// Reads the next chunk, or returns `None` if the queue is empty.
    pub(super) fn next(&self, env: &Env<'_>) -> Result<Option<Chunk>> {
        env.check()?;
        let Some((number, part, piece)) = self.left.lock().pop_front() else { return Ok(None) };
        let (mut chunk, left) = self.source.read(piece, env)?;
        if let Some(left) = left {
            self.left.lock().push_front((number, part + 1, left));
        }
        chunk.place = u64::from(number) << 32 | u64::from(part);
        Ok(Some(chunk))
    }

    /// Discards the remaining pieces, so that all readers stop.
    pub(super) fn stop(&self) {
        self.left.lock().clear();
    }

    /// Runs `work` on every reader thread and collects the results. For a small source, runs it once on the calling
    /// thread.
    pub(super) fn run_on_readers<T: Send>(
        &self,
        work: impl Fn() -> Result<T> + Sync,
    ) -> Result<Vec<T>> {
        match readers_for(self.source.rows()) {
            None => Ok(vec![work()?]),
            // A panic in a reader propagates to the statement, and the panic hook has already reported it.
            Some(pool) => pool.broadcast(|_| work()).into_iter().collect(),
        }
    }
}

/// Returns the reader thread pool if there is one and `rows` is large enough to benefit from parallelism.
pub(super) fn readers_for(rows: u64) -> Option<&'static ThreadPool> {
    if rows >= PARALLEL_ROWS_MIN { readers() } else { None }
}

/// Splits the row numbers `0..rows` into pieces.
pub(super) fn numbered(rows: usize) -> VecDeque<Piece> {
    /// The number of rows per piece.
    const ROWS: usize = 1 << 13;
    let number = |row: usize| u128::try_from(row).unwrap_or(u128::MAX);
    let piece = |from: usize| Piece { from: number(from), to: Some(number(rows.min(from + ROWS))) };
    (0..rows).step_by(ROWS).map(piece).collect()
}

/// Returns the row numbers of a piece that [`numbered`] created.
pub(super) fn numbers(piece: Piece) -> std::ops::Range<usize> {
    let number = |number: u128| usize::try_from(number).unwrap_or(usize::MAX);
    number(piece.from)..piece.to.map_or(usize::MAX, number)
}
