//! Parallel hash aggregation over columns.
//!
//! Each reader thread takes chunks, assigns their rows to groups and updates its own aggregate states. The partial
//! results are merged at the end. A large hash table would cause a CPU cache miss per row, so a reader that has many
//! groups flushes them into partitions by key hash and starts with an empty table. The readers then merge each
//! partition separately, which fits in the cache.

use std::collections::VecDeque;
use std::sync::Arc;

use rayon::iter::{IntoParallelIterator as _, ParallelIterator as _};

use crate::column::{Column, ColumnKind, Piece};
use crate::error::{Result, SqlError};
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::memory::Reservation;
use crate::plan::{AggregateCall, Expr, Plan};

use super::computed::Expressions;
use super::filter::Filter;
use super::flow::{
    Chunk, Flow, FlowColumn, Pieces, Source, Stage, numbered, numbers, placeholder_column,
    readers_for, wanted,
};
use super::groups::{FirstRow, Groups, KeyShape};
use super::states::{ColumnarAggregate, States};
use crate::column::index;

/// The number of groups at which a reader flushes its hash table into partitions, so that the table stays in the CPU
/// cache.
const GROUPS_MAX: usize = 1 << 14;

/// The number of hash partitions. It must be a power of two.
const PARTS: u32 = 64;

struct Aggregation {
    input: Box<dyn Stage>,
    work: AggregationSpec,
    columns: Vec<FlowColumn>,
    wanted: Vec<bool>,
}

/// The group key and aggregate calls of an aggregation.
#[derive(Clone)]
struct AggregationSpec {
    shape: KeyShape,
    /// Whether there is no `GROUP BY`, so that all rows form one group, which exists even for empty input.
    total: bool,
    calls: Vec<ColumnarAggregate>,
    /// The group count at which a reader flushes into partitions, or `None` if an aggregate does not support that.
    groups_max: Option<usize>,
}

/// Groups with their aggregate states, for one reader, one partition or the whole input.
struct PartialAggregate<const K: usize> {
    groups: Groups<K>,
    total: bool,
    states: Vec<States>,
    numbers: Vec<u32>,
}

/// One reader's result: its current hash table and the partitions that it has flushed.
struct ReaderGroups<const K: usize> {
    partial: PartialAggregate<K>,
    parts: Vec<PartialAggregate<K>>,
    memory: Reservation,
}

/// A source that returns the finished groups, one row each.
struct AggregateSource<const K: usize> {
    parts: Vec<PartialAggregate<K>>,
    /// The index in `parts` and the group number of each group, in output order.
    order: Vec<(u32, u32)>,
    columns: Vec<FlowColumn>,
    wanted: Vec<bool>,
    #[expect(dead_code, reason = "releases the memory reservation when dropped")]
    memory: Vec<Reservation>,
}

/// Compiles an aggregation with one grouping set. Returns `None` if it cannot run on columns.
pub(super) fn stage(
    builder: &mut Builder<'_>,
    input: &Plan,
    group: &[Expr],
    aggregates: &[AggregateCall],
) -> Result<Option<Flow>> {
    let Some(input) = Flow::input(builder, input)? else { return Ok(None) };
    let mut computed = Expressions::default();
    let keys = group.iter().map(|expression| computed.column(expression, &input.columns));
    let Some(keys) = keys.collect::<Option<Vec<_>>>() else { return Ok(None) };
    let Some(shape) = KeyShape::of(&keys) else { return Ok(None) };
    let calls =
        aggregates.iter().map(|call| ColumnarAggregate::of(call, &input.columns, &mut computed));
    let Some(mut calls) = calls.collect::<Option<Vec<_>>>() else { return Ok(None) };
    let mut input = input.computed(builder, computed)?;
    for (call, of) in calls.iter_mut().zip(aggregates) {
        let Some(condition) = &of.filter else { continue };
        let filter = Filter::compile(builder, Some(condition), input.columns.len())?;
        let Some(filter) = filter else { return Ok(None) };
        call.set_filter(filter);
    }
    let looked_at = shape.columns().chain(calls.iter().flat_map(ColumnarAggregate::columns));
    input.stage.narrow(&wanted(looked_at, input.columns.len()));
    let keys = keys.iter().map(|(_, column)| match column.kind {
        // Dictionary keys are decoded into individual values on output.
        ColumnKind::Dictionary => FlowColumn { kind: ColumnKind::Any, ..*column },
        _ => *column,
    });
    let columns: Vec<FlowColumn> =
        keys.chain(calls.iter().map(ColumnarAggregate::result)).collect();
    let groups_max = calls.iter().all(ColumnarAggregate::is_partitionable).then_some(GROUPS_MAX);
    let work = AggregationSpec { shape, total: group.is_empty(), calls, groups_max };
    let (wanted, input) = (vec![true; columns.len()], input.stage);
    let stage = Aggregation { input, work, columns: columns.clone(), wanted };
    Ok(Some(Flow { columns, stage: Box::new(stage) }))
}

impl<const K: usize> PartialAggregate<K> {
    fn new(work: &AggregationSpec) -> Self {
        let total = work.total;
        let mut states: Vec<States> = work.calls.iter().map(|it| States::new(it.clone())).collect();
        if total {
            for states in &mut states {
                states.grow(1);
            }
        }
        Self { groups: Groups::new(work.shape.clone()), total, states, numbers: Vec::new() }
    }

    fn len(&self) -> usize {
        if self.total { 1 } else { self.groups.len() }
    }

    fn bytes(&self) -> usize {
        self.groups.bytes() + self.states.iter().map(States::bytes).sum::<usize>()
    }

    /// Aggregates the selected rows of a chunk.
    fn add(&mut self, chunk: &Chunk, env: &Env<'_>) -> Result<()> {
        let (columns, rows) = (&chunk.columns, &chunk.rows);
        let groups = if self.total {
            None
        } else {
            self.groups.find(columns, chunk.place, rows, &mut self.numbers)?;
            let count = self.groups.len();
            self.states.iter_mut().for_each(|states| states.grow(count));
            Some(&*self.numbers)
        };
        self.states.iter_mut().try_for_each(|states| states.add(columns, rows, groups, env))
    }

    fn merge(&mut self, other: &Self) -> Result<()> {
        let numbers = if self.total { vec![0] } else { self.groups.merge(&other.groups)? };
        let count = self.groups.len();
        for (own, other) in self.states.iter_mut().zip(&other.states) {
            if !self.total {
                own.grow(count);
            }
            own.merge(other, &numbers);
        }
        Ok(())
    }

    /// Appends each group to the partition that its key hashes to.
    fn flush_to_partitions(&self, parts: &mut [Self]) {
        let mut numbers = vec![Vec::new(); parts.len()];
        let count = u32::try_from(self.groups.len()).expect("group numbers fit in u32");
        for number in 0..count {
            numbers[index(self.groups.part(number, PARTS))].push(number);
        }
        for (part, numbers) in parts.iter_mut().zip(&numbers) {
            part.groups.append(&self.groups, numbers);
            for (own, other) in part.states.iter_mut().zip(&self.states) {
                own.append(other, numbers);
            }
        }
    }

    fn seen(&self, number: u32) -> FirstRow {
        if self.total { (0, 0) } else { self.groups.seen(number) }
    }
}

impl<const K: usize> ReaderGroups<K> {
    /// Aggregates chunks on one reader thread until none remain. Returns `None` if the groups do not fit in memory.
    fn read(work: &AggregationSpec, pieces: &Pieces<'_>, env: &Env<'_>) -> Result<Option<Self>> {
        let memory = env.statement.reservation();
        let mut gathered = Self { partial: PartialAggregate::new(work), parts: Vec::new(), memory };
        let (mut aside, mut held) = (0, 0);
        while let Some(chunk) = pieces.next(env)? {
            gathered.partial.add(&chunk, env)?;
            let bytes = aside + gathered.partial.bytes();
            if !gathered.memory.try_grow_spillable(bytes.saturating_sub(held)) {
                pieces.stop();
                return Ok(None);
            }
            held = held.max(bytes);
            if work.groups_max.is_some_and(|groups| gathered.partial.len() >= groups) {
                gathered.flush_to_partitions(work);
                aside = gathered.parts.iter().map(PartialAggregate::bytes).sum();
            }
        }
        Ok(Some(gathered))
    }

    fn flush_to_partitions(&mut self, work: &AggregationSpec) {
        if self.parts.is_empty() {
            self.parts.extend((0..PARTS).map(|_| PartialAggregate::new(work)));
        }
        self.partial.flush_to_partitions(&mut self.parts);
        self.partial.groups.clear();
        self.partial.states.iter_mut().for_each(States::clear);
    }
}

/// Merges the results of all readers into partitions with disjoint groups. If no reader has flushed its table, the
/// result is a single partition. `rows` is the estimated input size, which decides whether to merge in parallel.
fn merge_readers<const K: usize>(
    work: &AggregationSpec,
    rows: u64,
    gathered: &mut [ReaderGroups<K>],
) -> Result<Vec<PartialAggregate<K>>> {
    if gathered.iter().all(|it| it.parts.is_empty()) {
        let mut partials = gathered.iter_mut().map(|it| {
            // Take the reader's groups and leave an empty table.
            std::mem::replace(&mut it.partial, PartialAggregate::new(work))
        });
        let Some(mut all) = partials.next() else {
            return Err(SqlError::internal("aggregation produced no partial result"));
        };
        partials.try_for_each(|partial| all.merge(&partial))?;
        return Ok(vec![all]);
    }
    for reader in &mut *gathered {
        reader.flush_to_partitions(work);
    }
    let gathered = &*gathered;
    let part = |part: u32| {
        let of_part = || gathered.iter().map(|it| &it.parts[index(part)]);
        let mut whole = PartialAggregate::new(work);
        whole.groups.reserve(of_part().map(PartialAggregate::len).sum());
        of_part().try_for_each(|of_reader| whole.merge(of_reader))?;
        Ok(whole)
    };
    match readers_for(rows) {
        None => (0..PARTS).map(part).collect(),
        Some(pool) => pool.install(|| (0..PARTS).into_par_iter().map(part).collect()),
    }
}

impl Aggregation {
    fn gather<const K: usize>(
        &self,
        source: &dyn Source,
        ordered: bool,
        env: &Env<'_>,
    ) -> Result<Option<Arc<dyn Source>>> {
        let (work, pieces) = (&self.work, Pieces::of(source));
        let read = || ReaderGroups::<K>::read(work, &pieces, env);
        let gathered: Option<Vec<ReaderGroups<K>>> =
            pieces.run_on_readers(read)?.into_iter().collect();
        let Some(mut gathered) = gathered else { return Ok(None) };
        let parts = merge_readers(work, source.rows(), &mut gathered)?;
        let mut order = Vec::with_capacity(parts.iter().map(PartialAggregate::len).sum());
        for (part, groups) in (0..).zip(&parts) {
            let count = u32::try_from(groups.len()).expect("group numbers fit in u32");
            order.extend((0..count).map(|number| (part, number)));
        }
        if ordered {
            let seen = |(part, number): &(u32, u32)| parts[index(*part)].seen(*number);
            // Each reader's groups are already in order of first appearance, so the input of this sort has long sorted
            // runs.
            order.sort_by_cached_key(seen);
        }
        let memory = gathered.into_iter().map(|it| it.memory).collect();
        let (columns, wanted) = (self.columns.clone(), self.wanted.clone());
        Ok(Some(Arc::new(AggregateSource { parts, order, columns, wanted, memory })))
    }
}

impl Stage for Aggregation {
    fn narrow(&mut self, wanted: &[bool]) {
        self.wanted = wanted.to_vec();
    }

    fn open(&mut self, ordered: bool, env: &Env<'_>) -> Result<Option<Arc<dyn Source>>> {
        let Some(source) = self.input.open(ordered && !self.work.total, env)? else {
            return Ok(None);
        };
        match self.work.shape.words() {
            0 | 1 => self.gather::<1>(&*source, ordered, env),
            2 => self.gather::<2>(&*source, ordered, env),
            3 => self.gather::<3>(&*source, ordered, env),
            _ => self.gather::<4>(&*source, ordered, env),
        }
    }
}

impl<const K: usize> AggregateSource<K> {
    fn column(&self, column: usize, groups: &[(u32, u32)]) -> Result<Arc<Column>> {
        let kind = self.columns[column].kind;
        if !self.wanted[column] {
            return Ok(placeholder_column(kind));
        }
        let keys = self.columns.len() - self.parts.first().map_or(0, |part| part.states.len());
        let mut values = Column::with_capacity(kind, groups.len());
        for (part, number) in groups {
            let part = &self.parts[index(*part)];
            let value = match column.checked_sub(keys) {
                None => part.groups.value(*number, column),
                Some(call) => part.states[call].value(*number)?,
            };
            if !values.push(&value) {
                return Err(SqlError::internal("a group does not fit its column"));
            }
        }
        Ok(Arc::new(values))
    }
}

impl<const K: usize> Source for AggregateSource<K> {
    fn pieces(&self) -> VecDeque<Piece> {
        numbered(self.order.len())
    }

    fn read(&self, piece: Piece, _: &Env<'_>) -> Result<(Chunk, Option<Piece>)> {
        let groups = &self.order[numbers(piece)];
        let columns = (0..self.columns.len()).map(|column| self.column(column, groups));
        let columns = columns.collect::<Result<_>>()?;
        let rows = u32::try_from(groups.len()).expect("an output chunk has fewer than 2^32 rows");
        Ok((Chunk { place: 0, keys: None, columns, rows: (0..rows).collect() }, None))
    }

    fn rows(&self) -> u64 {
        u64::try_from(self.order.len()).unwrap_or(u64::MAX)
    }
}
