//! Statement logging in PostgreSQL's format: `statement:` or `execute <name>:` before a statement runs, and `duration:`
//! after it. The session adds the client's identity.
//!
//! With logging disabled, the cost is one comparison per statement.

use std::fmt::Write as _;
use std::sync::Arc;
use std::time::{Duration, Instant};

use rotabase_queries::types::{Datum, text};

use super::connection::Connection;
use crate::session::{Prepared, SessionApi, StatementLog};

/// How the client runs a statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ExecutionKind<'a> {
    /// Through the simple query protocol.
    Text,
    /// As the first Execute of the named portal.
    Portal(&'a str),
    /// As a later Execute that resumes the named portal.
    Further(&'a str),
}

/// A running statement whose duration may be logged when it finishes.
pub(super) struct LoggedStatement<S> {
    log: StatementLog,
    begun: Instant,
    prepared: Arc<Prepared<S>>,
    parameters: Vec<Datum>,
    /// The prefix of the log line, such as `statement` or `execute <unnamed>`.
    introduced: String,
    /// Whether the statement's text has already been logged.
    was_shown: bool,
}

impl<S: SessionApi> Connection<S> {
    /// Starts timing a statement and logs it if the settings require that. Returns `None` if statement logging is off.
    pub(super) fn watch(
        &mut self,
        run: ExecutionKind<'_>,
        prepared: &Arc<Prepared<S::Statement>>,
        parameters: &[Datum],
    ) -> Option<Box<LoggedStatement<S::Statement>>> {
        self.session.follow_server();
        let log = self.session.statement_log();
        if log.is_on() {
            Some(Box::new(self.begin_watching(log, run, prepared, parameters)))
        } else {
            None
        }
    }

    /// Returns whether every execution must be logged separately, which rules out running pipelined executions
    /// together.
    pub(super) fn watches_each(&self) -> bool {
        let log = self.session.statement_log();
        let shows_all = log.slower_than.is_some_and(|least| least.is_zero());
        log.is_on()
            && (shows_all
                || log != StatementLog { slower_than: log.slower_than, ..StatementLog::default() })
    }

    #[cold]
    fn begin_watching(
        &mut self,
        log: StatementLog,
        run: ExecutionKind<'_>,
        prepared: &Arc<Prepared<S::Statement>>,
        parameters: &[Datum],
    ) -> LoggedStatement<S::Statement> {
        self.runs = 1;
        let mut watched = LoggedStatement {
            log,
            begun: Instant::now(),
            prepared: Arc::clone(prepared),
            parameters: parameters.to_vec(),
            introduced: self.introduction(run, prepared),
            was_shown: false,
        };
        let (effect, text) = self.session.logged_form(prepared);
        if log.shows(effect) {
            let detail = self.parameters_shown(&watched, &text);
            self.session.log(&format!("{}: {text}", watched.introduced), detail.as_deref());
            watched.was_shown = true;
        }
        watched
    }

    /// Logs a statement's duration if the settings require that. Not called for failed statements.
    pub(super) fn log_end(&self, watched: Option<Box<LoggedStatement<S::Statement>>>) {
        let Some(watched) = watched else { return };
        // For pipelined executions that ran together, log the average duration.
        let took = watched.begun.elapsed() / self.runs.max(1);
        let is_slow = watched.log.slower_than.is_some_and(|least| took >= least);
        if !is_slow && !watched.log.durations {
            return;
        }
        let duration = format!("duration: {} ms", milliseconds(took));
        if !is_slow || watched.was_shown {
            return self.session.log(&duration, None);
        }
        let (_, text) = self.session.logged_form(&watched.prepared);
        let detail = self.parameters_shown(&watched, &text);
        self.session.log(&format!("{duration}  {}: {text}", watched.introduced), detail.as_deref());
    }

    fn introduction(
        &mut self,
        run: ExecutionKind<'_>,
        prepared: &Arc<Prepared<S::Statement>>,
    ) -> String {
        let (verb, portal) = match run {
            ExecutionKind::Text => return "statement".to_owned(),
            ExecutionKind::Portal(portal) => ("execute", portal),
            ExecutionKind::Further(portal) => ("execute fetch from", portal),
        };
        let mut named = self.session.statements().iter();
        let name = named.find(|(_, known)| Arc::ptr_eq(known, prepared));
        let name = name.map_or("<unnamed>", |(name, _)| name);
        let slash = if portal.is_empty() { "" } else { "/" };
        format!("{verb} {name}{slash}{portal}")
    }

    /// Formats the parameters as `parameters: $1 = 'FRA', $2 = NULL`. Returns `None` if there are none or the
    /// statement's text is redacted.
    fn parameters_shown(
        &self,
        watched: &LoggedStatement<S::Statement>,
        text: &str,
    ) -> Option<String> {
        if watched.parameters.is_empty() || text.ends_with(crate::session::HIDDEN) {
            return None;
        }
        let settings = self.session.settings();
        let mut shown = String::from("parameters: ");
        let types = watched.prepared.parameters.iter();
        for (number, (value, ty)) in watched.parameters.iter().zip(types).enumerate() {
            let separator = if number == 0 { "" } else { ", " };
            let value = match value {
                Datum::Null => "NULL".to_owned(),
                value => {
                    format!("'{}'", text::to_string(value, *ty, &settings).replace('\'', "''"))
                }
            };
            let _ = write!(shown, "{separator}${} = {value}", number + 1);
        }
        Some(shown)
    }
}

/// Formats a duration as milliseconds with three decimal places.
fn milliseconds(duration: Duration) -> String {
    let microseconds = duration.as_micros();
    format!("{}.{:03}", microseconds / 1000, microseconds % 1000)
}
