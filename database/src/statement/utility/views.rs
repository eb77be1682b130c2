//! Renames and drops user-defined views, and sets their comments.

use rotabase_queries::catalog::{Catalog, PUBLIC};
use rotabase_queries::error::{Result, SqlError, SqlState, bail, error};
use rotabase_queries::sql::{self, ViewChange};

use crate::state::roles::Objects;
use crate::state::session::api::Severity;
use crate::state::session::running;
use crate::transaction::Access;

/// The maximum size of a comment. Every change to a role or view rewrites the whole catalog, including its comments.
const COMMENT_BYTES_MAX: usize = 64 * 1024;

/// Executes DROP VIEW for views that existed when the statement was bound.
pub(super) async fn drop_views(
    access: &mut Access,
    views: &[(Option<String>, String)],
    if_exists: bool,
    cascade: bool,
    statement: &running::Statement,
) -> Result<()> {
    access.names.require_superuser("drop views")?;
    let names: Vec<String> = views.iter().map(|(_, name)| name.clone()).collect();
    let (catalog, _) = access.names.catalog();
    let cascaded =
        if cascade { dependents(&catalog, &access.names.objects(), &names) } else { Vec::new() };
    let change = move |objects: &mut Objects| {
        let is_missing = |name: &&String| !if_exists && !objects.views.contains_key(*name);
        if let Some(name) = names.iter().find(is_missing) {
            return Err(no_view(name));
        }
        let cascaded = if cascade { dependents(&catalog, objects, &names) } else { Vec::new() };
        for name in names.iter().chain(&cascaded) {
            if objects.views.remove(name).is_some() {
                objects.remove_grants(name);
            }
        }
        Ok(())
    };
    access.define(statement, change).await?;
    let lines: Vec<String> =
        cascaded.iter().map(|it| format!("drop cascades to view {it}")).collect();
    let notice = |message: String| SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message);
    let notice = match lines.as_slice() {
        [] => return Ok(()),
        [line] => notice(line.clone()),
        _ => notice(format!("drop cascades to {} other objects", lines.len()))
            .with_detail(lines.join("\n")),
    };
    access.notices.add(Severity::Notice, notice);
    Ok(())
}

/// Returns the other views that read one of `names`, directly or through further views.
fn dependents(catalog: &Catalog, objects: &Objects, names: &[String]) -> Vec<String> {
    let (mut found, mut next) = (names.to_vec(), 0);
    while let Some(name) = found.get(next).cloned() {
        for view in objects.views.values() {
            if sql::reads_view(catalog, &view.query, &name) && !found.contains(&view.name) {
                found.push(view.name.clone());
            }
        }
        next += 1;
    }
    found.split_off(names.len())
}

/// Executes ALTER VIEW or COMMENT.
pub(super) async fn alter_view(
    access: &mut Access,
    name: &str,
    change: &ViewChange,
    statement: &running::Statement,
) -> Result<()> {
    access.names.require_superuser("alter views")?;
    let name = name.to_owned();
    match change.clone() {
        ViewChange::Rename(new) => {
            let (catalog, _) = access.names.catalog();
            access.define(statement, move |objects| rename(&catalog, objects, &name, &new)).await
        }
        ViewChange::Comment { text: Some(text), .. } if text.len() > COMMENT_BYTES_MAX => {
            Err(error!(PROGRAM_LIMIT_EXCEEDED, "comment is too long")
                .with_detail(format!("A comment has at most {COMMENT_BYTES_MAX} bytes.")))
        }
        ViewChange::Comment { column, text } => {
            let change = move |objects: &mut Objects| {
                let view = objects.views.get_mut(&name).ok_or_else(|| no_view(&name))?;
                match (&column, &text) {
                    (None, _) => view.comment.clone_from(&text),
                    (Some(column), None) => _ = view.column_comments.remove(column),
                    (Some(column), Some(text)) => {
                        view.column_comments.insert(column.clone(), text.clone());
                    }
                }
                Ok(())
            };
            access.define(statement, change).await
        }
    }
}

/// Renames a view. As in PostgreSQL, it keeps its OID, its grants and the views that depend on it.
fn rename(catalog: &Catalog, objects: &mut Objects, old: &str, new: &str) -> Result<()> {
    // Shadowing a built-in view would redirect the views that read it.
    if objects.views.contains_key(new) || catalog.find(Some(PUBLIC), new, &[]).is_some() {
        bail!(DUPLICATE_TABLE, "relation \"{new}\" already exists");
    }
    let mut view = objects.views.remove(old).ok_or_else(|| no_view(old))?;
    for other in objects.views.values_mut() {
        other.query = sql::rename_view_in(catalog, &other.query, old, new)?;
    }
    new.clone_into(&mut view.name);
    objects.views.insert(new.to_owned(), view);
    objects.rename_grants(old, new);
    Ok(())
}

fn no_view(name: &str) -> SqlError {
    error!(UNDEFINED_TABLE, "view \"{name}\" does not exist")
}
