//! Runs one round of an entry on both systems.

use super::compare;
use super::file::{Entry, Step};
use super::sql::{self, Parameters, SentTexts};
use crate::connection::{Connection, Response};
use crate::system_pair::SystemPair;

/// The columns of `legs` that a reinserted leg keeps. Rotabase maintains the others.
const WRITABLE_COLUMNS: &str = "id, rotation_id, carrier, flight_number, suffix, day_of_origin, departure_airport, \
    arrival_airport, departure_time, arrival_time, departure_utc_offset, arrival_utc_offset, leg_sequence, \
    itinerary_variation, service_type, aircraft_type, operating_carrier";

/// Waits until Rotabase's projections contain all earlier writes.
const CATCH_UP: &str = "SELECT 1 FROM legs LIMIT 1";

/// The measurements of one round.
pub(super) struct Timing {
    /// The milliseconds on Rotabase and on PostgreSQL.
    pub(super) milliseconds: [f64; 2],
    /// The rows that the timed statements returned or changed.
    pub(super) rows: u64,
}

/// Sends statements to both systems and compares the responses.
pub(super) struct Runner<'a> {
    systems: &'a SystemPair,
    sent: SentTexts,
    /// The index of the system that is next to go first. It changes with every round.
    first: usize,
}

impl<'a> Runner<'a> {
    pub(super) fn new(systems: &'a SystemPair) -> Self {
        Self { systems, sent: SentTexts::default(), first: 0 }
    }

    /// Prepares, times and restores an entry.
    pub(super) fn round(&mut self, entry: &Entry, values: &Parameters) -> Result<Timing, String> {
        self.first = 1 - self.first;
        self.change_untimed(&entry.prepare, values)?;
        let condition = entry.reinsert.as_ref().map(|it| sql::fill(it, values)).transpose()?;
        let saved = condition.map(|condition| {
            let query = format!("SELECT {WRITABLE_COLUMNS} FROM legs WHERE {condition}");
            // Both systems read the legs, so that neither has them cached for that reason alone.
            self.connections().map(|it| it.copy_out(&format!("COPY ({query}) TO STDOUT")))
        });
        let statements = self.expand(&entry.measure, values)?;
        let statements: Vec<_> =
            statements.into_iter().map(|statement| self.sent.make_unique(statement)).collect();
        let (responses, milliseconds) = self.send(&statements, entry.compared_column.as_deref())?;
        for (connection, legs) in self.connections().into_iter().zip(saved.iter().flatten()) {
            connection.copy_in(&format!("COPY legs ({WRITABLE_COLUMNS}) FROM STDIN"), legs);
        }
        self.change_untimed(&entry.restore, values)?;
        Ok(Timing { milliseconds, rows: responses.iter().map(|it| it.count).sum() })
    }

    /// Runs a query on both systems and returns their common response.
    pub(super) fn query(&self, query: &str) -> Result<Response, String> {
        Ok(self.send(&[query.to_owned()], None)?.0.remove(0))
    }

    /// Ends the transactions that a failed round left open.
    pub(super) fn roll_back(&self) {
        for connection in self.connections() {
            connection.query("ROLLBACK");
        }
    }

    fn connections(&self) -> [&'a Connection; 2] {
        [&self.systems.rotabase, &self.systems.postgres]
    }

    fn change_untimed(&self, steps: &[Step], values: &Parameters) -> Result<(), String> {
        self.send(&self.expand(steps, values)?, None)?;
        self.send(&[CATCH_UP.to_owned()], None)?;
        Ok(())
    }

    /// Returns the statements of `steps`, with the placeholders filled and the groups repeated.
    fn expand(&self, steps: &[Step], values: &Parameters) -> Result<Vec<String>, String> {
        let mut statements = Vec::new();
        for step in steps {
            match step {
                Step::Once(template) => statements.push(sql::fill(template, values)?),
                Step::ForEach { query, body } => {
                    for row in sql::parameters(&self.query(&sql::fill(query, values)?)?) {
                        let values: Parameters = values.clone().into_iter().chain(row).collect();
                        for template in body {
                            statements.push(sql::fill(template, &values)?);
                        }
                    }
                }
            }
        }
        Ok(statements)
    }

    /// Sends all statements to one system and then to the other. Returns the responses and each system's milliseconds.
    fn send(
        &self,
        statements: &[String],
        compared_column: Option<&str>,
    ) -> Result<(Vec<Response>, [f64; 2]), String> {
        let (mut responses, mut milliseconds) = ([Vec::new(), Vec::new()], [0.0; 2]);
        for system in [self.first, 1 - self.first] {
            let result = self.connections()[system].timed(statements);
            let name = ["Rotabase", "PostgreSQL"][system];
            (responses[system], milliseconds[system]) =
                result.map_err(|error| format!("{name} returned {error}"))?;
        }
        let [ours, theirs] = responses;
        for (statement, pair) in statements.iter().zip(ours.iter().zip(&theirs)) {
            compare::responses(statement, compared_column, pair.into())?;
        }
        Ok((ours, milliseconds))
    }
}
