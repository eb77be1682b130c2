//! Row-based hash aggregation. It computes all grouping sets in one pass.
//!
//! Once memory is full, the rows of new groups are spilled into hash partitions, separately for each grouping set. Each
//! partition is aggregated after the input ends. The state of a single group is never spilled.

pub(super) mod state;

use std::collections::BTreeSet;

use rotabase_projection::memory::Reservation;
use rotabase_values::Datum;
use rotabase_values::error::Result;
use smallvec::SmallVec;
pub(crate) use state::{CompiledAggregate, GroupState};

use crate::exec::Batch;
use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::{Compiled, eval_all};
use crate::exec::operators::{BoxOperator, Operator, Output};
use crate::exec::row_table::RowTable;
use crate::exec::spill::{SpillPartition, SpillPartitioner, can_spill};
use crate::plan::{AggregateCall, Expr, Plan};

struct Aggregate {
    input: BoxOperator,
    group: Vec<Compiled>,
    sets: Vec<GroupingSet>,
    calls: Vec<CompiledAggregate>,
    /// Whether the output has an extra column with the number of the grouping set.
    numbered: bool,
    memory: Reservation,
    input_width: usize,
    /// The spilled partition being read in place of the input, with the number of its grouping set.
    part: Option<(usize, SpillPartition)>,
    /// A stack of spilled partitions that remain to be processed.
    waiting: Vec<(usize, SpillPartition)>,
    /// The next grouping set and group to output, as their numbers. `None` until the input or the current spilled
    /// partition has been consumed.
    output: Option<(usize, usize)>,
}

struct GroupingSet {
    /// The positions of the group expressions that this set omits, which are null in its rows.
    absent: Vec<usize>,
    /// Whether this is the empty grouping set, whose single group exists even for empty input.
    total: bool,
    keys: RowTable,
    /// The aggregate states, stored contiguously for each group.
    states: Vec<GroupState>,
    /// The spilled rows of groups that did not fit in memory.
    aside: Option<SpillPartitioner>,
}

/// Builds an aggregation.
pub(crate) fn build(
    builder: &mut Builder<'_>,
    input: &Plan,
    group: &[Expr],
    grouping_sets: &[Vec<usize>],
    aggregates: &[AggregateCall],
) -> Result<BoxOperator> {
    let input_width = input.columns.len();
    let input = builder.operator(input)?;
    let compiled = builder.expressions(group)?;
    let calls = aggregates
        .iter()
        .map(|call| CompiledAggregate::new(builder, call))
        .collect::<Result<_>>()?;
    let sets = grouping_sets.iter().map(|set| {
        let present: BTreeSet<usize> = set.iter().copied().collect();
        GroupingSet {
            absent: (0..group.len()).filter(|place| !present.contains(place)).collect(),
            total: set.is_empty(),
            keys: RowTable::of_types(group.iter().map(Expr::ty), builder.statement()),
            states: Vec::new(),
            aside: None,
        }
    });
    let sets = sets.collect();
    let memory = builder.statement().reservation();
    let numbered = grouping_sets.len() > 1;
    Ok(Box::new(Aggregate {
        input,
        group: compiled,
        sets,
        calls,
        numbered,
        memory,
        input_width,
        part: None,
        waiting: Vec::new(),
        output: None,
    }))
}

impl GroupingSet {
    /// Returns the number of the group for `key`, creating it if needed. If a new group does not fit in memory, returns
    /// `None` if `spills` is set, and otherwise fails with 53200. With `spills`, the set's first group is created even
    /// if it does not fit.
    fn group(
        &mut self,
        key: &[Datum],
        calls: &[CompiledAggregate],
        memory: &mut Reservation,
        spills: bool,
    ) -> Result<Option<usize>> {
        if self.total && self.keys.len() > 0 {
            return Ok(Some(0));
        }
        let own: SmallVec<Datum, 4>;
        let key: &[Datum] = if self.absent.is_empty() {
            key
        } else {
            own = self.own_key(key);
            &own
        };
        if let Some(number) = self.keys.find(key) {
            return Ok(Some(number));
        }
        // Some rows of this group may be spilled already, so it must not start in memory.
        if self.aside.is_some() {
            return Ok(None);
        }
        let bytes = calls.len() * (size_of::<GroupState>() + state::STATE_BYTES);
        if !spills {
            memory.grow(bytes)?;
        } else if !memory.try_grow_spillable(bytes) {
            if self.keys.len() > 0 {
                return Ok(None);
            }
            memory.take(bytes)?;
        }
        let Some((number, _)) = self.keys.admit(key, spills)? else { return Ok(None) };
        self.states.extend(calls.iter().map(CompiledAggregate::state));
        Ok(Some(number))
    }

    fn own_key(&self, key: &[Datum]) -> SmallVec<Datum, 4> {
        let mut key: SmallVec<_, _> = key.iter().cloned().collect();
        for absent in &self.absent {
            key[*absent] = Datum::Null;
        }
        key
    }

    fn spill_row(
        &mut self,
        key: &[Datum],
        row: &[Datum],
        depth: usize,
        env: &Env<'_>,
    ) -> Result<()> {
        let hash = self.keys.hash(&self.own_key(key));
        self.aside
            .get_or_insert_with(|| SpillPartitioner::new(row.len(), depth))
            .push(hash, row, env)
    }

    fn clear(&mut self) {
        self.keys.clear();
        self.states.clear();
    }
}

impl Aggregate {
    fn read(&mut self, env: &Env<'_>) -> Result<()> {
        let env = env.with_full_batches();
        let mut key = Vec::with_capacity(self.group.len());
        let depth = self.part.as_ref().map_or(0, |(_, part)| part.depth);
        let spills = can_spill(&env, depth);
        let only = self.part.as_ref().map(|(set, _)| *set);
        loop {
            let batch = match &mut self.part {
                Some((_, part)) => part.reader.next(&env)?,
                None => self.input.next(env)?,
            };
            let Some(batch) = batch else { break };
            debug_assert_eq!(
                batch.width, self.input_width,
                "spilled partitions contain input rows"
            );
            env.check()?;
            for row in batch.iter() {
                key.clear();
                eval_all(&self.group, row, &env, &mut key)?;
                for (number, set) in self.sets.iter_mut().enumerate() {
                    if only.is_some_and(|only| only != number) {
                        continue;
                    }
                    let found = set.group(&key, &self.calls, &mut self.memory, spills)?;
                    let Some(group) = found else {
                        set.spill_row(&key, row, depth, &env)?;
                        continue;
                    };
                    let states =
                        &mut set.states[group * self.calls.len()..(group + 1) * self.calls.len()];
                    for (call, state) in self.calls.iter().zip(states) {
                        call.add(state, row, &env, &mut self.memory)?;
                    }
                }
            }
        }
        // The empty grouping set yields a row even for empty input.
        let nulls = vec![Datum::Null; self.group.len()];
        if only.is_none() {
            for set in self.sets.iter_mut().filter(|set| set.total && set.keys.len() == 0) {
                set.group(&nulls, &self.calls, &mut self.memory, false)?;
            }
        }
        Ok(())
    }

    /// Switches to the next spilled partition. Returns `false` if none remains.
    fn advance(&mut self) -> Result<bool> {
        for (number, set) in self.sets.iter_mut().enumerate() {
            let Some(aside) = set.aside.take() else { continue };
            let parts = aside.finish()?.into_iter().rev().flatten();
            self.waiting.extend(parts.map(|part| (number, part)));
        }
        self.part = self.waiting.pop();
        if self.part.is_none() {
            return Ok(false);
        }
        self.sets.iter_mut().for_each(GroupingSet::clear);
        self.memory.clear();
        Ok(true)
    }

    /// Appends finished groups to `output` until it is full or no group remains.
    fn put(&mut self, output: &mut Output, env: &Env<'_>) -> Result<()> {
        let Some((number, group)) = &mut self.output else { return Ok(()) };
        while !output.is_full()
            && let Some(set) = self.sets.get_mut(*number)
        {
            if *group == set.keys.len() {
                *number += 1;
                *group = 0;
                continue;
            }
            output.values().extend_from_slice(set.keys.row(*group));
            for (place, call) in self.calls.iter().enumerate() {
                let value = call.value(&mut set.states[*group * self.calls.len() + place], env)?;
                output.values().push(value);
            }
            if self.numbered {
                output.values().push(Datum::Int4(i32::try_from(*number).unwrap_or(i32::MAX)));
            }
            output.finish_row();
            *group += 1;
        }
        Ok(())
    }
}

impl Operator for Aggregate {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        loop {
            if self.output.is_none() {
                self.read(&env)?;
                self.output = Some((0, 0));
            }
            let width = self.group.len() + self.calls.len() + usize::from(self.numbered);
            let mut output = Output::new(width, &env);
            self.put(&mut output, &env)?;
            if let Some(batch) = output.finish() {
                return Ok(Some(batch));
            }
            if !self.advance()? {
                return Ok(None);
            }
            self.output = None;
        }
    }

    fn rewind(&mut self) {
        self.input.rewind();
        for set in &mut self.sets {
            set.clear();
            set.aside = None;
        }
        self.part = None;
        self.waiting.clear();
        self.memory.clear();
        self.output = None;
    }
}
