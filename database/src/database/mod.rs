//! Opens, runs and closes a database: the sharded log, the projections derived from it, and the catalog.
//!
//! This module connects the layers and owns the state that protocol sessions and embedding programs share.

mod config;
mod files;
mod handle;
mod open;
mod owner;
mod pending_catalog;
mod repair;
mod storage_failure;
mod upgrade_notices;
mod watch;

pub use config::{
    COMMAND_DEADLINE, Consistency, DATABASE_NAME, DatabaseConfig, HISTORY_RETENTION_DEFAULT,
    QUERIES_MAX, SHARDS_OF_CLUSTER, SHARDS_OF_ONE_NODE, SessionDefaults, is_database_name,
};
pub(crate) use files::open_log;
pub use files::{DIRECTORY_MODE, LOG_DIRECTORY, PROJECTIONS_DIRECTORY, make_directory};
pub use handle::Database;
pub(crate) use handle::DatabaseState;
pub(crate) use owner::Owner;
pub use owner::new_runtime;
pub(crate) use pending_catalog::schedule_resolve_pending;
pub(crate) use repair::Corruption;
pub use repair::needs_repair;
pub(crate) use storage_failure::FailurePolicy;
