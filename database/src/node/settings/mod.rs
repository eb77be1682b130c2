//! The definitions of the session settings, which also apply to the defaults of the server and of roles.
//!
//! [`table`] defines every setting, and [`value`] validates values. [`crate::context::settings`] holds a session's values.

pub(crate) mod described;
pub(crate) mod support;
pub(crate) mod table;
pub(crate) mod value;

use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::Settings;
use table::{IDEMPOTENCY_KEY, SETTINGS, Setting, SettingKind};
use value::{bad_value, normalise};

/// The settings that earlier releases had. Stored roles and configuration files can still name them.
pub(crate) const REMOVED: [&str; 2] = ["rotabase.concurrency", "rotabase.validate_reads"];

/// The name of the setting that selects the [`Consistency`](super::Consistency).
pub(crate) const CONSISTENCY: &str = "rotabase.consistency";

/// Returns whether a setting is read-only.
pub(crate) fn is_fixed(name: &str) -> bool {
    find(name).is_ok_and(|it| matches!(it.kind, SettingKind::Fixed))
}

/// Returns the canonical form of a setting's value. The value of an unknown setting is returned unchanged, unless
/// the setting was removed.
pub(crate) fn normalised(name: &str, value: &str, settings: &Settings) -> Result<String> {
    match find(name) {
        Ok(setting) => normalise(setting, value, settings),
        Err(error) if is_removed(name) => Err(error),
        Err(_) => Ok(value.to_owned()),
    }
}

/// Returns whether only earlier releases had a setting.
pub(crate) fn is_removed(name: &str) -> bool {
    REMOVED.iter().any(|it| it.eq_ignore_ascii_case(name))
}

/// Checks that `name` and `value` are valid as the server's default for new sessions. A removed setting passes, so that
/// the server still starts after an upgrade.
pub fn check_session_default(name: &str, value: &str) -> Result<()> {
    if is_removed(name) {
        return Ok(());
    }
    check_default(name, value, &Settings::default())
}

/// Checks that `name` and `value` are valid as a default. Interprets the value with the given `settings`.
pub(crate) fn check_default(name: &str, value: &str, settings: &Settings) -> Result<()> {
    let Some(setting) = find_unless_custom(name)? else { return Ok(()) };
    if setting.name == IDEMPOTENCY_KEY && !value.is_empty() {
        return Err(bad_value(setting, value)
            .with_detail("A key identifies one transaction, so it cannot be a default.")
            .with_hint("Set the key in the session, before each transaction."));
    }
    normalise(setting, value, settings).map(|_| ())
}

pub(crate) fn find(name: &str) -> Result<&'static Setting> {
    SETTINGS.iter().find(|it| it.name == name).ok_or_else(|| unknown(name))
}

pub(crate) fn unknown(name: &str) -> SqlError {
    let error = error!(UNDEFINED_OBJECT, "unrecognized configuration parameter \"{name}\"");
    if !is_removed(name) {
        return error;
    }
    error
        .with_detail("The setting was removed. Writers now wait, and lose no update.")
        .with_hint("Remove the setting. To validate all reads, use REPEATABLE READ.")
}

/// Like [`find`], but returns `None` for a custom setting. As in PostgreSQL, that is an unknown name with a dot, and it
/// accepts any value.
pub(crate) fn find_unless_custom(name: &str) -> Result<Option<&'static Setting>> {
    match find(name) {
        Err(_) if name.contains('.') && !name.starts_with("rotabase.") => Ok(None),
        found => found.map(Some),
    }
}
