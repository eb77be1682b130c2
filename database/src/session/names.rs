//! Roles, grants, views and tables as one session sees them. What its transaction changes of them, it sees at once, and
//! nobody else does before it commits.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_queries::catalog::{Catalog, PUBLIC, System};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::sql::RequiredPrivileges;

use super::settings::is_for_superusers;
use crate::database::Database;
use crate::roles::{Attribute, Objects, PUBLIC_ROLE, Privilege, Role};

/// The changes of roles and views that one transaction may make.
const CHANGES_MAX: usize = 1000;

/// A change. What others have changed until the transaction commits stands, so it is made a second time then.
type Change = Arc<dyn Fn(&mut Objects) -> Result<()> + Send + Sync>;

/// The names that a session knows, and what its role may do with them.
#[derive(Debug)]
pub(crate) struct Names {
    database: Database,
    /// The role whose privileges count; none before the first statement.
    user: String,
    session_user: String,
    /// Who has logged in.
    authenticated: String,
    /// Whether its connection may be that of a node that follows the logs.
    may_follow: bool,
    /// Whether the role may do everything, as of a revision of the catalog.
    superuser: Mutex<Option<(u64, bool)>>,
    /// What the transaction has changed.
    changed: Option<ChangedNames>,
}

/// What a transaction has changed of roles and views.
#[derive(Clone)]
pub(crate) struct ChangedNames {
    changes: Vec<Change>,
    objects: Arc<Objects>,
    catalog: Arc<Catalog>,
    generation: u64,
}

impl ChangedNames {
    /// Makes the same changes in what there is by now.
    pub(crate) fn apply(&self, objects: &mut Objects) -> Result<()> {
        self.changes.iter().try_for_each(|change| change(objects))
    }
}

impl fmt::Debug for ChangedNames {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ChangedNames").field("changes", &self.changes.len()).finish_non_exhaustive()
    }
}

impl Names {
    /// The names that there are for all, as `user` may use them.
    pub(crate) fn new(database: Database, user: String, may_follow: bool) -> Self {
        Self {
            database,
            user: String::new(),
            session_user: String::new(),
            authenticated: user,
            may_follow,
            superuser: Mutex::default(),
            changed: None,
        }
    }

    /// The role whose privileges count.
    pub(crate) fn user(&self) -> &str {
        &self.user
    }

    /// The role that it returns to.
    pub(crate) fn session_user(&self) -> &str {
        &self.session_user
    }

    /// Changes both; whether they were others before.
    pub(crate) fn act_as(&mut self, user: &str, session_user: &str) -> bool {
        if self.user == user && self.session_user == session_user {
            return false;
        }
        user.clone_into(&mut self.user);
        session_user.clone_into(&mut self.session_user);
        *self.superuser.lock() = None;
        true
    }

    /// 42501 for a setting that only an administrator may change.
    pub(crate) fn check_may_set(&self, setting: &str) -> Result<()> {
        if is_for_superusers(setting) {
            self.require_superuser(&format!("set parameter \"{}\"", setting.to_ascii_lowercase()))?;
        }
        Ok(())
    }

    /// Refuses a value of `role` or `session_authorization` that this session must not set.
    pub(crate) fn check_identity(&self, setting: &str, value: &str) -> Result<()> {
        let objects = self.objects();
        let is_role = match setting {
            "role" if value == "none" => return Ok(()),
            "role" => true,
            "session_authorization" => false,
            _ => return Ok(()),
        };
        if value == PUBLIC_ROLE || !objects.roles.contains_key(value) {
            let message = format!("role \"{value}\" does not exist");
            return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message));
        }
        let (allowed, what) = if is_role {
            let user = &self.session_user;
            let allowed = objects.is_superuser(user) || objects.is_member(user, value);
            (allowed, format!("role \"{value}\""))
        } else {
            let user = &self.authenticated;
            (objects.is_superuser(user) || value == user, "session authorization".to_owned())
        };
        if allowed {
            return Ok(());
        }
        let message = format!("permission denied to set {what}");
        Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, message))
    }

    /// Whether its role may read the logs.
    pub(crate) fn may_replicate(&self) -> bool {
        let objects = self.objects();
        let has = |role: &Role| role.has(Attribute::Replication);
        self.is_superuser() || objects.roles.get(&self.user).is_some_and(has)
    }

    /// Whether its connection may be that of a node that follows the logs.
    pub(crate) fn may_follow(&self) -> bool {
        self.may_follow
    }

    /// Roles, grants and views.
    pub(crate) fn objects(&self) -> Arc<Objects> {
        let shared = || self.database.shared().objects.current();
        self.changed.as_ref().map_or_else(shared, |own| Arc::clone(&own.objects))
    }

    /// Tables and views, and their generation.
    pub(crate) fn catalog(&self) -> (Arc<Catalog>, u64) {
        let shared = || self.database.shared().catalog();
        self.changed.as_ref().map_or_else(shared, |own| (Arc::clone(&own.catalog), own.generation))
    }

    /// That generation.
    pub(crate) fn generation(&self) -> u64 {
        let shared = || self.database.shared().generation();
        self.changed.as_ref().map_or_else(shared, |own| own.generation)
    }

    /// Whether the session's role may do everything. Each statement asks, and the catalog is everybody's; so the answer is
    /// remembered as long as that is the same.
    pub(crate) fn is_superuser(&self) -> bool {
        let is_one = |objects: &Objects| objects.is_superuser(&self.user);
        if let Some(own) = &self.changed {
            return is_one(&own.objects);
        }
        let objects = &self.database.shared().objects;
        let revision = objects.revision();
        let mut known = self.superuser.lock();
        match *known {
            Some((of, is_one)) if of == revision => is_one,
            _ => {
                let is_one = is_one(&objects.current());
                *known = Some((revision, is_one));
                is_one
            }
        }
    }

    /// 42501 unless the session's role may do everything.
    pub(crate) fn require_superuser(&self, what: &str) -> Result<()> {
        if self.is_superuser() {
            return Ok(());
        }
        Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, format!("permission denied to {what}")))
    }

    /// 42501 unless the session's role may do this with the table.
    pub(crate) fn check_privilege(
        &self,
        privilege: Privilege,
        schema: &str,
        table: &str,
    ) -> Result<()> {
        // What describes the database can be read by everybody.
        if schema != PUBLIC && privilege == Privilege::Select {
            return Ok(());
        }
        if self.is_superuser() {
            return Ok(());
        }
        self.objects().check_table(&self.user, privilege, table)
    }

    /// Returns 42501 unless the session's role and the owners of views have the privileges that a statement requires.
    pub(crate) fn check_statement(&self, required: &RequiredPrivileges) -> Result<()> {
        // A superuser also reads a view with the privileges of its owner.
        if !required.involves_owners() && self.is_superuser() {
            return Ok(());
        }
        self.objects().check_statement(&self.user, required)
    }

    /// Whether the transaction has changed some.
    pub(crate) fn are_changed(&self) -> bool {
        self.changed.is_some()
    }

    /// How often the transaction has changed some: a mark for [`Names::undo_since`].
    pub(crate) fn changes(&self) -> usize {
        self.changed.as_ref().map_or(0, |own| own.changes.len())
    }

    /// Changes roles, grants or views with the transaction. Gives what its statements see from now on.
    pub(crate) fn change(
        &mut self,
        change: impl Fn(&mut Objects) -> Result<()> + Send + Sync + 'static,
    ) -> Result<Arc<System>> {
        let mut changes = self.changed.as_ref().map(|own| own.changes.clone()).unwrap_or_default();
        if changes.len() >= CHANGES_MAX {
            let message =
                format!("a transaction changes roles and views at most {CHANGES_MAX} times");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let mut objects = Objects::clone(&self.objects());
        change(&mut objects)?;
        objects.check_count()?;
        changes.push(Arc::new(change));
        Ok(self.see(changes, objects))
    }

    /// Goes back to the first so many changes of the transaction. Gives what its statements see from now on, if that is
    /// something else.
    pub(crate) fn undo_since(&mut self, count: usize) -> Result<Option<Arc<System>>> {
        let Some(own) = self.changed.as_ref().filter(|own| own.changes.len() > count) else {
            return Ok(None);
        };
        let changes = own.changes[..count].to_vec();
        if changes.is_empty() {
            return Ok(self.forget_changes());
        }
        let mut objects = Objects::clone(&self.database.shared().objects.current());
        changes.iter().try_for_each(|change| change(&mut objects))?;
        Ok(Some(self.see(changes, objects)))
    }

    /// What the transaction has changed.
    pub(crate) fn changed(&self) -> Option<ChangedNames> {
        self.changed.clone()
    }

    /// Forgets what the transaction has changed. Gives what statements see from now on, if that is something else.
    pub(crate) fn forget_changes(&mut self) -> Option<Arc<System>> {
        self.changed.take().map(|_| Arc::clone(&self.database.shared().system))
    }

    fn see(&mut self, changes: Vec<Change>, objects: Objects) -> Arc<System> {
        let (objects, shared) = (Arc::new(objects), self.database.shared());
        let (catalog, generation) = (shared.catalog_of(&objects), shared.private_generation());
        let system = System::new(Arc::new(shared.running.with_objects(Arc::clone(&objects))));
        system.publish(Arc::clone(&catalog));
        self.changed = Some(ChangedNames { changes, objects, catalog, generation });
        Arc::new(system)
    }
}
