//! Creates, alters and drops user-defined views.
//!
//! A change runs again at COMMIT, after the changes of other sessions. All of its checks are therefore part of it.

mod dependents;
mod editor;
mod environment;

use std::sync::{Arc, OnceLock};

use dependents::cascade_notice;
use editor::{ViewDrop, ViewEditor};
use environment::ViewEnvironment;
use parking_lot::Mutex;
use rotabase_queries::catalog::{Entry, PUBLIC};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::sql::{self, CreateView, ViewChange};
use rotabase_raft::offload;

use super::roles::role_name;
use crate::context::api::{Execution, Severity};
use crate::node::roles::{Objects, Privilege, StoredView, Subjects};
use crate::node::{running, sqlstate};
use crate::statement::temporary::readers_after_rename;
use crate::transaction::StatementContext;

/// Executes CREATE VIEW.
pub(crate) async fn create_view(
    context: &mut StatementContext,
    create: &CreateView,
    statement: &running::StatementGuard,
) -> Result<Execution> {
    check_outside_scenario(context, "create or replace", &create.view.name)?;
    offload::rest().await;
    let (catalog, _) = context.names.catalog();
    let settings = context.settings.shared();
    let sql::ResolvedQuery { text, inputs, warning, .. } =
        sql::resolve_view_query(&catalog, &settings, context.now(), &create.view.query)?;
    let view = StoredView {
        query: text,
        identity: Some(context.new_identity()),
        ..StoredView::of(&create.view, context.names.user())
    };
    let subjects = Subjects::of_views(vec![view.name.clone()]);
    let (replace, columns) = (create.replace, Arc::clone(&create.columns));
    let is_explicit = !context.transaction.is_idle();
    let existed = OnceLock::<bool>::new();
    edit(context, statement, subjects, move |editor| {
        let is_present = editor.objects.views.contains_key(&view.name);
        let is_new = !*existed.get_or_init(|| is_present);
        editor.create(&view, (&inputs, &columns), replace)?;
        if is_explicit && is_new && is_present {
            return Err(unseen_view(&view.name, "replace"));
        }
        Ok(())
    })
    .await?;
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
    let ((before, _), settings) =
        (context.names.catalog_with_temporary(), context.settings.shared());
    let (mut named, mut stored, mut temporary) = (Vec::new(), Vec::new(), Vec::new());
    for (schema, name) in views {
        let entry = before.find(schema.as_deref(), name, &settings.search_path);
        if entry.is_some_and(Entry::is_temporary) { &mut temporary } else { &mut stored }
            .push(name.clone());
        named.extend(entry.cloned());
    }

    if let Some(name) = stored.first() {
        check_outside_scenario(context, "drop", name)?;
    }

    let subjects = Subjects::of_views(stored.clone());
    let temporary_dependencies = sql::temporary_dependencies(&before, &named);
    let drop = ViewDrop { stored, temporary, temporary_dependencies, if_exists, cascade };
    let checks_dependents = cascade && !context.transaction.is_idle();
    let first_run = OnceLock::<Vec<StoredView>>::new();
    edit(context, statement, subjects, move |editor| {
        let dropped = editor.drop_views(&drop)?;
        if !checks_dependents {
            return Ok(());
        }

        let seen = first_run.get_or_init(|| dropped.clone());
        let unseen = dropped.iter().find(|view| !seen.iter().any(|it| is_same_view(it, view)));
        unseen.map_or(Ok(()), |view| Err(unseen_view(&view.name, "drop")))
    })
    .await?;

    if context.names.has_temporary() {
        let objects = context.names.objects();
        let is_lost = |it: &&Entry| !it.is_built_in() && !objects.views.contains_key(it.name());
        let mut lost: Vec<Entry> = before.entries(PUBLIC).filter(is_lost).cloned().collect();
        let stored = lost.len();
        lost.extend(named.into_iter().filter(Entry::is_temporary));

        let names = sql::with_temporary_dependents(&before, &lost);
        if let Some(notice) = cascade_notice(&names[lost.len()..]) {
            context.notices.add(Severity::Notice, notice);
        }
        context.change_temporary(|schema| schema.remove(&names[stored..]));
    }
    Ok(())
}

/// Returns whether `later` is the view `earlier`, possibly renamed. A replay can change the OID of an uncommitted view.
fn is_same_view(earlier: &StoredView, later: &StoredView) -> bool {
    if earlier.identity.is_some() {
        return earlier.identity == later.identity;
    }
    earlier.oid == later.oid || earlier.name == later.name
}

/// Returns the error for a replay that would replace or drop a view which the statement itself did not affect.
fn unseen_view(name: &str, action: &str) -> SqlError {
    sqlstate::transaction_conflict(format!(
        "Another transaction has defined view {name}, which this one would {action}."
    ))
}

/// Executes ALTER VIEW or COMMENT.
pub(super) async fn alter_view(
    context: &mut StatementContext,
    name: &str,
    change: &ViewChange,
    statement: &running::StatementGuard,
) -> Result<()> {
    check_outside_scenario(context, "alter", name)?;
    let name = name.to_owned();
    let mut subjects = Subjects::of_views(vec![name.clone()]);

    match change.clone() {
        ViewChange::Rename(new) => {
            let readers = readers_after_rename(context, &name, &new)?;
            let identity = Some(context.new_identity());
            edit(context, statement, subjects, move |editor| editor.rename(&name, &new, identity))
                .await?;
            for view in readers {
                context.change_temporary(|schema| schema.define(view));
            }
            Ok(())
        }
        ViewChange::Owner(role) => {
            let owner = role_name(context, &role);
            subjects.roles.push(owner.clone());
            edit(context, statement, subjects, move |editor| editor.set_owner(&name, &owner)).await
        }
        ViewChange::Comment { column, text } => {
            edit(context, statement, subjects, move |editor| {
                editor.comment(&name, column.as_ref(), text.clone())
            })
            .await
        }
    }
}

/// Fails with 0A000 in a scenario, where a change of the stored view `name` would also affect the plan.
fn check_outside_scenario(context: &StatementContext, action: &str, name: &str) -> Result<()> {
    let Some(scenario) = context.settings.scenario() else { return Ok(()) };
    Err(SqlError::unsupported(format!("cannot {action} view {name} in a scenario"))
        .with_detail(format!(
            "The plan and all scenarios share their views, \
             so the change would not be limited to scenario \"{scenario}\"."
        ))
        .with_hint(
            "To change the view for everyone, run SET rotabase.scenario = '' first. \
             For a private view, use CREATE TEMP VIEW.",
        ))
}

/// Applies a change as the current role, and queues its notices. COMMIT adds those that are new then.
async fn edit(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
    subjects: Subjects,
    change: impl Fn(&mut ViewEditor<'_>) -> Result<()> + Send + Sync + 'static,
) -> Result<()> {
    let environment = ViewEnvironment::of(context);
    let user = context.names.user().to_owned();

    let notices: Arc<Mutex<Vec<(Severity, SqlError)>>> = Arc::default();
    let latest = Arc::clone(&notices);
    let reported: Arc<OnceLock<Vec<(Severity, SqlError)>>> = Arc::default();
    let earlier = Arc::clone(&reported);
    let replayed = Arc::clone(&context.names.replay_notices);

    let change = move |objects: &mut Objects| {
        objects.check_schema(&user, Privilege::Usage)?;
        let mut editor =
            ViewEditor { objects, environment: &environment, user: &user, notices: Vec::new() };
        change(&mut editor)?;

        // `reported` is set only after the statement has run, so a later run is a replay and adds only new notices.
        let Some(earlier) = earlier.get() else {
            *latest.lock() = editor.notices;
            return Ok(());
        };

        let mut replayed = replayed.lock();
        editor.notices.retain(|(_, new)| {
            let mut known = earlier.iter().chain(replayed.iter());
            !known.any(|(_, it)| it.message == new.message && it.detail == new.detail)
        });
        replayed.extend(editor.notices);
        Ok(())
    };

    context.define(statement, subjects, change).await?;
    for (severity, notice) in reported.get_or_init(|| std::mem::take(&mut *notices.lock())) {
        context.notices.add(*severity, notice.clone());
    }
    Ok(())
}
