//! Queries `AS OF` the previous microsecond, while the transactions of a round are in flight.
//!
//! Each result must contain exactly the changes up to that timestamp, including those that were acknowledged later.

use super::errors::is_outage;
use super::state::State;
use super::{Incident, Incidents, SessionKind, SessionPlan, SessionResult};
use crate::model::Failure;
use crate::model::client::parse;
use crate::model::schema::{Table, Value, project};
use crate::model::sql::{Ids, column_list};

/// The latest timestamp that no further change can get. Simulated time stands still while a task runs.
const TIMESTAMP: &str = "(now() - interval '1 microsecond')";

/// The rows of a table at a timestamp.
#[derive(Debug)]
pub(super) struct PastRead {
    table: Table,
    /// The timestamp, in a form that sorts by time.
    pub(super) timestamp: String,
    rows: Vec<Vec<Value>>,
}

/// Returns a session that reads each of `tables` in turn.
pub(super) fn plan(tables: &[Table]) -> SessionPlan {
    let request = |table: &Table| {
        let (columns, name) = (column_list(table.columns()), table.name());
        let rows = format!("SELECT {columns} FROM {name} FOR SYSTEM_TIME AS OF {TIMESTAMP}");
        (format!("SELECT {TIMESTAMP}; {rows}"), Vec::new())
    };
    let requests = tables.iter().map(request).collect();
    SessionPlan { kind: SessionKind::PastReads, settings: Vec::new(), requests }
}

/// Returns the results of that session which the manual promises to be final. Fails at an error without a cause.
pub(super) fn reads(
    tables: &[Table],
    session: &SessionResult,
    incidents: &Incidents,
    ids: &Ids,
) -> Result<Vec<PastRead>, Failure> {
    let mut reads = Vec::new();
    for (&table, response) in tables.iter().zip(&session.responses) {
        match response.result.as_deref() {
            Ok(_) if incidents.contains(&Incident::WrongClock) => {}
            Ok([(_, timestamp), (_, rows)]) => {
                let timestamp = timestamp[0][0].clone().ok_or("now() is null")?;
                let kinds: Vec<_> = table.columns().iter().map(|it| it.kind()).collect();
                reads.push(PastRead { table, timestamp, rows: parse(rows, &kinds, ids) });
            }
            Err(error) if is_outage(error.sqlstate, response.duration(), incidents) => {}
            other => return Err(format!("a query of the past got {other:?} without a cause")),
        }
    }
    Ok(reads)
}

impl PastRead {
    /// Whether the rows result from those steps of `path` whose timestamps are not later than the query's.
    pub(super) fn fits(&self, path: &[State]) -> bool {
        let mut expected = path[0].database.committed.clone();
        for (before, after) in path.iter().zip(&path[1..]) {
            if after.changed_at.as_ref().is_none_or(|it| *it > self.timestamp) {
                continue;
            }
            let after = &after.database.committed;
            for key in before.database.committed.differences(after) {
                match after.rows.get(&key) {
                    Some(row) => expected.rows.insert(key, row.clone()),
                    None => expected.rows.remove(&key),
                };
            }
        }

        let rows = expected.table(self.table).map(|row| project(row, self.table.columns()));
        rows.eq(self.rows.iter().cloned())
    }
}
