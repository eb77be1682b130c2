//! Summarises measurements, and decides how many to take.

use std::time::{Duration, Instant};

/// Returns the median, which is the upper one for an even number of values. Panics if there is no value.
pub(crate) fn median(values: &[f64]) -> f64 {
    let mut sorted = values.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted[sorted.len() / 2]
}

/// Returns the geometric mean of positive values, if there are any.
pub(crate) fn geometric_mean(values: &[f64]) -> Option<f64> {
    let count = u32::try_from(values.len()).ok().filter(|count| *count > 0)?;
    Some((values.iter().map(|value| value.ln()).sum::<f64>() / f64::from(count)).exp())
}

/// The number of times that an operation of unknown duration is repeated.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Rounds {
    wanted: usize,
    /// The time after which no further round starts.
    limit: Duration,
}

impl Rounds {
    pub(crate) fn new(wanted: usize, limit_seconds: u32) -> Self {
        Self { wanted, limit: Duration::from_secs(limit_seconds.into()) }
    }

    /// Returns whether another round should follow `done` rounds that took `elapsed`. Short operations are noisy, so
    /// they continue beyond the wanted number, for a tenth of the time limit.
    pub(crate) fn wants_sample(self, done: usize, elapsed: Duration) -> bool {
        elapsed < if done < self.wanted { self.limit } else { self.limit / 10 }
    }

    /// Calls `measure` with the round's index, at least once, until the wanted number or the time limit is reached.
    pub(crate) fn repeat<T>(self, mut measure: impl FnMut(usize) -> T) -> Vec<T> {
        let (start, mut results) = (Instant::now(), vec![]);
        while results.is_empty() || (results.len() < self.wanted && start.elapsed() < self.limit) {
            results.push(measure(results.len()));
        }
        results
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn assert_close(actual: f64, expected: f64) {
        assert!((actual - expected).abs() < 1e-9, "{actual} is not {expected}");
    }

    #[test]
    fn the_median_ignores_order_and_outliers() {
        assert_close(median(&[900.0, 1.0, 2.0]), 2.0);
        assert_close(median(&[4.0, 3.0, 1.0, 2.0]), 3.0);
    }

    #[test]
    fn inverse_ratios_cancel_in_the_geometric_mean() {
        assert_close(geometric_mean(&[0.01, 100.0, 27.0]).unwrap(), 3.0);
        assert_eq!(geometric_mean(&[]), None);
    }

    #[test]
    fn slow_operations_get_fewer_samples_and_fast_ones_more() {
        let samples = |milliseconds: u32| {
            let elapsed = |done: u8| Duration::from_millis(milliseconds.into()) * done.into();
            (1..u8::MAX).find(|&done| !Rounds::new(5, 5).wants_sample(done.into(), elapsed(done)))
        };
        assert_eq!([20_000, 2000, 200, 10].map(samples), [1, 3, 5, 50].map(Some));
    }

    #[test]
    fn repetition_stops_at_the_wanted_number_or_after_one_late_round() {
        assert_eq!(Rounds::new(3, u32::MAX).repeat(|round| round), [0, 1, 2]);
        assert_eq!(Rounds::new(3, 0).repeat(|round| round), [0]);
    }
}
