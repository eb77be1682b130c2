//! Where copies lie: a directory, or an address of an object storage.

use std::collections::BTreeMap;
use std::fs::{DirBuilder, File, TryLockError};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use object_store::local::LocalFileSystem;
use object_store::prefix::PrefixStore;
use object_store::{ObjectStore, ObjectStoreScheme, parse_url_opts};
use tokio_rustls::rustls::crypto::ring;

use crate::error::CopyError;

/// Who writes to a directory holds a lock on this file.
const LOCK_FILE: &str = "lock";

/// The prefixes of the environment variables that configure object storage, and the variable that Azure sets for
/// managed identities. The client would also accept unprefixed names such as `TOKEN`, which belong to other programs.
const STORAGE_VARIABLES: [&str; 4] = ["AWS_", "AZURE_", "GOOGLE_", "IDENTITY_ENDPOINT"];

/// A place for files that are written once and read again.
#[derive(Clone, Debug)]
pub struct Location {
    /// As it was named.
    name: String,
    store: Arc<dyn ObjectStore>,
    /// Where it lies, if it is a directory.
    directory: Option<PathBuf>,
}

/// A place cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum LocationError {
    /// It is no address.
    #[error(
        "\"{0}\" is neither a directory nor an address as s3://bucket/folder, gs://… or az://…"
    )]
    Unknown(String),
    /// The storage refuses it.
    #[error("could not use \"{name}\": {reason}")]
    Refused {
        /// As it was named.
        name: String,
        /// Why.
        reason: String,
    },
}

impl Location {
    /// The place that a name means. Object storages take keys, region and endpoint from `environment`, by the names that
    /// their own tools have (`AWS_ACCESS_KEY_ID` …).
    pub fn open(
        name: &str,
        environment: impl IntoIterator<Item = (String, String)>,
    ) -> Result<Self, LocationError> {
        let refused = |reason: String| LocationError::Refused { name: name.to_owned(), reason };
        if let Some(path) = directory(name) {
            if path.as_os_str().is_empty() {
                return Err(LocationError::Unknown(name.to_owned()));
            }
            // It is going to hold what proves passwords.
            let made = DirBuilder::new().recursive(true).mode(0o700).create(path);
            made.map_err(|error| refused(error.to_string()))?;
            let store = LocalFileSystem::new_with_prefix(path);
            let store = store.map_err(|error| refused(error.to_string()))?.with_fsync(true);
            let directory = Some(path.to_owned());
            return Ok(Self { directory, ..Self::new(name, Arc::new(store)) });
        }
        // Whoever has installed another one before means it.
        let _ = ring::default_provider().install_default();
        let url = name.parse().map_err(|_| LocationError::Unknown(name.to_owned()))?;
        let Ok((
            ObjectStoreScheme::AmazonS3
            | ObjectStoreScheme::GoogleCloudStorage
            | ObjectStoreScheme::MicrosoftAzure,
            _,
        )) = ObjectStoreScheme::parse(&url)
        else {
            return Err(LocationError::Unknown(name.to_owned()));
        };
        let (store, prefix) = parse_url_opts(&url, storage_options(environment))
            .map_err(|error| refused(error.to_string()))?;
        Ok(Self::new(name, Arc::new(PrefixStore::new(store, prefix))))
    }

    /// The directory that `name` denotes, or `None` for the URL of an object storage.
    pub fn directory_of(name: &str) -> Option<&Path> {
        directory(name)
    }

    /// Whether a backup or an archive has ever been written to a directory.
    pub fn is_used_directory(directory: &Path) -> bool {
        directory.join(LOCK_FILE).exists()
    }

    /// A storage that is there already.
    pub fn new(name: &str, store: Arc<dyn ObjectStore>) -> Self {
        Self { name: name.to_owned(), store, directory: None }
    }

    /// Its name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether it is a directory of this machine.
    pub(crate) fn is_directory(&self) -> bool {
        self.directory.is_some()
    }

    /// Keeps other processes from writing here for as long as the file is open. An object storage compares versions
    /// instead.
    pub(crate) fn lock(&self) -> Result<Option<File>, CopyError> {
        let Some(directory) = &self.directory else { return Ok(None) };
        let failed = |reason: String| CopyError::Storage { place: self.name.clone(), reason };
        let file =
            File::create(directory.join(LOCK_FILE)).map_err(|error| failed(error.to_string()))?;
        match file.try_lock() {
            Ok(()) => Ok(Some(file)),
            Err(TryLockError::WouldBlock) => Err(CopyError::Busy(self.name.clone())),
            Err(TryLockError::Error(error)) => Err(failed(error.to_string())),
        }
    }

    /// Where files are written and read.
    pub(crate) fn store(&self) -> &Arc<dyn ObjectStore> {
        &self.store
    }
}

/// Selects the variables for object storage. The last of two synonyms wins, so sorting makes `AWS_ENDPOINT_URL`
/// override `AWS_ENDPOINT` whatever the order of the environment.
fn storage_options(
    environment: impl IntoIterator<Item = (String, String)>,
) -> BTreeMap<String, String> {
    let variables = environment.into_iter().map(|(name, value)| (name.to_ascii_uppercase(), value));
    variables.filter(|(name, _)| STORAGE_VARIABLES.iter().any(|it| name.starts_with(it))).collect()
}

/// The directory that a name means; none if it is an address of something else.
fn directory(name: &str) -> Option<&Path> {
    let path = name.strip_prefix("file://").unwrap_or(name);
    (!path.contains("://")).then(|| Path::new(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_directories_or_addresses() {
        assert_eq!(directory("/backup/rotabase"), Some(Path::new("/backup/rotabase")));
        assert_eq!(directory("file:///backup"), Some(Path::new("/backup")));
        assert_eq!(directory("s3://bucket/folder"), None);
        let unknown = Location::open("ftp://host/folder", Vec::new());
        assert!(unknown.is_err(), "{unknown:?}");
        let environment = [
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_ENDPOINT_URL", "http://127.0.0.1:1"),
        ];
        let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let place = Location::open("s3://bucket/folder", environment).unwrap();
        assert_eq!(place.name(), "s3://bucket/folder");
    }
}
