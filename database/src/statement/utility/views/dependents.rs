//! Finds the views that read a relation, and preserves their meaning when its columns change.
//!
//! PostgreSQL refuses to drop or reshape a view that has dependents, but released scripts do so. Rotabase warns, and
//! *pins* each reference: it becomes a subquery that lists the former columns. That one rule covers `*`, natural joins
//! and aliases.

use std::collections::BTreeMap;
use std::sync::Arc;

use rotabase_queries::catalog::{Catalog, Entry, PUBLIC, View};
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::Settings;
use rotabase_queries::sql;
use rotabase_queries::types::PgType;

use super::environment::ViewEnvironment;
use crate::state::roles::{Objects, StoredView};

/// The maximum number of views that one message lists, as in PostgreSQL.
const LISTED_VIEWS_MAX: usize = 100;

/// The columns of a relation.
#[derive(PartialEq, Eq)]
pub(super) struct Shape {
    names: Vec<String>,
    /// Empty for a view whose query is invalid.
    types: Vec<PgType>,
}

impl Shape {
    fn type_of(&self, column: &str) -> Option<PgType> {
        self.types.get(self.names.iter().position(|it| it == column)?).copied()
    }
}

/// The other views that read the relation `input` directly.
pub(super) struct Dependents<'a> {
    environment: &'a ViewEnvironment,
    input: String,
    pub(super) names: Vec<String>,
}

impl<'a> Dependents<'a> {
    pub(super) fn of(environment: &'a ViewEnvironment, objects: &Objects, input: &str) -> Self {
        Self {
            environment,
            input: input.to_owned(),
            names: readers(&environment.built_in, objects, input),
        }
    }

    /// Returns the columns of the input, or `None` if it does not exist or has no dependents.
    pub(super) fn shape(&self, objects: &Objects) -> Option<Shape> {
        if self.names.is_empty() {
            return None;
        }
        let (catalog, settings) = self.environment.names_of(objects);
        let (names, types) = match catalog.find(Some(PUBLIC), &self.input, &[])? {
            Entry::Relation(relation) => {
                relation.schema().columns.iter().map(|it| (it.name.to_string(), it.ty)).unzip()
            }
            Entry::View(view) => match sql::view_columns(&catalog, &settings, view) {
                Ok(columns) => columns.iter().map(|it| (it.name.clone(), it.ty)).unzip(),
                Err(_) => (view.columns.clone(), Vec::new()),
            },
        };
        Some(Shape { names, types })
    }

    /// Makes the dependents read the columns of `shape` by name.
    pub(super) fn pin(&self, objects: &mut Objects, shape: &Shape) -> Result<()> {
        for name in &self.names {
            let Some(view) = objects.views.get_mut(name) else { continue };
            view.query = sql::pin_columns(
                &self.environment.built_in,
                &view.query,
                &self.input,
                &shape.names,
            )?;
        }
        Ok(())
    }

    /// Adapts the dependents to a new definition of the input, which had the columns `before`. Returns warnings about
    /// the effects that remain.
    pub(super) fn adapt(
        &self,
        objects: &mut Objects,
        before: Option<&Shape>,
    ) -> Result<Vec<SqlError>> {
        let Some(after) = self.shape(objects).filter(|it| before != Some(it)) else {
            return Ok(Vec::new());
        };

        if let Some(before) = before.filter(|it| it.names != after.names) {
            self.pin(objects, before)?;
        }
        let mut former_queries = self.narrow(objects, &after);
        let mut warnings = self.follow_trailing_columns(objects, &after)?;

        let (catalog, settings) = self.environment.names_of(objects);
        let input = &self.input;
        let check = |view: View| sql::view_columns(&catalog, &settings, &Arc::new(view));
        let mut failures = Vec::new();
        for name in &self.names {
            let Some(view) = objects.views.get_mut(name) else { continue };
            let Err(error) = check(view.to_view()) else { continue };
            failures.push(format!("view {name}: {}", error.message));
            // The view works again if the input regains the column.
            if let Some(query) = former_queries.remove(name) {
                view.query = query;
            }
        }

        let failed = (!failures.is_empty()).then(|| {
            error!(WARNING, "views that depend on view {input} fail with its new definition")
                .with_detail(listed(&failures))
                .with_hint("Replace or drop those views.")
        });
        warnings.extend(failed);
        warnings.extend(before.and_then(|it| self.type_warning(it, &after)));
        Ok(warnings)
    }

    /// Removes the columns that the input has lost from the dependents that read columns only by name. Returns their
    /// former queries.
    fn narrow(&self, objects: &mut Objects, input: &Shape) -> BTreeMap<String, String> {
        let narrow = |name: &String| {
            let query = &mut objects.views.get_mut(name)?.query;
            let narrowed = sql::unpin_lost_columns(
                &self.environment.built_in,
                query,
                &self.input,
                &input.names,
            )?;
            (narrowed != *query).then(|| (name.clone(), std::mem::replace(query, narrowed)))
        };
        self.names.iter().filter_map(narrow).collect()
    }

    /// Passes added or removed trailing columns of the input on to the dependents that select them with `*`, and to
    /// their dependents. Returns the warnings.
    fn follow_trailing_columns(
        &self,
        objects: &mut Objects,
        input: &Shape,
    ) -> Result<Vec<SqlError>> {
        let (mut catalog, mut settings) = self.environment.names_of(objects);
        let mut warnings = Vec::new();
        for name in &self.names {
            let Some(view) = objects.views.get_mut(name) else { continue };
            let Some(names) = self.follow(&catalog, &settings, view, input) else { continue };
            if names != view.columns {
                warnings.push(
                    error!(
                        WARNING,
                        "the columns of view {name} change with those of view {}", self.input
                    )
                    .with_detail(format!(
                        "It now has the columns {}. In PostgreSQL, a view keeps its columns.",
                        view.columns.join(", ")
                    ))
                    .with_hint("To keep a view's columns, list them in place of *."),
                );
                let indirect = Self::of(self.environment, objects, name);
                warnings
                    .extend(indirect.adapt(objects, Some(&Shape { names, types: Vec::new() }))?);
            }
            (catalog, settings) = self.environment.names_of(objects);
        }
        Ok(warnings)
    }

    /// Makes `view` read all columns of the input, and returns its former column names. Returns `None` and leaves the
    /// view unchanged if one of its own columns would move.
    fn follow(
        &self,
        catalog: &Catalog,
        settings: &Settings,
        view: &mut StoredView,
        input: &Shape,
    ) -> Option<Vec<String>> {
        let query = sql::pin_trailing_columns(
            &self.environment.built_in,
            &view.query,
            &self.input,
            &input.names,
        )
        .filter(|it| *it != view.query)?;

        let output_names = |query: &str| -> Option<Vec<String>> {
            let bare = View { query: query.to_owned(), columns: Vec::new(), ..view.to_view() };
            let columns = sql::view_columns(catalog, settings, &Arc::new(bare)).ok()?;
            Some(columns.iter().map(|it| it.name.clone()).collect())
        };
        let mut after = output_names(&query)?;
        let mut before = output_names(&view.query).unwrap_or_else(|| view.columns.clone());
        if !after.starts_with(&before) && !before.starts_with(&after) {
            return None;
        }

        for names in [&mut before, &mut after] {
            for (name, declared) in names.iter_mut().zip(&view.columns) {
                name.clone_from(declared);
            }
        }
        if after.iter().skip(before.len()).any(|it| before.contains(it)) {
            return None;
        }

        view.column_comments.retain(|column, _| after.contains(column));
        (view.query, view.columns) = (query, after);
        Some(before)
    }

    fn type_warning(&self, before: &Shape, after: &Shape) -> Option<SqlError> {
        let (column, old, new) = before.names.iter().find_map(|column| {
            let (old, new) = (before.type_of(column)?, after.type_of(column)?);
            (old != new).then_some((column, old, new))
        })?;
        let warning = error!(
            WARNING,
            "column \"{column}\" of view {} changes from type {old} to {new}", self.input
        );
        Some(
            warning
                .with_detail(self.detail())
                .with_hint("Check the results of the dependent views."),
        )
    }

    /// Returns the warning for a new view that hides the built-in input.
    pub(super) fn shadowing_warning(&self) -> Option<SqlError> {
        (!self.names.is_empty()).then(|| {
            error!(
                WARNING,
                "views that depend on built-in relation {} now read the new view", self.input
            )
            .with_detail(self.detail())
            .with_hint("To undo this, drop the new view without CASCADE.")
        })
    }

    /// Returns a warning if the input reads itself, directly or through its dependents.
    pub(super) fn cycle_warning(&self, objects: &Objects) -> Option<SqlError> {
        let input = &self.input;
        let query = &objects.views.get(input)?.query;
        let indirect = cascaded(&self.environment.built_in, objects, &self.names);
        let mut all = self.names.iter().chain(&indirect).chain([input]);
        all.any(|it| sql::reads_view(&self.environment.built_in, query, it)).then(|| {
            error!(WARNING, "view {input} depends on itself and cannot be read")
                .with_hint("Give the view another name, or use WITH RECURSIVE.")
        })
    }

    /// Lists the dependents for the DETAIL of a message.
    pub(super) fn detail(&self) -> String {
        let lines = self.names.iter().map(|it| format!("view {it} depends on view {}", self.input));
        listed(&lines.collect::<Vec<_>>())
    }
}

fn readers(built_in: &Catalog, objects: &Objects, name: &str) -> Vec<String> {
    let others = objects.views.values().filter(|view| view.name != name);
    others
        .filter(|view| sql::reads_view(built_in, &view.query, name))
        .map(|view| view.name.clone())
        .collect()
}

/// Returns the other views that read one of `names`, directly or through further views.
pub(super) fn cascaded(built_in: &Catalog, objects: &Objects, names: &[String]) -> Vec<String> {
    let (mut found, mut next) = (names.to_vec(), 0);
    while let Some(name) = found.get(next) {
        let mut more = readers(built_in, objects, name);
        more.retain(|it| !found.contains(it));
        found.extend(more);
        next += 1;
    }
    found.split_off(names.len())
}

/// Returns the notice about the views that CASCADE drops.
pub(super) fn cascade_notice(names: &[String]) -> Option<SqlError> {
    let lines: Vec<String> = names.iter().map(|it| format!("drop cascades to view {it}")).collect();
    match lines.as_slice() {
        [] => None,
        [line] => Some(error!(SUCCESSFUL_COMPLETION, "{line}")),
        _ => Some(
            error!(SUCCESSFUL_COMPLETION, "drop cascades to {} other objects", lines.len())
                .with_detail(listed(&lines)),
        ),
    }
}

fn listed(lines: &[String]) -> String {
    match lines.split_at_checked(LISTED_VIEWS_MAX) {
        Some((shown, rest)) if !rest.is_empty() => {
            format!("{}\nand {} other objects", shown.join("\n"), rest.len())
        }
        _ => lines.join("\n"),
    }
}
