//! The server log entries of a session: connections, disconnections, logged statements and changes to roles and views.
//!
//! The messages use PostgreSQL's wording, so that its log analysers work. Passwords are always redacted.

use std::borrow::Cow;
use std::net::SocketAddr;

use rotabase_queries::catalog::SessionRow;
use rotabase_queries::error::{SqlError, SqlState};
use rotabase_queries::sql::{Effect, without_literals};

use super::client::Session;
use crate::context::session_statement::SessionStatement;
use crate::node::passwords::{HIDDEN, without_password};
use crate::node::session_registry::SessionActivity;

/// The `tracing` target of session log entries. They are written regardless of `log_level`, because their own settings
/// enable them.
pub const LOG_TARGET: &str = "rotabase::log";

/// The maximum number of bytes of a statement, or of its parameters, in one log entry.
const LOGGED_BYTES_MAX: usize = 16 << 10;

/// Writes a log entry tagged with a session's user, database, application and client address.
pub(super) fn write_entry(
    session: &SessionActivity,
    message: &str,
    detail: Option<&str>,
    error: Option<(SqlState, &str)>,
) {
    let SessionRow { pid, user, database, application_name, client_address, client_port, .. } =
        session.row();
    let client = match (client_address, client_port) {
        (Some(address), Some(port)) => format!("{address}:{port}"),
        // Embedded sessions have negative process ids and no connection.
        _ if pid < 0 => "[embedded]".to_owned(),
        _ => "[local]".to_owned(),
    };

    let message = in_one_entry(message);
    let detail = detail.map(in_one_entry);
    let reason = error.map(|(_, reason)| in_one_entry(reason));
    tracing::info!(
        target: LOG_TARGET,
        sqlstate = error.map(|(state, _)| state.0),
        reason = reason.as_deref(),
        detail = detail.as_deref(),
        user,
        database,
        application = application_name,
        client,
        session = pid,
        "{message}"
    );
}

/// Logs a failed statement. `prefix` can have its duration.
pub(super) fn write_failure(
    session: &SessionActivity,
    prefix: &str,
    text: &str,
    error: &SqlError,
    parameters: Option<&str>,
) {
    // The syntax error may be a missing or misspelt PASSWORD.
    let names_role =
        |word: &str| ["role", "user", "group"].iter().any(|it| word.eq_ignore_ascii_case(it));
    let may_have_password =
        error.state == SqlState::SYNTAX_ERROR && text.split_whitespace().any(names_role);
    // A password can also precede that word, as the value of a variable.
    let names_password = without_password(text).ends_with(HIDDEN);
    let masked =
        (names_password || may_have_password).then(|| without_literals(&without_password(text)));
    let text = without_password(masked.as_deref().unwrap_or(text));

    // The error message can quote the redacted part.
    let reason = if names_password { HIDDEN.into() } else { logged_reason(error) };
    let message = format!("{prefix}statement failed: {text}");
    write_entry(session, &message, parameters, Some((error.state, &reason)));
}

/// Returns an error message for the log. A syntax error quotes part of the statement, and that part can be a password.
pub fn logged_reason(error: &SqlError) -> Cow<'_, str> {
    match (error.state, error.position) {
        (SqlState::SYNTAX_ERROR, Some(at)) => format!("syntax error at character {at}").into(),
        (SqlState::SYNTAX_ERROR, None) => "syntax error".into(),
        _ => without_password(&error.message),
    }
}

/// Logs a client that was refused a session, over any protocol.
pub fn log_refused_login(
    user: &str,
    client: Option<SocketAddr>,
    application: Option<&str>,
    error: &SqlError,
) {
    tracing::info!(
        user = &*in_one_entry(user),
        application,
        client = client.map(tracing::field::display),
        sqlstate = error.state.0,
        // The message can quote the user's name.
        reason = %without_controls(&in_one_entry(&error.message)),
        "connection refused"
    );
}

/// Logs that a login must fail because its role has no password. The client's error omits that, to hide the role.
pub fn log_missing_password(user: &str) {
    tracing::info!(
        user = &*in_one_entry(user),
        hint = "Set one with ALTER ROLE … PASSWORD.",
        "the role has no password, but its login requires one"
    );
}

impl Session {
    /// Writes a log entry of this session.
    pub(crate) fn write_log(&self, message: &str, detail: Option<&str>) {
        write_entry(self.entry.activity(), message, detail, None);
    }

    /// Logs a statement that failed before or after its execution, unless `log_min_error_statement` disables that.
    pub(crate) fn log_failure(&self, text: &str, error: &SqlError) {
        if self.context.settings.logs_errors() {
            write_failure(self.entry.activity(), "", text, error, None);
        }
    }

    /// Returns a statement's effect and its redacted text. For EXECUTE, the effect is that of the prepared statement.
    pub(crate) fn logged(&self, prepared: &SessionStatement) -> (Effect, String) {
        let statement = &prepared.statement;
        let named = statement.executes().and_then(|name| self.statements.get(name).ok());
        let effect = named.map_or(statement.effect(), |it| it.statement.statement.effect());
        (effect, without_password(statement.commented_text()).into_owned())
    }

    /// Logs a change to `objects`, which are "roles" with their grants, or "views". It may still be uncommitted.
    pub(crate) fn log_definition(&self, objects: &str) {
        let text = self.entry.statement();
        let acting = self.context.names.user();
        let when =
            if self.context.settings.in_transaction() { " with its transaction" } else { "" };
        self.write_log(&format!("role \"{acting}\" changes {objects}{when}: {text}"), None);
    }

    /// Logs the new session if `log_connections` is on.
    pub(crate) fn log_connection(&self) {
        if !self.context.settings.is_on("log_connections") {
            return;
        }
        let SessionRow { user, database, application_name, tls, .. } = self.entry.row();
        let ssl = if tls { " SSL enabled" } else { "" };
        let application = match application_name.as_str() {
            "" => String::new(),
            name => format!(" application_name={name}"),
        };
        self.write_log(
            &format!("connection authorized: user={user} database={database}{application}{ssl}"),
            None,
        );
    }

    /// Logs the end of the session if `log_disconnections` is on.
    pub(crate) fn log_disconnection(&self) {
        if !self.context.settings.is_on("log_disconnections") {
            return;
        }
        let SessionRow { user, database, client_address, client_port, connected_at, .. } =
            self.entry.row();
        let time = session_time(self.context.now().saturating_sub(connected_at));
        let host = client_address.unwrap_or_else(|| "[local]".to_owned());
        let port = client_port.map_or_default(|port| format!(" port={port}"));
        self.write_log(
            &format!(
                "disconnection: session time: {time} user={user} database={database} host={host}{port}"
            ),
            None,
        );
    }
}

/// Formats a duration as `hours:minutes:seconds.milliseconds`.
fn session_time(microseconds: i64) -> String {
    let milliseconds = microseconds.max(0) / 1000;
    let seconds = milliseconds / 1000;
    let minutes = seconds / 60;
    let hours = minutes / 60;
    format!("{hours}:{:02}:{:02}.{:03}", minutes % 60, seconds % 60, milliseconds % 1000)
}

/// Truncates `text` and indents its continuation lines, so that it can neither flood the log nor forge an entry.
fn in_one_entry(text: &str) -> Cow<'_, str> {
    let text = match &text[..text.floor_char_boundary(LOGGED_BYTES_MAX)] {
        part if part.len() < text.len() => Cow::Owned(format!("{part}... ({} bytes)", text.len())),
        whole => Cow::Borrowed(whole),
    };
    if text.contains(['\n', '\r']) {
        return Cow::Owned(text.replace('\r', "").replace('\n', "\n\t"));
    }
    text
}

/// Escapes control characters, which a terminal that shows the log would execute.
fn without_controls(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        if character.is_control() {
            escaped.extend(character.escape_debug());
        } else {
            escaped.push(character);
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_text_is_indented_and_truncated() {
        assert_eq!(in_one_entry("SELECT 1\r\nFROM x"), "SELECT 1\n\tFROM x");
        let long = "ü".repeat(LOGGED_BYTES_MAX);
        let shown = in_one_entry(&long);
        assert!(shown.len() < LOGGED_BYTES_MAX + 30 && shown.ends_with("... (32768 bytes)"));
    }

    #[test]
    fn session_time_uses_postgresql_format() {
        assert_eq!(session_time(3_723_004_999), "1:02:03.004");
    }
}
