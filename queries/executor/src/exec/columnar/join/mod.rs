//! The columnar hash join. The small right side is read through its row-based operator and converted to columns in
//! memory. Each chunk of the left side then probes it.
//!
//! If the right keys are unique, a chunk keeps its columns and the right columns are appended. Otherwise each left row
//! is repeated once per match ([`matches`](mod@matches)), and a left chunk can yield several joined chunks.

mod matches;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use matches::{ChunkProbe, JOINED_ROWS_MAX, Pairs, RightSide, RowConditions};
use parking_lot::Mutex;
use rotabase_projection::column::{
    CODE_BYTES_MAX, Column, ColumnKind, NO_ROW, Piece, Values, index,
};
use rotabase_projection::memory::Reservation;
use rotabase_values::error::{Result, SqlError};
use rotabase_values::size::bytes_of;
use rotabase_values::{Datum, PgType};

use super::flow::{Chunk, Flow, FlowColumn, Source, Stage, placeholder_column, wanted};
use super::groups::{Groups, KeyShape};
use crate::exec::builder::Builder;
use crate::exec::environment::{Env, ExecState};
use crate::exec::expression::{Compiled, eval_all};
use crate::exec::operators::join::buckets::{Buckets, RowKeys};
use crate::exec::operators::join::condition::JoinCondition;
use crate::exec::operators::join::runtime_filter::SMALL_SIDE_ROWS_MAX;
use crate::exec::operators::{Operator as _, SharedOperator};
use crate::exec::row_table::RowTable;
use crate::plan::references::is_row_local;
use crate::plan::{Expr, JoinKind, Plan, PlanNode, references};

struct Join {
    left: Box<dyn Stage>,
    left_width: usize,
    right: SharedOperator,
    /// Whether the right side is a scan, which the row-based join restricts if the left side is small.
    is_right_scan: bool,
    right_keys: Vec<Compiled>,
    conditions: Arc<RowConditions>,
    kind: JoinKind,
    keys: Keys,
    /// The types of the right columns.
    columns: Vec<FlowColumn>,
    /// For each left and then each right column, whether the output uses it.
    wanted: Vec<bool>,
}

/// The layout of the join keys.
#[derive(Clone)]
struct Keys {
    /// The kind of each key column.
    kinds: Vec<ColumnKind>,
    /// The key layout over the left input's columns. `right` is the layout over the evaluated right keys.
    left: KeyShape,
    right: KeyShape,
}

/// An opened join: the hash table of right rows, and the left source that probes it.
struct JoinSource<const K: usize> {
    left: Arc<dyn Source>,
    left_width: usize,
    keys: Keys,
    groups: Groups<K>,
    right: RightSide,
    /// The unread parts of the left side, if a left row can have several matches.
    unread: Option<Mutex<Unread>>,
    wanted: Vec<bool>,
    #[expect(dead_code, reason = "releases the memory reservation when dropped")]
    memory: Reservation,
}

/// The unread input behind each piece of a [`JoinSource`]. A piece's `from` is its key in `parts`.
#[derive(Default)]
struct Unread {
    parts: BTreeMap<u128, Part>,
    count: u128,
}

/// A left chunk that is partly joined, if any, and then an unread piece of the left side, if any.
type Part = (Option<ChunkProbe>, Option<Piece>);

impl Unread {
    fn add(&mut self, part: Part) -> Piece {
        self.count += 1;
        self.parts.insert(self.count, part);
        Piece { from: self.count, to: None }
    }
}

/// Compiles a join whose output follows the left rows: inner, left, semi or anti. Returns `None` if it cannot run on
/// columns.
pub(super) fn stage(
    builder: &mut Builder<'_>,
    left: &Plan,
    right: &Plan,
    kind: JoinKind,
    on: Option<&Expr>,
) -> Result<Option<Flow>> {
    let Some(input) = Flow::input(builder, left)? else { return Ok(None) };
    let Some(rows) = builder.shared(right) else { return Ok(None) };
    if !references::outer_references(right).is_empty() || !references::is_repeatable_plan(right) {
        return Ok(None);
    }
    let left_width = input.columns.len();
    let mut condition = JoinCondition::split(on, left_width);
    let has_ranges = condition.single().is_some_and(|search| !search.ranges.is_empty());
    // A filter stage tests simple comparisons faster, but only an inner join can leave its conjuncts to one.
    let mut residual = None;
    if kind == JoinKind::Inner && !has_ranges {
        residual = condition.conjunction(|_| true);
        condition.conjuncts.clear();
    }
    let Some(search) = condition.single().filter(|search| !search.is_empty()) else {
        return Ok(None);
    };
    let Some(keys) = Keys::of(&search.left_keys, &search.right_keys, &input.columns) else {
        return Ok(None);
    };
    if !condition.conjuncts.iter().all(|(conjunct, _)| is_row_local(conjunct)) {
        return Ok(None);
    }
    let of_right: Vec<FlowColumn> = right.columns.iter().map(|it| right_column(it.ty)).collect();
    let mut columns = input.columns;
    if !matches!(kind, JoinKind::Semi | JoinKind::Anti) {
        columns.extend(&of_right);
    }
    let stage = Join {
        left: input.stage,
        left_width,
        right: rows,
        is_right_scan: matches!(right.node, PlanNode::Scan { .. }),
        right_keys: builder.expressions(&search.right_keys)?,
        conditions: Arc::new(RowConditions::new(builder, &condition, search, left_width)?),
        kind,
        keys,
        wanted: vec![true; columns.len()],
        columns: of_right,
    };
    let flow = Flow { columns, stage: Box::new(stage) };
    match residual {
        Some(residual) => flow.filtered(builder, Some(&residual)),
        None => Ok(Some(flow)),
    }
}

/// Returns the columnar type for a right column. It is always nullable.
fn right_column(ty: PgType) -> FlowColumn {
    let kind = super::scan::fixed(ty).unwrap_or(match ty {
        PgType::Text | PgType::Bool => ColumnKind::Dictionary,
        _ => ColumnKind::Any,
    });
    FlowColumn { kind, nullable: true }
}

impl Keys {
    /// Lays out the join keys. Returns `None` unless each left key is a plain fixed-width column with the type of its
    /// right key, and all of them fit in a packed key.
    fn of(left: &[Expr], right: &[Expr], columns: &[FlowColumn]) -> Option<Self> {
        let mut of_left = Vec::with_capacity(left.len());
        let mut of_right = Vec::with_capacity(left.len());
        for (at, (left, right)) in left.iter().zip(right).enumerate() {
            let Expr::Column(column, ty) = left else { return None };
            let column = (*column, *columns.get(*column)?);
            let dictionary = column.1.kind == ColumnKind::Dictionary;
            if *ty != right.ty() || dictionary {
                return None;
            }
            // Null keys never match, so the packed key needs no null bitmap.
            let not_null = FlowColumn { nullable: false, ..column.1 };
            of_left.push((column.0, not_null));
            of_right.push((at, not_null));
        }
        let kinds = of_left.iter().map(|(_, column)| column.kind).collect();
        Some(Self { kinds, left: KeyShape::of(&of_left)?, right: KeyShape::of(&of_right)? })
    }
}

/// The right side of a join while it is being loaded.
struct BuildSide {
    keys: Vec<Column>,
    columns: Vec<BuildColumn>,
    /// The positions of the rows on the range keys. The buckets are assigned after the last row.
    row_keys: RowKeys,
    memory: Reservation,
}

/// A right column while it is being loaded.
struct BuildColumn {
    column: Column,
    /// For a dictionary-encoded column, the distinct values with their dictionary indexes.
    places: Option<RowTable>,
    wanted: bool,
}

impl BuildColumn {
    fn new(of: FlowColumn, wanted: bool, statement: &ExecState) -> Self {
        let places = (of.kind == ColumnKind::Dictionary).then(|| RowTable::new(1, statement));
        Self { column: Column::with_capacity(of.kind, 0), places, wanted }
    }

    fn push(&mut self, value: &Datum) -> Result<()> {
        let misfit = || SqlError::internal("a value does not fit its column");
        if !self.wanted {
            return Ok(());
        }
        let Some(table) = &mut self.places else {
            return if self.column.push(value) { Ok(()) } else { Err(misfit()) };
        };
        let (number, _) = table.insert(std::slice::from_ref(value))?;
        let Values::Placed(places, _) = &mut self.column.values else { return Err(misfit()) };
        places.push(u32::try_from(number).map_err(|_| misfit())?);
        Ok(())
    }

    fn finish(mut self) -> Arc<Column> {
        if let (Some(table), Values::Placed(places, values)) =
            (&self.places, &mut self.column.values)
        {
            let all = (0..table.len()).flat_map(|number| table.row(number)).cloned();
            *values = Arc::new(all.collect());
            let nulls: Vec<bool> = places.iter().map(|it| values[index(*it)].is_null()).collect();
            self.column.nulls = nulls.contains(&true).then_some(nulls);
        }
        Arc::new(self.column)
    }
}

impl BuildSide {
    /// Whether a right row with these keys can match.
    fn accepts(&self, keys: &[Datum]) -> bool {
        self.keys.iter().zip(keys).all(|(column, key)| !key.is_null() && fits(column, key))
    }

    /// Adds the equality keys and the columns of a right row.
    fn push(&mut self, keys: &[Datum], row: &[Datum]) -> Result<()> {
        for (column, key) in self.keys.iter_mut().zip(keys) {
            if !column.push(key) {
                return Err(SqlError::internal("a key does not fit its column"));
            }
        }
        self.columns.iter_mut().zip(row).try_for_each(|(column, value)| column.push(value))
    }
}

/// Returns whether `value` is representable in `column`.
fn fits(column: &Column, value: &Datum) -> bool {
    match (column.kind, value) {
        // A string that does not fit in a code cannot equal any left key.
        (ColumnKind::Code, Datum::Text(text)) => {
            text.len() <= CODE_BYTES_MAX && !text.contains('\0')
        }
        _ => true,
    }
}

impl Join {
    /// Loads the right side. Returns `None` if it does not fit in memory, its row numbers do not fit in 32 bits, a
    /// range key fails, or it is a large scan and the estimated `left_rows` are few.
    fn gather(&mut self, left_rows: u64, env: &Env<'_>) -> Result<Option<BuildSide>> {
        /// The estimated overhead per row in bytes, for its key and hash table entry.
        const ROW_BYTES: usize = 96;
        let columns = (self.left_width..).zip(&self.columns).map(|(at, of)| {
            let is_used =
                self.wanted.get(at) == Some(&true) || self.conditions.right_columns.contains(&at);
            BuildColumn::new(*of, is_used, env.statement)
        });
        let mut side = BuildSide {
            keys: self.keys.kinds.iter().map(|kind| Column::with_capacity(*kind, 0)).collect(),
            columns: columns.collect(),
            row_keys: RowKeys::default(),
            memory: env.statement.reservation(),
        };
        self.right.rewind();
        let ranges = &self.conditions.ranges;
        let mut keys = Vec::with_capacity(self.right_keys.len());
        let is_left_small = usize::try_from(left_rows).is_ok_and(|it| it <= SMALL_SIDE_ROWS_MAX);
        while let Some(batch) = self.right.next(env.with_full_batches())? {
            env.check()?;
            if is_left_small
                && self.is_right_scan
                && side.row_keys.buckets.len() > SMALL_SIDE_ROWS_MAX
            {
                return Ok(None);
            }
            let overhead = batch.rows * (ROW_BYTES + Buckets::row_bytes(ranges.len()));
            if !side.memory.try_grow_spillable(bytes_of(&batch.values) + overhead) {
                return Ok(None);
            }
            for row in batch.iter() {
                keys.clear();
                eval_all(&self.right_keys, row, env, &mut keys)?;
                let Ok(positions) = ranges.positions(row, env) else { return Ok(None) };
                if let Some(positions) = positions.filter(|_| side.accepts(&keys)) {
                    ranges.push(0, positions, &mut side.row_keys);
                    side.push(&keys, row)?;
                }
            }
        }
        Ok((side.row_keys.buckets.len() < index(NO_ROW)).then_some(side))
    }

    fn open_keys<const K: usize>(
        &mut self,
        left: Arc<dyn Source>,
        env: &Env<'_>,
    ) -> Result<Option<Arc<dyn Source>>> {
        let Some(side) = self.gather(left.rows(), env)? else { return Ok(None) };
        let BuildSide { keys, columns, mut row_keys, memory } = side;
        let mut groups = Groups::<K>::new(self.keys.right.clone());
        let keys: Vec<Arc<Column>> = keys.into_iter().map(Arc::new).collect();
        let rows: Vec<u32> = (0..).take(row_keys.buckets.len()).collect();
        row_keys.buckets.clear();
        groups.find(&keys, 0, &rows, &mut row_keys.buckets)?;
        let buckets = Buckets::new(&row_keys, groups.len(), env)?;
        let repeats =
            buckets.largest() > 1 && matches!(self.kind, JoinKind::Inner | JoinKind::Left);
        let columns = columns.into_iter().map(BuildColumn::finish).collect();
        let conditions = Arc::clone(&self.conditions);
        Ok(Some(Arc::new(JoinSource {
            left,
            left_width: self.left_width,
            keys: self.keys.clone(),
            groups,
            right: RightSide { kind: self.kind, buckets, columns, conditions },
            unread: repeats.then(Mutex::default),
            wanted: self.wanted.clone(),
            memory,
        })))
    }
}

impl Stage for Join {
    fn narrow(&mut self, columns: &[bool]) {
        self.wanted = columns.to_vec();
        let own = (0..self.left_width).filter(|column| columns[*column]);
        let tested = self.keys.left.columns().chain(self.conditions.left_columns.iter().copied());
        self.left.narrow(&wanted(own.chain(tested), self.left_width));
    }

    fn open(&mut self, ordered: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        let Some(left) = self.left.open(ordered, env)? else { return Ok(None) };
        match self.keys.left.words() {
            0 | 1 => self.open_keys::<1>(left, env),
            2 => self.open_keys::<2>(left, env),
            3 => self.open_keys::<3>(left, env),
            _ => self.open_keys::<4>(left, env),
        }
    }
}

impl<const K: usize> JoinSource<K> {
    /// Returns the bucket of each selected row of a left chunk, or [`NO_ROW`] if no right row has its key.
    fn buckets(&self, chunk: &Chunk) -> Vec<u32> {
        let mut buckets = self.groups.look_up(&self.keys.left, &chunk.columns, &chunk.rows);
        for column in self.keys.left.columns() {
            let Some(nulls) = &chunk.columns[column].nulls else { continue };
            for (bucket, row) in buckets.iter_mut().zip(&chunk.rows) {
                if nulls[index(*row)] {
                    *bucket = NO_ROW;
                }
            }
        }
        buckets
    }

    /// Appends the given rows of the right columns to a chunk's left columns.
    fn append_right(&self, chunk: &mut Chunk, rows: &[u32]) {
        chunk.columns.truncate(self.left_width);
        for (of, wanted) in self.right.columns.iter().zip(&self.wanted[self.left_width..]) {
            chunk.columns.push(match wanted {
                true => Arc::new(of.select_or_null(rows)),
                false => placeholder_column(of.kind),
            });
        }
    }

    /// Joins a chunk whose rows are each returned at most once, without copying the left columns.
    fn join_in_place(&self, mut chunk: Chunk, env: &Env<'_>) -> Result<Chunk> {
        let buckets = self.buckets(&chunk);
        let kind = self.right.kind;
        let pairs = if self.right.conditions.is_empty() {
            let is_returned = |bucket: u32| match kind {
                JoinKind::Left => true,
                _ => (bucket == NO_ROW) == (kind == JoinKind::Anti),
            };
            let rows = chunk.rows.iter().zip(buckets).filter(|(_, bucket)| is_returned(*bucket));
            let (left, right) =
                rows.map(|(row, bucket)| (*row, self.right.buckets.first(bucket))).unzip();
            Pairs { left, right }
        } else {
            let mut probe = ChunkProbe::new(chunk, buckets, &self.right);
            let pairs = probe.pairs(&self.right, usize::MAX, env)?;
            chunk = probe.chunk;
            pairs
        };
        if matches!(kind, JoinKind::Inner | JoinKind::Left) {
            let mut beside = vec![NO_ROW; pairs.left.last().map_or(0, |last| index(*last) + 1)];
            for (left, right) in pairs.left.iter().zip(pairs.right) {
                beside[index(*left)] = right;
            }
            self.append_right(&mut chunk, &beside);
        }
        chunk.rows = pairs.left;
        Ok(chunk)
    }

    /// Returns the next joined chunk of a left chunk, in which each left row is repeated once per match.
    fn join_repeating(&self, probe: &mut ChunkProbe, env: &Env<'_>) -> Result<Chunk> {
        let pairs = probe.pairs(&self.right, JOINED_ROWS_MAX, env)?;
        let left = probe.chunk.columns.iter().zip(&self.wanted[..self.left_width]);
        let columns = left.map(|(column, wanted)| match wanted {
            true => Arc::new(column.select(&pairs.left)),
            false => placeholder_column(column.kind),
        });
        let rows = (0..).take(pairs.left.len()).collect();
        let mut chunk = Chunk { place: 0, columns: columns.collect(), rows };
        self.append_right(&mut chunk, &pairs.right);
        Ok(chunk)
    }
}

impl<const K: usize> Source for JoinSource<K> {
    fn pieces(&self) -> VecDeque<Piece> {
        if self.groups.len() == 0 && matches!(self.right.kind, JoinKind::Inner | JoinKind::Semi) {
            return VecDeque::new();
        }
        let pieces = self.left.pieces();
        let Some(unread) = &self.unread else { return pieces };
        let mut unread = unread.lock();
        pieces.into_iter().map(|piece| unread.add((None, Some(piece)))).collect()
    }

    fn read(&self, piece: Piece, env: &Env<'_>) -> Result<(Chunk, Option<Piece>)> {
        let Some(unread) = &self.unread else {
            let (chunk, rest) = self.left.read(piece, env)?;
            return Ok((self.join_in_place(chunk, env)?, rest));
        };
        let part = unread.lock().parts.remove(&piece.from);
        let (mut probe, rest) = match part {
            Some((Some(probe), rest)) => (probe, rest),
            Some((None, Some(piece))) => {
                let (chunk, rest) = self.left.read(piece, env)?;
                let buckets = self.buckets(&chunk);
                (ChunkProbe::new(chunk, buckets, &self.right), rest)
            }
            _ => return Err(SqlError::internal("a piece of a join was read twice")),
        };
        let chunk = self.join_repeating(&mut probe, env)?;
        let probe = (!probe.is_finished()).then_some(probe);
        let remains = probe.is_some() || rest.is_some();
        Ok((chunk, remains.then(|| unread.lock().add((probe, rest)))))
    }

    fn rows(&self) -> u64 {
        self.left.rows()
    }
}
