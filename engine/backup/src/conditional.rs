//! Tests whether an object store enforces conditional writes. Some stores ignore the conditions, and others reject them.

use std::sync::atomic::Ordering;

use object_store::path::Path;
use object_store::{Error, ObjectStore as _, PutMode, UpdateVersion};

use crate::error::BackupError;
use crate::location::Location;
use crate::retry::with_retries;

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

/// Returns whether the store rejects a write whose condition is false. Returns `false` only if the store ignores the
/// condition or does not support it. Any other failure proves nothing, and is an error.
async fn enforces(location: &Location, condition: PutMode) -> Result<bool, BackupError> {
    let path = &Path::from(TEST_FILE);
    let put = |mode: PutMode| {
        with_retries(move || location.store().put_opts(path, TEST_TEXT.into(), mode.clone().into()))
    };

    // The first write can create the object.
    for _ in 0..2 {
        match put(condition.clone()).await {
            Ok(_) => {}
            Err(Error::Precondition { .. } | Error::AlreadyExists { .. }) => return Ok(true),
            Err(error) if is_unsupported(&error) => {
                // The store may have rejected another header, such as the checksum.
                put(PutMode::Overwrite).await.map_err(|error| location.failed(&error))?;
                return Ok(false);
            }
            Err(error) => return Err(location.failed(&error)),
        }
    }
    Ok(false)
}

/// Returns whether the store or its client does not support a request.
fn is_unsupported(error: &Error) -> bool {
    #[cfg(feature = "cloud")]
    if crate::cloud::is_unsupported(error) {
        return true;
    }
    matches!(error, Error::NotImplemented { .. } | Error::NotSupported { .. })
}
