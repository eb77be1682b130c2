//! Layer 1: the interfaces for embedding programs and for the server, and opening a database.

pub mod backup;
pub mod blocking;
pub mod commands;
pub mod database;
pub(crate) mod embedded;
pub mod health;
pub mod metrics;
pub(crate) mod open;
pub mod types;
