//! The columnar hash join. The small right side is read through its row-based operator and converted to columns in
//! memory. Each chunk of the left side then probes it.
//!
//! If the right keys are unique, a chunk keeps its columns and the right columns are appended. Inner and left joins
//! with more than [`MATCHES_PER_KEY_MAX`] right rows for one key fall back to row-based execution.

use std::collections::VecDeque;
use std::sync::Arc;

use crate::column::{CODE_BYTES_MAX, Column, ColumnKind, NO_ROW, Piece, Values};
use crate::error::{Result, SqlError};
use crate::exec::builder::Builder;
use crate::exec::environment::{Env, Statement};
use crate::exec::expression::{Compiled, eval_all};
use crate::exec::memory::Reservation;
use crate::exec::operators::join::JoinCondition;
use crate::exec::operators::{Operator as _, SharedOperator};
use crate::exec::row_table::RowTable;
use crate::plan::{Expr, JoinKind, Plan, references, walk};
use crate::types::size::bytes_of;
use crate::types::{Datum, PgType};

use super::flow::{Chunk, Flow, FlowColumn, Source, Stage, placeholder_column, wanted};
use super::groups::{Groups, KeyShape};
use crate::column::index;

/// The maximum number of right rows per key in an inner or left join, which bounds the factor by which a chunk can
/// grow. Semi and anti joins have no such limit.
const MATCHES_PER_KEY_MAX: usize = 16;

struct Join {
    left: Box<dyn Stage>,
    left_width: usize,
    right: SharedOperator,
    right_keys: Vec<Compiled>,
    kind: JoinKind,
    keys: Keys,
    /// The types of the right columns.
    columns: Vec<FlowColumn>,
    /// For each left and then each right column, whether it is used.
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
    kind: JoinKind,
    keys: Keys,
    groups: Groups<K>,
    /// The first right row of each group. `next` chains each row to the next one with the same key.
    first: Vec<u32>,
    next: Vec<u32>,
    /// Whether all right keys are distinct.
    unique: bool,
    columns: Vec<Arc<Column>>,
    wanted: Vec<bool>,
    #[expect(dead_code, reason = "releases the memory reservation when dropped")]
    memory: Reservation,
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
    let JoinCondition { left_keys, right_keys, residual } =
        JoinCondition::split(on, left.columns.len());
    let residual = walk::conjunction(residual);
    if residual.is_some() && kind != JoinKind::Inner {
        return Ok(None);
    }
    let Some(keys) = Keys::of(&left_keys, &right_keys, &input.columns) else { return Ok(None) };
    let right_keys = builder.expressions(&right_keys)?;
    let of_right: Vec<FlowColumn> = match kind {
        JoinKind::Semi | JoinKind::Anti => Vec::new(),
        _ => right.columns.iter().map(|column| right_column(column.ty)).collect(),
    };
    let left_width = input.columns.len();
    let columns: Vec<FlowColumn> = input.columns.iter().chain(&of_right).copied().collect();
    let stage = Join {
        left: input.stage,
        left_width,
        right: rows,
        right_keys,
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
    /// Lays out the join keys. Returns `None` unless there is at least one key, each left key is a plain fixed-width
    /// column with the type of its right key, and all of them fit in a packed key.
    fn of(left: &[Expr], right: &[Expr], columns: &[FlowColumn]) -> Option<Self> {
        if left.is_empty() {
            return None;
        }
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
    rows: usize,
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
    fn new(of: FlowColumn, wanted: bool, statement: &Statement) -> Self {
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
    /// Adds a right row, skipping it if its key cannot match. Returns `false` if it does not fit in memory.
    fn push(&mut self, keys: &[Datum], row: &[Datum]) -> Result<bool> {
        /// The estimated overhead per row in bytes, for its key and hash table entry.
        const ROW_BYTES: usize = 96;
        if keys.iter().any(Datum::is_null)
            || !self.keys.iter().zip(keys).all(|(c, key)| fits(c, key))
        {
            return Ok(true);
        }
        if !self.memory.try_grow_spillable(bytes_of(row) + ROW_BYTES) {
            return Ok(false);
        }
        for (column, key) in self.keys.iter_mut().zip(keys) {
            if !column.push(key) {
                return Err(SqlError::internal("a key does not fit its column"));
            }
        }
        self.rows += 1;
        self.columns.iter_mut().zip(row).try_for_each(|(column, value)| column.push(value))?;
        Ok(true)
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
    /// Loads the right side. Returns `None` if it does not fit in memory or its row numbers do not fit in 32 bits.
    fn gather(&mut self, env: &Env<'_>) -> Result<Option<BuildSide>> {
        let right = self.wanted.iter().skip(self.left_width);
        let columns = self.columns.iter().zip(right);
        let columns = columns.map(|(of, wanted)| BuildColumn::new(*of, *wanted, env.statement));
        let mut gathering = BuildSide {
            keys: self.keys.kinds.iter().map(|kind| Column::with_capacity(*kind, 0)).collect(),
            columns: columns.collect(),
            rows: 0,
            memory: env.statement.reservation(),
        };
        self.right.rewind();
        let mut keys = Vec::with_capacity(self.right_keys.len());
        while let Some(batch) = self.right.next(env.with_full_batches())? {
            env.check()?;
            for row in batch.iter() {
                keys.clear();
                eval_all(&self.right_keys, row, env, &mut keys)?;
                if !gathering.push(&keys, row)? {
                    return Ok(None);
                }
            }
        }
        Ok((gathering.rows < index(NO_ROW)).then_some(gathering))
    }

    fn open_keys<const K: usize>(
        &mut self,
        left: Arc<dyn Source>,
        env: &Env<'_>,
    ) -> Result<Option<Arc<dyn Source>>> {
        let Some(gathering) = self.gather(env)? else { return Ok(None) };
        let BuildSide { keys, columns, rows, memory } = gathering;
        let mut groups = Groups::<K>::new(self.keys.right.clone());
        let keys: Vec<Arc<Column>> = keys.into_iter().map(Arc::new).collect();
        let rows: Vec<u32> = (0..u32::try_from(rows).unwrap_or(NO_ROW)).collect();
        let mut numbers = Vec::new();
        groups.find(&keys, 0, &rows, &mut numbers)?;
        let mut first = vec![NO_ROW; groups.len()];
        let mut partners = vec![0_usize; groups.len()];
        let mut next = vec![NO_ROW; numbers.len()];
        // Iterate in reverse, so that each chain lists its rows in input order.
        for (row, group) in rows.iter().zip(&numbers).rev() {
            next[index(*row)] = std::mem::replace(&mut first[index(*group)], *row);
            partners[index(*group)] += 1;
        }
        let most = partners.into_iter().max().unwrap_or(0);
        if most > MATCHES_PER_KEY_MAX && !matches!(self.kind, JoinKind::Semi | JoinKind::Anti) {
            return Ok(None);
        }
        Ok(Some(Arc::new(JoinSource {
            left,
            left_width: self.left_width,
            kind: self.kind,
            keys: self.keys.clone(),
            groups,
            first,
            next,
            unique: most <= 1,
            columns: columns.into_iter().map(BuildColumn::finish).collect(),
            wanted: self.wanted.clone(),
            memory,
        })))
    }
}

impl Stage for Join {
    fn narrow(&mut self, columns: &[bool]) {
        self.wanted = columns.to_vec();
        let own = (0..self.left_width).filter(|column| columns[*column]);
        self.left.narrow(&wanted(own.chain(self.keys.left.columns()), self.left_width));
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
    /// Returns the first matching right row for each selected row of a left chunk, or [`NO_ROW`] if there is no match.
    fn partners(&self, chunk: &Chunk) -> Vec<u32> {
        let groups = self.groups.look_up(&self.keys.left, &chunk.columns, &chunk.rows);
        let first = |group: u32| if group == NO_ROW { NO_ROW } else { self.first[index(group)] };
        let mut partners: Vec<u32> = groups.into_iter().map(first).collect();
        for column in self.keys.left.columns() {
            let Some(nulls) = &chunk.columns[column].nulls else { continue };
            for (partner, row) in partners.iter_mut().zip(&chunk.rows) {
                if nulls[index(*row)] {
                    *partner = NO_ROW;
                }
            }
        }
        partners
    }

    fn right(&self, column: usize, rows: &[u32]) -> Arc<Column> {
        let of = &self.columns[column];
        if self.wanted[self.left_width + column] {
            Arc::new(of.select_or_null(rows))
        } else {
            placeholder_column(of.kind)
        }
    }

    /// Joins a chunk whose rows have at most one match each, without copying the left columns.
    fn join_one(&self, chunk: &mut Chunk, partners: &[u32]) {
        let inner = self.kind == JoinKind::Inner;
        let length = chunk.rows.last().map_or(0, |last| index(*last) + 1);
        let mut beside = vec![NO_ROW; length];
        for (row, partner) in chunk.rows.iter().zip(partners) {
            beside[index(*row)] = *partner;
        }
        if inner {
            chunk.rows.retain(|row| beside[index(*row)] != NO_ROW);
        }
        chunk.columns.truncate(self.left_width);
        for column in 0..self.columns.len() {
            chunk.columns.push(self.right(column, &beside));
        }
    }

    /// Joins a chunk by repeating each left row once per match.
    fn join_all(&self, chunk: &mut Chunk, partners: &[u32]) {
        let (mut left, mut right) = (Vec::new(), Vec::new());
        for (row, partner) in chunk.rows.iter().zip(partners) {
            let mut partner = *partner;
            if partner == NO_ROW && self.kind == JoinKind::Left {
                left.push(*row);
                right.push(NO_ROW);
            }
            while partner != NO_ROW {
                left.push(*row);
                right.push(partner);
                partner = self.next[index(partner)];
            }
        }
        chunk.columns.truncate(self.left_width);
        for (column, wanted) in chunk.columns.iter_mut().zip(&self.wanted) {
            *column = if *wanted {
                Arc::new(column.select(&left))
            } else {
                placeholder_column(column.kind)
            };
        }
        for column in 0..self.columns.len() {
            chunk.columns.push(self.right(column, &right));
        }
        let rows = u32::try_from(left.len()).expect("a joined chunk has fewer than 2^32 rows");
        chunk.rows = (0..rows).collect();
    }
}

impl<const K: usize> Source for JoinSource<K> {
    fn pieces(&self) -> VecDeque<Piece> {
        self.left.pieces()
    }

    fn read(&self, piece: Piece, env: &Env<'_>) -> Result<(Chunk, Option<Piece>)> {
        let (mut chunk, left) = self.left.read(piece, env)?;
        let partners = self.partners(&chunk);
        match self.kind {
            JoinKind::Semi | JoinKind::Anti => {
                let kept = |partner: u32| (partner != NO_ROW) == (self.kind == JoinKind::Semi);
                let mut partners = partners.into_iter();
                chunk.rows.retain(|_| partners.next().is_some_and(kept));
            }
            _ if self.unique => self.join_one(&mut chunk, &partners),
            _ => self.join_all(&mut chunk, &partners),
        }
        Ok((chunk, left))
    }

    fn rows(&self) -> u64 {
        self.left.rows()
    }
}
