//! Opens, runs and closes a database: the sharded log, the projections derived from it, and the catalog.
//!
//! This module connects the layers and owns the state that protocol sessions and embedding programs share.

mod config;
mod files;
mod handle;
mod open;
mod pending_catalog;
mod repair;
mod upgrade_notices;
mod watch;

pub use config::{
    COMMAND_DEADLINE, Consistency, DATABASE_NAME, DatabaseConfig, HISTORY_RETENTION_DEFAULT,
    QUERIES_MAX, SHARDS_OF_CLUSTER, SHARDS_OF_ONE_NODE, SessionDefaults, is_database_name,
};
pub use files::{DIRECTORY_MODE, LOG_DIRECTORY, PROJECTIONS_DIRECTORY, make_directory};
pub(crate) use files::{on_fatal, open_log};
pub use handle::Database;
pub(crate) use handle::DatabaseState;
pub(crate) use pending_catalog::schedule_resolve_pending;
pub(crate) use repair::Corruption;
pub use repair::needs_repair;
