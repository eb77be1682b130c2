//! A session's role and its view of the catalog: roles, grants, views and tables.
//!
//! The session sees its transaction's changes to the catalog immediately. Other sessions see them after the commit.
//! Each statement also sees the changes that other sessions have committed before it.

use std::fmt;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_queries::catalog::{Catalog, Entry, PUBLIC, System, TEMPORARY};
use rotabase_queries::error::{Result, SqlError, SqlState, bail, error};
use rotabase_queries::sql::RequiredPrivileges;
use rotabase_queries::tables::Target;
use rotabase_raft::offload;

use super::api::Severity;
use super::role_setting::RoleSetting;
use super::settings::SessionSettings;
use crate::node::Database;
use crate::node::roles::{
    Attribute, Effects, Objects, PUBLIC_ROLE, PinnedRole, Privilege, Role, Subjects,
};
use crate::node::settings::table::is_for_superusers;

/// The maximum number of changes to roles and views in one transaction.
const CHANGES_MAX: usize = 1000;

/// A change to roles, grants or views. It is applied again at commit, so that concurrent changes by other sessions are
/// preserved.
type CatalogChange = Arc<dyn Fn(&mut Objects) -> Result<()> + Send + Sync>;

/// The catalog as a session sees it, and the privilege checks for its role.
#[derive(Debug)]
pub(crate) struct SessionCatalog {
    database: Database,
    /// The current role, whose privileges are checked.
    user: PinnedRole,
    session_user: PinnedRole,
    /// The role that logged in.
    authenticated: PinnedRole,
    /// The roles of the setting `role`.
    roles: RoleSetting,
    /// The roles of the setting `session_authorization`.
    authorizations: RoleSetting,
    /// The revision of the committed catalog at which `user` and `session_user` were resolved, if they are still valid.
    resolved_at: Option<u64>,
    /// Whether the connection may open the replication stream.
    may_follow: bool,
    /// A catalog revision, and whether the current role is a superuser at that revision.
    superuser: Mutex<Option<(u64, bool)>>,
    /// The transaction's uncommitted catalog changes.
    changed: Option<CatalogChanges>,
    /// The notices that those changes raise only when they run again, after the changes of other sessions.
    pub(crate) replay_notices: Arc<Mutex<Vec<(Severity, SqlError)>>>,
    temporary: Option<TemporaryCatalog>,
    /// Whether the running statement is in a scenario. UPDATE on `scenarios` then replaces the privileges to write a
    /// table, and [`crate::transaction::submit()`] refuses commands for the plan.
    pub(crate) in_scenario: bool,
}

/// A session's temporary relations, and their latest combination with the other relations.
#[derive(Debug)]
struct TemporaryCatalog {
    entries: Arc<[Entry]>,
    combined: Mutex<Option<CombinedCatalog>>,
}

#[derive(Debug)]
struct CombinedCatalog {
    catalog: Arc<Catalog>,
    /// A generation that no other catalog of the node has, so that no other session can use a plan for this one.
    generation: u64,
    /// The generation of the catalog without the temporary relations.
    base_generation: u64,
}

/// A transaction's uncommitted changes to roles and views, and the private catalog that results from them.
#[derive(Clone)]
pub(crate) struct CatalogChanges {
    changes: Vec<CatalogChange>,
    objects: Arc<Objects>,
    catalog: Arc<Catalog>,
    system: Arc<System>,
    generation: u64,
    /// The revision of the committed catalog to which the changes were applied.
    base_revision: u64,
}

impl CatalogChanges {
    /// Replays the changes on `objects`, which other sessions may have modified in the meantime.
    pub(crate) fn apply(&self, objects: &mut Objects) -> Result<()> {
        self.changes.iter().try_for_each(|change| change(objects))
    }
}

impl fmt::Debug for CatalogChanges {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CatalogChanges")
            .field("changes", &self.changes.len())
            .finish_non_exhaustive()
    }
}

impl SessionCatalog {
    /// Creates a view of the committed catalog for the authenticated role `user`.
    pub(crate) fn new(database: Database, user: PinnedRole, may_follow: bool) -> Self {
        Self {
            database,
            user: user.clone(),
            session_user: user.clone(),
            authenticated: user,
            roles: RoleSetting::default(),
            authorizations: RoleSetting::default(),
            resolved_at: None,
            may_follow,
            superuser: Mutex::default(),
            changed: None,
            replay_notices: Arc::default(),
            temporary: None,
            in_scenario: false,
        }
    }

    /// Returns the current role, whose privileges are checked.
    pub(crate) fn user(&self) -> &str {
        self.user.name()
    }

    /// Returns a view of the committed catalog with the same role and temporary relations, for a stream that cannot borrow
    /// its session.
    pub(crate) fn for_stream(&self) -> Self {
        let mut names = Self::new(self.database.clone(), self.user.clone(), false);
        if let Some(temporary) = &self.temporary {
            names.set_temporary(Arc::clone(&temporary.entries));
        }
        names
    }

    /// Returns a copy of the session's roles, on which changes of settings can be tried.
    pub(crate) fn for_rehearsal(&self) -> Self {
        Self {
            user: self.user.clone(),
            session_user: self.session_user.clone(),
            roles: self.roles.clone(),
            authorizations: self.authorizations.clone(),
            changed: self.changed.clone(),
            ..Self::new(self.database.clone(), self.authenticated.clone(), false)
        }
    }

    /// Returns the session user, which RESET ROLE restores.
    pub(crate) fn session_user(&self) -> &str {
        self.session_user.name()
    }

    /// Returns the current role in a form that stays valid while other sessions rename and drop roles.
    pub(crate) fn pinned_user(&self) -> &PinnedRole {
        &self.user
    }

    /// Switches to the roles that `settings` select, and gives it their current names. Returns `false` if neither the
    /// selection nor the catalog has changed.
    pub(crate) fn follow(&mut self, settings: &mut SessionSettings) -> bool {
        let revision = self.database.shared().objects.revision();
        if self.resolved_at == Some(revision)
            && settings.identity() == (self.user(), self.session_user())
        {
            return false;
        }

        let role = settings.get("role").unwrap_or_default();
        let authorization = settings.get("session_authorization").unwrap_or_default();
        let objects = self.objects();
        let session_user = self.authorizations.get(authorization).unwrap_or(&self.authenticated);
        self.user = self.roles.get(role).unwrap_or(session_user).renamed(&objects);
        self.session_user = session_user.renamed(&objects);
        if self.authenticated.find(&objects).is_none() {
            // The roles that a session has selected must not outlast its login.
            self.user = self.authenticated.clone();
        }

        settings.show_identity(self.user(), self.session_user());
        self.resolved_at = Some(revision);
        *self.superuser.lock() = None;
        true
    }

    /// Checks and records the roles that the settings of a new session select.
    pub(crate) fn select_initial_roles(&mut self, settings: &SessionSettings) -> Result<()> {
        for name in ["session_authorization", "role"] {
            self.select_role(name, settings.get(name)?)?;
        }

        self.authorizations.keep_as_initial();
        self.roles.keep_as_initial();
        Ok(())
    }

    /// Changes a setting, or resets it if `value` is `None`. Checks and records the role that it selects.
    pub(crate) fn change_setting(
        &mut self,
        settings: &mut SessionSettings,
        name: &str,
        value: Option<&str>,
        local: bool,
    ) -> Result<()> {
        let Some(value) = value else {
            if let Some(roles) = self.changed_role_setting(name) {
                roles.reset();
            }
            return if local { settings.reset_local(name) } else { settings.reset(name) };
        };

        self.select_role(name, value)?;
        if local { settings.set_local(name, value) } else { settings.set_for_session(name, value) }
    }

    /// Checks and records the role that a new value of `role` or `session_authorization` selects. Ignores other settings.
    fn select_role(&mut self, setting: &str, value: &str) -> Result<()> {
        let role = self.selectable_role(setting, value)?;
        if let Some(roles) = self.changed_role_setting(setting)
            && let Some(role) = role
        {
            roles.select(role);
        }
        Ok(())
    }

    fn changed_role_setting(&mut self, setting: &str) -> Option<&mut RoleSetting> {
        let roles = match setting {
            "role" => &mut self.roles,
            "session_authorization" => &mut self.authorizations,
            _ => return None,
        };
        self.resolved_at = None;
        Some(roles)
    }

    /// Forgets the roles that only a rollback could restore. No transaction may be open.
    pub(crate) fn forget_earlier_roles(&mut self, settings: &SessionSettings) {
        self.roles.keep_only(|| settings.get("role").ok());
        self.authorizations.keep_only(|| settings.get("session_authorization").ok());
    }

    /// Fails with 42501 if `setting` requires a superuser and the current role is not one.
    pub(crate) fn check_may_set(&self, setting: &str) -> Result<()> {
        if is_for_superusers(setting) {
            self.require_superuser(&format!("set parameter \"{}\"", setting.to_ascii_lowercase()))?;
        }
        Ok(())
    }

    /// Rejects a value of `role` or `session_authorization` that this session may not set.
    pub(crate) fn check_identity(&self, setting: &str, value: &str) -> Result<()> {
        self.selectable_role(setting, value).map(drop)
    }

    /// Returns the role that a setting's value selects, if any. Fails if this session may not select it.
    fn selectable_role(&self, setting: &str, value: &str) -> Result<Option<PinnedRole>> {
        let is_role = match setting {
            "role" if value != "none" => true,
            "session_authorization" => false,
            _ => return Ok(None),
        };

        let objects = self.objects();
        if value == PUBLIC_ROLE || !objects.roles.contains_key(value) {
            bail!(INVALID_PARAMETER_VALUE, "role \"{value}\" does not exist");
        }

        if is_role {
            let user = self.session_user.require(&objects)?;
            if !objects.is_superuser(user) && !objects.is_member(user, value) {
                bail!(INSUFFICIENT_PRIVILEGE, "permission denied to set role \"{value}\"");
            }
        } else {
            let user = self.authenticated.require(&objects)?;
            if !objects.is_superuser(user) && value != user {
                bail!(INSUFFICIENT_PRIVILEGE, "permission denied to set session authorization");
            }
        }
        Ok(Some(PinnedRole::new(&objects, value)))
    }

    /// Returns whether the current role is a superuser or has the REPLICATION attribute.
    pub(crate) fn may_replicate(&self) -> bool {
        let objects = self.objects();
        let has = |role: &Role| role.has(Attribute::Replication);
        let role = self.user.find(&objects).and_then(|name| objects.roles.get(name));
        self.is_superuser() || role.is_some_and(has)
    }

    /// Returns whether the connection may open the replication stream.
    pub(crate) fn may_follow(&self) -> bool {
        self.may_follow
    }

    /// Returns the roles, grants and views, including uncommitted changes.
    pub(crate) fn objects(&self) -> Arc<Objects> {
        let shared = || self.database.shared().objects.current();
        self.changed.as_ref().map_or_else(shared, |own| Arc::clone(&own.objects))
    }

    /// Returns the catalog of tables and views without the temporary ones, and its generation number.
    pub(crate) fn catalog(&self) -> (Arc<Catalog>, u64) {
        let shared = || self.database.shared().catalog();
        self.changed.as_ref().map_or_else(shared, |own| (Arc::clone(&own.catalog), own.generation))
    }

    /// Returns the catalog in which a statement's names are resolved, and its generation number.
    pub(crate) fn catalog_with_temporary(&self) -> (Arc<Catalog>, u64) {
        let (base, base_generation) = self.catalog();
        let Some(temporary) = &self.temporary else { return (base, base_generation) };
        let mut combined = temporary.combined.lock();
        combined.take_if(|it| it.base_generation != base_generation);
        let combined = combined.get_or_insert_with(|| CombinedCatalog {
            catalog: Arc::new(base.with_temporary(&temporary.entries)),
            generation: self.database.shared().private_generation(),
            base_generation,
        });
        (Arc::clone(&combined.catalog), combined.generation)
    }

    /// Returns whether the session has temporary relations.
    pub(crate) fn has_temporary(&self) -> bool {
        self.temporary.is_some()
    }

    /// Returns the sorted names of the built-in tables that temporary relations hide on this search path.
    pub(crate) fn hidden_tables(&self, search_path: &[String]) -> Vec<String> {
        let (catalog, _) = self.catalog_with_temporary();
        let is_hidden = |name: &&str| {
            matches!(catalog.find(Some(PUBLIC), name, &[]), Some(Entry::Relation(_)))
                && catalog.find(None, name, search_path).is_some_and(Entry::is_temporary)
        };
        catalog.entries(TEMPORARY).map(Entry::name).filter(is_hidden).map(str::to_owned).collect()
    }

    /// Replaces the session's temporary relations. Returns the system catalog that statements now see.
    pub(crate) fn set_temporary(&mut self, entries: Arc<[Entry]>) -> Arc<System> {
        self.temporary =
            (!entries.is_empty()).then(|| TemporaryCatalog { entries, combined: Mutex::default() });
        self.system()
    }

    fn system(&self) -> Arc<System> {
        let base = self.changed.as_ref().map_or(&self.database.shared().system, |own| &own.system);
        match &self.temporary {
            Some(temporary) => {
                Arc::new(Arc::clone(base).with_temporary(Arc::clone(&temporary.entries)))
            }
            None => Arc::clone(base),
        }
    }

    /// Returns the catalog's generation number, which changes whenever the catalog does.
    pub(crate) fn generation(&self) -> u64 {
        if self.has_temporary() {
            return self.catalog_with_temporary().1;
        }
        let shared = || self.database.shared().generation();
        self.changed.as_ref().map_or_else(shared, |own| own.generation)
    }

    /// Returns whether the current role is a superuser. Every statement checks this and the catalog is shared, so the
    /// result is cached per catalog revision.
    pub(crate) fn is_superuser(&self) -> bool {
        let is_one =
            |objects: &Objects| self.user.find(objects).is_some_and(|it| objects.is_superuser(it));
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

    /// Fails with 42501 unless the current role is a superuser. `what` names the action in the error.
    pub(crate) fn require_superuser(&self, what: &str) -> Result<()> {
        if self.is_superuser() {
            return Ok(());
        }
        Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied to {what}"))
    }

    /// Fails with 42501 unless the current role has `privilege` on the table.
    pub(crate) fn check_privilege(
        &self,
        privilege: Privilege,
        schema: &str,
        table: &str,
    ) -> Result<()> {
        // Every role may read the system catalogs.
        if schema != PUBLIC && privilege == Privilege::Select {
            return Ok(());
        }
        if self.is_superuser() {
            return Ok(());
        }

        let objects = self.objects();
        let user = self.user.require(&objects)?;
        if self.in_scenario && privilege != Privilege::Select {
            return objects.check_table(user, Privilege::Update, "scenarios");
        }
        objects.check_table(user, privilege, table)
    }

    /// Fails with 42501 unless a COPY or a procedure of the current role may have this effect.
    pub(crate) fn check_write(&self, privilege: Privilege, table: Target) -> Result<()> {
        if self.in_scenario {
            return self.check_privilege(privilege, PUBLIC, table.table());
        }
        let objects = self.objects();
        objects.check_write(self.user.require(&objects)?, privilege, table)
    }

    /// Starts collecting the effects of a COPY or a procedure, to check them against the current role.
    pub(crate) fn effects(&self) -> Effects {
        if self.is_superuser() {
            return Effects::default();
        }

        // A role that was dropped during the statement keeps only the privileges of PUBLIC.
        let objects = self.objects();
        let user = self.user.find(&objects).unwrap_or(PUBLIC_ROLE);
        Effects::of_role(Arc::clone(&objects), user, self.in_scenario)
    }

    /// Returns 42501 unless the session's role and the owners of views have the privileges that a statement requires.
    pub(crate) fn check_statement(&self, required: &RequiredPrivileges) -> Result<()> {
        // Skip the checks for a superuser only if no view owner is involved. A view's query runs with its owner's
        // privileges even for a superuser.
        if !required.involves_owners() && self.is_superuser() {
            return Ok(());
        }
        let objects = self.objects();
        objects.check_statement(self.user.require(&objects)?, required, self.in_scenario)
    }

    /// Returns whether the transaction has changed roles, grants or views.
    pub(crate) fn are_changed(&self) -> bool {
        self.changed.is_some()
    }

    /// Returns the number of catalog changes in the transaction, for use with [`SessionCatalog::undo_since`].
    pub(crate) fn changes(&self) -> usize {
        self.changed.as_ref().map_or(0, |own| own.changes.len())
    }

    /// Applies a change to the transaction's private catalog. Returns the system catalog that its statements now see.
    pub(crate) fn change(
        &mut self,
        subjects: Subjects,
        change: impl Fn(&mut Objects) -> Result<()> + Send + Sync + 'static,
    ) -> Result<Arc<System>> {
        let mut changes = self.changed.as_ref().map_or_default(|own| own.changes.clone());
        if changes.len() >= CHANGES_MAX {
            let message =
                format!("a transaction can change roles and views at most {CHANGES_MAX} times");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }

        let committed = self.database.shared().objects.revision();
        let base_revision = self.changed.as_ref().map_or(committed, |own| own.base_revision);
        let mut objects = Objects::clone(&self.objects());
        let subjects = subjects.resolve(&objects);
        change(&mut objects)?;
        objects.check_count()?;
        changes.push(Arc::new(move |objects: &mut Objects| {
            // The change's own error is more specific than a conflict.
            let unchanged = subjects.check(objects);
            change(objects).and(unchanged)
        }));
        Ok(self.see(changes, objects, base_revision))
    }

    /// Rolls back to the transaction's first `count` catalog changes. Returns the system catalog that statements now
    /// see, or `None` if nothing was undone.
    pub(crate) fn undo_since(&mut self, count: usize) -> Result<Option<Arc<System>>> {
        let Some(own) = self.changed.as_ref().filter(|own| own.changes.len() > count) else {
            return Ok(None);
        };
        let changes = own.changes[..count].to_vec();
        if changes.is_empty() {
            return Ok(self.forget_changes());
        }
        self.replay(changes).map(Some)
    }

    /// Adds the changes that other sessions have committed to the transaction's private catalog. Returns the system
    /// catalog that statements now see, or `None` if it is unchanged. Fails as COMMIT would if the changes conflict.
    pub(crate) fn refresh(&mut self) -> Result<Option<Arc<System>>> {
        let Some(own) = &self.changed else { return Ok(None) };
        if own.base_revision == self.database.shared().objects.revision() {
            return Ok(None);
        }

        let changes = own.changes.clone();
        self.replay(changes).map(Some).map_err(|mut error| {
            let context = "reapplying this transaction's changes of roles and views \
                           after those of another session";
            error.context = Some(context.to_owned());
            error
        })
    }

    /// Builds the private catalog from the committed one and `changes`.
    fn replay(&mut self, changes: Vec<CatalogChange>) -> Result<Arc<System>> {
        offload::run(|| {
            // Read the revision first, so that a concurrent change causes another replay.
            let committed = &self.database.shared().objects;
            let base_revision = committed.revision();
            let mut objects = Objects::clone(&committed.current());

            changes.iter().try_for_each(|change| change(&mut objects))?;
            Ok(self.see(changes, objects, base_revision))
        })
    }

    /// Returns the transaction's uncommitted catalog changes.
    pub(crate) fn changed(&self) -> Option<CatalogChanges> {
        self.changed.clone()
    }

    /// Discards the transaction's catalog changes. Returns the shared system catalog, or `None` if there were no
    /// changes.
    pub(crate) fn forget_changes(&mut self) -> Option<Arc<System>> {
        self.changed.take()?;
        self.resolved_at = None;
        self.replay_notices.lock().clear();
        Some(self.system())
    }

    fn see(
        &mut self,
        changes: Vec<CatalogChange>,
        objects: Objects,
        base_revision: u64,
    ) -> Arc<System> {
        let objects = Arc::new(objects);
        let shared = self.database.shared();
        let catalog = shared.catalog_of(&objects);
        let generation = shared.private_generation();
        let system = shared.running.uncommitted(Arc::clone(&objects), Arc::clone(&catalog));
        self.resolved_at = None;
        self.changed =
            Some(CatalogChanges { changes, objects, catalog, system, generation, base_revision });
        self.system()
    }
}
