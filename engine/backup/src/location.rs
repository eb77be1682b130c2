//! Backup locations: a local directory or the URL of an object store.

use std::collections::BTreeSet;
use std::fs::{DirBuilder, File, Permissions, TryLockError};
use std::io::ErrorKind;
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use object_store::ObjectStore;
use object_store::local::LocalFileSystem;

use crate::error::BackupError;

/// The file that a writer locks to get exclusive access to a directory.
const LOCK_FILE: &str = "lock";

/// The prefixes of the environment variables that configure object storage, and the variable that Azure sets for
/// managed identities. The client would also accept unprefixed names such as `TOKEN`, which belong to other programs.
const STORAGE_VARIABLES: [&str; 4] = ["AWS_", "AZURE_", "GOOGLE_", "IDENTITY_ENDPOINT"];

/// A directory or object store that holds backups.
#[derive(Clone, Debug)]
pub struct Location {
    /// The path or URL, as the user specified it.
    name: String,
    store: Arc<dyn ObjectStore>,
    /// The path, if the location is a local directory.
    directory: Option<PathBuf>,
    /// Whether the store is known to enforce conditional writes.
    pub(crate) has_passed_test: Arc<AtomicBool>,
}

/// An error while opening a location.
#[derive(Debug, thiserror::Error)]
pub enum LocationError {
    /// The name is neither a path nor a supported URL.
    #[error(
        "\"{0}\" is neither a directory nor a URL such as s3://bucket/folder, gs://… or az://…"
    )]
    Unknown(String),
    /// The directory or the object store client could not be set up.
    #[error("could not use \"{name}\": {reason}")]
    Refused {
        /// The path or URL, as the user specified it.
        name: String,
        /// The underlying error message.
        reason: String,
    },
}

impl Location {
    /// Opens the location at a path or URL. Object stores read credentials, region and endpoint from `environment`,
    /// under their vendor's variable names, such as `AWS_ACCESS_KEY_ID`.
    pub fn open(
        name: &str,
        environment: impl IntoIterator<Item = (String, String)>,
    ) -> Result<Self, LocationError> {
        let refused = |reason: String| LocationError::Refused { name: name.to_owned(), reason };
        if let Some(path) = Self::directory_of(name) {
            if path.as_os_str().is_empty() {
                return Err(LocationError::Unknown(name.to_owned()));
            }
            if let Some(mistake) = probable_mistake(name) {
                if !Self::is_used_directory(path) {
                    return Err(refused(format!(
                        "{mistake}. For a directory with this name, write ./{name}"
                    )));
                }
                tracing::warn!("\"{name}\" is below the working directory: {mistake}");
            }

            // Backups contain password verifiers, so only the owner gets access.
            let made = DirBuilder::new().recursive(true).mode(0o700).create(path);
            made.map_err(|error| refused(error.to_string()))?;
            let store = LocalFileSystem::new_with_prefix(path);
            let store = store.map_err(|error| refused(error.to_string()))?.with_fsync(true);
            let directory = Some(path.to_owned());
            return Ok(Self { directory, ..Self::new(name, Arc::new(store)) });
        }
        Ok(Self::new(name, open_cloud(name, environment)?))
    }

    /// Whether opening the location `name` uses an environment variable.
    pub fn uses_variable(name: &str, variable: &str) -> bool {
        Self::directory_of(name).is_none() && is_storage_variable(variable)
    }

    /// The directory that `name` denotes, or `None` for the URL of an object storage.
    pub fn directory_of(name: &str) -> Option<&Path> {
        let path = name.strip_prefix("file://").unwrap_or(name);
        (!path.contains("://")).then(|| Path::new(path))
    }

    /// Whether a backup or an archive has ever been written to a directory.
    pub fn is_used_directory(directory: &Path) -> bool {
        directory.join(LOCK_FILE).exists()
    }

    /// Wraps an existing object store.
    pub fn new(name: &str, store: Arc<dyn ObjectStore>) -> Self {
        Self { name: name.to_owned(), store, directory: None, has_passed_test: Arc::default() }
    }

    /// Returns the path or URL, as the user specified it.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether the location is a local directory.
    pub(crate) fn is_directory(&self) -> bool {
        self.directory.is_some()
    }

    /// Fails if the location is a directory in which no file can be created.
    pub fn check_directory_is_writable(&self) -> Result<(), BackupError> {
        let Some(directory) = &self.directory else { return Ok(()) };
        let path = directory.join(crate::conditional::TEST_FILE);
        File::create(&path).map_err(|error| self.storage_error(&error))?;

        // An empty file that remains does no harm.
        let _ = std::fs::remove_file(path);
        Ok(())
    }

    /// Locks a directory against other writers until the returned file is closed. Returns `None` for an object store,
    /// which uses conditional writes instead.
    pub(crate) fn lock(&self) -> Result<Option<File>, BackupError> {
        let Some(directory) = &self.directory else { return Ok(None) };
        let file =
            File::create(directory.join(LOCK_FILE)).map_err(|error| self.storage_error(&error))?;
        match file.try_lock() {
            Ok(()) => Ok(Some(file)),
            Err(TryLockError::WouldBlock) => Err(BackupError::Busy(self.name.clone())),
            Err(TryLockError::Error(error)) => Err(self.storage_error(&error)),
        }
    }

    /// Creates a database's folder in a directory, and closes it to other users, because it holds password verifiers.
    pub(crate) fn prepare_folder(&self, database: &str) -> Result<(), BackupError> {
        let Some(directory) = &self.directory else { return Ok(()) };
        let folder = directory.join(database);
        match DirBuilder::new().mode(0o700).create(&folder) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => {
                return Err(self.storage_error(&error));
            }
            _ => {}
        }

        // The operator may have given a group access on purpose.
        let mode =
            folder.metadata().map_err(|error| self.storage_error(&error))?.permissions().mode();
        if mode & 0o007 != 0
            && let Err(error) =
                std::fs::set_permissions(&folder, Permissions::from_mode(mode & !0o007))
        {
            tracing::warn!(%error, "all users can read the password verifiers in \"{}\"", folder.display());
        }
        Ok(())
    }

    /// Lists the folders that may hold a backup.
    pub(crate) async fn folders(&self) -> Result<BTreeSet<String>, BackupError> {
        let Some(directory) = &self.directory else {
            let listed = self.store.list_with_delimiter(None).await;
            let folders = listed.map_err(|error| self.failed(&error))?.common_prefixes;
            return Ok(folders.into_iter().map(String::from).collect());
        };

        // Other subdirectories, such as `lost+found`, may be unreadable.
        let mut folders = BTreeSet::new();
        for entry in directory.read_dir().map_err(|error| self.storage_error(&error))? {
            let name = entry.map_err(|error| self.storage_error(&error))?.file_name();
            folders.extend(name.into_string().ok().filter(|name| is_cluster_id(name)));
        }
        Ok(folders)
    }

    pub(crate) fn storage_error(&self, reason: &dyn std::fmt::Display) -> BackupError {
        BackupError::Storage { place: self.name.clone(), reason: reason.to_string() }
    }

    pub(crate) fn store(&self) -> &Arc<dyn ObjectStore> {
        &self.store
    }
}

#[cfg(feature = "cloud")]
fn open_cloud(
    name: &str,
    environment: impl IntoIterator<Item = (String, String)>,
) -> Result<Arc<dyn ObjectStore>, LocationError> {
    let refused = |reason| LocationError::Refused { name: name.to_owned(), reason };
    let store =
        crate::cloud::open(name, environment).map_err(|error| refused(error.to_string()))?;
    store.ok_or_else(|| LocationError::Unknown(name.to_owned()))
}

#[cfg(not(feature = "cloud"))]
fn open_cloud(
    name: &str,
    _: impl IntoIterator<Item = (String, String)>,
) -> Result<Arc<dyn ObjectStore>, LocationError> {
    let reason = "this build supports only directories; for S3, Google Cloud Storage or Azure, enable the cargo \
                  feature \"cloud\"";
    Err(LocationError::Refused { name: name.to_owned(), reason: reason.to_owned() })
}

/// Returns whether an environment variable configures object storage.
pub(crate) fn is_storage_variable(name: &str) -> bool {
    let name = name.to_ascii_uppercase();
    STORAGE_VARIABLES.iter().any(|prefix| name.starts_with(prefix))
}

fn is_cluster_id(name: &str) -> bool {
    name.len() == 36 && name.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-')
}

/// Explains why a relative path was probably meant as another location.
fn probable_mistake(name: &str) -> Option<&'static str> {
    let start = name.split('/').next()?.to_ascii_lowercase();
    let has_scheme = ["s3", "gs", "az"].iter().any(|scheme| {
        start.starts_with(&format!("{scheme}:")) || name.starts_with(&format!("{scheme}//"))
    });

    if start.starts_with('~') {
        Some("the shell did not expand \"~\", so use an absolute path")
    } else if has_scheme || (start.ends_with(':') && !name.starts_with("file://")) {
        Some("a URL has the form s3://bucket/folder")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn location_names_parse_as_paths_or_urls() {
        assert_eq!(Location::directory_of("/backup/rotabase"), Some(Path::new("/backup/rotabase")));
        assert_eq!(Location::directory_of("file:///backup"), Some(Path::new("/backup")));
        assert_eq!(Location::directory_of("s3://bucket/folder"), None);
        let unknown = Location::open("ftp://host/folder", Vec::new());
        assert!(unknown.is_err(), "{unknown:?}");
        let environment = [
            ("AWS_ACCESS_KEY_ID", "test"),
            ("AWS_SECRET_ACCESS_KEY", "test"),
            ("AWS_ENDPOINT_URL", "http://127.0.0.1:1"),
        ];
        let environment = environment.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let opened = Location::open("s3://bucket/folder", environment);
        if cfg!(feature = "cloud") {
            assert_eq!(opened.unwrap().name(), "s3://bucket/folder");
        } else {
            assert!(opened.unwrap_err().to_string().contains("feature \"cloud\""));
        }
    }
}
