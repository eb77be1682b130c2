//! Stored session defaults: `ALTER ROLE` and `ALTER DATABASE` with `SET` and `RESET`.

use rotabase_queries::error::{Result, bail};
use rotabase_queries::exec::{SETTINGS_BYTES_MAX, settings_too_long};
use rotabase_queries::sql::{DefaultsChange, RoleName};

use super::roles::{require_role_admin, role_name};
use crate::state::node::is_database_name;
use crate::state::roles::{Objects, PUBLIC_ROLE};
use crate::state::session::running;
use crate::state::session::settings::{SessionSettings, check_default, is_for_superusers};
use crate::transaction::Access;

/// Changes the session defaults of one role, or of all roles if `role` is `None`.
pub(super) async fn alter_defaults(
    access: &mut Access,
    role: Option<&RoleName>,
    database: Option<&str>,
    change: &DefaultsChange,
    statement: &running::Statement,
) -> Result<()> {
    if let Some(name) = database.filter(|name| !is_database_name(name)) {
        bail!(INVALID_CATALOG_NAME, "database \"{name}\" does not exist");
    }
    let name = match role {
        Some(role) => {
            let name = role_name(access, role);
            // Every role may change its own defaults.
            if name != access.names.user() {
                require_role_admin(access, "alter role", &name)?;
            }
            name
        }
        None => {
            access.names.require_superuser("alter settings of all roles")?;
            PUBLIC_ROLE.to_owned()
        }
    };
    let change = checked(access, change)?;
    let change = move |objects: &mut Objects| {
        if name == PUBLIC_ROLE {
            objects.roles.entry(name.clone()).or_default();
        }
        let role = objects.role_mut(&name)?;
        match &change {
            CheckedChange::Set(setting, value) => {
                role.set_default(setting, Some(value));
                let sizes = role.settings.iter().map(|(name, value)| name.len() + value.len());
                if sizes.sum::<usize>() > SETTINGS_BYTES_MAX {
                    return Err(settings_too_long());
                }
            }
            CheckedChange::Reset(setting) => role.set_default(setting, None),
            CheckedChange::ResetAll { superuser } => {
                // Only a superuser's RESET ALL removes superuser-only settings.
                role.settings.retain(|(setting, _)| !superuser && is_for_superusers(setting));
            }
        }
        Ok(())
    };
    access.define(statement, change).await
}

enum CheckedChange {
    Set(String, String),
    Reset(String),
    ResetAll { superuser: bool },
}

fn checked(access: &Access, change: &DefaultsChange) -> Result<CheckedChange> {
    let (name, value) = match change {
        DefaultsChange::Set(name, values) => (name, SessionSettings::joined(name, values)),
        DefaultsChange::FromCurrent(name) => (name, access.settings.get(name)?.to_owned()),
        DefaultsChange::Reset(name) => {
            access.names.check_may_set(name)?;
            return Ok(CheckedChange::Reset(name.clone()));
        }
        DefaultsChange::ResetAll => {
            return Ok(CheckedChange::ResetAll { superuser: access.names.is_superuser() });
        }
    };
    access.names.check_may_set(name)?;
    check_default(name, &value, &access.settings.shared())?;
    Ok(CheckedChange::Set(name.clone(), value))
}
