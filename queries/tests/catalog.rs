//! Tests of the virtual relations. They run statements recorded from psql, JDBC, SQLAlchemy, asyncpg and other tools,
//! and check the results of the most common ones.

pub(crate) mod client_queries;
mod database;
mod names;
mod psql;
mod setting_units;
mod system;
