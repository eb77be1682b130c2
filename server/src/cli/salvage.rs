//! Tries a salvage on a working copy. A conversion is irreversible, and only a trial shows whether it or the next start
//! needs a corrupt block.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rotabase_database::internal::backup::{
    ArchiveOptions, LogState, convert_to_single_node, unsalvageable,
};
use rotabase_database::internal::database::{Database, DatabaseConfig};
use rotabase_database::internal::env::{SystemClock, SystemRandom};
use rotabase_queries::error::{SqlError, SqlState};

use super::error::CliError;
use super::runtime;
use super::scratch::Scratch;

/// Fails unless a converted copy of the directory opens, and its tables have all changes of the log.
pub(super) fn rehearse(data: &Path, archive: Option<&ArchiveOptions>) -> Result<(), CliError> {
    let scratch = Scratch::of(data, "salvage")?;
    let (limit, cause) = match runtime::new()?.block_on(convert_and_open(&scratch.path, archive)) {
        Ok(true) => return Ok(()),
        Ok(false) => (
            "its log ends with a torn transaction",
            "Dropping that transaction would rebuild the tables from the whole log.".to_owned(),
        ),
        Err(error) if error.state == SqlState::DATA_CORRUPTED => (
            "its tables or its index would have to be built from corrupt data",
            scratch.with_original_paths(&error.message),
        ),
        Err(error) => return Err(error.into()),
    };
    Err(unsalvageable(data, limit, cause).into())
}

/// Returns whether the projections of the converted database reach the end of its log.
async fn convert_and_open(copy: &Path, archive: Option<&ArchiveOptions>) -> Result<bool, SqlError> {
    let (clock, random) = (Arc::new(SystemClock), SystemRandom::default());
    convert_to_single_node(copy, archive, LogState::Salvaged, clock, &random).await?;

    let archive = archive.cloned().map(|it| ArchiveOptions { keep: Duration::MAX, ..it });
    let config = DatabaseConfig { archive, disk_reserve: Some(0), ..DatabaseConfig::new(copy) };
    let database = Database::open_for_inspection(config).await?;

    // Only a transaction that lacks entries makes the projections wait. Recovery may still be appending to the log.
    let status = database.projections().status();
    let is_whole =
        status.open_transactions == 0 || database.projections().reached(&database.node().applied());
    database.close().await;
    status.failure.map_or(Ok(is_whole), |error| Err(error.into()))
}
