//! Utility statements that change or show settings, roles, grants and views.

mod defaults;
mod memberships;
mod roles;
pub(crate) mod settings;
mod views;

pub(crate) use roles::create_view;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::sql::Utility;

use crate::transaction::Access;

/// Changes roles, grants or views.
pub(crate) fn define(access: &mut Access, utility: &Utility) -> Result<()> {
    match utility {
        Utility::CreateRole(create) => {
            roles::create_role(access, &create.name, &create.options)?;
        }
        Utility::AlterRole { role, options } => roles::alter_role(access, role, options)?,
        Utility::AlterDefaults { role, database, change, .. } => {
            defaults::alter_defaults(access, role.as_ref(), database.as_deref(), change)?;
        }
        Utility::RenameRole { role, name } => roles::rename_role(access, role, name)?,
        Utility::DropRole { roles, if_exists } => {
            roles::drop_roles(access, roles, *if_exists)?;
        }
        Utility::Grant(grant) => roles::grant(access, grant)?,
        Utility::GrantRole(grant) => memberships::grant_role(access, grant)?,
        Utility::AlterView { view, change, .. } => views::alter_view(access, view, change)?,
        Utility::DropView { views, if_exists, cascade } => {
            views::drop_views(access, views, *if_exists, *cascade)?;
        }
        _ => return Err(SqlError::internal("utility statement is not a definition")),
    }
    Ok(())
}
