//! Tests of the virtual relations. They run statements recorded from psql, JDBC, SQLAlchemy, asyncpg and other tools,
//! and check the results of the most common ones.

mod corpus;
mod database;
mod psql;
mod system;
