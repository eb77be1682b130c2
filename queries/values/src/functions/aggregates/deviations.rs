//! Sums of squared deviations from the mean, computed in one pass.
//!
//! The method is that of Youngs and Cramer, "Some results relevant to choice of sum and sum-of-product algorithms"
//! (1971). If `T` is the total of the first `n` values, the last of them, `x`, adds `(n·x - T)² / (n·(n - 1))` to the sum
//! of squares. For a sum of products, the square becomes the product of two such terms.

use crate::error::Result;
use crate::functions::floats;

/// The running sums of one column.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Column {
    /// The sum of the values.
    pub total: f64,
    /// The sum of their squared deviations from the mean.
    pub squares: f64,
}

impl Column {
    /// Adds the `count`th value to the total, and returns `count` times its deviation from the new mean.
    ///
    /// The result is NaN for a value that is not finite, and otherwise zero for the first value.
    pub(super) fn advance(&mut self, value: f64, count: f64) -> f64 {
        self.total += value;
        count * value - self.total
    }
}

/// Returns the divisor `n·(n - 1)` for the `count`th row. The first row has no deviation, and gets 1.
pub(super) fn divisor(count: f64) -> f64 {
    (count * (count - 1.0)).max(1.0)
}

/// Fails if one of `sums` is infinite, although none of the `inputs` that they were computed from is.
pub(super) fn check_overflow(sums: &[f64], inputs: &[f64]) -> Result<()> {
    let has_infinity = |values: &[f64]| values.iter().any(|it| it.is_infinite());
    if has_infinity(sums) && !has_infinity(inputs) { Err(floats::overflow()) } else { Ok(()) }
}
