//! Statistics about the contents of tables, from which the optimiser estimates selectivities.

mod column;
pub(crate) mod samples;

pub use column::{ColumnStatistics, TableStatistics};
pub(crate) use column::{float, seconds};
