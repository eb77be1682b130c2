//! The states of one aggregate call for all groups, in the representation that its [`Method`] selects.

use std::sync::Arc;

use rotabase_projection::column::{Column, ColumnKind, Values, index};
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError};
use rotabase_values::functions::Accumulator;
use rotabase_values::size::heap_bytes;

use super::calls::{CallInput, Method};
use super::collected::Collected;
use super::integers::{DistinctCounts, IntegerStates};
use crate::exec::environment::Env;
use crate::exec::operators::aggregate::CompiledAggregate;

/// The estimated size of an accumulator that can be merged, in bytes.
const ACCUMULATOR_BYTES: usize = 112;

/// The states of one aggregate call, indexed by group number.
#[derive(Debug)]
pub(super) enum States {
    Integer(IntegerStates),
    Distinct(DistinctCounts),
    Merged(Accumulators),
    Collected(Collected),
}

/// One accumulator per group, for a strict aggregate with one argument.
#[derive(Debug)]
pub(super) struct Accumulators {
    call: Arc<CompiledAggregate>,
    groups: Vec<Box<dyn Accumulator>>,
    /// The heap size of the largest argument, of which `min` and `max` may keep one per group.
    argument_bytes: usize,
}

impl States {
    /// Creates the states of an aggregate, with no groups yet.
    pub(super) fn new(method: &Method) -> Self {
        match method {
            Method::Integer(op) => Self::Integer(IntegerStates::new(*op)),
            Method::CountDistinct => Self::Distinct(DistinctCounts::default()),
            Method::Merged(call) => Self::Merged(Accumulators {
                call: Arc::clone(call),
                groups: Vec::new(),
                argument_bytes: 0,
            }),
            Method::Collected(call) => Self::Collected(Collected::new(Arc::clone(call))),
        }
    }

    /// Returns the approximate memory usage in bytes.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Integer(states) => states.bytes(),
            Self::Distinct(states) => states.bytes(),
            Self::Merged(it) => it.groups.len() * (ACCUMULATOR_BYTES + it.argument_bytes),
            Self::Collected(states) => states.bytes(),
        }
    }

    /// Changes the number of groups. Only [`States::Integer`] can shrink.
    pub(super) fn resize(&mut self, groups: usize) {
        match self {
            Self::Integer(states) => states.resize(groups),
            Self::Distinct(states) => states.resize(groups),
            Self::Merged(it) => it.groups.resize_with(groups, || it.call.accumulator()),
            Self::Collected(_) => {}
        }
    }

    /// Aggregates a chunk. `groups` gives the group of each selected row, or is `None` if all belong to group 0.
    pub(super) fn add(
        &mut self,
        input: &CallInput,
        groups: Option<&[u32]>,
        env: &Env<'_>,
    ) -> Result<()> {
        let filtered: Option<Vec<u32>> = groups
            .zip(input.positions.as_ref())
            .map(|(groups, positions)| positions.iter().map(|at| groups[*at]).collect());
        let groups = filtered.as_deref().or(groups);
        match self {
            Self::Integer(it) => it.add(input.columns.first().map(|it| &**it), input.rows, groups),
            Self::Distinct(states) => states.add(&input.columns[0], groups),
            Self::Merged(states) => states.add(&input.columns[0], groups, env)?,
            Self::Collected(states) => states.add(input, groups),
        }
        Ok(())
    }

    /// Merges the states of `other`. `groups` maps its group numbers to those of `self`.
    pub(super) fn merge(&mut self, other: &Self, groups: &[u32], env: &Env<'_>) -> Result<()> {
        match (self, other) {
            (Self::Integer(own), Self::Integer(other)) => own.merge(other, groups),
            (Self::Distinct(own), Self::Distinct(other)) => own.merge(other, groups),
            (Self::Collected(own), Self::Collected(other)) => own.merge(other, groups),
            (Self::Merged(own), Self::Merged(other)) => {
                for (other, group) in other.groups.iter().zip(groups) {
                    own.groups[index(*group)].merge(env.eval(), &**other)?;
                }
            }
            _ => return Err(SqlError::internal("merged states belong to different aggregates")),
        }
        Ok(())
    }

    /// Appends the states of some groups of `other`. Both must be [`States::Integer`].
    pub(super) fn append(&mut self, other: &Self, groups: &[u32]) {
        let (Self::Integer(own), Self::Integer(other)) = (self, other) else {
            unreachable!("only integer states are partitioned")
        };
        own.append(other, groups);
    }

    /// Ends the input of `groups` groups.
    pub(super) fn finish(&mut self, groups: usize, env: &Env<'_>) -> Result<()> {
        match self {
            Self::Collected(states) => states.finish(groups, env),
            _ => Ok(()),
        }
    }

    /// Returns the aggregate's value for a group, after [`States::finish`].
    pub(super) fn value(&self, group: u32, env: &Env<'_>) -> Result<Datum> {
        let group = index(group);
        match self {
            Self::Integer(states) => states.value(group),
            Self::Distinct(states) => Ok(states.value(group)),
            Self::Merged(states) => states.groups[group].value(env.eval()),
            Self::Collected(states) => Ok(states.value(group)),
        }
    }
}

impl Accumulators {
    fn add(&mut self, column: &Column, groups: Option<&[u32]>, env: &Env<'_>) -> Result<()> {
        let context = env.eval();
        for row in (0..column.len()).filter(|row| !column.is_null(*row)) {
            let accumulator = &mut self.groups[groups.map_or(0, |groups| index(groups[row]))];
            match &column.values {
                Values::Placed(places, values) => {
                    let value = &values[index(places[row])];
                    accumulator.add(context, std::slice::from_ref(value))?;
                }
                _ => accumulator.add(context, &[column.datum(row)])?,
            }
        }
        if let (ColumnKind::Any, Values::Placed(_, values)) = (column.kind, &column.values) {
            let largest = values.iter().map(heap_bytes).max().unwrap_or(0);
            self.argument_bytes = self.argument_bytes.max(largest);
        }
        Ok(())
    }
}
