//! Statistics about the contents of tables, from which the optimiser estimates selectivities.

mod column;
pub mod samples;

pub use column::{ColumnStatistics, TableStatistics, float, seconds};
