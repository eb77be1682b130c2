//! The distribution of a column's values, estimated from a sample of its rows. The optimiser derives selectivities from
//! it.

use std::fmt::Debug;
use std::sync::Arc;

use rotabase_values::Datum;
use rotabase_values::compare::any as compare;

/// The number of sampled timestamps in one bucket of the histogram.
const BUCKET_VALUES: usize = 16;

/// The size of the sample that represents known counts.
const COUNTED_SAMPLE_VALUES: u64 = 128;

/// The source of a table's statistics.
pub trait TableStatistics: Debug + Send + Sync {
    /// Returns the statistics of a column, if they are available without a long wait.
    fn column(&self, column: usize) -> Option<Arc<ColumnStatistics>>;

    /// Returns a number that changes whenever the table has changed substantially or new statistics have arrived.
    fn version(&self) -> u64;
}

/// The statistics of one column.
#[derive(Debug)]
pub struct ColumnStatistics {
    /// The sampled values other than null, in ascending order. They serve as both the histogram and the list of the
    /// most common values.
    values: Vec<Datum>,
    null_fraction: f64,
    distinct: f64,
    match_probability: f64,
    /// The frequency of a value that the sample contains at most once.
    rare_frequency: f64,
}

impl ColumnStatistics {
    /// Computes the statistics of a uniform sample from `rows` rows. Returns `None` if the sample is empty.
    pub fn new(mut values: Vec<Datum>, rows: u64) -> Option<Self> {
        if values.is_empty() {
            return None;
        }
        let sampled = float(values.len());
        values.retain(|value| !value.is_null());
        values.sort_unstable_by(compare);
        let present = float(values.len()).max(1.0);
        let all = (float(usize::try_from(rows).ok()?) * present / sampled).max(present);
        let mut seen = 0.0_f64;
        let mut once = 0.0_f64;
        let mut pairs = 0.0_f64;
        for run in values.chunk_by(|left, right| compare(left, right).is_eq()) {
            seen += 1.0;
            once += f64::from(run.len() == 1);
            pairs += float(run.len() * (run.len() - 1));
        }
        // The Duj1 estimator of Haas and Stokes, which PostgreSQL also uses.
        let distinct = (present * seen / (present - once + once * present / all)).clamp(1.0, all);
        let match_probability = (pairs / (present * (present - 1.0)).max(1.0)).max(1.0 / distinct);
        let rare_frequency = once.max(1.0) / present / (distinct - seen + once).max(1.0);
        let null_fraction = 1.0 - float(values.len()) / sampled;
        Some(Self { values, null_fraction, distinct, match_probability, rare_frequency })
    }

    /// Computes the statistics of a column with a few values, from the number of rows that have each. Returns `None` if
    /// there are no rows. No value is estimated as absent, because a transaction or a scenario may have added it.
    pub fn of_counts(counts: &[(Datum, u64)]) -> Option<Self> {
        let rows: u64 = counts.iter().map(|(_, count)| count).sum();

        let mut sample = Vec::new();
        for (value, count) in counts {
            let share = count.saturating_mul(COUNTED_SAMPLE_VALUES).checked_div(rows)?;
            sample.extend((0..share.max(1)).map(|_| value.clone()));
        }
        Self::new(sample, rows)
    }

    /// Returns the fraction of the rows in which the column is null.
    pub fn null_fraction(&self) -> f64 {
        self.null_fraction
    }

    /// Returns the number of distinct values.
    pub fn distinct(&self) -> f64 {
        self.distinct
    }

    /// Returns the probability that two rows have the same value. It exceeds the inverse of [`Self::distinct`] if a few
    /// values dominate, as hubs do.
    pub fn match_probability(&self) -> f64 {
        self.match_probability
    }

    /// Returns the fraction of the non-null values that equal `value`.
    pub fn frequency(&self, value: &Datum) -> f64 {
        match self.count_below(value, true) - self.count_below(value, false) {
            0 | 1 => self.rare_frequency,
            count => float(count) / float(self.values.len()),
        }
    }

    /// Returns the fraction of the non-null values that are less than `value` or, if `inclusive` is set, equal to it.
    pub fn rank(&self, value: &Datum, inclusive: bool) -> f64 {
        let below = self.count_below(value, inclusive);
        let bucket = self.bucket(below.saturating_sub(1)).filter(|_| below > 0);
        let position = match (value, bucket) {
            // Interpolating within a bucket gives a narrow range its share, even if it contains no sampled value.
            (Datum::TimestampTz(time), Some(bucket)) if below < self.values.len() => {
                let part = (seconds(*time) - seconds(bucket.from)) / bucket.seconds();
                float(bucket.first) + part.clamp(0.0, 1.0) * float(bucket.values)
            }
            _ => float(below),
        };
        position / float(self.values.len()).max(1.0)
    }

    /// Returns the value with the given [rank](Self::rank), or `None` if the column has only nulls.
    #[expect(
        clippy::as_conversions,
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the casts saturate, and an estimate needs no exact digits"
    )]
    pub fn quantile(&self, rank: f64) -> Option<Datum> {
        let position = rank * float(self.values.len());
        let index = (position as usize).min(self.values.len().checked_sub(1)?);
        let Some(bucket) = self.bucket(index) else { return Some(self.values[index].clone()) };
        let part = ((position - float(bucket.first)) / float(bucket.values)).min(1.0);
        let offset = (part * bucket.seconds() * 1e6) as i64;
        Some(Datum::TimestampTz(bucket.from.saturating_add(offset)))
    }

    fn count_below(&self, value: &Datum, inclusive: bool) -> usize {
        self.values.partition_point(|it| {
            let order = compare(it, value);
            order.is_lt() || (inclusive && order.is_eq())
        })
    }

    /// Returns the bucket of the sampled timestamp at `index`. Returns `None` for other types, and for a bucket whose
    /// timestamps are all equal.
    fn bucket(&self, index: usize) -> Option<Bucket> {
        let first = index - index % BUCKET_VALUES;
        let last = (first + BUCKET_VALUES).min(self.values.len().checked_sub(1)?);
        match (self.values.get(first)?, &self.values[last]) {
            (Datum::TimestampTz(from), Datum::TimestampTz(to)) if from < to => {
                Some(Bucket { first, values: last - first, from: *from, to: *to })
            }
            _ => None,
        }
    }
}

/// A run of sampled timestamps that are assumed to be evenly spread between `from` and `to`.
struct Bucket {
    first: usize,
    values: usize,
    from: i64,
    to: i64,
}

impl Bucket {
    fn seconds(&self) -> f64 {
        (seconds(self.to) - seconds(self.from)).max(1e-6)
    }
}

#[expect(
    clippy::as_conversions,
    clippy::cast_precision_loss,
    reason = "an estimate needs no exact digits"
)]
/// Converts microseconds to seconds.
pub fn seconds(microseconds: i64) -> f64 {
    microseconds as f64 / 1e6
}

/// Converts a count for use in estimates.
#[expect(
    clippy::as_conversions,
    clippy::cast_precision_loss,
    reason = "an estimate needs no exact digits"
)]
pub fn float(count: usize) -> f64 {
    count as f64
}
