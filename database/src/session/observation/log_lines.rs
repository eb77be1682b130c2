//! Statement logging in PostgreSQL's format: `statement:` or `execute <name>:` before a statement runs, and `duration:`
//! after it.

use std::sync::Arc;
use std::time::Duration;

use rotabase_queries::error::SqlError;
use rotabase_queries::exec::Settings;
use rotabase_queries::sql::{Effect, ParsedStatement};
use rotabase_queries::types::{Datum, PgType, text};

use crate::context::api::{Prepared, StatementLog};
use crate::context::session_statement::SessionStatement;
use crate::node::passwords::HIDDEN;
use crate::node::session_registry::SessionActivity;
use crate::session::client::Session;
use crate::session::log::{write_entry, write_failure};

/// The content of the log entries that a running statement may still need.
#[derive(Debug)]
pub(super) struct LogLines {
    log: StatementLog,
    /// The redacted text, after `statement:` or `execute <name>:`.
    line: String,
    /// Whether `line` has already been logged.
    was_shown: bool,
    parameters: Vec<(Datum, PgType)>,
    settings: Arc<Settings>,
}

impl LogLines {
    /// Logs the statement if `log_statement` selects it.
    #[cold]
    pub(super) fn begin(
        session: &Session,
        prepared: &Prepared<SessionStatement>,
        parameters: &[Datum],
    ) -> Self {
        let settings = &session.context.settings;
        let (effect, text) = session.logged(&prepared.statement);
        let lines = Self {
            log: settings.statement_log(),
            line: match prepared.statement.bound {
                Some(_) => format!("execute {}: {text}", session.name_of(prepared)),
                None => format!("statement: {text}"),
            },
            was_shown: settings.statement_log().shows(effect),
            parameters: parameters
                .iter()
                .cloned()
                .zip(prepared.parameters.iter().copied())
                .collect(),
            settings: settings.shared(),
        };

        if lines.was_shown {
            session.write_log(&lines.line, lines.parameters(usize::MAX).as_deref());
        }
        lines
    }

    /// Logs the duration of a successful statement if the settings require that.
    pub(super) fn log_end(&self, session: &SessionActivity, duration: Duration) {
        let is_slow = self.log.slower_than.is_some_and(|least| duration >= least);
        if is_slow && !self.was_shown {
            let message = format!("{}  {}", shown(duration), self.line);
            write_entry(session, &message, self.parameters(usize::MAX).as_deref(), None);
        } else if is_slow || self.log.durations {
            write_entry(session, &shown(duration), None, None);
        }
    }

    /// Formats up to `bytes_max` of each parameter, as in `parameters: $1 = 'FRA', $2 = NULL`. A redacted statement has
    /// none.
    fn parameters(&self, bytes_max: usize) -> Option<String> {
        if self.parameters.is_empty() || bytes_max == 0 || self.line.ends_with(HIDDEN) {
            return None;
        }

        let shown = |((value, ty), number): (&(Datum, PgType), usize)| {
            if value.is_null() {
                return format!("${number} = NULL");
            }
            let whole = text::to_string(value, *ty, &self.settings);
            let part = &whole[..whole.floor_char_boundary(bytes_max)];
            let more = if part.len() < whole.len() { "..." } else { "" };
            format!("${number} = '{}{more}'", part.replace('\'', "''"))
        };
        let values: Vec<String> = self.parameters.iter().zip(1..).map(shown).collect();
        Some(format!("parameters: {}", values.join(", ")))
    }
}

/// Logs a failed execution.
#[cold]
pub(super) fn log_error(
    session: &SessionActivity,
    statement: &ParsedStatement,
    lines: Option<&LogLines>,
    duration: Duration,
    error: &SqlError,
) {
    let parameters = lines.and_then(|it| it.parameters(it.log.error_parameter_bytes));
    let prefix = format!("{}  ", shown(duration));
    write_failure(session, &prefix, statement.commented_text(), error, parameters.as_deref());
}

impl Session {
    /// Returns whether each execution of a write needs its own log entry, so that pipelined ones cannot run together.
    pub(crate) fn logs_each_write(&self) -> bool {
        let log = self.context.settings.statement_log();
        log.shows(Effect::Change)
            || log.durations
            || log.slower_than == Some(Duration::ZERO)
            || log.error_parameter_bytes > 0
    }

    /// Logs that a suspended portal continues, if `log_statement` selects its statement.
    pub(crate) fn log_resumption(&self, prepared: &Prepared<SessionStatement>) {
        if self.context.settings.statement_log().shows(prepared.statement.statement.effect()) {
            let (_, text) = self.logged(&prepared.statement);
            self.write_log(&format!("execute fetch from {}: {text}", self.name_of(prepared)), None);
        }
    }

    fn name_of(&self, prepared: &Prepared<SessionStatement>) -> &str {
        let named = self.statements.iter().find(|(_, it)| std::ptr::eq(Arc::as_ptr(it), prepared));
        named.map_or("<unnamed>", |(name, _)| name)
    }
}

fn shown(duration: Duration) -> String {
    let microseconds = duration.as_micros();
    format!("duration: {}.{:03} ms", microseconds / 1000, microseconds % 1000)
}
