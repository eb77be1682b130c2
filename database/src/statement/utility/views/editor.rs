//! Applies one statement's change of views to the catalog, and checks the privileges of its role.

use std::sync::Arc;

use rotabase_queries::budget::PlanningBudget;
use rotabase_queries::catalog::{Entry, PUBLIC, View};
use rotabase_queries::error::{Result, SqlError, bail, error};
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::sql;

use super::dependents::{Dependents, cascade_notice, cascaded, dependency_line, listed};
use super::environment::ViewEnvironment;
use crate::context::api::Severity;
use crate::node::roles::{Objects, PUBLIC_ROLE, Privilege, StoredView, no_role};
use crate::node::sqlstate;

/// The maximum size of a comment. Every change to a role or view rewrites the whole catalog, including its comments.
const COMMENT_BYTES_MAX: usize = 64 * 1024;

/// A DROP VIEW that names a stored view.
pub(super) struct ViewDrop {
    pub(super) stored: Vec<String>,
    /// The temporary views that it also names.
    pub(super) temporary: Vec<String>,
    /// One line for each other temporary view of the session that depends on the named views.
    pub(super) temporary_dependencies: Vec<String>,
    pub(super) if_exists: bool,
    pub(super) cascade: bool,
}

/// The roles and views that a statement changes, and the session that runs it.
pub(super) struct ViewEditor<'a> {
    pub(super) objects: &'a mut Objects,
    pub(super) environment: &'a ViewEnvironment,
    pub(super) user: &'a str,
    pub(super) notices: Vec<(Severity, SqlError)>,
}

impl<'a> ViewEditor<'a> {
    /// Creates or replaces a view whose query was bound with the views `inputs`, and has these `columns`.
    pub(super) fn create(
        &mut self,
        view: &StoredView,
        (inputs, columns): (&[Arc<View>], &[OutputColumn]),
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
            let names = self.replaced_columns(&before, columns)?;
            if !columns.iter().map(|it| &it.name).eq(&names) {
                dependents.pin(self.objects, &names)?;
            }
            before.column_comments.retain(|column, _| view.columns.contains(column));
            let StoredView { columns, query, relations_version, .. } = view.clone();
            StoredView { columns, query, relations_version, ..before }
        } else {
            self.check_shadowing(name, replace)?;
            self.check_may_redirect(name, &dependents)?;
            self.objects.remove_grants(name);
            StoredView { oid: self.objects.next_oid(), ..view.clone() }
        };

        self.objects.views.insert(name.clone(), stored);
        dependents.check_acyclic(self.objects)?;
        self.warn(self.unusable_rule(name));
        Ok(())
    }

    /// Returns the column names of the view `old`. Fails with 42P16 unless the `new` columns begin with its columns.
    fn replaced_columns(&self, old: &StoredView, new: &[OutputColumn]) -> Result<Vec<String>> {
        // A broken view has no columns to preserve.
        let Ok(columns) = self.columns_of(old.to_view(self.objects)) else {
            return Ok(old.columns.clone());
        };
        sql::check_replacement(&columns, new).map_err(|error| {
            error.with_hint("Keep the view's columns, or drop the view and create it again.")
        })?;
        Ok(columns.iter().map(|it| it.name.clone()).collect())
    }

    fn columns_of(&self, view: View) -> Result<Arc<[OutputColumn]>> {
        let (catalog, settings) = self.environment.names_of(self.objects);
        sql::view_columns(&catalog, &settings, &Arc::new(view))
    }

    /// Drops stored views, and returns them with the dependents that `cascade` has dropped.
    pub(super) fn drop_views(&mut self, drop: &ViewDrop) -> Result<Vec<StoredView>> {
        let mut dropped = Vec::new();
        for name in &drop.stored {
            let is_skipped = drop.if_exists && !self.objects.views.contains_key(name);
            if !dropped.contains(name) && !is_skipped {
                self.owned(name)?;
                dropped.push(name.clone());
            }
        }

        let more = cascaded(&self.environment.built_in, self.objects, &dropped);
        let lines = more.iter().map(|it| dependency_line(&it.view, &it.input));
        let lines: Vec<_> = lines.chain(drop.temporary_dependencies.iter().cloned()).collect();
        if !drop.cascade && !lines.is_empty() {
            let named = dropped.iter().chain(&drop.temporary).map(|it| format!("view {it}"));
            return Err(sql::dependents_error(&named.collect::<Vec<_>>(), listed(&lines)));
        }

        let more: Vec<_> = more.into_iter().map(|it| it.view).collect();
        self.notices.extend(cascade_notice(&more).map(|it| (Severity::Notice, it)));
        let mut removed = Vec::new();
        for name in dropped.iter().chain(&more) {
            removed.extend(self.objects.views.remove(name));
            self.objects.remove_grants(name);
        }
        Ok(removed)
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
        self.check_may_redirect(new, &self.dependents(new))?;
        for view in self.objects.views.values_mut() {
            view.query = sql::rename_view_in(&self.environment.built_in, &view.query, old, new)?;
        }
        let view = self.objects.views.remove(old).ok_or_else(|| no_view(old))?;
        let identity = view.identity.or(identity);
        self.objects
            .views
            .insert(new.to_owned(), StoredView { name: new.to_owned(), identity, ..view });
        self.objects.rename_grants(old, new);
        self.dependents(new).check_acyclic(self.objects)?;
        self.warn(self.unusable_rule(new));
        Ok(())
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
        let view = Arc::new(self.objects.views.get(name)?.to_view(self.objects));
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
        Dependents::of(&self.environment.built_in, self.objects, name)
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
    /// shares its grants, which are stored by name.
    fn check_may_own(&self, name: &str, role: &str) -> Result<()> {
        if self.objects.is_superuser(role) || !self.is_built_in(name) {
            return Ok(());
        }
        Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied to hide built-in relation {name}")
            .with_detail("Only a superuser can own a view with this name.")
            .with_hint("Choose another name."))
    }

    /// Fails if a new view would replace the built-in input of other views, or would supply the rows of another role's
    /// broken view. Releases before 0.2 could drop a view and keep its dependents.
    fn check_may_redirect(&self, name: &str, dependents: &Dependents<'_>) -> Result<()> {
        if self.is_built_in(name) && !dependents.names.is_empty() {
            return Err(error!(
                DEPENDENT_OBJECTS_STILL_EXIST,
                "cannot hide built-in relation {name} because other objects depend on it"
            )
            .with_detail(dependents.detail())
            .with_hint("Choose another name, or drop those views."));
        }
        if dependents.names.iter().all(|it| self.owns(it)) {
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
            let Some(now) = self.objects.views.get(&input.name).map(|it| it.to_view(self.objects))
            else {
                return true;
            };
            let types = |view: &View| {
                let columns = self.columns_of(view.clone()).ok()?;
                Some(columns.iter().map(|it| it.ty).collect::<Vec<_>>())
            };
            now.columns != input.columns
                || (now.query != input.query && types(&now) != types(input))
        };
        let Some(changed) = inputs.iter().find(is_changed) else { return Ok(()) };
        Err(sqlstate::transaction_conflict(format!(
            "Another transaction has changed view {}, which the new view reads.",
            changed.name
        )))
    }
}

fn no_view(name: &str) -> SqlError {
    error!(UNDEFINED_TABLE, "view \"{name}\" does not exist")
}

fn duplicate(name: &str) -> SqlError {
    error!(DUPLICATE_TABLE, "relation \"{name}\" already exists")
}
