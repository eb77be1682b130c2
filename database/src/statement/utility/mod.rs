//! Utility statements that change or show settings, roles, grants and views.

mod authority;
mod defaults;
mod grants;
mod memberships;
mod roles;
pub(crate) mod settings;
mod views;

use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::sql::Utility;
use rotabase_raft::offload;
pub(crate) use views::create_view;

use crate::node::running;
use crate::transaction::StatementContext;

/// Changes roles, grants or views.
pub(crate) async fn define(
    context: &mut StatementContext,
    utility: &Utility,
    statement: &running::StatementGuard,
) -> Result<()> {
    // A definition copies the whole catalog, and may hash a password.
    offload::rest().await;

    match utility {
        Utility::CreateRole(create) => {
            roles::create_role(context, &create.name, &create.options, statement).await
        }
        Utility::AlterRole { role, options } => {
            roles::alter_role(context, role, options, statement).await
        }
        Utility::AlterDefaults { role, database, change, .. } => {
            defaults::alter_defaults(context, role.as_ref(), database.as_deref(), change, statement)
                .await
        }
        Utility::RenameRole { role, name } => {
            roles::rename_role(context, role, name, statement).await
        }
        Utility::DropRole { roles, if_exists } => {
            roles::drop_roles(context, roles, *if_exists, statement).await
        }
        Utility::Grant(_) | Utility::GrantRole(_) if context.settings.scenario().is_some() => {
            Err(SqlError::unsupported("cannot grant or revoke in a scenario")
                .with_detail("The plan and all scenarios share their roles and grants.")
                .with_hint("To change them for everyone, run SET rotabase.scenario = '' first."))
        }
        Utility::Grant(grant) => grants::grant(context, grant, statement).await,
        Utility::GrantRole(grant) => memberships::grant_role(context, grant, statement).await,
        Utility::AlterView { view, change, .. } => {
            views::alter_view(context, view, change, statement).await
        }
        Utility::DropView { views, if_exists, cascade } => {
            views::drop_views(context, views, *if_exists, *cascade, statement).await
        }
        _ => Err(SqlError::internal("utility statement is not a definition")),
    }
}
