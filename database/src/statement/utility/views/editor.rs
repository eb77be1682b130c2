//! Applies one statement's change of views to the catalog, and checks the privileges of its role.

use std::sync::Arc;

use rotabase_queries::budget::PlanningBudget;
use rotabase_queries::catalog::{Entry, PUBLIC, View, any_role_may_hide};
use rotabase_queries::error::{Result, SqlError, bail, error};
use rotabase_queries::sql;

use super::dependents::{Dependents, Shape, cascade_notice, cascaded};
use super::environment::ViewEnvironment;
use crate::state::roles::{Objects, PUBLIC_ROLE, Privilege, StoredView, no_role};
use crate::state::session::api::Severity;
use crate::state::sqlstate;

/// The maximum size of a comment. Every change to a role or view rewrites the whole catalog, including its comments.
const COMMENT_BYTES_MAX: usize = 64 * 1024;

/// The roles and views that a statement changes, and the session that runs it.
pub(super) struct ViewEditor<'a> {
    pub(super) objects: &'a mut Objects,
    pub(super) environment: &'a ViewEnvironment,
    pub(super) user: &'a str,
    pub(super) notices: Vec<(Severity, SqlError)>,
}

impl<'a> ViewEditor<'a> {
    /// Creates or replaces a view whose query was bound with the views `inputs`.
    pub(super) fn create(
        &mut self,
        view: &StoredView,
        inputs: &[Arc<View>],
        replace: bool,
    ) -> Result<()> {
        let name = &view.name;
        self.check_may_create(self.user)?;
        self.check_unchanged(inputs)?;

        let dependents = self.dependents(name);
        let stored = if self.objects.views.contains_key(name) {
            if !replace {
                return Err(duplicate(name));
            }

            // A replaced view keeps its owner, its grants and the comments of its remaining columns.
            let mut before = self.owned(name)?.clone();
            before.column_comments.retain(|column, _| view.columns.contains(column));
            StoredView { columns: view.columns.clone(), query: view.query.clone(), ..before }
        } else {
            self.check_shadowing(name, replace)?;
            self.check_may_redirect(name, &dependents)?;
            if self.is_built_in(name) {
                self.warn(dependents.shadowing_warning());
            }

            self.objects.remove_grants(name);
            StoredView { oid: self.objects.next_oid(), ..view.clone() }
        };

        let before = dependents.shape(self.objects);
        self.objects.views.insert(name.clone(), stored);
        self.adapt(&dependents, before.as_ref())?;

        let cycle = dependents.cycle_warning(self.objects);
        self.warn(cycle);
        self.warn(self.unusable_rule(name));
        Ok(())
    }

    /// Drops views, and returns them with the dependents that `cascade` has dropped.
    pub(super) fn drop_views(
        &mut self,
        names: &[String],
        if_exists: bool,
        cascade: bool,
    ) -> Result<Vec<StoredView>> {
        let mut dropped = Vec::new();
        for name in names {
            if !dropped.contains(name) && (!if_exists || self.objects.views.contains_key(name)) {
                self.owned(name)?;
                dropped.push(name.clone());
            }
        }

        let mut orphans = Vec::new();
        if cascade {
            let more = cascaded(&self.environment.built_in, self.objects, &dropped);
            self.notices.extend(cascade_notice(&more).map(|it| (Severity::Notice, it)));
            dropped.extend(more);
        } else {
            for name in &dropped {
                orphans.push(self.keep_dependents(name, &dropped)?);
            }
        }

        let mut removed = Vec::new();
        for name in &dropped {
            removed.extend(self.objects.views.remove(name));
            self.objects.remove_grants(name);
        }

        // A built-in relation takes the place of the view that hid it.
        orphans.iter().try_for_each(|it| self.adapt(it, None))?;
        Ok(removed)
    }

    /// Prepares the dependents of `name` that are not `dropped` for a later view of that name. PostgreSQL refuses to
    /// keep any, but scripts for earlier releases drop a view and create it again.
    fn keep_dependents(&mut self, name: &str, dropped: &[String]) -> Result<Dependents<'a>> {
        let mut dependents = self.dependents(name);
        dependents.names.retain(|it| !dropped.contains(it));
        if !self.owns_all(&dependents) {
            return Err(error!(
                DEPENDENT_OBJECTS_STILL_EXIST,
                "cannot drop view {name} because other objects depend on it"
            )
            .with_detail(dependents.detail())
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too."));
        }
        let Some(shape) = dependents.shape(self.objects) else { return Ok(dependents) };
        dependents.pin(self.objects, &shape)?;
        let effect = if self.is_built_in(name) {
            "now read the built-in relation"
        } else {
            "fail until it exists again"
        };
        let warning = error!(WARNING, "views that depend on view {name} {effect}")
            .with_detail(dependents.detail())
            .with_hint("Use DROP ... CASCADE to drop the dependent objects too.");
        self.warn(Some(warning));
        Ok(dependents)
    }

    /// Renames a view. As in PostgreSQL, it keeps its OID, its grants and the views that depend on it.
    pub(super) fn rename(&mut self, old: &str, new: &str, identity: Option<u64>) -> Result<()> {
        let owner = self.owned(old)?.owner.clone();
        self.check_may_create(self.user)?;
        let is_planning_view =
            matches!(self.environment.built_in.find(Some(PUBLIC), new, &[]), Some(Entry::View(_)));
        if self.objects.views.contains_key(new) || is_planning_view {
            return Err(duplicate(new));
        }
        self.check_shadowing(new, false)?;
        self.check_may_own(new, &owner)?;
        let waiting = self.dependents(new);
        self.check_may_redirect(new, &waiting)?;
        if let Some(hidden) = waiting.shape(self.objects) {
            waiting.pin(self.objects, &hidden)?;
            self.warn(waiting.shadowing_warning());
        }
        for view in self.objects.views.values_mut() {
            view.query = sql::rename_view_in(&self.environment.built_in, &view.query, old, new)?;
        }
        let view = self.objects.views.remove(old).ok_or_else(|| no_view(old))?;
        let identity = view.identity.or(identity);
        self.objects
            .views
            .insert(new.to_owned(), StoredView { name: new.to_owned(), identity, ..view });
        self.objects.rename_grants(old, new);
        let cycle = self.dependents(new).cycle_warning(self.objects);
        self.warn(cycle);
        self.warn(self.unusable_rule(new));
        self.adapt(&waiting, None)
    }

    /// Gives a view to another role. Its query then runs with that role's privileges, so the current role must be
    /// able to create the view as that role.
    pub(super) fn set_owner(&mut self, name: &str, owner: &str) -> Result<()> {
        if self.owned(name)?.owner == owner {
            return Ok(());
        }
        if owner == PUBLIC_ROLE || !self.objects.roles.contains_key(owner) {
            return Err(no_role(owner));
        }
        if !self.objects.is_superuser(self.user) {
            if !self.objects.is_member(self.user, owner) {
                bail!(INSUFFICIENT_PRIVILEGE, "must be member of role \"{owner}\"");
            }
            self.check_may_create(owner)?;
        }
        self.check_may_own(name, owner)?;
        owner.clone_into(&mut self.owned(name)?.owner);
        Ok(())
    }

    /// Sets or removes the comment on a view or on one of its columns.
    pub(super) fn comment(
        &mut self,
        name: &str,
        column: Option<&String>,
        text: Option<String>,
    ) -> Result<()> {
        let view = self.owned(name)?;
        if text.as_ref().is_some_and(|it| it.len() > COMMENT_BYTES_MAX) {
            return Err(error!(PROGRAM_LIMIT_EXCEEDED, "comment is too long")
                .with_detail(format!("A comment has at most {COMMENT_BYTES_MAX} bytes.")));
        }
        match (column, text) {
            (None, text) => view.comment = text,
            (Some(column), None) => _ = view.column_comments.remove(column),
            (Some(column), Some(text)) => _ = view.column_comments.insert(column.clone(), text),
        }
        Ok(())
    }

    /// Returns a warning if the view `name` is a house rule that even its owner cannot check.
    fn unusable_rule(&self, name: &str) -> Option<SqlError> {
        let view = Arc::new(self.objects.views.get(name)?.to_view());
        let rule = view.house_rule()?;

        let (catalog, settings) = self.environment.names_of(self.objects);
        let SqlError { message, hint, .. } =
            sql::check_house_rule(&catalog, &settings, &view, &PlanningBudget::default())
                .and_then(|required| self.objects.check_statement(&view.owner, &required, false))
                .err()?;

        let warning = error!(WARNING, "house rule \"{rule}\" cannot be checked: {message}")
            .with_detail("Queries of rule_breaches fail until the rule is corrected or dropped.");
        Some(SqlError { hint, ..warning })
    }

    fn dependents(&self, name: &str) -> Dependents<'a> {
        Dependents::of(self.environment, self.objects, name)
    }

    fn adapt(&mut self, dependents: &Dependents<'_>, before: Option<&Shape>) -> Result<()> {
        let warnings = dependents.adapt(self.objects, before)?;
        self.warn(warnings);
        Ok(())
    }

    fn warn(&mut self, warnings: impl IntoIterator<Item = SqlError>) {
        self.notices.extend(warnings.into_iter().map(|it| (Severity::Warning, it)));
    }

    fn is_built_in(&self, name: &str) -> bool {
        self.environment.built_in.find(Some(PUBLIC), name, &[]).is_some()
    }

    fn owns(&self, name: &str) -> bool {
        let is_owner = |view: &StoredView| self.objects.has_privileges_of(self.user, &view.owner);
        self.objects.is_superuser(self.user) || self.objects.views.get(name).is_some_and(is_owner)
    }

    fn owns_all(&self, dependents: &Dependents<'_>) -> bool {
        dependents.names.iter().all(|it| self.owns(it))
    }

    /// Returns a view for modification. Fails with 42501 unless the role has the privileges of its owner.
    fn owned(&mut self, name: &str) -> Result<&mut StoredView> {
        let is_owner = self.owns(name);
        let view = self.objects.views.get_mut(name).ok_or_else(|| no_view(name))?;
        if !is_owner {
            bail!(INSUFFICIENT_PRIVILEGE, "must be owner of view {name}");
        }
        Ok(view)
    }

    fn check_may_create(&self, role: &str) -> Result<()> {
        if !self.objects.roles.contains_key(role) {
            return Err(no_role(role));
        }
        self.objects.check_schema(role, Privilege::Create)
    }

    /// Fails unless a new view may have this name. It may shadow a built-in view, and some relations.
    fn check_shadowing(&self, name: &str, replace: bool) -> Result<()> {
        match self.environment.built_in.find(Some(PUBLIC), name, &[]) {
            Some(Entry::Relation(it)) if !it.can_be_shadowed() && replace => {
                bail!(WRONG_OBJECT_TYPE, "\"{name}\" is not a view");
            }
            Some(Entry::Relation(it)) if !it.can_be_shadowed() => Err(duplicate(name)),
            _ => self.check_may_own(name, self.user),
        }
    }

    /// Only a superuser may own a view that shadows a built-in relation. The view replaces it for every role, and
    /// shares its grants, which are stored by name. Some relations use no such grants, and are exempt.
    fn check_may_own(&self, name: &str, role: &str) -> Result<()> {
        if self.objects.is_superuser(role) || !self.is_built_in(name) || any_role_may_hide(name) {
            return Ok(());
        }
        Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied to hide built-in relation {name}")
            .with_detail("Only a superuser can own a view with this name.")
            .with_hint("Choose another name."))
    }

    /// Fails if a new view would supply the rows of another role's view, whose input of that name was dropped.
    fn check_may_redirect(&self, name: &str, dependents: &Dependents<'_>) -> Result<()> {
        if self.owns_all(dependents) {
            return Ok(());
        }
        Err(error!(
            INSUFFICIENT_PRIVILEGE,
            "must be owner of the views that depend on the dropped view {name}"
        )
        .with_detail(dependents.detail())
        .with_hint("Choose another name, or drop those views."))
    }

    /// Fails with 40001 if another session has dropped one of `inputs`, renamed it or changed its columns.
    fn check_unchanged(&self, inputs: &[Arc<View>]) -> Result<()> {
        let is_changed = |input: &&Arc<View>| {
            self.objects.views.get(&input.name).is_none_or(|it| it.columns != input.columns)
        };
        let Some(changed) = inputs.iter().find(is_changed) else { return Ok(()) };
        Err(sqlstate::conflict()
            .with_detail(format!(
                "Another transaction has changed view {}, which the new view reads.",
                changed.name
            ))
            .with_hint("The transaction might succeed if retried."))
    }
}

fn no_view(name: &str) -> SqlError {
    error!(UNDEFINED_TABLE, "view \"{name}\" does not exist")
}

fn duplicate(name: &str) -> SqlError {
    error!(DUPLICATE_TABLE, "relation \"{name}\" already exists")
}
