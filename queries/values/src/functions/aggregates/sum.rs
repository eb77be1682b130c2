//! `count`, `sum` and `avg`.

use num_bigint::BigInt;

use crate::Datum;
use crate::PgType::{self, *};
use crate::context::EvalContext;
use crate::datetime::arithmetic::{scale, sum};
use crate::error::Result;
use crate::float_casts::{narrow, to_f64};
use crate::functions::define::aggregate;
use crate::functions::function::downcast;
use crate::functions::integers::out_of_range;
use crate::functions::{Accumulator, AggregateFunction, Arguments, floats};
use crate::numeric::{power_of_ten, small};

/// The state of `count` and `regr_count`. The aggregate is strict, so it never receives null arguments.
#[derive(Debug, Default)]
struct Count(i64);

impl Accumulator for Count {
    fn add(&mut self, _: &EvalContext, _: &[Datum]) -> Result<()> {
        self.0 += 1;
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        Ok(Datum::Int8(self.0))
    }
}

/// Whether an accumulator returns the sum or the average.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum SumOrAverage {
    #[default]
    Sum,
    Average,
}

/// The state for integers of any width. A 128-bit sum cannot overflow for any possible row count.
#[derive(Debug)]
struct Integers {
    sum: i128,
    count: i64,
    wanted: SumOrAverage,
    /// Whether the sum is a `bigint` rather than a `numeric`.
    narrow: bool,
}

impl Integers {
    fn boxed(wanted: SumOrAverage, narrow: bool) -> Box<dyn Accumulator> {
        Box::new(Self { sum: 0, count: 0, wanted, narrow })
    }
}

impl Accumulator for Integers {
    fn add(&mut self, _: &EvalContext, arguments: &[Datum]) -> Result<()> {
        let value = match arguments {
            [Datum::Int8(it)] => *it,
            [Datum::Int4(it)] => i64::from(*it),
            _ => i64::from(arguments.int2(0)?),
        };
        self.sum += i128::from(value);
        self.count += 1;
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        if self.count == 0 {
            return Ok(Datum::Null);
        }
        if self.narrow {
            return i64::try_from(self.sum).map(Datum::Int8).map_err(|_| out_of_range(Int8));
        }
        let sum = crate::Numeric::from(self.sum);
        match self.wanted {
            SumOrAverage::Sum => Ok(Datum::from(sum)),
            SumOrAverage::Average => sum.div(&crate::Numeric::from(self.count)).map(Datum::from),
        }
    }

    fn can_merge(&self) -> bool {
        true
    }

    fn merge(&mut self, _: &EvalContext, other: &dyn Accumulator) -> Result<()> {
        let other: &Self = downcast(other)?;
        self.sum += other.sum;
        self.count += other.count;
        Ok(())
    }
}

/// The state for `numeric`. NaN and the infinities are separate flags, which keeps the sum a plain big integer.
#[derive(Debug, Default)]
struct Numerics {
    /// The coefficient of the total is `sum + small_sum`. The latter takes all values that fit, without allocation.
    sum: BigInt,
    small_sum: i128,
    scale: u32,
    count: i64,
    nan: bool,
    positive: bool,
    negative: bool,
    wanted: SumOrAverage,
}

impl Numerics {
    fn boxed(wanted: SumOrAverage) -> Box<dyn Accumulator> {
        Box::new(Self { wanted, ..Self::default() })
    }

    fn total(&self) -> BigInt {
        &self.sum + self.small_sum
    }

    fn add_finite(&mut self, coefficient: &BigInt, scale: u32) {
        if scale > self.scale {
            self.sum = self.total() * power_of_ten(scale - self.scale);
            (self.small_sum, self.scale) = (0, scale);
        }
        let exponent = self.scale - scale;
        match small(coefficient, exponent).and_then(|it| it.checked_add(self.small_sum)) {
            Some(sum) => self.small_sum = sum,
            None if exponent == 0 => self.sum += coefficient,
            None => self.sum += coefficient * power_of_ten(exponent),
        }
    }
}

impl Accumulator for Numerics {
    fn add(&mut self, _: &EvalContext, arguments: &[Datum]) -> Result<()> {
        self.count += 1;
        match arguments.numeric(0)? {
            crate::Numeric::NaN => self.nan = true,
            crate::Numeric::Infinity => self.positive = true,
            crate::Numeric::NegativeInfinity => self.negative = true,
            crate::Numeric::Finite { coefficient, scale } => self.add_finite(coefficient, *scale),
        }
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        if self.count == 0 {
            return Ok(Datum::Null);
        }
        let sum = match (self.nan, self.positive, self.negative) {
            (true, ..) | (_, true, true) => crate::Numeric::NaN,
            (_, true, _) => crate::Numeric::Infinity,
            (_, _, true) => crate::Numeric::NegativeInfinity,
            _ => crate::numeric::checked(self.total(), self.scale)?,
        };
        match self.wanted {
            SumOrAverage::Sum => Ok(Datum::from(sum)),
            SumOrAverage::Average => sum.div(&crate::Numeric::from(self.count)).map(Datum::from),
        }
    }

    fn can_merge(&self) -> bool {
        true
    }

    fn merge(&mut self, _: &EvalContext, other: &dyn Accumulator) -> Result<()> {
        let other: &Self = downcast(other)?;
        self.add_finite(&other.total(), other.scale);
        self.count += other.count;
        self.nan |= other.nan;
        self.positive |= other.positive;
        self.negative |= other.negative;
        Ok(())
    }
}

/// The state for floats, which are added in row order.
#[derive(Debug)]
struct Floats {
    sum: f64,
    count: i64,
    wanted: SumOrAverage,
    single: bool,
}

impl Floats {
    fn boxed(wanted: SumOrAverage, single: bool) -> Box<dyn Accumulator> {
        Box::new(Self { sum: 0.0, count: 0, wanted, single })
    }
}

impl Accumulator for Floats {
    fn add(&mut self, _: &EvalContext, arguments: &[Datum]) -> Result<()> {
        let value = match arguments {
            [Datum::Float8(it)] => *it,
            _ => f64::from(arguments.float4(0)?),
        };
        let before = if self.count == 0 { -0.0 } else { self.sum };
        let mut sum = before + value;
        if self.single && self.wanted == SumOrAverage::Sum {
            sum = f64::from(narrow(sum));
        }
        if sum.is_infinite() && !before.is_infinite() && !value.is_infinite() {
            return Err(floats::overflow());
        }
        self.sum = sum;
        self.count += 1;
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        Ok(match self.wanted {
            _ if self.count == 0 => Datum::Null,
            SumOrAverage::Average => Datum::Float8(self.sum / to_f64(self.count)),
            SumOrAverage::Sum if self.single => Datum::Float4(narrow(self.sum)),
            SumOrAverage::Sum => Datum::Float8(self.sum),
        })
    }
}

/// The state for intervals.
#[derive(Debug)]
struct Intervals {
    sum: crate::Interval,
    count: i64,
    wanted: SumOrAverage,
}

impl Intervals {
    fn boxed(wanted: SumOrAverage) -> Box<dyn Accumulator> {
        Box::new(Self { sum: crate::Interval::default(), count: 0, wanted })
    }
}

impl Accumulator for Intervals {
    fn add(&mut self, _: &EvalContext, arguments: &[Datum]) -> Result<()> {
        self.sum = sum(self.sum, arguments.interval(0)?)?;
        self.count += 1;
        Ok(())
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        Ok(match self.wanted {
            _ if self.count == 0 => Datum::Null,
            SumOrAverage::Sum => Datum::Interval(self.sum),
            SumOrAverage::Average => {
                Datum::Interval(scale(self.sum, |part| part / to_f64(self.count))?)
            }
        })
    }

    fn can_merge(&self) -> bool {
        true
    }

    fn merge(&mut self, _: &EvalContext, other: &dyn Accumulator) -> Result<()> {
        let other: &Self = downcast(other)?;
        self.sum = sum(self.sum, other.sum)?;
        self.count += other.count;
        Ok(())
    }
}

pub(super) fn count(_: &[PgType]) -> Box<dyn Accumulator> {
    Box::new(Count::default())
}

#[rustfmt::skip]
pub(super) static FUNCTIONS: &[AggregateFunction] = &[
    aggregate(2803, "count", &[], Int8, count),
    aggregate(2147, "count", &[Any], Int8, count),
    aggregate(2109, "sum", &[Int2], Int8, |_| Integers::boxed(SumOrAverage::Sum, true)),
    aggregate(2108, "sum", &[Int4], Int8, |_| Integers::boxed(SumOrAverage::Sum, true)),
    aggregate(2107, "sum", &[Int8], Numeric, |_| Integers::boxed(SumOrAverage::Sum, false)),
    aggregate(2110, "sum", &[Float4], Float4, |_| Floats::boxed(SumOrAverage::Sum, true)),
    aggregate(2111, "sum", &[Float8], Float8, |_| Floats::boxed(SumOrAverage::Sum, false)),
    aggregate(2114, "sum", &[Numeric], Numeric, |_| Numerics::boxed(SumOrAverage::Sum)),
    aggregate(2113, "sum", &[Interval], Interval, |_| Intervals::boxed(SumOrAverage::Sum)),
    aggregate(2102, "avg", &[Int2], Numeric, |_| Integers::boxed(SumOrAverage::Average, false)),
    aggregate(2101, "avg", &[Int4], Numeric, |_| Integers::boxed(SumOrAverage::Average, false)),
    aggregate(2100, "avg", &[Int8], Numeric, |_| Integers::boxed(SumOrAverage::Average, false)),
    aggregate(2104, "avg", &[Float4], Float8, |_| Floats::boxed(SumOrAverage::Average, true)),
    aggregate(2105, "avg", &[Float8], Float8, |_| Floats::boxed(SumOrAverage::Average, false)),
    aggregate(2103, "avg", &[Numeric], Numeric, |_| Numerics::boxed(SumOrAverage::Average)),
    aggregate(2106, "avg", &[Interval], Interval, |_| Intervals::boxed(SumOrAverage::Average)),
];
