//! Aggregate functions. Each is an accumulator that receives the rows of one group.

mod collect;
mod deviations;
mod logic;
mod min_max;
mod ordered;
mod regression;
mod sum;
mod variance;

use super::FunctionTable;

const fn table(aggregates: &'static [super::AggregateFunction]) -> FunctionTable {
    FunctionTable { schema: "pg_catalog", scalars: &[], aggregates, sets: &[], windows: &[] }
}

pub(super) static SUMS: FunctionTable = table(sum::FUNCTIONS);
pub(super) static MIN_MAX: FunctionTable = table(min_max::FUNCTIONS);
pub(super) static LOGIC: FunctionTable = table(logic::FUNCTIONS);
pub(super) static COLLECTIONS: FunctionTable = table(collect::FUNCTIONS);
pub(super) static VARIANCES: FunctionTable = table(variance::FUNCTIONS);
pub(super) static REGRESSIONS: FunctionTable = table(regression::FUNCTIONS);
pub(super) static ORDERED: FunctionTable = table(ordered::FUNCTIONS);
