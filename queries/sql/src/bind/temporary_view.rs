//! Binds `CREATE TEMP VIEW`, and the `DROP` of temporary relations together with the views that read them.
//!
//! The text of a temporary view names the schema of each relation, so that a later temporary table cannot redirect it.

use rotabase_values::error::{Result, SqlError, error};

use super::binder::Binder;
use super::definition::Name;
use super::stored_view::check_replacement;
use crate::bound::{Bound, CreateView};
use crate::catalog::{Catalog, Entry, TEMPORARY, View, quote, real_schema};
use crate::statement::ViewNode;
use crate::temporary::{CreateTemporaryView, TemporaryStatement};
use crate::{named_relations, qualified};

impl Binder<'_> {
    /// Whether a new view is temporary: by its keyword, by its schema, or because it reads a temporary relation.
    pub(super) fn is_temporary_view(&self, node: &ViewNode) -> bool {
        let named = self.name_parts(&node.name).ok().and_then(|(schema, _)| schema);
        let schema = named.or(self.settings.search_path.first().map(String::as_str));
        node.temporary || schema.map(real_schema) == Some(TEMPORARY) || self.reads_temporary(node)
    }

    fn reads_temporary(&self, node: &ViewNode) -> bool {
        self.catalog.has_schema(TEMPORARY)
            && named_relations(self.catalog, &node.text, &self.settings.search_path)
                .iter()
                .any(Entry::is_temporary)
    }

    /// Completes the definition of a view in the temporary schema.
    pub(super) fn finish_temporary_view(
        &self,
        node: &ViewNode,
        CreateView { view, replace, columns }: CreateView,
    ) -> Result<Bound> {
        if replace
            && let Some(entry @ Entry::View(old)) =
                self.catalog.find(Some(TEMPORARY), &view.name, &[])
        {
            let mut binder = Binder::without_text(self.catalog, self.settings, self.budget);
            binder.view.only_describes = true;
            // A view whose input is gone has no columns to preserve.
            if let Ok(plan) = binder.bind_view(old, None) {
                check_replacement(&plan.columns, &columns)?;
            }
            if columns.len() != old.columns.len()
                && !dependents(self.catalog, std::slice::from_ref(entry)).is_empty()
            {
                let message = format!(
                    "cannot add columns to temporary view {} because other views read it",
                    quote(&view.name)
                );
                return Err(SqlError::unsupported(message)
                    .with_hint("Drop the view with CASCADE, and create the views again."));
            }
        }
        let query = qualified(self.catalog, &view.query, &self.settings.search_path, &[]);
        let is_implicit = !node.temporary && self.reads_temporary(node);
        let create = CreateTemporaryView { view: View { query, ..view }, replace, is_implicit };
        Ok(Bound::Temporary(TemporaryStatement::CreateView(Box::new(create))))
    }

    /// Returns the relation that a name denotes, if it is temporary.
    pub(super) fn find_temporary(&self, (schema, name): Name<'_>) -> Option<Entry> {
        self.catalog
            .find(schema, name, &self.settings.search_path)
            .filter(|it| it.is_temporary())
            .cloned()
    }

    /// Binds the `DROP` of temporary relations. Without `cascade`, fails with 2BP01 if other views read them.
    pub(super) fn bind_temporary_drop(
        &self,
        tag: &'static str,
        dropped: &[Entry],
        cascade: bool,
        mut notices: Vec<SqlError>,
    ) -> Result<Bound> {
        let found = dependents(self.catalog, dropped);
        if !cascade && !found.is_empty() {
            let names: Vec<_> = dropped.iter().map(described).collect();
            let detail = temporary_dependencies(self.catalog, dropped).join("\n");
            return Err(dependents_error(&names, detail));
        }
        let lines: Vec<String> =
            found.iter().map(|(view, _)| format!("drop cascades to {}", described(view))).collect();
        match lines.as_slice() {
            [] => {}
            [line] => notices.push(error!(SUCCESSFUL_COMPLETION, "{line}")),
            _ => notices.push(
                error!(SUCCESSFUL_COMPLETION, "drop cascades to {} other objects", lines.len())
                    .with_detail(lines.join("\n")),
            ),
        }
        let names = with_temporary_dependents(self.catalog, dropped);
        Ok(Bound::Temporary(TemporaryStatement::Drop { tag, names, notices }))
    }
}

/// Returns the error for a DROP without CASCADE. Each of the `dropped` relations is described as in `view a`.
pub fn dependents_error(dropped: &[String], detail: String) -> SqlError {
    let (subject, pronoun) = match dropped {
        [only] => (only.as_str(), "it"),
        _ => ("desired object(s)", "them"),
    };
    error!(
        DEPENDENT_OBJECTS_STILL_EXIST,
        "cannot drop {subject} because other objects depend on {pronoun}"
    )
    .with_detail(detail)
    .with_hint("Use DROP ... CASCADE to drop the dependent objects too.")
}

/// Returns a line of a DETAIL for each other temporary view that reads `inputs` directly or indirectly.
pub fn temporary_dependencies(catalog: &Catalog, inputs: &[Entry]) -> Vec<String> {
    let line = |(view, input)| format!("{} depends on {}", described(view), described(input));
    dependents(catalog, inputs).into_iter().map(line).collect()
}

/// Returns the names of the temporary relations `inputs`, and of the views that read them directly or indirectly.
pub fn with_temporary_dependents(catalog: &Catalog, inputs: &[Entry]) -> Vec<String> {
    let views = dependents(catalog, inputs).into_iter().map(|(view, _)| view);
    inputs.iter().chain(views).map(|entry| entry.name().to_owned()).collect()
}

/// Returns the other temporary views that read `inputs` directly or indirectly, each with the relation that it reads.
fn dependents<'c>(catalog: &'c Catalog, inputs: &'c [Entry]) -> Vec<(&'c Entry, &'c Entry)> {
    let mut others: Vec<(&Entry, Vec<u32>)> = Vec::new();
    for entry in catalog.entries(TEMPORARY) {
        if let Entry::View(view) = entry
            && inputs.iter().all(|input| input.oid() != view.oid)
        {
            others.push((
                entry,
                named_relations(catalog, &view.query, &[]).iter().map(Entry::oid).collect(),
            ));
        }
    }
    others.sort_by_key(|(view, _)| view.oid());
    let (mut found, mut pending) = (Vec::new(), inputs.iter().collect::<Vec<_>>());
    while let Some(input) = pending.pop() {
        for (view, _) in others.extract_if(.., |(_, read)| read.contains(&input.oid())) {
            found.push((view, input));
            pending.push(view);
        }
    }
    found
}

fn described(entry: &Entry) -> String {
    let kind = if matches!(entry, Entry::View(_)) { "view" } else { "table" };
    format!("{kind} {}", quote(entry.name()))
}
