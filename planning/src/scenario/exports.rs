//! Recognises an outdated export although the stored row has no higher revision.
//!
//! A scenario adds its own edits to the plan's revision, so one revision can denote several rows: the plan's, and those
//! that scenarios have shown. An edited row can come from any of them, so it is stale if one of these sources would lose
//! an edit. Two kinds of rows reveal their source: one that equals it, and one that has only the plan's values where
//! the sources differ.
//!
//! An export outlasts its scenario, so the projections keep former entries, which grow with the log. Carrying the
//! scenario's revisions into the plan at a merge would not help, because a dropped scenario leaves the same doubt.
//!
//! A row that is deleted and inserted again also repeats its revisions. Every reload of a schedule does that, so a new
//! value under the stored revision counts as an edit of the stored row, and only a former value as stale.

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{ChildRow, RowKey, RowState};
use rotabase_executor::entry_cache::EntryCache;
use rotabase_executor::tables::{InsertRow, Target, interval, legs};
use rotabase_projection::history::read;
use rotabase_projection::history::state::{HistoricalState, until};
use rotabase_projection::rows::Range;
use rotabase_projection::{EntryVersion, Snapshot};
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;
use rotabase_values::{Datum, compare};

use super::rows::{past_states, read_row, subject_of};
use super::{AppliedEntry, exported_rows};
use crate::undo::fields::Tolerance;
use crate::undo::state::State;

/// The values of one column of an imported row.
struct Column<'r> {
    given: &'r Datum,
    stored: &'r Datum,
    /// The value that a scenario or a deleted row has shown under the imported revision.
    shown: Datum,
    /// The value that the plan has unless it was edited after that export.
    expected: Datum,
}

fn differ(one: &Datum, other: &Datum) -> bool {
    compare::any(one, other).is_ne()
}

impl Column<'_> {
    fn loses_edit(&self) -> bool {
        [self.given, &self.shown, &self.expected].iter().all(|it| differ(it, self.stored))
    }
}

/// Returns whether `given` can be an export that would overwrite a later change of the row `stored`. Its
/// revision `read` is at least the stored `revision`.
pub fn may_be_stale_export(
    snapshot: &Snapshot,
    target: Target,
    (stored, revision): (&[Datum], i64),
    (given, read): (&InsertRow, i64),
    entries: &EntryCache,
    cancel: &Cancel,
) -> Result<bool> {
    let Some(key) = exported_rows::exported_key(target, stored) else { return Ok(false) };
    let overwrites = |at: usize| given[at].as_ref().is_some_and(|it| differ(it, &stored[at]));
    if !(0..stored.len()).any(overwrites) {
        return Ok(false);
    }

    let columns_of = |shown: &RowState, expected: &RowState| {
        let pairs = values(shown).into_iter().zip(values(expected));
        let columns = pairs.filter_map(|((name, shown), (_, expected))| {
            let at = target.columns().iter().position(|it| *it == name)?;
            Some(Column { given: given[at].as_ref()?, stored: &stored[at], shown, expected })
        });
        columns.collect::<Vec<_>>()
    };

    let (plan, mut may_lose_edit) = (snapshot.plan(), false);
    for version in exported_rows::versions(plan, target, key, stored, given, read, cancel)? {
        let rows = match (&version.entry.before, &version.entry.after) {
            (None, Some(added)) if added.revision() == read && revision > 1 => {
                Some([added.clone(), added.clone()])
            }
            _ => shown_and_expected(plan, &version, read, cancel)?,
        };
        let Some([shown, expected]) = rows else { continue };
        let columns = columns_of(&shown, &expected);
        if read == revision && is_export_of_plan(&columns) {
            continue;
        }

        if columns.iter().any(Column::loses_edit) {
            may_lose_edit = true;
        } else if columns.iter().all(|it| !differ(it.given, &it.shown)) {
            return Ok(false);
        }
    }

    let is_stale = |it: &Column<'_>| {
        differ(&it.shown, it.stored)
            && differ(it.given, it.stored)
            && (read > revision || !differ(it.given, &it.shown))
    };
    let deleted = deleted_rows(snapshot, key, read, entries)?;
    Ok(may_lose_edit || deleted.iter().any(|row| columns_of(row, row).iter().any(is_stale)))
}

/// Returns the rows with a `revision` that a key has had before its current row was inserted.
fn deleted_rows(
    snapshot: &Snapshot,
    key: RowKey,
    revision: i64,
    entries: &EntryCache,
) -> Result<Vec<RowState>> {
    let (plan, now) = (snapshot.committed_plan(), read_row(snapshot, key)?);
    let mut rows = vec![read_row(&plan, key)?];

    // Each commit of a leg raises its revision, so most legs are decided without reading the log.
    let events = read::own_rows(&plan, &until(subject_of(key), Timestamp(u64::MAX)))?;
    let commits = events.chunk_by(|one, next| one.first.timestamp == next.first.timestamp).count();
    if i64::try_from(commits).ok() > now.as_ref().map(RowState::revision) {
        let committed = committed_rows(&plan, key, HistorySteps::Commits, entries)?;
        rows.extend(committed.into_iter().map(|(_, row)| row));
    }
    rows.retain(|row| *row != now);
    Ok(rows.into_iter().flatten().filter(|it| it.revision() == revision).collect())
}

/// The points of its history at which a row is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HistorySteps {
    /// After each commit.
    Commits,
    /// After each event, which includes the values that a transaction has replaced again.
    Events,
}

/// Returns a row of the plan after each step, with the commit's time, oldest first. It is `None` while it is deleted.
pub fn committed_rows(
    snapshot: &Snapshot,
    key: RowKey,
    steps: HistorySteps,
    entries: &EntryCache,
) -> Result<Vec<(Timestamp, Option<RowState>)>> {
    let (plan, subject) = (snapshot.committed_plan(), subject_of(key));
    let Some(feed) = plan.feed() else { return Ok(Vec::new()) };
    let history = until(subject, plan.as_of().unwrap_or(Timestamp(u64::MAX)));
    let records = entries.records(&**feed, &read::own_rows(&plan, &history)?)?;

    let (mut state, mut rows) = (HistoricalState::unknown(subject), Vec::new());
    let joins = steps == HistorySteps::Commits;
    for step in records.chunk_by(|one, next| joins && one.1.timestamp == next.1.timestamp) {
        for (_, record) in step {
            state.apply(record);
        }
        rows.push((step[0].1.timestamp, State::of(state.clone()).row(key)));
    }
    Ok(rows)
}

/// Returns whether an imported row has a value that only the plan has, and none that only the scenario has shown.
fn is_export_of_plan(columns: &[Column<'_>]) -> bool {
    let distinct = || columns.iter().filter(|it| differ(&it.shown, it.stored));
    distinct().any(|it| !differ(it.given, it.stored))
        && distinct().all(|it| differ(it.given, &it.shown))
}

/// Returns the plan's row at a past time, if it existed and the snapshot can read the log.
pub(super) fn row_at(
    plan: &Snapshot,
    key: RowKey,
    at: Timestamp,
    cancel: &Cancel,
) -> Result<Option<RowState>> {
    let subject = subject_of(key);
    Ok(past_states(plan, [subject], at, cancel)?.get(&subject).and_then(|it| it.row(key)))
}

/// Returns the row that an updating entry has shown under a revision, if any, and the plan's row without later edits.
fn shown_and_expected(
    plan: &Snapshot,
    version: &EntryVersion,
    revision: i64,
    cancel: &Cancel,
) -> Result<Option<[RowState; 2]>> {
    let entry = &version.entry;
    let (Some(before), Some(after)) = (&entry.before, &entry.after) else { return Ok(None) };
    let planned = match revision.wrapping_sub(after.revision()) {
        ..0 => None,
        0 => Some(before.clone()),
        edits => followed_row(plan, version, (before, edits), cancel)?,
    };
    let Some(planned) = planned else { return Ok(None) };
    let shown = AppliedEntry::new(entry.clone(), Some(planned.clone()), Tolerance::Merge).shown();
    let shown = shown.filter(|it| it.revision() == revision);
    Ok(shown.map(|it| [it.clone(), if version.is_merged { it } else { planned }]))
}

/// Returns the plan's row at `edits` revisions after `before`, if the plan has reached it while the entry existed.
fn followed_row(
    plan: &Snapshot,
    version: &EntryVersion,
    (before, edits): (&RowState, i64),
    cancel: &Cancel,
) -> Result<Option<RowState>> {
    let (key, revision) = (version.entry.key, before.revision().wrapping_add(edits));
    let subject = subject_of(key);
    let [from, to] = [version.created_at.0, version.ended_at.map_or(u64::MAX, |it| it.0)]
        .map(|time| subject.key().uint8(time));
    let events = read::own_rows(plan, &Range { from, to: Some(to) })?;
    // Each revision needs an event. Most rows are therefore decided without reading the log.
    if i64::try_from(events.len()).is_ok_and(|count| count < edits) {
        return Ok(None);
    }
    if version.ended_at.is_none() {
        let now = read_row(plan, key)?;
        if now.as_ref().is_some_and(|it| it.revision() == revision) {
            return Ok(now);
        }
    }
    for event in events.iter().rev() {
        let row = row_at(plan, key, event.first.timestamp, cancel)?;
        if let Some(row) = row.filter(|it| it.revision() <= revision) {
            return Ok((row.revision() == revision).then_some(row));
        }
    }
    Ok(None)
}

/// Returns the columns of a row that an import can change, with their values.
fn values(row: &RowState) -> Vec<(&'static str, Datum)> {
    fn text(value: Option<impl ToString>) -> Datum {
        value.map_or(Datum::Null, |it| Datum::text(it.to_string()))
    }
    let minimum = |minimum| ("minimum_ground_time", interval(minimum));
    match row {
        RowState::Leg(rotation, leg) => {
            let all = Target::Legs.columns().iter().copied().zip(legs::leg_row(leg, *rotation));
            all.filter(|(name, _)| !matches!(*name, "version" | "revision")).collect()
        }
        RowState::Airport { minimum_ground_time, time_zone, .. } => {
            vec![minimum(*minimum_ground_time), ("time_zone", text(*time_zone))]
        }
        RowState::AirplaneWithRotations {
            aircraft_type, minimum_ground_time, rotations, ..
        } => vec![
            minimum(*minimum_ground_time),
            ("aircraft_type", text(*aircraft_type)),
            ("rotation_id", rotations.first().map_or(Datum::Null, |it| Datum::Uuid(it.0))),
        ],
        RowState::Rotation { name, .. } => vec![("name", text(name.as_ref()))],
        RowState::Child(ChildRow::Rule(rule)) => vec![minimum(rule.minimum_ground_time)],
        RowState::Child(ChildRow::Period(period)) => vec![
            ("airport", text(period.airport)),
            ("starts_at", Datum::TimestampTz(period.time.departure().0)),
            ("ends_at", Datum::TimestampTz(period.time.arrival().0)),
            ("description", text(period.description.as_ref())),
        ],
        RowState::Airplane { .. }
        | RowState::Assignment(_)
        | RowState::Period(_)
        | RowState::Filing(_) => Vec::new(),
    }
}
