//! The groups of one grouping set with their aggregate states, and the merging of the reader threads' results.
//!
//! A large hash table would cause a CPU cache miss per row, so a reader that has many groups flushes them into
//! partitions by key hash and starts with an empty table. The readers then merge each partition separately, which fits
//! in the cache.

use std::sync::Arc;

use rayon::iter::{IntoParallelIterator as _, ParallelIterator as _};
use rotabase_projection::column::{Column, index};
use rotabase_values::error::{Result, SqlError};

use super::super::flow::readers_for;
use super::super::groups::{FirstRow, Groups, KeyShape};
use super::calls::{CallInput, ColumnarAggregate, Method};
use super::states::States;
use crate::exec::environment::Env;

/// The number of groups at which a reader flushes its hash table into partitions, so that the table stays in the CPU
/// cache.
const GROUPS_MAX: usize = 1 << 14;

/// The number of hash partitions. It must be a power of two.
const PARTS: u32 = 64;

/// A grouping set and the aggregates to compute for it.
#[derive(Clone, Copy)]
pub(super) struct GroupingSet<'a> {
    /// The layout of the set's key, over the evaluated group expressions.
    pub(super) shape: &'a KeyShape,
    pub(super) calls: &'a [ColumnarAggregate],
}

/// Groups with their aggregate states, for one reader, one partition or the whole input.
pub(super) struct PartialAggregate<const K: usize> {
    pub(super) groups: Groups<K>,
    /// Whether the set has no keys, so that all rows form one group, which exists even for empty input.
    is_total: bool,
    pub(super) states: Vec<States>,
}

/// One reader's result for one grouping set: its current hash table and the partitions that it has flushed.
pub(super) struct ReaderGroups<const K: usize> {
    partial: PartialAggregate<K>,
    parts: Vec<PartialAggregate<K>>,
    /// A buffer for the group of each row of a chunk.
    numbers: Vec<u32>,
}

/// The evaluated group expressions and aggregate inputs of a chunk.
pub(super) struct ChunkInput {
    /// The chunk's position in its source.
    pub(super) place: u64,
    /// The numbers from 0 up to the count of selected rows.
    pub(super) rows: Vec<u32>,
    pub(super) keys: Vec<Arc<Column>>,
    pub(super) calls: Vec<CallInput>,
}

impl<const K: usize> PartialAggregate<K> {
    fn new(set: GroupingSet<'_>) -> Self {
        let states = set.calls.iter().map(|call| States::new(&call.method)).collect();
        let is_total = set.shape.words() == 0;
        let mut partial = Self { groups: Groups::new(set.shape.clone()), is_total, states };
        partial.resize_states();
        partial
    }

    /// Returns the number of groups.
    pub(super) fn len(&self) -> usize {
        if self.is_total { 1 } else { self.groups.len() }
    }

    /// Returns the position of a group's first row.
    pub(super) fn first_row(&self, number: u32) -> FirstRow {
        if self.is_total { (0, 0) } else { self.groups.seen(number) }
    }

    fn bytes(&self) -> usize {
        self.groups.bytes() + self.states.iter().map(States::bytes).sum::<usize>()
    }

    fn resize_states(&mut self) {
        let count = self.len();
        self.states.iter_mut().for_each(|states| states.resize(count));
    }

    fn merge(&mut self, other: &Self, env: &Env<'_>) -> Result<()> {
        env.check()?;
        let numbers = if self.is_total { vec![0] } else { self.groups.merge(&other.groups)? };
        self.resize_states();
        let mut pairs = self.states.iter_mut().zip(&other.states);
        pairs.try_for_each(|(own, other)| own.merge(other, &numbers, env))
    }
}

impl<const K: usize> ReaderGroups<K> {
    pub(super) fn new(set: GroupingSet<'_>) -> Self {
        Self { partial: PartialAggregate::new(set), parts: Vec::new(), numbers: Vec::new() }
    }

    /// Returns the approximate memory usage in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.partial.bytes() + self.parts.iter().map(PartialAggregate::bytes).sum::<usize>()
    }

    /// Aggregates a chunk.
    pub(super) fn add(
        &mut self,
        set: GroupingSet<'_>,
        input: &ChunkInput,
        env: &Env<'_>,
    ) -> Result<()> {
        let partial = &mut self.partial;
        let mut groups = None;
        if !partial.is_total {
            partial.groups.find(&input.keys, input.place, &input.rows, &mut self.numbers)?;
            partial.resize_states();
            groups = Some(&*self.numbers);
        }
        for (states, input) in partial.states.iter_mut().zip(&input.calls) {
            states.add(input, groups, env)?;
        }
        let is_integer = |call: &ColumnarAggregate| matches!(call.method, Method::Integer(_));
        if partial.len() >= GROUPS_MAX && set.calls.iter().all(is_integer) {
            self.flush_to_partitions(set);
        }
        Ok(())
    }

    /// Moves each group to the partition that its key hashes to.
    fn flush_to_partitions(&mut self, set: GroupingSet<'_>) {
        self.parts.resize_with(index(PARTS), || PartialAggregate::new(set));
        let partial = &mut self.partial;
        let mut numbers = vec![Vec::new(); self.parts.len()];
        for number in (0..).take(partial.len()) {
            numbers[index(partial.groups.part(number, PARTS))].push(number);
        }
        for (part, numbers) in self.parts.iter_mut().zip(&numbers) {
            part.groups.append(&partial.groups, numbers);
            for (own, other) in part.states.iter_mut().zip(&partial.states) {
                own.append(other, numbers);
            }
        }
        partial.groups.clear();
        partial.resize_states();
    }
}

/// Merges the results of all readers into finished partitions with disjoint groups. If no reader has flushed its table,
/// the result is a single partition. `rows` is the estimated input size, which decides whether to merge in parallel.
pub(super) fn merge_readers<const K: usize>(
    set: GroupingSet<'_>,
    mut readers: Vec<ReaderGroups<K>>,
    rows: u64,
    env: &Env<'_>,
) -> Result<Vec<PartialAggregate<K>>> {
    if readers.iter().all(|reader| reader.parts.is_empty()) {
        let mut partials = readers.into_iter().map(|reader| reader.partial);
        let Some(mut all) = partials.next() else {
            return Err(SqlError::internal("aggregation produced no partial result"));
        };
        partials.try_for_each(|partial| all.merge(&partial, env))?;
        let count = all.len();
        all.states.iter_mut().try_for_each(|states| states.finish(count, env))?;
        return Ok(vec![all]);
    }
    for reader in &mut readers {
        reader.flush_to_partitions(set);
    }
    let part = |part: u32| {
        let of_part = || readers.iter().map(|reader| &reader.parts[index(part)]);
        let mut whole = PartialAggregate::new(set);
        whole.groups.reserve(of_part().map(PartialAggregate::len).sum());
        of_part().try_for_each(|of_reader| whole.merge(of_reader, env))?;
        Ok(whole)
    };
    match readers_for(rows) {
        None => (0..PARTS).map(part).collect(),
        Some(pool) => pool.install(|| (0..PARTS).into_par_iter().map(part).collect()),
    }
}
