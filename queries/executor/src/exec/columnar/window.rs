//! Columnar implementations of the window functions `lag`, `lead` and `row_number`.
//!
//! The reader threads materialise the needed columns of all input rows in parallel. The rows are then sorted
//! ([`super::partitions`]), and each output chunk is gathered from the materialised columns on demand.

use std::collections::VecDeque;
use std::ops::Range;
use std::sync::Arc;

use rotabase_projection::column::{Column, ColumnKind, NO_ROW, Piece, Values, index};
use rotabase_projection::memory::Reservation;
use rotabase_values::error::Result;
use rotabase_values::functions::WindowKind;

use super::flow::{
    Chunk, Flow, FlowColumn, Pieces, Source, Stage, numbered, numbers, placeholder_column, wanted,
};
use super::keys::KeyColumn;
use super::partitions::{Order, Ordered};
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::plan::{Expr, Plan, WindowCall};

/// A supported window function call.
#[derive(Clone, Copy, Debug)]
enum Neighbour {
    /// `lag`: the value of a column in the previous row.
    Before(usize),
    /// `lead`: the value of a column in the next row.
    After(usize),
    /// `row_number`.
    Number,
}

struct Window {
    input: Box<dyn Stage>,
    /// The types of the input columns.
    columns: Vec<FlowColumn>,
    order: Order,
    calls: Vec<Neighbour>,
    /// For each input column and then each call, whether its output is used.
    wanted: Vec<bool>,
}

struct WindowSource {
    gathered: MaterialisedColumns,
    ordered: Ordered,
    calls: Vec<Neighbour>,
    wanted: Vec<bool>,
}

/// The materialised columns of all input rows.
struct MaterialisedColumns {
    columns: Vec<Arc<Column>>,
    rows: usize,
    #[expect(dead_code, reason = "releases the memory reservation when dropped")]
    memory: Vec<Reservation>,
}

/// Compiles window calls that share one `PARTITION BY` and `ORDER BY`. Returns `None` if they cannot run on columns.
pub(super) fn stage(
    builder: &mut Builder<'_>,
    input: &Plan,
    calls: &[WindowCall],
) -> Result<Option<Flow>> {
    let Some(input) = Flow::input(builder, input)? else { return Ok(None) };
    let Some(order) = order(calls, &input.columns) else { return Ok(None) };
    let neighbours = calls.iter().map(Neighbour::of).collect::<Option<Vec<_>>>();
    let Some(calls) = neighbours else { return Ok(None) };
    let mut columns = input.columns.clone();
    for call in &calls {
        columns.push(match call {
            Neighbour::Before(column) | Neighbour::After(column) => {
                let Some(column) = input.columns.get(*column) else { return Ok(None) };
                FlowColumn { nullable: true, ..*column }
            }
            Neighbour::Number => FlowColumn { kind: ColumnKind::Int8, nullable: false },
        });
    }
    let wanted = vec![true; columns.len()];
    let stage = Window { input: input.stage, columns: input.columns, order, calls, wanted };
    Ok(Some(Flow { columns, stage: Box::new(stage) }))
}

/// Returns the sort order common to all calls, or `None` if the calls differ, a key is not a plain column, or the key
/// is too long.
fn order(calls: &[WindowCall], columns: &[FlowColumn]) -> Option<Order> {
    let (first, others) = calls.split_first()?;
    let name = |call: &WindowCall| format!("{:?} {:?}", call.partition, call.order);
    if others.iter().any(|call| name(call) != name(first)) {
        return None;
    }
    let partition = first.partition.iter().map(|it| KeyColumn::of(it, None, columns));
    let order = first.order.iter().map(|it| KeyColumn::of(&it.expression, Some(it), columns));
    Order::new(columns, partition.collect::<Option<_>>()?, order.collect::<Option<_>>()?)
}

impl Neighbour {
    fn of(call: &WindowCall) -> Option<Self> {
        match (call.function.kind()?, &*call.arguments) {
            _ if call.filter.is_some() => None,
            (WindowKind::Lag, [Expr::Column(column, _)]) => Some(Self::Before(*column)),
            (WindowKind::Lead, [Expr::Column(column, _)]) => Some(Self::After(*column)),
            (WindowKind::RowNumber, []) => Some(Self::Number),
            _ => None,
        }
    }

    fn column(self) -> Option<usize> {
        match self {
            Self::Before(column) | Self::After(column) => Some(column),
            Self::Number => None,
        }
    }
}

impl Window {
    /// Returns a mask of the input columns that the output, the calls or the sort need.
    fn needed(&self) -> Vec<bool> {
        let width = self.columns.len();
        let (own, calls) = self.wanted.split_at(width);
        let calls = self.calls.iter().zip(calls).filter(|(_, wanted)| **wanted);
        let calls = calls.filter_map(|(call, _)| call.column());
        let own = (0..width).filter(|column| own[*column]);
        wanted(own.chain(calls).chain(self.order.columns()), width)
    }
}

impl Stage for Window {
    fn narrow(&mut self, wanted: &[bool]) {
        self.wanted = wanted.to_vec();
        self.input.narrow(&self.needed());
    }

    fn open(&mut self, _: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        // Request ordered input, so that rows with equal keys keep their input order.
        let Some(input) = self.input.open(true, env)? else { return Ok(None) };
        let gathered = MaterialisedColumns::read(&*input, &self.columns, &self.needed(), env)?;
        let Some(gathered) = gathered else { return Ok(None) };
        if u32::try_from(gathered.rows).is_err() {
            return Ok(None);
        }
        env.check()?;
        let mut memory = env.statement.reservation();
        let ordered = self.order.sort(&gathered.columns, gathered.rows, &mut memory)?;
        let Some(ordered) = ordered else { return Ok(None) };
        let (calls, wanted) = (self.calls.clone(), self.wanted.clone());
        Ok(Some(Arc::new(WindowSource { gathered, ordered, calls, wanted })))
    }
}

impl MaterialisedColumns {
    /// Materialises all rows of a source in order. Returns `None` if they do not fit in memory.
    fn read(
        source: &dyn Source,
        columns: &[FlowColumn],
        needed: &[bool],
        env: &Env<'_>,
    ) -> Result<Option<Self>> {
        let pieces = Pieces::of(source);
        let read = || Self::read_pieces(&pieces, needed, env);
        let mut parts = Vec::new();
        let mut memory = Vec::new();
        for part in pieces.run_on_readers(read)? {
            let Some((mut part, share)) = part else { return Ok(None) };
            parts.append(&mut part);
            memory.push(share);
        }
        parts.sort_by_key(|chunk: &Chunk| chunk.place);
        let rows = parts.iter().map(|chunk| chunk.rows.len()).sum();
        let mut column = |(place, column): (usize, &FlowColumn)| {
            if !needed[place] {
                return placeholder_column(column.kind);
            }
            let mut values = Column::with_capacity(column.kind, rows);
            for chunk in &mut parts {
                // Free the chunks' copies as we go, so that only one column at a time is held twice.
                let part =
                    std::mem::replace(&mut chunk.columns[place], placeholder_column(column.kind));
                values.append(&part);
            }
            Arc::new(values)
        };
        let columns = columns.iter().enumerate().map(&mut column).collect();
        Ok(Some(Self { columns, rows, memory }))
    }

    /// Reads chunks on one reader thread, compacting the needed columns to the selected rows. Returns `None` if they do
    /// not fit in memory.
    fn read_pieces(
        pieces: &Pieces<'_>,
        needed: &[bool],
        env: &Env<'_>,
    ) -> Result<Option<(Vec<Chunk>, Reservation)>> {
        let mut read = Vec::new();
        let mut memory = env.statement.reservation();
        while let Some(mut chunk) = pieces.next(env)? {
            let mut bytes = 0;
            for (column, needed) in chunk.columns.iter_mut().zip(needed) {
                if !needed {
                    continue;
                }
                if chunk.rows.len() < column.len() {
                    *column = Arc::new(column.select(&chunk.rows));
                }
                bytes += column.bytes();
            }
            // Reserve extra for concatenation, which copies one column at a time while the chunks are still held.
            if !memory.try_grow_spillable(bytes + bytes / 2) {
                pieces.stop();
                return Ok(None);
            }
            read.push(chunk);
        }
        Ok(Some((read, memory)))
    }
}

impl WindowSource {
    /// Returns each sorted position in `places` with the positions of its partition.
    fn partitions(&self, places: Range<usize>) -> impl Iterator<Item = (usize, Range<usize>)> {
        let Ordered { rows, starts } = &self.ordered;
        // The index in `starts` of the next partition.
        let mut next = starts.partition_point(|start| index(*start) <= places.start);
        places.map(move |at| {
            while starts.get(next).is_some_and(|start| index(*start) <= at) {
                next += 1;
            }
            (at, index(starts[next - 1])..starts.get(next).map_or(rows.len(), |end| index(*end)))
        })
    }

    /// For each sorted position in `places`, returns the input row number of the next row in the same partition if
    /// `after` is set, and otherwise that of the previous row. Returns [`NO_ROW`] where the partition has no such row.
    fn neighbours(&self, places: Range<usize>, after: bool) -> Vec<u32> {
        let neighbour = |(at, partition): (usize, Range<usize>)| match after {
            true if at + 1 < partition.end => self.ordered.rows[at + 1],
            false if at > partition.start => self.ordered.rows[at - 1],
            _ => NO_ROW,
        };
        self.partitions(places).map(neighbour).collect()
    }

    /// Returns the `row_number` of each sorted position in `places`.
    fn numbers(&self, places: Range<usize>) -> Column {
        let numbers = self.partitions(places).map(|(at, partition)| at + 1 - partition.start);
        let values = numbers.map(|it| i64::try_from(it).unwrap_or(i64::MAX)).collect();
        Column { kind: ColumnKind::Int8, values: Values::Int8(values), nulls: None }
    }
}

impl Source for WindowSource {
    fn pieces(&self) -> VecDeque<Piece> {
        numbered(self.gathered.rows)
    }

    fn read(&self, piece: Piece, _: &Env<'_>) -> Result<(Chunk, Option<Piece>)> {
        let places = numbers(piece);
        let rows = &self.ordered.rows[places.clone()];
        let of = &self.gathered.columns;
        let mut columns = Vec::with_capacity(self.wanted.len());
        for (column, wanted) in of.iter().zip(&self.wanted) {
            columns.push(match wanted {
                true => Arc::new(column.select(rows)),
                false => placeholder_column(column.kind),
            });
        }
        let (mut before, mut after) = (None, None);
        for (call, wanted) in self.calls.iter().zip(&self.wanted[of.len()..]) {
            columns.push(match call {
                Neighbour::Number if *wanted => Arc::new(self.numbers(places.clone())),
                Neighbour::Number => placeholder_column(ColumnKind::Int8),
                Neighbour::Before(column) | Neighbour::After(column) if !*wanted => {
                    placeholder_column(of[*column].kind)
                }
                Neighbour::Before(column) => {
                    let rows = before.get_or_insert_with(|| self.neighbours(places.clone(), false));
                    Arc::new(of[*column].select_or_null(rows))
                }
                Neighbour::After(column) => {
                    let rows = after.get_or_insert_with(|| self.neighbours(places.clone(), true));
                    Arc::new(of[*column].select_or_null(rows))
                }
            });
        }
        let rows = u32::try_from(rows.len()).expect("an output chunk has fewer than 2^32 rows");
        Ok((Chunk { place: 0, columns, rows: (0..rows).collect() }, None))
    }

    fn rows(&self) -> u64 {
        u64::try_from(self.gathered.rows).unwrap_or(u64::MAX)
    }
}
