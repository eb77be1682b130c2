//! The bridge between columnar and row-based execution: an operator that converts a flow's chunks to rows, with
//! read-ahead on the reader threads, or falls back to the row-based operator.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, sync_channel};

use rayon::ThreadPool;
use rotabase_projection::column::{Piece, index};
use rotabase_values::error::{Result, SqlError};

use super::flow::{Flow, Source, readers_for};
use super::scan;
use crate::exec::builder::Builder;
use crate::exec::environment::{Env, ExecState};
use crate::exec::operators::scan::ordered;
use crate::exec::operators::{BoxOperator, Operator};
use crate::exec::{BATCH_ROWS, Batch};
use crate::plan::{Plan, PlanNode};

/// The maximum number of pieces that one flow reads ahead. Together with the piece size, it bounds memory usage.
const AHEAD_MAX: usize = 8;

/// The result of reading a piece: a batch of rows and the piece's unread remainder.
type Read = Result<(Batch, Option<Piece>)>;

/// Converts the output of a flow to batches of rows.
struct OpenFlow {
    source: Arc<dyn Source>,
    width: usize,
    pool: Option<&'static ThreadPool>,
    pieces: VecDeque<Piece>,
    reading: VecDeque<Receiver<Read>>,
    /// The number of pieces to read concurrently. It starts at 1, in case the caller needs only a few rows, and doubles
    /// with each read up to [`AHEAD_MAX`] or the number of reader threads plus one, whichever is less.
    ahead: usize,
}

/// An operator that runs a plan on columns if possible, and otherwise uses the row-based operator.
struct ColumnarOperator {
    flow: Flow,
    statement: Arc<ExecState>,
    otherwise: BoxOperator,
    /// Whether the row-based operator is faster when only a few rows are requested, as for an unfiltered scan.
    few_by_rows: bool,
    state: ExecutionMode,
}

enum ExecutionMode {
    Start,
    Columns(OpenFlow),
    Rows,
}

/// Wraps a plan node's row-based operator in a columnar one if the node supports it, and otherwise returns it
/// unchanged. Either way, the parent operator receives rows.
pub(crate) fn columnar_operator(
    builder: &mut Builder<'_>,
    plan: &Plan,
    by_rows: BoxOperator,
) -> Result<BoxOperator> {
    use PlanNode::{Aggregate, Distinct, Filter, Join, Scan, Sort, Window};
    let few_by_rows = match &plan.node {
        Sort { input, keys } => return ordered::sorted(builder, input, keys, by_rows),
        Scan { filter, .. } => filter.is_none(),
        Filter { .. } | Join { .. } | Window { .. } | Aggregate { .. } | Distinct { .. } => false,
        _ => return Ok(by_rows),
    };
    let flow = match plan.node {
        Scan { .. } => scan::root(builder, plan)?,
        _ => Flow::of(builder, plan)?,
    };
    let operator: BoxOperator = match flow {
        Some(flow) => Box::new(ColumnarOperator {
            flow,
            statement: Arc::clone(builder.statement()),
            otherwise: by_rows,
            few_by_rows,
            state: ExecutionMode::Start,
        }),
        None => by_rows,
    };
    ordered::extremes(builder, plan, operator)
}

impl Operator for ColumnarOperator {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        if matches!(self.state, ExecutionMode::Start) {
            let few = self.few_by_rows && env.rows < BATCH_ROWS;
            if !few && let Some(source) = self.flow.stage.open(true, &env)? {
                self.state = ExecutionMode::Columns(OpenFlow::new(source, self.flow.columns.len()));
            } else {
                // The failed attempt may have consumed inputs that both operators share.
                self.otherwise.rewind();
                self.state = ExecutionMode::Rows;
            }
        }
        match &mut self.state {
            ExecutionMode::Columns(open) => open.next(&self.statement, &env),
            _ => self.otherwise.next(env),
        }
    }

    fn rewind(&mut self) {
        self.state = ExecutionMode::Start;
        self.otherwise.rewind();
    }

    fn bound(&mut self, rows: usize) {
        self.otherwise.bound(rows);
    }

    fn ignore_order(&mut self) {
        self.otherwise.ignore_order();
    }
}

impl OpenFlow {
    fn new(source: Arc<dyn Source>, width: usize) -> Self {
        let (pool, pieces) = (readers_for(source.rows()), source.pieces());
        Self { source, width, pool, pieces, reading: VecDeque::new(), ahead: 1 }
    }

    /// Returns the next non-empty batch, or `None` at the end.
    fn next(&mut self, statement: &Arc<ExecState>, env: &Env<'_>) -> Result<Option<Batch>> {
        loop {
            env.check()?;
            let (batch, left) = match self.pool {
                None => {
                    let Some(piece) = self.pieces.pop_front() else { return Ok(None) };
                    read(&*self.source, self.width, piece, statement)?
                }
                Some(pool) => {
                    self.read_ahead(pool, statement);
                    let Some(first) = self.reading.pop_front() else { return Ok(None) };
                    // The channel closes without a result only if the reader thread panicked.
                    first
                        .recv()
                        .map_err(|_| SqlError::internal("a parallel scan worker failed"))??
                }
            };
            if let Some(left) = left {
                self.pieces.push_front(left);
            }
            if batch.rows > 0 {
                return Ok(Some(batch));
            }
        }
    }

    fn read_ahead(&mut self, pool: &ThreadPool, statement: &Arc<ExecState>) {
        while self.reading.len() < self.ahead
            && let Some(piece) = self.pieces.pop_front()
        {
            let (sender, receiver) = sync_channel(1);
            let (source, width) = (Arc::clone(&self.source), self.width);
            let statement = Arc::clone(statement);
            pool.spawn(move || {
                let rows = read(&*source, width, piece, &statement);
                drop((source, statement));
                // The receiver is gone if the statement has ended.
                let _ = sender.send(rows);
            });
            self.reading.push_back(receiver);
        }
        self.ahead = (self.ahead * 2).min(pool.current_num_threads() + 1).min(AHEAD_MAX);
    }
}

impl Drop for OpenFlow {
    /// Waits for reads in flight, because they keep the snapshot, and through it the store, open.
    fn drop(&mut self) {
        for piece in self.reading.drain(..) {
            let _ = piece.recv();
        }
    }
}

/// Reads the first chunk of a piece and converts it to rows.
fn read(source: &dyn Source, width: usize, piece: Piece, statement: &ExecState) -> Read {
    let (chunk, left) = source.read(piece, &Env::new(statement))?;
    let mut values = Vec::with_capacity(chunk.rows.len() * width);
    for row in &chunk.rows {
        values.extend(chunk.columns.iter().take(width).map(|column| column.datum(index(*row))));
    }
    Ok((Batch { width, rows: chunk.rows.len(), values }, left))
}
