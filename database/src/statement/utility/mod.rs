//! Utility statements that change or show settings, roles, grants and views.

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

use crate::state::session::running;
use crate::transaction::Access;

/// Changes roles, grants or views.
pub(crate) async fn define(
    access: &mut Access,
    utility: &Utility,
    statement: &running::Statement,
) -> Result<()> {
    // A definition copies the whole catalog, and may hash a password.
    offload::rest().await;
    match utility {
        Utility::CreateRole(create) => {
            roles::create_role(access, &create.name, &create.options, statement).await?;
        }
        Utility::AlterRole { role, options } => {
            roles::alter_role(access, role, options, statement).await?;
        }
        Utility::AlterDefaults { role, database, change, .. } => {
            defaults::alter_defaults(access, role.as_ref(), database.as_deref(), change, statement)
                .await?;
        }
        Utility::RenameRole { role, name } => {
            roles::rename_role(access, role, name, statement).await?;
        }
        Utility::DropRole { roles, if_exists } => {
            roles::drop_roles(access, roles, *if_exists, statement).await?;
        }
        Utility::Grant(grant) => grants::grant(access, grant, statement).await?,
        Utility::GrantRole(grant) => memberships::grant_role(access, grant, statement).await?,
        Utility::AlterView { view, change, .. } => {
            views::alter_view(access, view, change, statement).await?;
        }
        Utility::DropView { views, if_exists, cascade } => {
            views::drop_views(access, views, *if_exists, *cascade, statement).await?;
        }
        _ => return Err(SqlError::internal("utility statement is not a definition")),
    }
    Ok(())
}
