//! Variance and standard deviation. Integers and `numeric` use exact sums.

use super::deviations::{Column, check_overflow, divisor};
use crate::Datum;
use crate::PgType::*;
use crate::context::EvalContext;
use crate::error::Result;
use crate::functions::define::aggregate;
use crate::functions::function::downcast;
use crate::functions::{Accumulator, AggregateFunction, Arguments};

/// The statistic to compute.
#[derive(Clone, Copy, Debug)]
struct Measure {
    /// Whether to compute the sample statistic instead of the population statistic.
    sample: bool,
    /// Whether to return the standard deviation instead of the variance.
    root: bool,
}

/// The state for integers and `numeric`: the exact sum and sum of squares.
#[derive(Debug)]
struct Exact {
    measure: Measure,
    count: i64,
    sum: crate::Numeric,
    squares: crate::Numeric,
    /// The sum and the sum of squares of `int2` and `int4` inputs, which `sum` and `squares` exclude.
    integers: (i128, i128),
    /// Whether any input was NaN or infinite.
    unusual: bool,
}

impl Exact {
    fn add_integer(&mut self, value: i64) -> Result<()> {
        self.integers.0 += i128::from(value);
        self.integers.1 += i128::from(value * value);
        Ok(())
    }
}

impl Accumulator for Exact {
    fn add(&mut self, _: &EvalContext, arguments: &[Datum]) -> Result<()> {
        self.count += 1;
        let value = match arguments {
            [Datum::Int2(it)] => return self.add_integer(i64::from(*it)),
            [Datum::Int4(it)] => return self.add_integer(i64::from(*it)),
            [Datum::Int8(it)] => crate::Numeric::from(*it),
            _ => arguments.numeric(0)?.clone(),
        };
        if !matches!(value, crate::Numeric::Finite { .. }) {
            self.unusual = true;
            return Ok(());
        }
        self.sum = self.sum.add(&value)?;
        self.squares = self.squares.add(&value.mul(&value)?)?;
        Ok(())
    }

    /// The variance of `n` inputs is `(n * squares - sum * sum) / (n * degrees_of_freedom)`, where a sample has `n - 1`
    /// degrees of freedom and a population has `n`.
    ///
    /// The result has the scale of that `numeric` division, and a standard deviation is the root of the rounded
    /// variance. Equal inputs give 0 without decimal places. An input that is infinite or NaN makes the result NaN.
    fn value(&self, _: &EvalContext) -> Result<Datum> {
        use crate::Numeric as Number;

        let degrees_of_freedom = self.count - i64::from(self.measure.sample);
        if degrees_of_freedom < 1 {
            return Ok(Datum::Null);
        }
        if self.unusual {
            return Ok(Number::NaN.into());
        }

        let sum = self.sum.add(&Number::new(self.integers.0, 0))?;
        let squares = self.squares.add(&Number::new(self.integers.1, 0))?;
        let spread = squares.mul(&self.count.into())?.sub(&sum.mul(&sum)?)?;
        // Products are rounded at the maximum scale, so the spread of tiny inputs can be negative.
        if spread.signum() < 1 {
            return Ok(Number::zero().into());
        }

        let weight = i128::from(self.count) * i128::from(degrees_of_freedom);
        let variance = spread.div(&Number::new(weight, 0))?;
        Ok(if self.measure.root { variance.sqrt_to(variance.scale())? } else { variance }.into())
    }

    fn can_merge(&self) -> bool {
        true
    }

    fn merge(&mut self, _: &EvalContext, other: &dyn Accumulator) -> Result<()> {
        let other: &Self = downcast(other)?;
        self.count += other.count;
        self.sum = self.sum.add(&other.sum)?;
        self.squares = self.squares.add(&other.squares)?;
        self.integers = (self.integers.0 + other.integers.0, self.integers.1 + other.integers.1);
        self.unusual |= other.unusual;
        Ok(())
    }
}

fn exact(sample: bool, root: bool) -> Box<dyn Accumulator> {
    let (sum, squares) = (crate::Numeric::zero(), crate::Numeric::zero());
    Box::new(Exact {
        measure: Measure { sample, root },
        count: 0,
        sum,
        squares,
        integers: (0, 0),
        unusual: false,
    })
}

/// The state for floats. The last bits of the result depend on the order of the rows, so states cannot be merged.
///
/// An input that is infinite or NaN makes the result NaN. Finite inputs whose sums overflow are an error.
#[derive(Debug)]
struct Floats {
    measure: Measure,
    count: f64,
    column: Column,
}

impl Accumulator for Floats {
    fn add(&mut self, _: &EvalContext, arguments: &[Datum]) -> Result<()> {
        let value = match arguments {
            [Datum::Float4(it)] => f64::from(*it),
            _ => arguments.float8(0)?,
        };
        let inputs = [value, self.column.total];

        self.count += 1.0;
        let deviation = self.column.advance(value, self.count);
        self.column.squares += deviation * deviation / divisor(self.count);
        check_overflow(&[self.column.total, self.column.squares], &inputs)
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        let degrees_of_freedom = self.count - f64::from(self.measure.sample);
        if degrees_of_freedom < 1.0 {
            return Ok(Datum::Null);
        }
        let variance = self.column.squares / degrees_of_freedom;
        Ok(Datum::Float8(if self.measure.root { variance.sqrt() } else { variance }))
    }
}

/// Returns an accumulator for the sample or population variance of floats, or for its square root.
fn floats(sample: bool, root: bool) -> Box<dyn Accumulator> {
    Box::new(Floats { measure: Measure { sample, root }, count: 0.0, column: Column::default() })
}

#[rustfmt::skip]
pub(super) static FUNCTIONS: &[AggregateFunction] = &[
    aggregate(2150, "variance", &[Int2], Numeric, |_| exact(true, false)),
    aggregate(2149, "variance", &[Int4], Numeric, |_| exact(true, false)),
    aggregate(2148, "variance", &[Int8], Numeric, |_| exact(true, false)),
    aggregate(2153, "variance", &[Numeric], Numeric, |_| exact(true, false)),
    aggregate(2151, "variance", &[Float4], Float8, |_| floats(true, false)),
    aggregate(2152, "variance", &[Float8], Float8, |_| floats(true, false)),
    aggregate(2643, "var_samp", &[Int2], Numeric, |_| exact(true, false)),
    aggregate(2642, "var_samp", &[Int4], Numeric, |_| exact(true, false)),
    aggregate(2641, "var_samp", &[Int8], Numeric, |_| exact(true, false)),
    aggregate(2646, "var_samp", &[Numeric], Numeric, |_| exact(true, false)),
    aggregate(2644, "var_samp", &[Float4], Float8, |_| floats(true, false)),
    aggregate(2645, "var_samp", &[Float8], Float8, |_| floats(true, false)),
    aggregate(2720, "var_pop", &[Int2], Numeric, |_| exact(false, false)),
    aggregate(2719, "var_pop", &[Int4], Numeric, |_| exact(false, false)),
    aggregate(2718, "var_pop", &[Int8], Numeric, |_| exact(false, false)),
    aggregate(2723, "var_pop", &[Numeric], Numeric, |_| exact(false, false)),
    aggregate(2721, "var_pop", &[Float4], Float8, |_| floats(false, false)),
    aggregate(2722, "var_pop", &[Float8], Float8, |_| floats(false, false)),
    aggregate(2156, "stddev", &[Int2], Numeric, |_| exact(true, true)),
    aggregate(2155, "stddev", &[Int4], Numeric, |_| exact(true, true)),
    aggregate(2154, "stddev", &[Int8], Numeric, |_| exact(true, true)),
    aggregate(2159, "stddev", &[Numeric], Numeric, |_| exact(true, true)),
    aggregate(2157, "stddev", &[Float4], Float8, |_| floats(true, true)),
    aggregate(2158, "stddev", &[Float8], Float8, |_| floats(true, true)),
    aggregate(2714, "stddev_samp", &[Int2], Numeric, |_| exact(true, true)),
    aggregate(2713, "stddev_samp", &[Int4], Numeric, |_| exact(true, true)),
    aggregate(2712, "stddev_samp", &[Int8], Numeric, |_| exact(true, true)),
    aggregate(2717, "stddev_samp", &[Numeric], Numeric, |_| exact(true, true)),
    aggregate(2715, "stddev_samp", &[Float4], Float8, |_| floats(true, true)),
    aggregate(2716, "stddev_samp", &[Float8], Float8, |_| floats(true, true)),
    aggregate(2726, "stddev_pop", &[Int2], Numeric, |_| exact(false, true)),
    aggregate(2725, "stddev_pop", &[Int4], Numeric, |_| exact(false, true)),
    aggregate(2724, "stddev_pop", &[Int8], Numeric, |_| exact(false, true)),
    aggregate(2729, "stddev_pop", &[Numeric], Numeric, |_| exact(false, true)),
    aggregate(2727, "stddev_pop", &[Float4], Float8, |_| floats(false, true)),
    aggregate(2728, "stddev_pop", &[Float8], Float8, |_| floats(false, true)),
];
