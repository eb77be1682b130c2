//! Reads a bounded sample of the rows that one change affected, with their values before and after it.
//!
//! The cost depends on the size of the sample, and not on the size or age of the change.

use std::collections::BTreeSet;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Children, LegId, RotationId, RowState, Schedule, leg_of_event};
use rotabase_projection::history::Subject;
use rotabase_projection::history::read::states;
use rotabase_projection::history::state::HistoricalState;
use rotabase_projection::row::undecoded;
use rotabase_projection::snapshot::Snapshot;
use rotabase_projection::{HistoryChange, rows};
use rotabase_values::error::Result;
use rotabase_values::json;
use uuid::Uuid;

use super::command::Target;
use super::history::{fields, shown};

/// The number of affected rows after which no further log entry of a change is read.
const SCANNED_MAX: usize = 20_000;

/// A row that a change affected.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChangedRow {
    /// The row's table: any writable one except `airplane_rotations`.
    pub table: &'static str,
    /// The first column of the row's primary key.
    pub key: String,
    /// The row before the change as JSON, in the form of the history relations. `None` if it did not exist.
    pub before: Option<String>,
    /// The row after the change. `None` if the change deleted it.
    pub after: Option<String>,
}

/// Returns up to `rows_max` of the affected rows of each table. The caller must check the reader's privileges.
///
/// The result is empty for an unknown change.
pub fn sample_change(snapshot: &Snapshot, id: Uuid, rows_max: usize) -> Result<Vec<ChangedRow>> {
    let (Some(change), Some(feed)) = (snapshot.change(id)?, snapshot.feed()) else {
        return Ok(Vec::new());
    };
    let found: Vec<Subject> = subjects(snapshot, &change)?.into_iter().collect();
    let mut sample = Vec::new();
    for of_table in found.chunk_by(|one, other| one.table() == other.table()) {
        sample.extend(of_table.iter().step_by(of_table.len().div_ceil(rows_max.max(1))).copied());
    }
    let states_at = |at| states(snapshot, &**feed, sample.iter().copied(), at, &|| false);
    let before = states_at(Timestamp(change.timestamp.0.saturating_sub(1)))?.unwrap_or_default();
    let after = states_at(change.timestamp)?.unwrap_or_default();
    let mut changed = Vec::with_capacity(sample.len());
    for subject in &sample {
        let (table, key) = match subject {
            Subject::Leg(LegId(id)) => ("legs", id.to_string()),
            Subject::Rotation(RotationId(id)) => ("rotations", id.to_string()),
            Subject::Airplane(registration) => ("airplanes", registration.to_string()),
            Subject::Airport(code) => ("airports", code.to_string()),
            Subject::Filing(_) => continue,
        };
        let states = [before.get(subject), after.get(subject)];
        let none = Children::default();
        let [was, is] = states.map(|it| it.and_then(HistoricalState::children).unwrap_or(&none));
        let [before, after] = states.map(|it| it.and_then(shown));
        for (child, was, is) in was.differences(is).take(rows_max) {
            let [before, after] = [was, is].map(|row| as_json(row.cloned().map(RowState::Child)));
            let (table, key) = (Target::of_child(child).table(), key.clone());
            changed.push(ChangedRow { table, key, before: before?, after: after? });
        }
        if before != after || was == is {
            changed.push(ChangedRow {
                table,
                key,
                before: as_json(before)?,
                after: as_json(after)?,
            });
        }
    }
    Ok(changed)
}

fn as_json(state: Option<RowState>) -> rows::Result<Option<String>> {
    let Some(state) = state else { return Ok(None) };
    Ok(Some(json::object(fields(&state)?).to_string()))
}

/// The reason why a scan of a change's log entries ended early.
enum Stop {
    LimitReached,
    Failed(StoreError),
}

impl From<StoreError> for Stop {
    fn from(error: StoreError) -> Self {
        Self::Failed(error)
    }
}

/// Returns the subjects of the change's first log entries.
fn subjects(snapshot: &Snapshot, change: &HistoryChange) -> rows::Result<BTreeSet<Subject>> {
    let mut found = BTreeSet::new();
    let mut visit = |committed: &CommittedEntry| {
        for event in committed.entry.events.iter() {
            let metadata = committed.entry.metadata.get(usize::from(event.metadata));
            if metadata.is_none_or(|it| it.transaction != Some(change.id)) {
                continue;
            }
            found.extend(match leg_of_event(event.kind, event.payload) {
                Some(leg) => Some(Subject::Leg(leg)),
                None => match Schedule::decode_id(event.aggregate) {
                    Ok(aggregate) => Subject::of_aggregate(&aggregate),
                    Err(error) => return Err(Stop::Failed(undecoded(committed, &error))),
                },
            });
        }
        if found.len() >= SCANNED_MAX { Err(Stop::LimitReached) } else { Ok(()) }
    };
    match snapshot.try_visit_change(change, &mut visit) {
        Ok(()) | Err(Stop::LimitReached) => Ok(found),
        Err(Stop::Failed(error)) => Err(error),
    }
}
