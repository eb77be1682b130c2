//! Tests whether an object store enforces conditional writes. Some stores ignore the conditions, and others reject them.

use std::sync::atomic::Ordering;

use object_store::path::Path;
use object_store::{Error, ObjectStore as _, PutMode, UpdateVersion};

use crate::error::BackupError;
use crate::location::Location;

/// The object that the test overwrites.
pub(crate) const TEST_FILE: &str = "write-test";

const TEST_TEXT: &str = "Rotabase tests conditional writes with this object.\n";

/// Returns whether a location protects its manifests from concurrent writers. Nothing may be deleted otherwise. A test
/// that has passed is not repeated.
pub async fn has_conditional_writes(location: &Location) -> Result<bool, BackupError> {
    if location.is_directory() || location.has_passed_test.load(Ordering::Relaxed) {
        return Ok(true);
    }

    let wrong =
        UpdateVersion { e_tag: Some(format!("\"{:032}\"", 0)), version: Some("1".to_owned()) };
    let has_passed = enforces(location, PutMode::Create).await?
        && enforces(location, PutMode::Update(wrong)).await?;
    location.has_passed_test.store(has_passed, Ordering::Relaxed);
    Ok(has_passed)
}

/// Like [`has_conditional_writes`], for a node that may only read. It relies on the test of the database's last writer.
pub async fn had_conditional_writes(
    location: &Location,
    database: &str,
) -> Result<bool, BackupError> {
    Ok(location.read_manifest(database).await?.is_none_or(|(it, _)| !it.is_unconditional))
}

/// Returns whether the store rejects a write whose condition is false.
async fn enforces(location: &Location, condition: PutMode) -> Result<bool, BackupError> {
    let path = Path::from(TEST_FILE);
    let put = |mode: PutMode| location.store().put_opts(&path, TEST_TEXT.into(), mode.into());

    // The first attempt can create the object, or meet an outage.
    for _ in 0..2 {
        match put(condition.clone()).await {
            Err(Error::Precondition { .. } | Error::AlreadyExists { .. }) => return Ok(true),
            Ok(_) => {}
            // Only an outage fails a write without a condition too.
            Err(_) => drop(put(PutMode::Overwrite).await.map_err(|error| location.failed(&error))?),
        }
    }
    Ok(false)
}
