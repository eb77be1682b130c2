//! Creates, alters and drops user-defined views.
//!
//! A change runs again at COMMIT, after the changes of other sessions. All of its checks are therefore part of it.

mod dependents;
mod editor;

use std::sync::Arc;

use editor::ViewEditor;
use parking_lot::Mutex;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::sql::{self, CreateView, ViewChange};
use rotabase_raft::offload;

use super::roles::role_name;
use crate::state::roles::{Objects, Privilege, StoredView};
use crate::state::session::api::{Execution, Severity};
use crate::state::session::running;
use crate::transaction::StatementContext;

/// Executes CREATE VIEW.
pub(crate) async fn create_view(
    context: &mut StatementContext,
    create: &CreateView,
    statement: &running::StatementGuard,
) -> Result<Execution> {
    offload::rest().await;
    let (catalog, _) = context.names.catalog();
    let settings = context.settings.shared();
    let sql::ResolvedQuery { text, inputs, warning, .. } =
        sql::resolve_view_query(&catalog, &settings, &create.view.query)?;
    let view = StoredView { query: text, ..StoredView::of(&create.view, context.names.user()) };
    let replace = create.replace;
    edit(context, statement, move |editor| editor.create(&view, &inputs, replace)).await?;
    if let Some(warning) = warning {
        context.notices.add(Severity::Warning, warning);
    }
    Ok(Execution::Done("CREATE VIEW".to_owned()))
}

/// Executes DROP VIEW for views that existed when the statement was bound.
pub(super) async fn drop_views(
    context: &mut StatementContext,
    views: &[(Option<String>, String)],
    if_exists: bool,
    cascade: bool,
    statement: &running::StatementGuard,
) -> Result<()> {
    let names: Vec<String> = views.iter().map(|(_, name)| name.clone()).collect();
    edit(context, statement, move |editor| editor.drop_views(&names, if_exists, cascade)).await
}

/// Executes ALTER VIEW or COMMENT.
pub(super) async fn alter_view(
    context: &mut StatementContext,
    name: &str,
    change: &ViewChange,
    statement: &running::StatementGuard,
) -> Result<()> {
    let name = name.to_owned();
    match change.clone() {
        ViewChange::Rename(new) => {
            edit(context, statement, move |editor| editor.rename(&name, &new)).await
        }
        ViewChange::Owner(role) => {
            let owner = role_name(context, &role);
            edit(context, statement, move |editor| editor.set_owner(&name, &owner)).await
        }
        ViewChange::Comment { column, text } => {
            edit(context, statement, move |editor| {
                editor.comment(&name, column.as_ref(), text.clone())
            })
            .await
        }
    }
}

/// Applies a change as the current role, and queues its notices.
async fn edit(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
    change: impl Fn(&mut ViewEditor<'_>) -> Result<()> + Send + Sync + 'static,
) -> Result<()> {
    let built_in = context.database.shared().catalog_of(&Objects::empty());
    let (settings, user) = (context.settings.shared(), context.names.user().to_owned());
    let notices: Arc<Mutex<Vec<(Severity, SqlError)>>> = Arc::default();
    let latest = Arc::clone(&notices);
    let change = move |objects: &mut Objects| {
        objects.check_schema(&user, Privilege::Usage)?;
        let mut editor = ViewEditor {
            objects,
            built_in: &built_in,
            settings: &settings,
            user: &user,
            notices: Vec::new(),
        };
        change(&mut editor)?;
        *latest.lock() = editor.notices;
        Ok(())
    };
    context.define(statement, change).await?;
    for (severity, notice) in std::mem::take(&mut *notices.lock()) {
        context.notices.add(severity, notice);
    }
    Ok(())
}
