//! Runs the rounds of an entry on every system.

use std::collections::BTreeMap;

use super::sessions::{CATCH_UP, Sessions, System, expand};
use super::{compare, sql};
use crate::connection::{Connection, Response};
use crate::entries::Entry;
use crate::placeholders::{self, Parameters};
use crate::prepared::Call;
use crate::systems::rules::{POSTGRES_VIOLATIONS, ROTABASE_VIOLATIONS};
use crate::systems::season::WRITABLE_COLUMNS;

/// The untimed statements around a read. A write runs only alone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Mode {
    Alone,
    /// Between BEGIN and COMMIT, which psycopg and most ORMs send by default.
    InTransaction,
    /// After a committed UPDATE of an unrelated leg, as on a database that planners are editing.
    AfterUpdate,
}

impl Mode {
    pub(super) const ALL: [Self; 3] = [Self::Alone, Self::InTransaction, Self::AfterUpdate];

    pub(super) fn label(self) -> &'static str {
        match self {
            Self::Alone => "alone",
            Self::InTransaction => "between BEGIN and COMMIT",
            Self::AfterUpdate => "after an unrelated UPDATE",
        }
    }
}

/// The milliseconds of an entry in one mode, on each system.
pub(super) type Times = BTreeMap<System, f64>;

/// Sends an entry's statements to all systems and compares the responses.
pub(super) struct Runner<'a> {
    entry: &'a Entry,
    pub(super) sessions: &'a Sessions<'a>,
    /// The statement that precedes a read in [`Mode::AfterUpdate`].
    unrelated_update: &'a str,
    /// The form that each system runs: the number of an alternative, or else 0 for the original.
    pub(super) forms: BTreeMap<System, usize>,
    /// The number of rounds so far.
    rounds: usize,
}

impl<'a> Runner<'a> {
    pub(super) fn new(
        sessions: &'a Sessions<'a>,
        entry: &'a Entry,
        unrelated_update: &'a str,
    ) -> Self {
        Self { entry, sessions, unrelated_update, forms: BTreeMap::new(), rounds: 0 }
    }

    pub(super) fn form_count(&self) -> usize {
        1 + self.entry.alternatives.len()
    }

    /// Returns a session's timed statements in one of the entry's forms.
    pub(super) fn calls(
        &self,
        session: &Connection,
        form: usize,
        values: &Parameters,
    ) -> Result<Vec<Call>, String> {
        match form {
            0 => expand(session, &self.entry.measure, values, sql::bind),
            _ => Ok(vec![sql::bind(&self.entry.alternatives[form - 1], values)?]),
        }
    }

    /// Times the entry in each of its modes.
    pub(super) fn round(&mut self, values: &Parameters) -> Result<BTreeMap<Mode, Times>, String> {
        self.rounds += 1;
        if self.entry.is_write() {
            return Ok([(Mode::Alone, self.write(values)?)].into());
        }

        // The modes share their values, so that their times are comparable. The first one warms the caches for the
        // others, and therefore changes with every round.
        let calls = self.calls_of_systems(values)?;
        let mut modes = Mode::ALL;
        modes.rotate_left(self.rounds % Mode::ALL.len());
        modes.into_iter().map(|mode| Ok((mode, self.time(mode, &calls)?))).collect()
    }

    /// Prepares, times and restores a write.
    fn write(&self, values: &Parameters) -> Result<Times, String> {
        self.sessions.change(&self.entry.prepare, values)?;

        let mut saved = Vec::new();
        if let Some(condition) = &self.entry.reinsert {
            let condition = placeholders::fill(condition, values)?;
            let copy =
                format!("COPY (SELECT {WRITABLE_COLUMNS} FROM legs WHERE {condition}) TO STDOUT");
            // All systems read the legs, so that none has them cached for that reason alone.
            saved.extend(self.sessions.connections().map(|it| it.copy_out(&copy)));
        }

        let times = self.time(Mode::Alone, &self.calls_of_systems(values)?)?;
        self.compare_violations()?;

        for (session, legs) in self.sessions.connections().zip(&saved) {
            session.copy_in(&format!("COPY legs ({WRITABLE_COLUMNS}) FROM STDIN"), legs);
        }
        self.sessions.change(&self.entry.restore, values)?;
        Ok(times)
    }

    fn calls_of_systems(&self, values: &Parameters) -> Result<BTreeMap<System, Vec<Call>>, String> {
        let mut calls = BTreeMap::new();
        for (system, session) in &self.sessions.0 {
            let form = self.forms.get(system).copied().unwrap_or_default();
            calls.insert(*system, self.calls(session, form, values)?);
        }
        Ok(calls)
    }

    /// Times the calls of all systems, and compares the responses. Each round starts with another system.
    fn time(&self, mode: Mode, calls: &BTreeMap<System, Vec<Call>>) -> Result<Times, String> {
        let mut turns = self.sessions.0.clone();
        turns.rotate_left(self.rounds % self.sessions.0.len());

        let mut results = BTreeMap::new();
        for (system, session) in turns {
            let result = self.time_in_mode(session, mode, &calls[&system]);
            results.insert(system, result.map_err(|error| format!("{system} returned {error}"))?);
        }

        let (ours, _) = &results[&System::Rotabase];
        let column = self.entry.compared_column.as_deref();
        for (system, (theirs, _)) in results.iter().filter(|(it, _)| **it != System::Rotabase) {
            let statements = calls[&System::Rotabase].iter().map(|call| call.sql.as_str());
            compare::sequences(statements, column, *system, [ours, theirs])?;
        }
        Ok(results.into_iter().map(|(system, (_, milliseconds))| (system, milliseconds)).collect())
    }

    fn time_in_mode(
        &self,
        session: &Connection,
        mode: Mode,
        calls: &[Call],
    ) -> Result<(Vec<Response>, f64), String> {
        if mode == Mode::AfterUpdate {
            let (responses, _) = session.timed(&[self.unrelated_update])?;
            assert_eq!(responses[0].count, 1, "the unrelated leg exists");
        }

        // The position in the round must not decide which server has to wake up.
        session.query(CATCH_UP);
        if mode != Mode::InTransaction {
            return session.timed_calls(calls);
        }

        session.timed(&["BEGIN"])?;
        let result = session.timed_calls(calls)?;
        session.timed(&["COMMIT"])?;
        Ok(result)
    }

    fn compare_violations(&self) -> Result<(), String> {
        let (_, rotabase) = self.sessions.0[0];
        let ours = rotabase.query(ROTABASE_VIOLATIONS);
        for (system, session) in &self.sessions.0 {
            let theirs = match system {
                System::Rotabase | System::Postgres => continue,
                System::WithTriggers => session.query(POSTGRES_VIOLATIONS),
                System::Baseline => session.query(ROTABASE_VIOLATIONS),
            };
            compare::responses(ROTABASE_VIOLATIONS, None, *system, [&ours, &theirs])?;
        }
        Ok(())
    }
}
