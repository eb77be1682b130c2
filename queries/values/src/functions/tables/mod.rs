//! PostgreSQL 15's `pg_operator` and `pg_cast` rows for the supported types.

pub mod casts;
pub(crate) mod comparisons;
pub mod operators;
