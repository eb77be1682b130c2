//! Correlation, covariance and linear regression over pairs of floats.
//!
//! The first argument is the dependent variable `y`. The order of the operations in each formula decides the last bit,
//! and is the one that reproduces the results of PostgreSQL 15.

use super::deviations::{Column, check_overflow, divisor};
use crate::Datum;
use crate::PgType::*;
use crate::context::EvalContext;
use crate::error::Result;
use crate::functions::define::aggregate;
use crate::functions::{Accumulator, AggregateFunction, Arguments};

/// The running sums from which every statistic follows.
#[derive(Debug, Default)]
struct Sums {
    count: f64,
    x: Column,
    y: Column,
    /// The sum of the products of both columns' deviations from their means.
    products: f64,
}

impl Sums {
    /// Adds a row. A value that is infinite or NaN makes the squares of its column NaN, and the products too.
    ///
    /// A sum that overflows is an error, even if the statistic does not need it. Once either column has an infinite
    /// value or total, a sum of squares or products that overflows becomes NaN instead.
    fn add(&mut self, y: f64, x: f64) -> Result<()> {
        let inputs = [x, y, self.x.total, self.y.total];

        self.count += 1.0;
        let (dx, dy) = (self.x.advance(x, self.count), self.y.advance(y, self.count));
        // Multiplying by the reciprocal rounds differently from the division in `var_pop`.
        let weight = divisor(self.count).recip();
        self.x.squares += dx * dx * weight;
        self.y.squares += dy * dy * weight;
        self.products += dx * dy * weight;

        let sums = [self.x.total, self.y.total, self.x.squares, self.y.squares, self.products];
        check_overflow(&sums, &inputs)?;
        for sum in [&mut self.x.squares, &mut self.y.squares, &mut self.products] {
            if sum.is_infinite() {
                *sum = f64::NAN;
            }
        }
        Ok(())
    }

    /// Returns the sample covariance, which needs two rows.
    fn sample_covariance(&self) -> Option<f64> {
        (self.count > 1.0).then(|| self.products / (self.count - 1.0))
    }

    /// Returns the correlation coefficient, which is undefined if either column is constant.
    fn correlation(&self) -> Option<f64> {
        let (xx, yy) = (varying(self.x)?, varying(self.y)?);
        Some(self.products / (xx * yy).sqrt())
    }

    /// Returns the coefficient of determination. It is undefined if `x` is constant, and 1 if only `y` is.
    fn determination(&self) -> Option<f64> {
        let xx = varying(self.x)?;
        Some(varying(self.y).map_or(1.0, |yy| self.products * self.products / (xx * yy)))
    }

    /// Returns the slope of the least-squares line, which is undefined if `x` is constant.
    fn slope(&self) -> Option<f64> {
        Some(self.products / varying(self.x)?)
    }

    /// Returns the value of the least-squares line at `x = 0`, which is undefined if `x` is constant.
    fn intercept(&self) -> Option<f64> {
        Some((self.y.total - self.x.total * self.products / varying(self.x)?) / self.count)
    }
}

/// Returns the sum of squares of a column, or `None` if the column is constant.
fn varying(column: Column) -> Option<f64> {
    (column.squares != 0.0).then_some(column.squares)
}

/// The state of a statistic. Its result is null if there are no rows, or if `formula` returns `None`.
#[derive(Debug)]
struct Statistic {
    sums: Sums,
    formula: fn(&Sums) -> Option<f64>,
}

impl Accumulator for Statistic {
    fn add(&mut self, _: &EvalContext, arguments: &[Datum]) -> Result<()> {
        self.sums.add(arguments.float8(0)?, arguments.float8(1)?)
    }

    fn value(&self, _: &EvalContext) -> Result<Datum> {
        let result = if self.sums.count > 0.0 { (self.formula)(&self.sums) } else { None };
        Ok(result.map_or(Datum::Null, Datum::Float8))
    }
}

fn statistic(formula: fn(&Sums) -> Option<f64>) -> Box<dyn Accumulator> {
    Box::new(Statistic { sums: Sums::default(), formula })
}

#[rustfmt::skip]
pub(super) static FUNCTIONS: &[AggregateFunction] = &[
    aggregate(2818, "regr_count", &[Float8, Float8], Int8, super::sum::count),
    aggregate(2819, "regr_sxx", &[Float8, Float8], Float8, |_| statistic(|it| Some(it.x.squares))),
    aggregate(2820, "regr_syy", &[Float8, Float8], Float8, |_| statistic(|it| Some(it.y.squares))),
    aggregate(2821, "regr_sxy", &[Float8, Float8], Float8, |_| statistic(|it| Some(it.products))),
    aggregate(2822, "regr_avgx", &[Float8, Float8], Float8, |_| statistic(|it| Some(it.x.total / it.count))),
    aggregate(2823, "regr_avgy", &[Float8, Float8], Float8, |_| statistic(|it| Some(it.y.total / it.count))),
    aggregate(2827, "covar_pop", &[Float8, Float8], Float8, |_| statistic(|it| Some(it.products / it.count))),
    aggregate(2828, "covar_samp", &[Float8, Float8], Float8, |_| statistic(Sums::sample_covariance)),
    aggregate(2829, "corr", &[Float8, Float8], Float8, |_| statistic(Sums::correlation)),
    aggregate(2824, "regr_r2", &[Float8, Float8], Float8, |_| statistic(Sums::determination)),
    aggregate(2825, "regr_slope", &[Float8, Float8], Float8, |_| statistic(Sums::slope)),
    aggregate(2826, "regr_intercept", &[Float8, Float8], Float8, |_| statistic(Sums::intercept)),
];
