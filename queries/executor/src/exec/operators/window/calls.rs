//! Evaluates window functions, and aggregates used as window functions, over one partition.

use std::borrow::Cow;
use std::ops::Range;

use rotabase_projection::memory::Reservation;
use rotabase_values::error::{Result, bail, error};
use rotabase_values::float_casts::from_count;
use rotabase_values::functions::{AggregateFunction, WindowKind};
use rotabase_values::size::heap_bytes;
use rotabase_values::{Datum, PgType};

use crate::exec::builder::Builder;
use crate::exec::environment::Env;
use crate::exec::expression::Compiled;
use crate::exec::operators::window::Partition;
use crate::exec::operators::window::frame::{CompiledFrame, FrameRows};
use crate::exec::operators::window::moving::{Inputs, MovingAggregate};
use crate::plan::{Expr, WindowCall, WindowCallee};

/// The value of an argument, or `None` if there is none. It is borrowed if it exists already, as in an input row.
type Value<'a> = Option<Cow<'a, Datum>>;

/// A compiled window call.
pub(super) struct Call {
    callee: WindowCallee,
    arguments: Vec<Compiled>,
    /// The types of the arguments.
    types: Vec<PgType>,
    filter: Option<Compiled>,
    frame: CompiledFrame,
}

impl Call {
    /// Compiles a call.
    pub(super) fn new(builder: &mut Builder<'_>, call: &WindowCall) -> Result<Self> {
        Ok(Self {
            callee: call.function,
            arguments: builder.expressions(&call.arguments)?,
            types: call.arguments.iter().map(Expr::ty).collect(),
            filter: builder.optional(call.filter.as_ref())?,
            frame: CompiledFrame::new(builder, &call.frame)?,
        })
    }

    /// Evaluates the call for the rows at `places`. `results` is indexed by input row number. Reserves the memory of
    /// new values in `memory`.
    pub(super) fn run(
        &self,
        partition: &Partition<'_>,
        places: Range<usize>,
        results: &mut [Datum],
        memory: &mut Reservation,
        env: &Env<'_>,
    ) -> Result<()> {
        let fill = |value: &mut dyn FnMut(usize) -> Result<Datum>| {
            for place in places {
                results[partition.number(place)] = value(place)?;
            }
            Ok(())
        };
        let kind = match self.callee {
            WindowCallee::Aggregate(function) => {
                let mut input_memory = memory.sibling();
                let inputs = self.inputs(function, partition, &mut input_memory, env)?;
                let frame = self.frame.start(partition, env)?;
                let mut running = MovingAggregate::default();
                return fill(&mut |place| running.value(frame.rows(place)?, &inputs, memory, env));
            }
            WindowCallee::Window(function) => function.kind,
        };
        match kind {
            WindowKind::Ntile => match self.buckets(partition, env)? {
                Some(buckets) => fill(&mut |place| Ok(ntile(buckets, partition.len(), place))),
                None => Ok(()),
            },
            WindowKind::Lag | WindowKind::Lead => {
                fill(&mut |place| retain(self.neighbour(kind, partition, place, env)?, memory))
            }
            WindowKind::FirstValue | WindowKind::LastValue | WindowKind::NthValue => {
                let frame = self.frame.start(partition, env)?;
                fill(&mut |place| {
                    let rows = frame.rows(place)?;
                    retain(self.framed_value(kind, partition, place, &rows, env)?, memory)
                })
            }
            _ => fill(&mut |place| Ok(ranked(kind, partition, place))),
        }
    }

    /// Returns the first of `places` whose result depends on a row at or after the position `settled`, or else their
    /// end.
    pub(super) fn first_unsettled(
        &self,
        partition: &Partition<'_>,
        places: Range<usize>,
        settled: usize,
        env: &Env<'_>,
    ) -> Result<usize> {
        use WindowKind::{
            CumeDist, DenseRank, FirstValue, Lag, LastValue, Lead, NthValue, Ntile, PercentRank,
            Rank, RowNumber,
        };
        let first = |is_unsettled: &dyn Fn(usize) -> Result<bool>| {
            for place in places.clone() {
                if is_unsettled(place)? {
                    return Ok(place);
                }
            }
            Ok(places.end)
        };
        match self.callee.kind() {
            Some(RowNumber | Rank | DenseRank) => Ok(places.end),
            Some(PercentRank | CumeDist | Ntile) => Ok(places.start),
            Some(kind @ (Lag | Lead)) => first(&|place| {
                let offset = self.offset(kind, partition.row(place), env)?;
                let target = offset.and_then(|it| place.checked_add_signed(it));
                Ok(target.is_some_and(|it| it >= settled))
            }),
            Some(FirstValue | LastValue | NthValue) | None => {
                let frame = self.frame.start(partition, env)?;
                first(&|place| Ok(frame.end(place)? > settled))
            }
        }
    }

    /// Evaluates an argument over a row. Returns `None` if the call has no such argument.
    fn argument<'a>(&'a self, number: usize, row: &'a [Datum], env: &Env<'a>) -> Result<Value<'a>> {
        self.arguments.get(number).map(|argument| argument.eval(row, env)).transpose()
    }

    /// Returns the number of buckets of `ntile`, or `None` if it is null.
    fn buckets(&self, partition: &Partition<'_>, env: &Env<'_>) -> Result<Option<usize>> {
        match self.argument(0, partition.row(0), env)?.as_deref().and_then(Datum::integer) {
            Some(..=0) => Err(error!(
                INVALID_ARGUMENT_FOR_NTILE_FUNCTION,
                "argument of ntile must be greater than zero"
            )),
            buckets => Ok(buckets.and_then(|it| usize::try_from(it).ok())),
        }
    }

    /// Returns the signed distance from a row to the row that `lag` or `lead` reads, or `None` if it is null.
    fn offset(&self, kind: WindowKind, row: &[Datum], env: &Env<'_>) -> Result<Option<isize>> {
        let offset = self.argument(1, row, env)?.map_or(Some(1), |it| it.integer());
        let offset = offset.and_then(|it| isize::try_from(it).ok());
        Ok(offset.map(|it| if kind == WindowKind::Lag { -it } else { it }))
    }

    fn neighbour<'a>(
        &'a self,
        kind: WindowKind,
        partition: &Partition<'a>,
        place: usize,
        env: &Env<'a>,
    ) -> Result<Value<'a>> {
        let row = partition.row(place);
        let Some(offset) = self.offset(kind, row, env)? else { return Ok(None) };
        match place.checked_add_signed(offset).filter(|target| *target < partition.len()) {
            Some(target) => self.argument(0, partition.row(target), env),
            None => self.argument(2, row, env),
        }
    }

    fn framed_value<'a>(
        &'a self,
        kind: WindowKind,
        partition: &Partition<'a>,
        place: usize,
        rows: &FrameRows,
        env: &Env<'a>,
    ) -> Result<Value<'a>> {
        let target = match kind {
            WindowKind::FirstValue => rows.nth(0),
            WindowKind::LastValue => rows.last(),
            _ => {
                let number = self.argument(1, partition.row(place), env)?;
                match number.as_deref().and_then(Datum::integer) {
                    Some(..=0) => bail!(
                        INVALID_ARGUMENT_FOR_NTH_VALUE,
                        "argument of nth_value must be greater than zero"
                    ),
                    number => number.and_then(|it| rows.nth(usize::try_from(it - 1).ok()?)),
                }
            }
        };
        target.map_or(Ok(None), |target| self.argument(0, partition.row(target), env))
    }

    /// Evaluates the aggregate's arguments for each row of the partition. The aggregate skips the rows that fail
    /// `FILTER`, and those with a null argument if it is strict.
    fn inputs(
        &self,
        function: &'static AggregateFunction,
        partition: &Partition<'_>,
        memory: &mut Reservation,
        env: &Env<'_>,
    ) -> Result<Inputs<'_>> {
        let mut inputs =
            Inputs { function, types: &self.types, counts: vec![0], values: Vec::new() };
        for place in 0..partition.len() {
            let row = partition.row(place);
            let before = inputs.values.len();
            for argument in &self.arguments {
                inputs.values.push(retain(Some(argument.eval(row, env)?), memory)?);
            }
            let passed_over = function.strict && inputs.values[before..].iter().any(Datum::is_null);
            let filtered = match &self.filter {
                Some(filter) => filter.test(row, env)? != Some(true),
                None => false,
            };
            inputs.counts.push(inputs.counts[place] + usize::from(!passed_over && !filtered));
        }
        Ok(inputs)
    }
}

/// Converts an argument's value into a result. A computed value needs memory of its own.
fn retain(value: Value<'_>, memory: &mut Reservation) -> Result<Datum> {
    if let Some(Cow::Owned(computed)) = &value {
        memory.grow(heap_bytes(computed))?;
    }
    Ok(value.map_or_default(Cow::into_owned))
}

/// Returns the bucket of the row at a position, in a partition of `rows` rows.
fn ntile(buckets: usize, rows: usize, place: usize) -> Datum {
    let (small, larger) = (rows / buckets, rows % buckets);
    // The first buckets hold one row more, until the remainder is used up.
    let behind_larger = larger * (small + 1);
    let bucket = if place < behind_larger {
        place / (small + 1)
    } else {
        larger + (place - behind_larger) / small.max(1)
    };
    Datum::Int4(i32::try_from(bucket + 1).unwrap_or(i32::MAX))
}

/// Evaluates the ranking functions, which depend only on a row's position and peer group.
fn ranked(kind: WindowKind, partition: &Partition<'_>, place: usize) -> Datum {
    let peers = partition.peers(place);
    let count = |count: usize| Datum::Int8(i64::try_from(count).unwrap_or(i64::MAX));
    match kind {
        WindowKind::RowNumber => count(place + 1),
        WindowKind::Rank => count(peers.start + 1),
        WindowKind::DenseRank => count(partition.group_of[place] + 1),
        WindowKind::PercentRank if partition.len() < 2 => Datum::Float8(0.0),
        WindowKind::PercentRank => {
            Datum::Float8(from_count(peers.start) / from_count(partition.len() - 1))
        }
        WindowKind::CumeDist => Datum::Float8(from_count(peers.end) / from_count(partition.len())),
        _ => Datum::Null,
    }
}
