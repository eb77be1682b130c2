//! The session's settings: their names, defaults, checks and what `SHOW` says.
//!
//! Every setting is a row of one [`table`]. The values are checked by [`value`] and kept as text, as PostgreSQL shows
//! them; the few that change what expressions give are kept parsed beside it, in [`Settings`], which running
//! statements share.

mod described;
mod table;
mod value;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Positions;
use rotabase_queries::as_of::last_timestamp;
use rotabase_queries::catalog::quote;
use rotabase_queries::catalog::setting_unit::{SettingUnit, read_integer};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{SETTINGS_BYTES_MAX, Settings, settings_too_long};
use rotabase_queries::types::datetime::{DateStyle, IntervalStyle};
use rotabase_queries::types::{Datum, Encoding, ObjectNames, PgType, text};

pub(crate) use described::catalog_rows;
pub(crate) use table::is_for_superusers;
use table::{Kind, SETTINGS, Setting, display_name};
pub use table::{SERVER_VERSION, SERVER_VERSION_NUM};
use value::{bad_value, normalise, search_path};

use crate::database::Consistency;
use crate::session::api::{Logged, StatementLog};

/// The settings of one session.
#[derive(Clone, Debug)]
pub(crate) struct SessionSettings {
    shared: Arc<Settings>,
    defaults: Arc<BTreeMap<String, String>>,
    /// What `SET LOCAL` and a block's `SET` have to give back when the block ends.
    saved: Option<Arc<Settings>>,
    /// What `SET LOCAL` has replaced in this block.
    replaced: BTreeMap<String, String>,
    statement_timeout: Option<Duration>,
    log: StatementLog,
    consistency: Consistency,
    read_after: Option<Positions>,
    correlation: Option<String>,
    note: Option<String>,
    verdict: bool,
    read_only: bool,
    serializable: bool,
    as_of: Option<Timestamp>,
    /// What `now` means in a value.
    now: i64,
    reported: Vec<(String, String)>,
}

/// Settings as they were at some time of a transaction.
#[derive(Clone, Debug, Default)]
pub(crate) struct Saved {
    shared: Arc<Settings>,
    replaced: BTreeMap<String, String>,
}

impl SessionSettings {
    /// The settings at the start of a session. `options` are what the client's start-up message set; they
    /// become the session's defaults, to which RESET returns.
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
            saved: None,
            replaced: BTreeMap::new(),
            statement_timeout: None,
            log: StatementLog::default(),
            consistency: Consistency::Session,
            read_after: None,
            correlation: None,
            note: None,
            verdict: false,
            read_only: false,
            serializable: false,
            as_of: None,
            now,
            reported: Vec::new(),
        };
        // An instant is read in the time zone, whichever comes first.
        let is_zone = |name: &str| name.eq_ignore_ascii_case("timezone");
        let (zones, others): (Vec<_>, Vec<_>) = options.iter().partition(|(name, _)| is_zone(name));
        for (name, value) in zones.into_iter().chain(others) {
            settings.set(name, value)?;
        }
        settings.defaults = Arc::clone(&settings.shared.all);
        settings.reported.clear();
        Ok(settings)
    }

    /// The role whose privileges count, and the session user.
    pub(crate) fn identity(&self) -> (&str, &str) {
        (&self.shared.user, &self.shared.session_user)
    }

    /// What running statements see.
    pub(crate) fn shared(&self) -> Arc<Settings> {
        Arc::clone(&self.shared)
    }

    /// Sets a setting to a value as the user wrote it.
    pub(crate) fn set(&mut self, name: &str, value: &str) -> Result<()> {
        let others = self.shared.all.iter().filter(|(other, _)| !other.eq_ignore_ascii_case(name));
        let bytes: usize = others.map(|(name, value)| name.len() + value.len()).sum();
        if bytes + name.len() + value.len() > SETTINGS_BYTES_MAX {
            return Err(settings_too_long());
        }
        self.assign(name, value)
    }

    /// The same for a value that there was before.
    fn assign(&mut self, name: &str, value: &str) -> Result<()> {
        let name = name.to_ascii_lowercase();
        let setting = match find(&name) {
            Ok(setting) => setting,
            // As in PostgreSQL, a name with a dot may be anything: an extension's placeholder.
            Err(_) if name.contains('.') && !name.starts_with("rotabase.") => {
                self.store(&name, value.to_owned());
                return Ok(());
            }
            Err(error) => return Err(error),
        };
        let value = match setting.kind {
            Kind::Instant => self.instant(value)?,
            _ => normalise(setting, value, &self.shared)?,
        };
        self.parse(setting, &value)?;
        self.store(&name, value);
        Ok(())
    }

    /// The values of a `SET` as one; names in a list of names are quoted where they have to be.
    pub(crate) fn joined(name: &str, values: &[String]) -> String {
        if find(name).is_ok_and(|setting| matches!(setting.kind, Kind::List)) {
            return values.iter().map(|value| quote(value)).collect::<Vec<_>>().join(", ");
        }
        values.join(", ")
    }

    /// `SET`: sets a setting beyond the end of a block, whatever `SET LOCAL` said before.
    pub(crate) fn set_for_session(&mut self, name: &str, value: &str) -> Result<()> {
        self.set(name, value)?;
        self.replaced.remove(&name.to_ascii_lowercase());
        Ok(())
    }

    /// `SET LOCAL`: sets a setting until the block ends.
    pub(crate) fn set_local(&mut self, name: &str, value: &str) -> Result<()> {
        let before = self.get(name).map(str::to_owned).unwrap_or_default();
        self.set(name, value)?;
        self.replaced.entry(name.to_ascii_lowercase()).or_insert(before);
        Ok(())
    }

    /// A statement begins at this time of the transaction.
    pub(crate) fn begin(&mut self, now: i64) {
        self.now = now;
    }

    /// `rotabase.as_of`: the last timestamp that is seen.
    pub(crate) fn as_of(&self) -> Option<Timestamp> {
        self.as_of
    }

    /// The value of a setting.
    pub(crate) fn get(&self, name: &str) -> Result<&str> {
        let value = self.shared.all.get(name);
        let value = value.or_else(|| self.shared.all.get(&name.to_ascii_lowercase()));
        value.map(String::as_str).ok_or_else(|| unknown(&name.to_ascii_lowercase()))
    }

    /// Returns a setting to the session's default until the block ends.
    pub(crate) fn reset_local(&mut self, name: &str) -> Result<()> {
        let before = self.get(name)?.to_owned();
        let replaced = self.replaced.clone();
        self.reset(name)?;
        self.replaced = replaced;
        self.replaced.entry(name.to_ascii_lowercase()).or_insert(before);
        Ok(())
    }

    /// Returns a setting to the session's default.
    pub(crate) fn reset(&mut self, name: &str) -> Result<()> {
        let name = name.to_ascii_lowercase();
        self.replaced.remove(&name);
        match self.defaults.get(&name).cloned() {
            Some(value) if find(&name).is_ok_and(|it| matches!(it.kind, Kind::Fixed)) => {
                drop(value);
            }
            Some(value) => self.assign(&name, &value)?,
            None if self.shared.all.contains_key(&name) => self.store(&name, String::new()),
            None => return Err(unknown(&name)),
        }
        Ok(())
    }

    /// Returns every setting to the session's default.
    pub(crate) fn reset_all(&mut self) -> Result<()> {
        // Who a session acts as is not among them.
        let is_other = |name: &&String| !matches!(name.as_str(), "role" | "session_authorization");
        let names: Vec<String> = self.shared.all.keys().filter(is_other).cloned().collect();
        names.iter().try_for_each(|name| self.reset(name))
    }

    /// Remembers the settings, so that [`Self::leave_transaction`] can bring them back; nothing if that was done before.
    pub(crate) fn enter_transaction(&mut self) {
        self.saved.get_or_insert_with(|| Arc::clone(&self.shared));
    }

    /// Whether what is set now is a part of a transaction that has not ended.
    pub(crate) fn in_transaction(&self) -> bool {
        self.saved.is_some()
    }

    /// Makes these the names behind the `reg*` types, and what the catalog shows.
    pub(crate) fn show_objects(&mut self, objects: Arc<dyn ObjectNames>) {
        Arc::make_mut(&mut self.shared).objects = objects;
    }

    /// At the end of a transaction: what it set stays if it committed, and goes if it did not.
    pub(crate) fn leave_transaction(&mut self, committed: bool) {
        let Some(saved) = self.saved.take() else { return };
        for (name, value) in std::mem::take(&mut self.replaced) {
            // The value was valid when it was set.
            let _ = self.assign(&name, &value);
        }
        if !committed {
            self.assign_all(&saved);
        }
        for name in ["transaction_isolation", "transaction_read_only", "transaction_deferrable"] {
            let default = self.get(&format!("default_{name}")).unwrap_or_default().to_owned();
            let _ = self.assign(name, &default);
        }
    }

    /// What is set now, for [`Self::restore`].
    pub(crate) fn save(&self) -> Saved {
        Saved { shared: Arc::clone(&self.shared), replaced: self.replaced.clone() }
    }

    /// Brings back what was set at another time of the transaction.
    pub(crate) fn restore(&mut self, saved: &Saved) {
        self.assign_all(&saved.shared);
        self.replaced.clone_from(&saved.replaced);
    }

    fn assign_all(&mut self, saved: &Settings) {
        // As in PostgreSQL, a name that there was not stays known, and says nothing.
        let new = self.shared.all.keys().filter(|name| !saved.all.contains_key(*name));
        for name in new.cloned().collect::<Vec<_>>() {
            self.store(&name, String::new());
        }
        let mut values: Vec<(String, String)> =
            saved.all.iter().map(|(name, value)| (name.clone(), value.clone())).collect();
        // It takes the role back, which then is what it was.
        values.sort_by_key(|(name, _)| name != "session_authorization");
        for (name, value) in values {
            if self.shared.all.get(&name) != Some(&value) {
                // The value was valid when it was set.
                let _ = self.assign(&name, &value);
            }
        }
    }

    /// The settings that clients are told at the start.
    pub(crate) fn reportable(&self) -> Vec<(String, String)> {
        SETTINGS
            .iter()
            .filter(|it| it.reported)
            .map(|it| {
                (
                    display_name(it.name).to_owned(),
                    self.shared.all.get(it.name).cloned().unwrap_or_default(),
                )
            })
            .collect()
    }

    /// The reported settings that have changed since the last call.
    pub(crate) fn take_changes(&mut self) -> Vec<(String, String)> {
        std::mem::take(&mut self.reported)
    }

    /// `statement_timeout`, none for 0.
    pub(crate) fn statement_timeout(&self) -> Option<Duration> {
        self.statement_timeout
    }

    /// What the log says of statements.
    pub(crate) fn statement_log(&self) -> StatementLog {
        self.log
    }

    /// Whether a setting is `on`.
    pub(crate) fn is_on(&self, name: &str) -> bool {
        self.get(name).is_ok_and(|value| value == "on")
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
        self.consistency
    }

    /// Sets a setting that users cannot set.
    pub(crate) fn set_fixed(&mut self, name: &str, value: String) {
        self.store(name, value);
    }

    fn store(&mut self, name: &str, value: String) {
        if self.shared.all.get(name) == Some(&value) {
            return;
        }
        if let Some(setting) = SETTINGS.iter().find(|it| it.name == name && it.reported) {
            self.reported.push((display_name(setting.name).to_owned(), value.clone()));
        }
        let shared = Arc::make_mut(&mut self.shared);
        Arc::make_mut(&mut shared.all).insert(name.to_owned(), value);
    }

    /// Keeps the parsed form of what changes how statements run.
    fn parse(&mut self, setting: &Setting, value: &str) -> Result<()> {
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
                let user = self.shared.user.clone();
                Arc::make_mut(&mut self.shared).search_path = search_path(value, &user);
            }
            "statement_timeout" => {
                self.statement_timeout = duration(value).filter(|it| !it.is_zero());
            }
            name if name.starts_with("log_") => self.parse_log(name, value),
            "rotabase.consistency" => {
                self.consistency = match value {
                    "eventual" => Consistency::Eventual,
                    "strong" => Consistency::Strong,
                    _ => Consistency::Session,
                };
            }
            "default_transaction_read_only" => self.read_only = value == "on",
            "default_transaction_isolation" => self.serializable = value == "serializable",
            "rotabase.verdict" => self.verdict = value == "on",
            "rotabase.note" => self.note = (!value.is_empty()).then(|| value.to_owned()),
            "rotabase.correlation_id" => {
                self.correlation = (!value.is_empty()).then(|| value.to_owned());
            }
            "rotabase.read_after" => {
                self.read_after = if value.is_empty() {
                    None
                } else {
                    Some(value.parse().map_err(|_| bad_value(setting, value))?)
                };
            }
            _ => {}
        }
        Ok(())
    }

    /// The same for what the log says of statements.
    fn parse_log(&mut self, name: &str, value: &str) {
        match (name, value) {
            ("log_statement", "ddl") => self.log.statements = Logged::Definitions,
            ("log_statement", "mod") => self.log.statements = Logged::Changes,
            ("log_statement", "all") => self.log.statements = Logged::All,
            ("log_statement", _) => self.log.statements = Logged::Nothing,
            ("log_duration", value) => self.log.durations = value == "on",
            ("log_min_duration_statement", value) => self.log.slower_than = duration(value),
            _ => {}
        }
    }

    /// Reads an instant and keeps it; it does not change with the time zone from then on.
    fn instant(&mut self, value: &str) -> Result<String> {
        if value.is_empty() {
            self.as_of = None;
            return Ok(String::new());
        }
        let context = text::ReadContext { settings: &self.shared, now: self.now };
        let instant = text::read(PgType::TimestampTz, value, &context)?;
        if let Datum::TimestampTz(microseconds) = instant {
            self.as_of = Some(last_timestamp(microseconds));
        }
        Ok(text::to_string(&instant, PgType::TimestampTz, &self.shared))
    }
}

/// A number of milliseconds; none below zero.
fn duration(value: &str) -> Option<Duration> {
    let read = read_integer(value, Some(SettingUnit::Milliseconds)).ok()?;
    u64::try_from(read).ok().map(Duration::from_millis)
}

/// The form in which a value of a setting would be kept; a value of a name that is not known is kept as it is.
pub(crate) fn normalised(name: &str, value: &str, settings: &Settings) -> Result<String> {
    match find(name) {
        Ok(setting) => normalise(setting, value, settings),
        Err(_) => Ok(value.to_owned()),
    }
}

/// Refuses a name and a value of a setting that sessions cannot begin with.
pub fn check_session_default(name: &str, value: &str) -> Result<()> {
    check_default(name, value, &Settings::default())
}

/// Refuses what new sessions cannot begin with.
pub(crate) fn check_default(name: &str, value: &str, settings: &Settings) -> Result<()> {
    let setting = match find(name) {
        Ok(setting) => setting,
        Err(_) if name.contains('.') && !name.starts_with("rotabase.") => return Ok(()),
        Err(error) => return Err(error),
    };
    normalise(setting, value, settings).map(|_| ())
}

fn find(name: &str) -> Result<&'static Setting> {
    SETTINGS.iter().find(|it| it.name == name).ok_or_else(|| unknown(name))
}

fn unknown(name: &str) -> SqlError {
    SqlError::new(
        SqlState::UNDEFINED_OBJECT,
        format!("unrecognized configuration parameter \"{name}\""),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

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
    fn clients_are_told_of_what_they_follow() {
        let mut settings = session();
        settings.set("timezone", "Europe/Berlin").expect("a zone");
        settings.set("work_mem", "1024").expect("accepted");
        assert_eq!(settings.take_changes(), [("TimeZone".to_owned(), "Europe/Berlin".to_owned())]);
        settings.reset_all().expect("defaults are valid");
        assert_eq!(settings.get("timezone").expect("known"), "UTC");
    }

    #[test]
    fn a_block_that_rolls_back_takes_its_settings_with_it() {
        let mut settings = session();
        settings.enter_transaction();
        settings.set("application_name", "planner").expect("text");
        settings.leave_transaction(false);
        assert_eq!(settings.get("application_name").expect("known"), "");
    }

    #[test]
    fn what_is_local_ends_with_its_block() {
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
    fn settings_do_not_grow_without_end() {
        let mut settings = session();
        let value = "v".repeat(SETTINGS_BYTES_MAX / 4);
        let full = (0..5).find_map(|number| settings.set(&format!("my.{number}"), &value).err());
        assert_eq!(full.expect("five quarters").state, SqlState::PROGRAM_LIMIT_EXCEEDED);
        settings.set("my.0", &value).expect("it takes the place of what was there");
    }
}
