//! Session settings: SET, RESET and SHOW, and their behaviour in transactions.
//!
//! [`crate::node::settings`] defines the settings. Their values are stored as text in the form that PostgreSQL
//! shows. The few settings that affect expression evaluation are also stored in parsed form in [`Settings`], which
//! running statements share.

mod described;
mod idempotency_key;
mod reverted_scenario;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{Positions, catalog_revision};
use rotabase_queries::as_of::last_timestamp;
use rotabase_queries::catalog::quote;
use rotabase_queries::catalog::setting_unit::{SettingUnit, read_integer};
use rotabase_queries::error::{Result, error};
use rotabase_queries::exec::{SETTINGS_BYTES_MAX, Settings, settings_too_long};
use rotabase_queries::subscription::PositionToken;
use rotabase_queries::types::datetime::{DateStyle, IntervalStyle};
use rotabase_queries::types::{Datum, Encoding, ObjectNames, PgType, text};

use super::api::{Logged, StatementLog};
use super::notices::MessageLevel;
use crate::node::Consistency;
use crate::node::settings::table::{
    IDEMPOTENCY_KEY, REPORTED, SETTINGS, Setting, SettingKind, display_name,
};
use crate::node::settings::value::{bad_value, normalise, search_path};
use crate::node::settings::{CONSISTENCY, find, find_unless_custom, is_fixed, support, unknown};

/// The name of the setting that selects the scenario.
pub(crate) const SCENARIO: &str = "rotabase.scenario";

/// The settings of one session.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each flag is the value of one setting")]
pub(crate) struct SessionSettings {
    shared: Arc<Settings>,
    defaults: Arc<BTreeMap<String, String>>,
    /// The settings at the start of the open transaction, which a rollback restores.
    saved: Option<Arc<Settings>>,
    /// The values that `SET LOCAL` has replaced in this transaction.
    replaced: BTreeMap<String, String>,
    statement_timeout: Option<Duration>,
    log: StatementLog,
    logs_errors: bool,
    tracks_statements: bool,
    message_level: MessageLevel,
    consistency: Option<Consistency>,
    read_after: Option<Positions>,
    read_after_catalog: u64,
    correlation: Option<String>,
    note: Option<String>,
    idempotency_key: Option<String>,
    scenario: Option<String>,
    /// The value of `rotabase.scenario` that statements cannot change.
    pinned_scenario: Option<String>,
    /// The value of `rotabase.scenario` that the client has chosen last, if a rollback has reverted it.
    reverted_scenario: Option<String>,
    verdict: bool,
    read_only: bool,
    serializable: bool,
    as_of: Option<Timestamp>,
    /// The time that the value `now` resolves to.
    now: i64,
    reported: Vec<(String, String)>,
}

/// A snapshot of the settings at a savepoint. It has only their values, because [`Settings`] would retain a catalog.
#[derive(Clone, Debug, Default)]
pub(crate) struct SettingsSnapshot {
    all: Arc<BTreeMap<String, String>>,
    replaced: BTreeMap<String, String>,
}

impl SessionSettings {
    /// Creates the settings of a new session. `options` come from the client's start-up message, and become the
    /// defaults that RESET restores.
    pub(crate) fn new(
        objects: Arc<dyn ObjectNames>,
        user: &str,
        database: &str,
        backend_pid: i32,
        options: &[(String, String)],
        now: i64,
    ) -> Result<Self> {
        let mut all: BTreeMap<String, String> =
            SETTINGS.iter().map(|it| (it.name.to_owned(), it.default.to_owned())).collect();
        all.insert("session_authorization".to_owned(), user.to_owned());
        let shared = Settings {
            user: user.to_owned(),
            session_user: user.to_owned(),
            database: database.to_owned(),
            search_path: search_path("\"$user\", public", user),
            backend_pid,
            all: Arc::new(all.clone()),
            objects,
            ..Settings::default()
        };

        let mut settings = Self {
            shared: Arc::new(shared),
            defaults: Arc::new(all),
            logs_errors: true,
            tracks_statements: true,
            now,
            ..Self::default()
        };

        // Apply the time zone first, because timestamps in other options are parsed in it.
        let is_zone = |name: &str| name.eq_ignore_ascii_case("timezone");
        let (zones, others): (Vec<_>, Vec<_>) = options.iter().partition(|(name, _)| is_zone(name));
        for (name, value) in zones.into_iter().chain(others) {
            settings.set(name, value)?;
        }

        settings.defaults = Arc::clone(&settings.shared.all);
        settings.reported.clear();
        Ok(settings)
    }

    /// Returns the current role and the session user.
    pub(crate) fn identity(&self) -> (&str, &str) {
        (&self.shared.user, &self.shared.session_user)
    }

    /// Sets the names that `current_user` and `session_user` return. They differ from the settings after a rename.
    pub(crate) fn show_identity(&mut self, user: &str, session_user: &str) {
        if self.identity() != (user, session_user) {
            let shared = Arc::make_mut(&mut self.shared);
            user.clone_into(&mut shared.user);
            session_user.clone_into(&mut shared.session_user);
        }
    }

    /// Returns the settings that running statements share.
    pub(crate) fn shared(&self) -> Arc<Settings> {
        Arc::clone(&self.shared)
    }

    /// Validates and sets a value supplied by the user, within the size limit for all settings.
    pub(crate) fn set(&mut self, name: &str, value: &str) -> Result<()> {
        text::reject_zero_byte(name)?;
        text::reject_zero_byte(value)?;

        let others = self.shared.all.iter().filter(|(other, _)| !other.eq_ignore_ascii_case(name));
        let bytes: usize = others.map(|(name, value)| name.len() + value.len()).sum();
        if bytes + name.len() + value.len() > SETTINGS_BYTES_MAX {
            return Err(settings_too_long());
        }
        self.assign(name, value)
    }

    /// Sets a value without checking the size limit, so that an earlier value can always be restored.
    fn assign(&mut self, name: &str, value: &str) -> Result<()> {
        let name = name.to_ascii_lowercase();
        let Some(setting) = find_unless_custom(&name)? else {
            self.store(&name, value.to_owned());
            return Ok(());
        };
        let value = match setting.kind {
            SettingKind::Instant => self.instant(value)?,
            _ => normalise(setting, value, &self.shared)?,
        };
        if name == SCENARIO && self.pinned_scenario.as_ref().is_some_and(|it| *it != value) {
            return Err(error!(
                CANT_CHANGE_RUNTIME_PARAM,
                "rotabase.scenario cannot be changed on this page"
            )
            .with_hint("Choose the scenario or the plan in the header."));
        }
        self.parse(setting, &value)?;
        self.store(&name, value);
        Ok(())
    }

    /// Joins the values of a `SET` into one string. Identifiers in a list setting are quoted where necessary.
    pub(crate) fn joined(name: &str, values: &[String]) -> String {
        if find(name).is_ok_and(|setting| matches!(setting.kind, SettingKind::List)) {
            return values.iter().map(|value| quote(value)).collect::<Vec<_>>().join(", ");
        }
        values.join(", ")
    }

    /// Executes `SET`. The value outlasts the transaction and overrides an earlier `SET LOCAL`.
    pub(crate) fn set_for_session(&mut self, name: &str, value: &str) -> Result<()> {
        self.set(name, value)?;
        self.replaced.remove(&name.to_ascii_lowercase());
        self.note_choice(name);
        Ok(())
    }

    /// Executes `SET LOCAL`. The value lasts until the transaction ends.
    pub(crate) fn set_local(&mut self, name: &str, value: &str) -> Result<()> {
        let before = self.get(name).map_or_default(str::to_owned);
        self.set(name, value)?;
        self.replaced.entry(name.to_ascii_lowercase()).or_insert(before);
        Ok(())
    }

    /// Sets the transaction time that `now` resolves to in the next statement.
    pub(crate) fn begin(&mut self, now: i64) {
        self.now = now;
    }

    /// Returns the last event timestamp that is visible under `rotabase.as_of`, if that is set.
    pub(crate) fn as_of(&self) -> Option<Timestamp> {
        self.as_of
    }

    /// Returns `rotabase.scenario`, or `None` for the plan.
    pub(crate) fn scenario(&self) -> Option<&str> {
        self.scenario.as_deref()
    }

    /// Returns whether the running statement has selected another scenario with `set_config`.
    pub(crate) fn is_leaving_scenario(&self) -> bool {
        let requested = self.shared.requested.value(SCENARIO);
        requested.is_some_and(|it| it != self.scenario().unwrap_or_default())
    }

    /// Sets whether statements are kept from changing the current value of `rotabase.scenario`.
    pub(crate) fn pin_scenario(&mut self, is_pinned: bool) {
        self.pinned_scenario = is_pinned.then(|| self.scenario.clone().unwrap_or_default());
    }

    /// Returns the value of a setting.
    pub(crate) fn get(&self, name: &str) -> Result<&str> {
        let value = self.shared.all.get(name);
        let value = value.or_else(|| self.shared.all.get(&name.to_ascii_lowercase()));
        value.map(String::as_str).ok_or_else(|| unknown(&name.to_ascii_lowercase()))
    }

    /// Resets a setting to the session's default until the transaction ends.
    pub(crate) fn reset_local(&mut self, name: &str) -> Result<()> {
        let before = self.get(name)?.to_owned();
        let lasting = (self.replaced.clone(), self.reverted_scenario.clone());
        self.reset(name)?;
        (self.replaced, self.reverted_scenario) = lasting;
        self.replaced.entry(name.to_ascii_lowercase()).or_insert(before);
        Ok(())
    }

    /// Resets a setting to the session's default.
    pub(crate) fn reset(&mut self, name: &str) -> Result<()> {
        let name = name.to_ascii_lowercase();
        self.replaced.remove(&name);
        self.note_choice(&name);
        match self.defaults.get(&name).cloned() {
            Some(_) if is_fixed(&name) => {}
            Some(value) => self.assign(&name, &value)?,
            None if self.shared.all.contains_key(&name) => self.store(&name, String::new()),
            None => return Err(unknown(&name)),
        }
        Ok(())
    }

    /// Executes `RESET ALL`.
    pub(crate) fn reset_all(&mut self) -> Result<()> {
        // RESET ALL does not change the session's role or authorization, or the transaction's modes.
        let is_other = |name: &&String| match name.as_str() {
            "role" | "session_authorization" => false,
            SCENARIO => self.pinned_scenario.is_none(),
            name => !support::is_transaction_mode(name),
        };
        let names: Vec<String> = self.shared.all.keys().filter(is_other).cloned().collect();
        names.iter().try_for_each(|name| self.reset(name))
    }

    /// Saves the settings for [`Self::leave_transaction`]. Does nothing if they are already saved.
    pub(crate) fn enter_transaction(&mut self) {
        self.saved.get_or_insert_with(|| Arc::clone(&self.shared));
    }

    /// Returns whether changes to settings currently belong to an open transaction.
    pub(crate) fn in_transaction(&self) -> bool {
        self.saved.is_some()
    }

    /// Sets the catalog that the `reg*` types and the system views use.
    pub(crate) fn show_objects(&mut self, objects: Arc<dyn ObjectNames>) {
        Arc::make_mut(&mut self.shared).objects = objects;
    }

    /// Ends a transaction. Local settings are always reverted, and the others are reverted unless it committed.
    pub(crate) fn leave_transaction(&mut self, committed: bool) {
        let Some(saved) = self.saved.take() else { return };
        for (name, value) in std::mem::take(&mut self.replaced) {
            // The value was valid when it was set.
            let _ = self.assign(&name, &value);
        }
        if !committed {
            self.roll_back(|settings| settings.assign_all(&saved.all));
        }
        for (name, default) in [
            ("transaction_isolation", "default_transaction_isolation"),
            ("transaction_read_only", "default_transaction_read_only"),
            ("transaction_deferrable", "default_transaction_deferrable"),
        ] {
            let default = self.get(default).unwrap_or_default();
            if self.get(name).ok() != Some(default) {
                let default = default.to_owned();
                let _ = self.assign(name, &default);
            }
        }
    }

    /// Returns a snapshot for [`Self::restore`].
    pub(crate) fn save(&self) -> SettingsSnapshot {
        SettingsSnapshot { all: Arc::clone(&self.shared.all), replaced: self.replaced.clone() }
    }

    /// Restores a snapshot taken earlier in the transaction.
    pub(crate) fn restore(&mut self, saved: &SettingsSnapshot) {
        self.roll_back(|settings| {
            settings.assign_all(&saved.all);
            settings.replaced.clone_from(&saved.replaced);
        });
    }

    fn assign_all(&mut self, saved: &Arc<BTreeMap<String, String>>) {
        if Arc::ptr_eq(&self.shared.all, saved) {
            return;
        }
        // As in PostgreSQL, a custom setting created since then stays defined, with an empty value.
        let new = self.shared.all.keys().filter(|name| !saved.contains_key(*name));
        for name in new.cloned().collect::<Vec<_>>() {
            self.store(&name, String::new());
        }
        let mut values: Vec<(String, String)> =
            saved.iter().map(|(name, value)| (name.clone(), value.clone())).collect();
        // Restore `session_authorization` first, because setting it resets `role`.
        values.sort_by_key(|(name, _)| name != "session_authorization");
        for (name, value) in values {
            if self.shared.all.get(&name) != Some(&value) {
                // The value was valid when it was set.
                let _ = self.assign(&name, &value);
            }
        }
    }

    /// Returns the settings that are reported to the client at start-up.
    pub(crate) fn reportable(&self) -> Vec<(String, String)> {
        let value = |name| self.get(name).map_or_default(str::to_owned);
        REPORTED.map(|name| (display_name(name).to_owned(), value(name))).into()
    }

    /// Takes the reported settings that have changed since the last call.
    pub(crate) fn take_changes(&mut self) -> Vec<(String, String)> {
        std::mem::take(&mut self.reported)
    }

    /// Returns `statement_timeout`, or `None` if it is 0.
    pub(crate) fn statement_timeout(&self) -> Option<Duration> {
        self.statement_timeout
    }

    /// Returns the settings for statement logging.
    pub(crate) fn statement_log(&self) -> StatementLog {
        self.log
    }

    /// Returns whether `log_min_error_statement` is `error` or lower.
    pub(crate) fn logs_errors(&self) -> bool {
        self.logs_errors
    }

    /// `pg_stat_statements.track`.
    pub(crate) fn tracks_statements(&self) -> bool {
        self.tracks_statements
    }

    /// `client_min_messages`.
    pub(crate) fn message_level(&self) -> MessageLevel {
        self.message_level
    }

    /// Whether a setting is `on`.
    pub(crate) fn is_on(&self, name: &str) -> bool {
        self.get(name).is_ok_and(|value| value == "on")
    }

    /// The revision of the roles and views in `rotabase.read_after`, or 0.
    pub(crate) fn read_after_catalog(&self) -> u64 {
        self.read_after_catalog
    }

    /// `rotabase.read_after`.
    pub(crate) fn read_after(&self) -> Option<&Positions> {
        self.read_after.as_ref()
    }

    /// `rotabase.correlation_id`, if it is set.
    pub(crate) fn correlation(&self) -> Option<&str> {
        self.correlation.as_deref()
    }

    /// `rotabase.note`, if it is set.
    pub(crate) fn note(&self) -> Option<&str> {
        self.note.as_deref()
    }

    /// `rotabase.verdict`.
    pub(crate) fn wants_verdict(&self) -> bool {
        self.verdict
    }

    /// `default_transaction_read_only`.
    pub(crate) fn is_read_only(&self) -> bool {
        self.read_only
    }

    /// Whether `default_transaction_isolation` is `serializable`.
    pub(crate) fn is_serializable(&self) -> bool {
        self.serializable
    }

    /// `rotabase.consistency`.
    pub(crate) fn consistency(&self) -> Consistency {
        self.consistency.unwrap_or(Consistency::Session)
    }

    /// Sets a value without any check, and notes the change if the setting is reported.
    pub(crate) fn store(&mut self, name: &str, value: String) {
        if self.shared.all.get(name) == Some(&value) {
            return;
        }
        if let Some(name) = REPORTED.into_iter().find(|it| *it == name).map(display_name) {
            // Keep only the latest value, because the console's sessions never take the changes.
            self.reported.retain(|(other, _)| other != name);
            self.reported.push((name.to_owned(), value.clone()));
        }
        let shared = Arc::make_mut(&mut self.shared);
        Arc::make_mut(&mut shared.all).insert(name.to_owned(), value);
    }

    /// Updates the parsed form of a setting that affects execution.
    fn parse(&mut self, setting: &Setting, value: &str) -> Result<()> {
        let if_set = || (!value.is_empty()).then(|| value.to_owned());

        match setting.name {
            "timezone" => {
                let zone = rotabase_queries::types::datetime::zone::find(value)
                    .ok_or_else(|| bad_value(setting, value))?;
                let shared = Arc::make_mut(&mut self.shared);
                shared.time_zone = zone;
                value.clone_into(&mut shared.time_zone_name);
            }
            "datestyle" => {
                let shared = Arc::make_mut(&mut self.shared);
                shared.date_style = DateStyle::parse(value, shared.date_style).unwrap_or_default();
            }
            "intervalstyle" => {
                Arc::make_mut(&mut self.shared).interval_style =
                    IntervalStyle::parse(value).unwrap_or_default();
            }
            "extra_float_digits" => {
                Arc::make_mut(&mut self.shared).extra_float_digits = value.parse().unwrap_or(1);
            }
            "client_encoding" => {
                Arc::make_mut(&mut self.shared).encoding =
                    Encoding::find(value).unwrap_or_default();
            }
            "bytea_output" => Arc::make_mut(&mut self.shared).bytea_escape = value == "escape",
            "application_name" => {
                value.clone_into(&mut Arc::make_mut(&mut self.shared).application_name);
            }
            "role" => {
                let shared = Arc::make_mut(&mut self.shared);
                let user = if value == "none" { shared.session_user.as_str() } else { value };
                shared.user = user.to_owned();
            }
            "session_authorization" => {
                let shared = Arc::make_mut(&mut self.shared);
                value.clone_into(&mut shared.session_user);
                value.clone_into(&mut shared.user);
                self.store("role", "none".to_owned());
            }
            "search_path" => {
                Arc::make_mut(&mut self.shared).search_path = search_path(value, &self.shared.user);
            }
            "statement_timeout" => self.statement_timeout = parse_timeout(value),
            "pg_stat_statements.track" => self.tracks_statements = value != "none",
            "client_min_messages" => self.message_level = MessageLevel::named(value),
            name if name.starts_with("log_") => self.parse_log(name, value),
            CONSISTENCY => {
                self.consistency = Some(match value {
                    "eventual" => Consistency::Eventual,
                    "strong" => Consistency::Strong,
                    _ => Consistency::Session,
                });
            }
            "default_transaction_read_only" => self.read_only = value == "on",
            "default_transaction_isolation" => self.serializable = value == "serializable",
            "rotabase.verdict" => self.verdict = value == "on",
            SCENARIO => self.scenario = if_set(),
            "rotabase.note" => self.note = if_set(),
            IDEMPOTENCY_KEY => self.idempotency_key = if_set(),
            "rotabase.correlation_id" => self.correlation = if_set(),
            "rotabase.read_after" => {
                let token = if_set().map(|it| it.parse::<PositionToken>()).transpose();
                let token = token.map_err(|_| bad_value(setting, value))?;
                self.read_after = token.as_ref().map(PositionToken::highest);
                self.read_after_catalog = catalog_revision(value).unwrap_or(0);
            }
            _ => {}
        }

        Ok(())
    }

    /// Updates the parsed form of a statement logging setting.
    fn parse_log(&mut self, name: &str, value: &str) {
        match (name, value) {
            ("log_statement", "ddl") => self.log.statements = Logged::Definitions,
            ("log_statement", "mod") => self.log.statements = Logged::Changes,
            ("log_statement", "all") => self.log.statements = Logged::All,
            ("log_statement", _) => self.log.statements = Logged::Nothing,
            ("log_duration", value) => self.log.durations = value == "on",
            ("log_min_duration_statement", value) => self.log.slower_than = duration(value),
            ("log_min_error_statement", "log" | "fatal" | "panic") => self.logs_errors = false,
            ("log_min_error_statement", _) => self.logs_errors = true,
            ("log_parameter_max_length_on_error", value) => {
                self.log.error_parameter_bytes = value.parse().unwrap_or(usize::MAX);
            }
            _ => {}
        }
    }

    /// Parses and stores `rotabase.as_of`. Later changes of the time zone do not affect the stored time.
    fn instant(&mut self, value: &str) -> Result<String> {
        if value.is_empty() {
            self.as_of = None;
            return Ok(String::new());
        }
        let read_context = text::ReadContext { settings: &self.shared, now: self.now };
        let instant = text::read(PgType::TimestampTz, value, &read_context)?;
        if let Datum::TimestampTz(microseconds) = instant {
            self.as_of = Some(last_timestamp(microseconds));
        }
        Ok(text::to_string(&instant, PgType::TimestampTz, &self.shared))
    }
}

/// Parses a duration whose default unit is milliseconds. Returns `None` if it is negative or invalid.
fn duration(value: &str) -> Option<Duration> {
    let read = read_integer(value, Some(SettingUnit::Milliseconds)).ok()?;
    u64::try_from(read).ok().map(Duration::from_millis)
}

/// Returns the duration in the value of a timeout setting, or `None` if it is 0.
pub fn parse_timeout(value: &str) -> Option<Duration> {
    duration(value).filter(|it| !it.is_zero())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::settings::{REMOVED, check_default, check_session_default};
    use rotabase_queries::error::SqlState;

    fn session() -> SessionSettings {
        SessionSettings::new(
            Arc::new(rotabase_queries::types::BuiltInNames),
            "rotabase",
            "rotabase",
            1,
            &[],
            0,
        )
        .expect("defaults are valid")
    }

    #[test]
    fn values_are_checked_and_normalised() {
        let mut settings = session();
        settings.set("statement_timeout", "2s").expect("a time");
        assert_eq!(settings.get("statement_timeout").expect("known"), "2s");
        assert_eq!(settings.statement_timeout(), Some(Duration::from_secs(2)));
        assert_eq!(
            settings.set("statement_timeout", "soon").expect_err("no time").state,
            SqlState::INVALID_PARAMETER_VALUE
        );
        settings.set("log_min_duration_statement", "-1").expect("none");
        assert_eq!(settings.get("log_min_duration_statement").expect("known"), "-1");
        assert_eq!(settings.statement_log().slower_than, None);
        assert_eq!(
            settings.set("nothing", "1").expect_err("unknown").state,
            SqlState::UNDEFINED_OBJECT
        );
        assert_eq!(
            settings.set("server_version", "9").expect_err("fixed").state,
            SqlState::CANT_CHANGE_RUNTIME_PARAM
        );
        settings.set("rotabase.consistency", "STRONG").expect("a word");
        assert_eq!(settings.consistency(), Consistency::Strong);
    }

    #[test]
    fn removed_settings_pass_only_as_server_defaults() {
        for name in REMOVED {
            let error = session().set(name, "on").expect_err("removed");
            assert_eq!(error.state, SqlState::UNDEFINED_OBJECT);
            assert!(error.hint.as_ref().is_some_and(|it| it.starts_with("Remove the setting.")));
            assert_eq!(check_default(name, "on", &Settings::default()), Err(error));
            assert_eq!(check_session_default(name, "on"), Ok(()));
        }
    }

    #[test]
    fn only_reported_settings_produce_changes() {
        let mut settings = session();
        settings.set("timezone", "Europe/Berlin").expect("a zone");
        settings.set("work_mem", "1024").expect("accepted");
        assert_eq!(settings.take_changes(), [("TimeZone".to_owned(), "Europe/Berlin".to_owned())]);
        settings.reset_all().expect("defaults are valid");
        assert_eq!(settings.get("timezone").expect("known"), "UTC");
    }

    #[test]
    fn rollback_restores_settings() {
        let mut settings = session();
        settings.enter_transaction();
        settings.set("application_name", "planner").expect("text");
        settings.leave_transaction(false);
        assert_eq!(settings.get("application_name").expect("known"), "");
    }

    #[test]
    fn local_settings_end_with_the_transaction() {
        let mut settings = session();
        let name = |settings: &SessionSettings| {
            settings.get("application_name").expect("known").to_owned()
        };
        settings.set_for_session("application_name", "planner").expect("text");
        settings.enter_transaction();
        settings.reset_local("application_name").expect("known");
        assert_eq!(name(&settings), "");
        settings.leave_transaction(true);
        assert_eq!(name(&settings), "planner");
        settings.enter_transaction();
        settings.set_local("application_name", "other").expect("text");
        settings.reset("application_name").expect("known");
        settings.leave_transaction(true);
        assert_eq!(name(&settings), "");
    }

    #[test]
    fn total_size_of_settings_is_limited() {
        let mut settings = session();
        let value = "v".repeat(SETTINGS_BYTES_MAX / 4);
        let full = (0..5).find_map(|number| settings.set(&format!("my.{number}"), &value).err());
        assert_eq!(full.expect("five quarters").state, SqlState::PROGRAM_LIMIT_EXCEEDED);
        settings.set("my.0", &value).expect("the old value is replaced");
    }
}
