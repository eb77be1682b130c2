//! The persistent catalog of roles, grants and views, stored as one file in the data directory.
//!
//! It changes rarely and every statement reads it, so it is cached as an immutable value. A single node writes a new file,
//! syncs it, renames it into place, and then replaces the cached value. On a member or replica the change is already
//! durable elsewhere, so it takes effect first and is saved afterwards.
//!
//! The file has a checksum, and the log records its revision. A corrupt, missing or outdated file is therefore detected.
//!
//! # Format
//!
//! The first member of `catalog.json` is `checksum`: the SHA-256, in Base64, of the text after that member's comma.
//! Files of releases before 0.1.3 have none.
//!
//! Every serialized catalog has `version` 3, also in a backup, a replication stream or a cluster's log. Versions 1 and 2
//! have the same members, and a later version is rejected. A stream sends its catalog before any log entry, so the version
//! also stops older replicas and backups before they store an entry.
//!
//! A role in `catalog.json` has the optional lists `acl` and `revoked_defaults` for the grants that `grants` cannot
//! hold. An entry of `acl` has `object`, `privilege`, and optionally `grantor` and `is_option`.
//!
//! A view in `catalog.json` has `requires_grant` unless it was created by release 25ba2c2 or earlier. Its `comment` and
//! `column_comments` are omitted if they are empty. The optional list `origins` holds the former cluster IDs of a
//! converted database. `revision` rises with each change, and is absent in files of releases before 0.1.2.

mod amendment;
mod checksum;
mod effects;
mod former_columns;
mod grants;
mod membership;
mod pinned;
mod privileges;
mod restriction;
mod role;
mod subjects;

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

pub(crate) use amendment::Amendment;
pub(crate) use effects::Effects;
pub use membership::PUBLIC_ROLE;
use parking_lot::{Mutex, RwLock};
pub(crate) use pinned::PinnedRole;
pub use role::{AclEntry, AclObject, Attribute, Membership, Privilege, Role};
use rotabase_engine::db::{OpenDirectory, replace_file};
use rotabase_engine::log::{LogStore, write_meta};
use rotabase_engine::position::ShardId;
use rotabase_queries::catalog::{View, ViewComments};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_raft::offload;
use serde::{Deserialize, Deserializer, Serialize};
pub(crate) use subjects::Subjects;

use crate::node::definitions::Pending;

/// The name of the superuser role that every new database has.
pub const BOOTSTRAP_ROLE: &str = "rotabase";

/// The maximum combined number of roles and views in a database.
pub const OBJECTS_MAX: usize = 10_000;

/// The name of the catalog file in the data directory.
pub(crate) const CATALOG_FILE: &str = "catalog.json";

/// The version of the catalog's format that this release writes, and the newest that it reads.
const FORMAT_VERSION: u32 = 3;

/// The name of the log's metadata record with the revision of the last catalog file.
const SAVED_REVISION: &str = "catalog";

/// The remedy for a catalog file that cannot be used.
const REMEDY: &str = "Put the current file back, or restore a backup. To use an older or edited file, such as \
    that of a restored backup, delete its line with \"checksum\". On a cluster member, delete the file. Start a read \
    replica with a new directory.";

/// The permissions of the catalog file: accessible only to its owner, because it contains password verifiers.
const FILE_MODE: u32 = 0o600;

/// A snapshot of all roles and views, as stored in the catalog file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Objects {
    /// Always [`FORMAT_VERSION`] in memory, so that every write of an older catalog raises its version.
    #[serde(deserialize_with = "current_version")]
    version: u32,
    /// A number that rises with each change, and is the same on all nodes. Earlier releases omit it, which reads as 0.
    #[serde(default)]
    pub(crate) revision: u64,
    /// Roles by name.
    pub roles: BTreeMap<String, Role>,
    /// Views by name.
    #[serde(default)]
    pub views: BTreeMap<String, StoredView>,
    /// The prepared changes to roles and views of transactions that are still committing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) pending: Vec<Pending>,
    /// The cluster IDs of the databases that this one was derived from. Only the log of the restored, promoted or
    /// recovered node records them, so joining nodes and read replicas receive them with the catalog.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) origins: Vec<String>,
}

fn current_version<'de, D: Deserializer<'de>>(stored: D) -> std::result::Result<u32, D::Error> {
    u32::deserialize(stored).map(|_| FORMAT_VERSION)
}

/// The stored definition of a user-defined view.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredView {
    /// The view's OID.
    pub oid: u32,
    /// A random number that distinguishes the view from others that have had its name. One of an earlier release gets
    /// it when it is renamed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub identity: Option<u64>,
    /// The schema that contains the view.
    pub schema: String,
    /// The view's name.
    pub name: String,
    /// The explicit column names, if the definition has any.
    pub columns: Vec<String>,
    /// The SQL text of the view's query.
    pub query: String,
    /// The version of the built-in relations' columns for which the query was written. It is 0 before release 0.2.
    #[serde(default, skip_serializing_if = "former_columns::is_first_version")]
    pub relations_version: u32,
    /// The role that owns it. The view's query runs with this role's privileges.
    pub owner: String,
    /// Whether readers need a grant on the view. False for views of earlier releases, which are also readable with
    /// grants on their tables.
    #[serde(default)]
    pub requires_grant: bool,
    /// The comment on the view.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub comment: Option<String>,
    /// The comments by column name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub column_comments: BTreeMap<String, String>,
}

impl StoredView {
    /// Creates the stored form of a new view owned by `owner`. Its OID is not assigned yet.
    pub fn of(view: &View, owner: &str) -> Self {
        Self {
            oid: 0,
            identity: None,
            schema: view.schema.clone(),
            name: view.name.clone(),
            columns: view.columns.clone(),
            query: view.query.clone(),
            relations_version: former_columns::RELATIONS_VERSION,
            owner: owner.to_owned(),
            requires_grant: true,
            comment: view.comments.view.clone(),
            column_comments: view.comments.columns.clone(),
        }
    }

    /// Converts the definition to the form that name resolution uses. The other views of `objects` can hide built-in ones.
    pub fn to_view(&self, objects: &Objects) -> View {
        View {
            oid: self.oid,
            schema: self.schema.clone(),
            name: self.name.clone(),
            columns: self.columns.clone(),
            query: former_columns::upgraded(&self.query, self.relations_version, objects),
            owner: self.owner.clone(),
            built_in: None,
            comments: ViewComments {
                view: self.comment.clone(),
                columns: self.column_comments.clone(),
            },
        }
    }
}

/// The lowest OID of a user-defined view. Lower OIDs are reserved for built-in objects.
const VIEW_OID_MIN: u32 = 100_000;

impl Default for Objects {
    fn default() -> Self {
        let role = Role { login: true, superuser: true, ..Role::default() };
        Self {
            version: FORMAT_VERSION,
            revision: 1,
            roles: BTreeMap::from([(BOOTSTRAP_ROLE.to_owned(), role)]),
            views: BTreeMap::new(),
            pending: Vec::new(),
            origins: Vec::new(),
        }
    }
}

impl Objects {
    /// Returns the catalog before the first record of a cluster's log, which lacks even the bootstrap role.
    pub(crate) fn empty() -> Self {
        Self { revision: 0, roles: BTreeMap::new(), ..Self::default() }
    }

    /// Returns whether `user` has `privilege` on a table in schema `public`, directly, by inheritance or as a
    /// superuser.
    pub fn allows(&self, user: &str, privilege: Privilege, table: &str) -> bool {
        let granted = |role: &Role| {
            role.grants.get(table).is_some_and(|it| it.contains(&privilege))
                || role
                    .acl
                    .iter()
                    .any(|it| it.privilege == privilege && it.object.is_relation(table))
        };
        self.is_superuser(user) || self.privileged_as(user).any(granted)
    }

    /// Returns whether the role is a superuser.
    pub fn is_superuser(&self, name: &str) -> bool {
        self.roles.get(name).is_some_and(|role| role.superuser)
    }

    /// Returns an unused OID for a new view.
    pub fn next_oid(&self) -> u32 {
        let views = self.views.values().chain(self.pending.iter().flat_map(Pending::views));
        views.map(|view| view.oid + 1).max().unwrap_or(VIEW_OID_MIN)
    }

    /// Fails with 54000 if there are more than [`OBJECTS_MAX`] roles and views.
    pub(crate) fn check_count(&self) -> Result<()> {
        if self.roles.len() + self.views.len() > OBJECTS_MAX {
            let message = format!("a database can have at most {OBJECTS_MAX} roles and views");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        Ok(())
    }

    /// Puts the cluster IDs that the catalog lacks before its own `origins`. Returns whether it lacked any.
    pub(crate) fn add_origins(&mut self, origins: &[String]) -> bool {
        let missing: Vec<String> =
            origins.iter().filter(|it| !self.origins.contains(it)).cloned().collect();
        let is_changed = !missing.is_empty();
        self.origins.splice(..0, missing);
        is_changed
    }

    /// Returns the role `name` for modification, or error 42704 if it does not exist.
    pub fn role_mut(&mut self, name: &str) -> Result<&mut Role> {
        self.roles.get_mut(name).ok_or_else(|| no_role(name))
    }
}

/// Returns PostgreSQL's error (42704) for a role that does not exist.
pub fn no_role(name: &str) -> SqlError {
    error!(UNDEFINED_OBJECT, "role \"{name}\" does not exist")
}

/// The state of the catalog file when it was opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum FileState {
    Missing,
    /// An earlier release or the operator wrote it.
    WithoutChecksum,
    Verified,
}

/// Stores the roles and views in the catalog file and caches them in memory.
#[derive(Debug)]
pub struct ObjectStore {
    path: PathBuf,
    directory: OpenDirectory,
    found: FileState,
    /// The log that records the revision of each written file.
    log: AssertUnwindSafe<Weak<LogStore>>,
    current: RwLock<Arc<Objects>>,
    /// Incremented whenever `current` is replaced.
    revision: AtomicU64,
    /// The value of `revision` after the last change of each existing role's credentials, if there was one.
    login_revisions: Mutex<BTreeMap<String, u64>>,
    /// The value of `revision` that the file has. Only [`Self::with_file`] locks it.
    saved: Mutex<u64>,
}

impl ObjectStore {
    /// Reads the catalog of a data directory. Without a catalog file, only the bootstrap role exists.
    pub fn open(data: &Path) -> Result<Self> {
        let path = data.join(CATALOG_FILE);
        let corrupt = |reason: String| {
            error!(DATA_CORRUPTED, "could not read \"{}\": {reason}", path.display())
                .with_hint(REMEDY)
        };

        let (objects, found) = match std::fs::read(&path) {
            Ok(bytes) => {
                let found = match checksum::verify(&bytes) {
                    Some(true) => FileState::Verified,
                    Some(false) => return Err(corrupt("checksum mismatch".to_owned())),
                    None => FileState::WithoutChecksum,
                };
                check_version(&bytes, &format!("file \"{}\"", path.display()))?;
                (serde_json::from_slice(&bytes).map_err(|error| corrupt(error.to_string()))?, found)
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
                (Objects::default(), FileState::Missing)
            }
            Err(error) => return Err(io_error(&path, &error)),
        };

        Ok(Self {
            path,
            directory: OpenDirectory::open(data).map_err(|error| io_error(data, &error))?,
            found,
            log: AssertUnwindSafe(Weak::new()),
            current: RwLock::new(Arc::new(objects)),
            revision: AtomicU64::new(0),
            login_revisions: Mutex::default(),
            saved: Mutex::new(0),
        })
    }

    /// Fails if this catalog is older than the last file that `log` has recorded.
    pub(crate) fn check_current(&self, log: &LogStore) -> Result<()> {
        let Some(saved) = saved_revision(log)? else { return Ok(()) };
        let problem = match self.found {
            FileState::WithoutChecksum => return Ok(()),
            FileState::Missing if self.revision() == 0 => "missing",
            _ if self.current().revision < saved => "outdated",
            _ => return Ok(()),
        };
        Err(error!(
            OBJECT_NOT_IN_PREREQUISITE_STATE,
            "file \"{}\" is {problem}",
            self.path.display()
        )
        .with_detail(format!("The log expects revision {saved} of the roles, passwords and views."))
        .with_hint(REMEDY))
    }

    /// Gives an older file that the operator has installed a new revision, because backups and archives order by it.
    pub(crate) fn supersede_recorded(&mut self, log: &LogStore) -> Result<()> {
        let objects = Arc::make_mut(self.current.get_mut());
        if let Some(saved) = saved_revision(log)?.filter(|saved| objects.revision < *saved) {
            objects.revision = saved + 1;
        }
        Ok(())
    }

    /// Makes `log` record the revision of the existing file and of each later one. Adds a missing checksum.
    pub(crate) fn recorded_in(mut self, log: &Arc<LogStore>) -> Self {
        self.log = AssertUnwindSafe(Arc::downgrade(log));
        if self.found != FileState::Missing {
            self.record_revision(&self.current());
        }

        if self.found == FileState::WithoutChecksum
            && let Err(error) = self.write(&self.current())
        {
            tracing::warn!(%error, "could not add a checksum to \"{}\"", self.path.display());
        }
        self
    }

    /// The change is already durable in the file, so a failure here must not fail it.
    fn record_revision(&self, objects: &Objects) {
        if let Some(log) = self.log.upgrade()
            && !saved_revision(&log).is_ok_and(|saved| saved == Some(objects.revision))
            && let Err(error) = write_meta(&log, SAVED_REVISION, &objects.revision.to_be_bytes())
        {
            tracing::warn!(%error, "could not record the revision of the roles and views");
        }
    }

    /// Adds the origins that the node's log records. The file gets them with the next change.
    pub(crate) fn with_origins(mut self, origins: &[String]) -> Self {
        Arc::make_mut(self.current.get_mut()).add_origins(origins);
        self
    }

    /// Gives the catalog of an earlier release its first revision. A replica keeps 0 until it receives its upstream's.
    pub(crate) fn with_revision(mut self, is_replica: bool) -> Self {
        let objects = Arc::make_mut(self.current.get_mut());
        objects.revision = objects.revision.max(u64::from(!is_replica));
        self
    }

    /// Returns a snapshot of the current roles and views.
    pub fn current(&self) -> Arc<Objects> {
        Arc::clone(&self.current.read())
    }

    /// Returns a counter that changes whenever [`ObjectStore::current`] changes.
    pub(crate) fn revision(&self) -> u64 {
        self.revision.load(Ordering::Acquire)
    }

    /// Returns a counter that changes with the identity, the LOGIN attribute or the password of a role.
    pub(crate) fn login_revision(&self, name: &str) -> u64 {
        self.login_revisions.lock().get(name).copied().unwrap_or(0)
    }

    /// Advances the login revision of each role whose credentials differ in the `next` catalog.
    fn advance_login_revisions(&self, next: &Objects) {
        let current = self.current();
        let mut revisions = self.login_revisions.lock();
        revisions.retain(|name, _| next.roles.contains_key(name));

        for (name, role) in &next.roles {
            let is_unchanged = current.roles.get(name).is_some_and(|it| {
                (it.identity, it.login, &it.verifier) == (role.identity, role.login, &role.verifier)
            });
            if !is_unchanged {
                revisions.insert(name.clone(), self.revision() + 1);
            }
        }
    }

    /// Runs `work` with exclusive access to the file. No runtime worker waits for the lock or for the disk.
    fn with_file<T>(&self, work: impl FnOnce(&mut u64) -> T) -> T {
        offload::run(|| work(&mut self.saved.lock()))
    }

    /// Applies `change` to the catalog of a single node, including its pending list, atomically. The change is durable
    /// on success.
    pub(crate) fn rewrite<T>(&self, change: impl FnOnce(&mut Objects) -> Result<T>) -> Result<T> {
        self.with_file(|saved| {
            let mut objects = Objects::clone(&self.current());
            let value = change(&mut objects)?;
            objects.check_count()?;
            objects.revision += 1;
            self.write(&objects).map_err(|error| io_error(&self.path, &error))?;
            self.install(Arc::new(objects));
            *saved = self.revision();
            Ok(value)
        })
    }

    /// Puts a catalog into effect without saving it. Returns `false` if it already is in effect.
    pub(crate) fn install(&self, objects: Arc<Objects>) -> bool {
        if Arc::ptr_eq(&objects, &self.current()) {
            return false;
        }
        offload::run_if_large(objects.roles.len(), || self.advance_login_revisions(&objects));
        let replaced = std::mem::replace(&mut *self.current.write(), objects);
        self.revision.fetch_add(1, Ordering::Release);
        offload::run_if_large(replaced.roles.len() + replaced.views.len(), || drop(replaced));
        true
    }

    /// Writes the installed catalog to the file, unless the file already has it.
    pub(crate) fn save(&self) -> Result<()> {
        self.with_file(|saved| {
            let revision = self.revision();
            if *saved != revision {
                self.write(&self.current()).map_err(|error| io_error(&self.path, &error))?;
                *saved = revision;
            }
            Ok(())
        })
    }

    fn write(&self, objects: &Objects) -> std::io::Result<()> {
        self.directory.check_in_place()?;
        let path = self.directory.stable_path().join(CATALOG_FILE);
        let content = checksum::seal(&serde_json::to_vec_pretty(objects)?);
        replace_file(&path, &path.with_extension("new"), FILE_MODE, &content, |draft| {
            draft.sync_all()?;

            // A replica's revision can fall. The record must never exceed the revision of the file, even after a crash.
            let saved = self.log.upgrade().and_then(|log| saved_revision(&log).ok().flatten());
            if saved > Some(objects.revision) {
                self.record_revision(objects);
            }
            Ok(())
        })?;
        self.directory.sync()?;

        self.record_revision(objects);
        Ok(())
    }
}

/// Returns the revision of the last catalog file that `log` has recorded.
fn saved_revision(log: &LogStore) -> Result<Option<u64>> {
    let record = log.meta(ShardId(0), SAVED_REVISION)?;
    Ok(record.and_then(|it| it.first_chunk().copied()).map(u64::from_be_bytes))
}

/// Rejects a serialized catalog of a later format. This release would ignore its unknown members, which may restrict
/// access, and erase them with the next change.
pub(crate) fn check_version(catalog: &[u8], origin: &str) -> Result<()> {
    #[derive(Deserialize)]
    struct Header {
        version: u32,
    }

    match serde_json::from_slice(catalog) {
        Ok(Header { version }) if version > FORMAT_VERSION => Err(error!(
            FEATURE_NOT_SUPPORTED,
            "{origin} has roles and views of format {version}, which requires a later version of \
             Rotabase"
        )
        .with_detail(format!("This release reads formats up to {FORMAT_VERSION}."))
        .with_hint("Use the release that wrote them, or a later one.")),
        _ => Ok(()),
    }
}

/// Parses a serialized catalog or amendment.
pub(crate) fn parse<T: serde::de::DeserializeOwned>(catalog: &[u8]) -> Result<T> {
    check_version(catalog, "the source")?;
    serde_json::from_slice(catalog)
        .map_err(|error| error!(DATA_CORRUPTED, "could not read roles and views: {error}"))
}

fn io_error(path: &Path, error: &std::io::Error) -> SqlError {
    SqlError::from_file_error(&format!("could not access \"{}\"", path.display()), error)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn catalog_changes_persist_across_reopen() {
        let directory = tempfile::tempdir().expect("a directory");
        let store = ObjectStore::open(directory.path()).expect("new");
        store
            .change(|objects| {
                let grants =
                    BTreeMap::from([("legs".to_owned(), BTreeSet::from([Privilege::Select]))]);
                objects
                    .roles
                    .insert("planner".to_owned(), Role { login: true, grants, ..Role::default() });
                Ok(())
            })
            .expect("written");
        let store = ObjectStore::open(directory.path()).expect("written before");
        assert!(store.current().allows("planner", Privilege::Select, "legs"));
        assert!(!store.current().allows("planner", Privilege::Insert, "legs"));
        assert!(store.current().allows(BOOTSTRAP_ROLE, Privilege::Delete, "legs"));
        assert!(store.change(|objects| objects.role_mut("nobody").map(|_| ())).is_err());
    }
}
