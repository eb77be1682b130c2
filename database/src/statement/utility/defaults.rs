//! Stored session defaults: `ALTER ROLE` and `ALTER DATABASE` with `SET` and `RESET`.

use rotabase_queries::error::{Result, bail, error};
use rotabase_queries::exec::{SETTINGS_BYTES_MAX, Settings, settings_too_long};
use rotabase_queries::sql::{DefaultsChange, RoleName};
use rotabase_queries::types::{PgType, text};

use super::roles::{require_role_admin, role_name};
use crate::state::node::{DATABASE_NAME, is_database_name};
use crate::state::roles::{Objects, PUBLIC_ROLE, Role, Subjects};
use crate::state::session::running;
use crate::state::session::settings::support::initial_value_warning;
use crate::state::session::settings::{SessionSettings, check_default, is_for_superusers};
use crate::transaction::StatementContext;

/// The size up to which a role that is not a superuser can grow a role's stored settings. Every node keeps them in memory,
/// and a cluster logs them with each change of the role.
const UNPRIVILEGED_BYTES_MAX: usize = 8 << 10;

/// Changes the session defaults of one role, or of all roles if `role` is `None`.
pub(super) async fn alter_defaults(
    context: &mut StatementContext,
    role: Option<&RoleName>,
    database: Option<&str>,
    change: &DefaultsChange,
    statement: &running::StatementGuard,
) -> Result<()> {
    if let Some(name) = database.filter(|name| !is_database_name(name)) {
        bail!(INVALID_CATALOG_NAME, "database \"{name}\" does not exist");
    }

    let name = match role {
        Some(role) => {
            let name = role_name(context, role);
            if name == PUBLIC_ROLE {
                context.names.require_superuser("alter settings of all roles")?;
            }
            // Every role may change its own defaults.
            if name != context.names.user() {
                require_role_admin(context, "alter role", &name)?;
            }
            name
        }
        None => {
            context.names.require_superuser("alter settings of all roles")?;
            PUBLIC_ROLE.to_owned()
        }
    };

    let change = checked(context, change)?;
    if let Some(alias) = database.filter(|it| *it != DATABASE_NAME) {
        let warning = error!(WARNING, "the change applies to database \"{DATABASE_NAME}\"");
        context.notices.warn_once(warning.with_detail(format!("\"{alias}\" is an alias of it.")));
    }

    let is_superuser = context.names.is_superuser();
    let subjects = Subjects::of_roles(vec![name.clone()]);
    let change = move |objects: &mut Objects| {
        if name == PUBLIC_ROLE {
            objects.roles.entry(name.clone()).or_default();
        }

        let role = objects.role_mut(&name)?;
        match &change {
            CheckedChange::Set(setting, value) => {
                set_within_limit(role, setting, value, is_superuser)?;
            }
            CheckedChange::Reset(setting) => role.set_default(setting, None),
            CheckedChange::ResetAll { superuser } => {
                // Only a superuser's RESET ALL removes superuser-only settings.
                role.settings.retain(|(setting, _)| !superuser && is_for_superusers(setting));
            }
        }
        Ok(())
    };

    context.define(statement, subjects, change).await
}

/// Sets a default. Fails with 54000 if the role's settings become too large.
fn set_within_limit(role: &mut Role, setting: &str, value: &str, is_superuser: bool) -> Result<()> {
    let bytes = |role: &Role| -> usize {
        role.settings.iter().map(|(name, value)| name.len() + value.len()).sum()
    };
    let before = bytes(role);
    role.set_default(setting, Some(value));
    if bytes(role) > SETTINGS_BYTES_MAX {
        return Err(settings_too_long());
    }
    if !is_superuser && bytes(role) > before.max(UNPRIVILEGED_BYTES_MAX) {
        return Err(error!(PROGRAM_LIMIT_EXCEEDED, "stored settings of the role are too long")
            .with_detail(format!(
                "Only a superuser can store more than {UNPRIVILEGED_BYTES_MAX} bytes of setting \
                 names and values for a role."
            ))
            .with_hint("Remove settings with the RESET clause of ALTER ROLE."));
    }
    Ok(())
}

enum CheckedChange {
    Set(String, String),
    Reset(String),
    ResetAll { superuser: bool },
}

fn checked(context: &mut StatementContext, change: &DefaultsChange) -> Result<CheckedChange> {
    let (name, value) = match change {
        DefaultsChange::Set(name, values) => (name, SessionSettings::joined(name, values)),
        DefaultsChange::FromCurrent(name) => (name, context.settings.get(name)?.to_owned()),
        DefaultsChange::Reset(name) => {
            context.names.check_may_set(name)?;
            return Ok(CheckedChange::Reset(name.clone()));
        }
        DefaultsChange::ResetAll => {
            return Ok(CheckedChange::ResetAll { superuser: context.names.is_superuser() });
        }
    };
    context.names.check_may_set(name)?;
    check_default(name, &value, &context.settings.shared())?;
    if let Some(warning) = initial_value_warning(name, &value, &context.settings.shared()) {
        context.notices.warn_once(warning);
    }
    if name == "rotabase.as_of"
        && let Some(absolute) = with_offset(&value, &context.settings.shared())
    {
        return Ok(CheckedChange::Set(name.clone(), absolute));
    }
    Ok(CheckedChange::Set(name.clone(), value))
}

/// Spells a timestamp so that every session reads the same point in time. Returns `None` for an empty value, and for
/// one such as `yesterday`, which depends on the time of the login.
fn with_offset(value: &str, settings: &Settings) -> Option<String> {
    const WEEK_MICROSECONDS: i64 = 7 * 86_400 * 1_000_000;
    let output = Settings { time_zone: settings.time_zone.clone(), ..Settings::default() };
    let [first, later] = [0, WEEK_MICROSECONDS].map(|now| {
        let read = text::read(PgType::TimestampTz, value, &text::ReadContext { settings, now });
        read.ok().map(|it| text::to_string(&it, PgType::TimestampTz, &output))
    });
    if first == later { first } else { None }
}
