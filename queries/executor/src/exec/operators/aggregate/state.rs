//! Aggregate calls and their per-group states. A state accumulates rows as they arrive, or buffers them for sorting if
//! the call has `DISTINCT` or `ORDER BY`.

use std::cmp::Ordering;

use jiff::tz::TimeZone;
use rotabase_projection::memory::Reservation;
use rotabase_projection::memory_pool::PoolShare;
use rotabase_values::compare::compare;
use rotabase_values::error::Result;
use rotabase_values::float_casts::from_count;
use rotabase_values::functions::limit::LARGE_BYTES_MIN;
use rotabase_values::functions::{Accumulator, AggregateFunction, Cost, WindowKind};
use rotabase_values::size::bytes_of;
use rotabase_values::{Datum, PgType};
use smallvec::SmallVec;

use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::{Compiled, eval_all};
use crate::exec::key::{Direction, equal_typed};
use crate::exec::position::Scale;
use crate::plan::{AggregateCall, Expr};

/// The estimated heap size of a state, in bytes.
pub(super) const STATE_BYTES: usize = 64;

/// A compiled aggregate call.
#[derive(Debug)]
pub(crate) struct CompiledAggregate {
    function: &'static AggregateFunction,
    /// The types of the accumulator's inputs.
    types: Vec<PgType>,
    arguments: Vec<Compiled>,
    filter: Option<Compiled>,
    order: Vec<Compiled>,
    /// The sort directions for buffered rows: the `ORDER BY` keys, followed by the arguments if the call has
    /// `DISTINCT`.
    directions: Vec<Direction>,
    /// The type of the value that each direction sorts.
    sorted_types: Vec<PgType>,
    distinct: bool,
    counts: bool,
}

/// The state of one aggregate call in one group.
#[derive(Debug)]
pub(crate) enum GroupState {
    /// A plain `count`, which needs no accumulator.
    Count(i64),
    /// An accumulator that is updated with each row, and the bytes reserved for it.
    Accumulating { accumulator: Box<dyn Accumulator>, bytes: usize },
    /// The sort keys and arguments of all rows, which are sorted and accumulated at the end.
    Buffered(Vec<Datum>),
}

impl CompiledAggregate {
    /// Compiles a call.
    pub(crate) fn new(builder: &mut Builder<'_>, call: &AggregateCall) -> Result<Self> {
        let arguments = builder.expressions(&call.arguments)?;
        // The keys keep their padding, because an ordered-set aggregate returns them.
        let keys = call.order.iter().map(|key| &key.expression);
        let order = keys.clone().map(|key| builder.expression(key)).collect::<Result<_>>()?;
        let mut sorted_types: Vec<PgType> = keys.map(Expr::ty).collect();
        let mut directions: Vec<Direction> = call.order.iter().map(Direction::of).collect();
        if call.distinct {
            sorted_types.extend(call.arguments.iter().map(Expr::ty));
            directions.extend(arguments.iter().map(|_| Direction::ASCENDING));
        }
        let counts = call.function.name == "count" && !call.distinct && call.order.is_empty();
        let filter = builder.optional(call.filter.as_ref())?;
        let mut types: Vec<PgType> = call.arguments.iter().map(Expr::ty).collect();
        if call.function.ordered_set {
            types.extend(call.order.iter().map(|key| key.expression.ty()));
        }
        Ok(Self {
            function: call.function,
            types,
            arguments,
            filter,
            order,
            directions,
            sorted_types,
            distinct: call.distinct,
            counts,
        })
    }

    /// Returns a new accumulator for the call's function.
    pub(crate) fn accumulator(&self) -> Box<dyn Accumulator> {
        (self.function.state)(&self.types)
    }

    /// Returns whether a group's rows must be buffered and sorted before they are accumulated.
    pub(crate) fn is_buffered(&self) -> bool {
        !self.directions.is_empty()
    }

    /// Returns the direction of the call's sort key, if it has exactly one and accumulates all its rows in that order.
    pub(crate) fn only_direction(&self) -> Option<Direction> {
        match *self.directions {
            [direction] if !self.distinct && self.function.hypothetical.is_none() => {
                Some(direction)
            }
            _ => None,
        }
    }

    /// Returns whether the accumulator receives the sort keys after the arguments.
    pub(crate) fn is_ordered_set(&self) -> bool {
        self.function.ordered_set
    }

    /// Returns the initial state for a new group.
    pub(crate) fn state(&self) -> GroupState {
        if self.counts {
            GroupState::Count(0)
        } else if !self.is_buffered() {
            GroupState::Accumulating { accumulator: self.accumulator(), bytes: 0 }
        } else {
            GroupState::Buffered(Vec::new())
        }
    }

    /// Updates a group's state with a row, if the row passes the `FILTER` clause.
    pub(crate) fn add(
        &self,
        state: &mut GroupState,
        row: &[Datum],
        env: &Env<'_>,
        memory: &mut Reservation,
    ) -> Result<()> {
        if let Some(filter) = &self.filter
            && filter.test(row, env)? != Some(true)
        {
            return Ok(());
        }
        match state {
            GroupState::Count(count) => {
                let counted = match self.arguments.first() {
                    None => true,
                    Some(argument) => !argument.eval(row, env)?.is_null(),
                };
                *count += i64::from(counted);
            }
            GroupState::Accumulating { accumulator, bytes } => {
                if let [argument] = &*self.arguments {
                    let value = argument.eval(row, env)?;
                    self.feed(&mut **accumulator, std::slice::from_ref(&*value), env)?;
                } else {
                    let mut values: SmallVec<Datum, 4> = SmallVec::new();
                    for argument in &self.arguments {
                        values.push(argument.eval(row, env)?.into_owned());
                    }
                    self.feed(&mut **accumulator, &values, env)?;
                }
                let now = accumulator.bytes();
                if now > *bytes {
                    memory.grow(now - *bytes)?;
                    *bytes = now;
                }
            }
            GroupState::Buffered(rows) => {
                let before = rows.len();
                eval_all(&self.order, row, env, rows)?;
                eval_all(&self.arguments, row, env, rows)?;
                memory.grow(bytes_of(&rows[before..]))?;
            }
        }
        Ok(())
    }

    /// Returns the final value for a group. This consumes a buffered state's rows, so call it only once per group.
    pub(crate) fn value(&self, state: &mut GroupState, env: &Env<'_>) -> Result<Datum> {
        match state {
            GroupState::Count(count) => Ok(Datum::Int8(*count)),
            GroupState::Accumulating { accumulator, .. } => final_value(&**accumulator, env),
            GroupState::Buffered(rows) => {
                let rows = std::mem::take(rows);
                self.buffered_value(&rows, env)
            }
        }
    }

    /// Passes arguments to an accumulator. Strict aggregates skip rows with a null argument.
    pub(crate) fn feed(
        &self,
        accumulator: &mut dyn Accumulator,
        arguments: &[Datum],
        env: &Env<'_>,
    ) -> Result<()> {
        if self.function.strict && arguments.iter().any(Datum::is_null) {
            return Ok(());
        }
        env.statement.spend(Cost::Cheap, arguments, || accumulator.add(env.eval(), arguments))
    }

    /// Sorts the buffered rows, removes duplicates for `DISTINCT`, and accumulates them. An ordered-set aggregate
    /// receives its direct arguments followed by its sort keys. `values` has each row's sort keys and arguments.
    pub(crate) fn buffered_value(&self, values: &[Datum], env: &Env<'_>) -> Result<Datum> {
        let keys = self.order.len();
        env.check()?;
        let mut rows = self.sorted_rows(values);
        if self.distinct {
            rows.dedup_by(|left, right| {
                equal_typed(&self.sorted_types[keys..], &left[keys..], &right[keys..])
            });
        }
        if let Some(kind) = self.function.hypothetical {
            return Ok(self.hypothetical_value(kind, &rows));
        }
        let mut accumulator = self.accumulator();
        let mut arguments = Vec::new();
        let mut memory = None;
        for row in rows {
            env.check()?;
            if self.function.ordered_set {
                arguments.clear();
                arguments.extend_from_slice(&row[keys..]);
                arguments.extend_from_slice(&row[..keys]);
                self.feed(&mut *accumulator, &arguments, env)?;
            } else {
                self.feed(&mut *accumulator, &row[keys..], env)?;
            }
            cover_state(&*accumulator, &mut memory, env)?;
        }
        final_value(&*accumulator, env)
    }

    /// Evaluates a hypothetical-set aggregate: the rank that the row of direct arguments would have among the sorted
    /// rows.
    fn hypothetical_value(&self, kind: WindowKind, rows: &[&[Datum]]) -> Datum {
        let keys = self.order.len();
        let order = |row: &[Datum]| self.compare_rows(&row[..keys], &row[keys..keys * 2]);
        let before = rows.partition_point(|row| order(row).is_lt());
        let share = |part: usize, whole: usize| {
            Datum::Float8(if whole == 0 { 0.0 } else { from_count(part) / from_count(whole) })
        };
        let count = |count: usize| Datum::Int8(i64::try_from(count).unwrap_or(i64::MAX));
        match kind {
            WindowKind::DenseRank => {
                let differ = |pair: &&[&[Datum]]| {
                    self.compare_rows(&pair[0][..keys], &pair[1][..keys]).is_ne()
                };
                let groups = rows[..before].windows(2).filter(differ).count();
                count(groups + usize::from(before > 0) + 1)
            }
            WindowKind::PercentRank => share(before, rows.len()),
            WindowKind::CumeDist => {
                share(rows.partition_point(|row| order(row).is_le()) + 1, rows.len() + 1)
            }
            _ => count(before + 1),
        }
    }

    /// Compares two buffered rows by their leading values.
    fn compare_rows(&self, left: &[Datum], right: &[Datum]) -> Ordering {
        let keys = self.directions.iter().zip(&self.sorted_types).zip(left.iter().zip(right));
        let mut orders =
            keys.map(|((direction, ty), (l, r))| direction.compare_by(compare(*ty), l, r));
        orders.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
    }

    /// Splits `values` into buffered rows, and sorts them stably.
    fn sorted_rows<'a>(&self, values: &'a [Datum]) -> Vec<&'a [Datum]> {
        let compare = |left: &&[Datum], right: &&[Datum]| self.compare_rows(left, right);
        let (width, first) = (self.order.len() + self.arguments.len(), self.directions[0]);
        // All values of a key have one type, so no time zone affects their order.
        let zone = TimeZone::UTC;
        let positioned = |(number, row): (usize, &[Datum])| match &row[0] {
            Datum::Null => Some((if first.nulls_first { i64::MIN } else { i64::MAX }, number)),
            _ if self.sorted_types[0] == PgType::Bpchar => None,
            value => {
                let position = Scale::Exact.position(value, &zone)?;
                Some((if first.descending { !position } else { position }, number))
            }
        };
        let entries: Option<Vec<_>> = values.chunks(width).enumerate().map(positioned).collect();
        let Some(mut entries) = entries else {
            let mut rows: Vec<&[Datum]> = values.chunks(width).collect();
            rows.sort_by(compare);
            return rows;
        };
        // Sorting integers is much faster than comparing values. Only rows with equal positions need the latter.
        entries.sort_by_key(|entry| entry.0);
        let mut rows: Vec<&[Datum]> = Vec::with_capacity(entries.len());
        for run in entries.chunk_by(|left, right| left.0 == right.0) {
            let start = rows.len();
            rows.extend(run.iter().map(|(_, number)| &values[number * width..][..width]));
            rows[start..].sort_by(compare);
        }
        rows
    }
}

/// Draws on the node's memory for a large state that no operator counts. Converted rows can be far larger than buffered
/// ones.
pub(crate) fn cover_state(
    accumulator: &dyn Accumulator,
    memory: &mut Option<PoolShare>,
    env: &Env<'_>,
) -> Result<()> {
    let bytes = accumulator.bytes();
    if bytes < LARGE_BYTES_MIN {
        return Ok(());
    }
    let pool = &env.statement.context.resources.memory_pool;
    memory
        .get_or_insert_with(|| PoolShare::new(pool))
        .resize(bytes.next_multiple_of(LARGE_BYTES_MIN))
}

/// Returns an aggregate's value, which is a copy of its state.
pub(crate) fn final_value(accumulator: &dyn Accumulator, env: &Env<'_>) -> Result<Datum> {
    let mut copy = None;
    cover_state(accumulator, &mut copy, env)?;
    accumulator.value(env.eval())
}
