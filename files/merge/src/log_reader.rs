//! Reads the past versions of legs and filings from the log.

use rotabase_engine::domain::Domain as _;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{AggregateId, Event, Leg, LegId, Schedule};
use rotabase_executor::entry_cache::EntryCache;
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_projection::history::state::{HistoricalState, newest};
use rotabase_projection::history::{HistoryChange, Record, Row, Subject};
use rotabase_projection::key::Key;
use rotabase_projection::rows::{Range, ReadRows as _};
use rotabase_ssim::flight_of_leg_id;
use rotabase_values::error::Result;
use rustc_hash::FxHashSet;

use crate::filed_runs::FiledRuns;
use crate::filing_history::history_rows;

/// The maximum number of filed ids that encode no flight and are held in memory.
const ADOPTED_IDS_MAX: usize = 1 << 20;

/// A leg after a commit.
#[derive(Clone, Copy)]
pub(crate) struct LegVersion {
    pub(crate) at: Timestamp,
    pub(crate) leg: Leg,
}

/// Reads the committed histories of legs and filings.
pub(crate) struct LogReader {
    plan: Snapshot,
    cancel: Cancel,
    /// The legs of a series share large entries.
    entries: EntryCache,
}

impl LogReader {
    pub(crate) fn new(snapshot: &Snapshot, cancel: &Cancel) -> Self {
        Self {
            plan: snapshot.committed_plan(),
            cancel: cancel.clone(),
            entries: EntryCache::unbudgeted(),
        }
    }

    pub(crate) fn rows(&self, subject: Subject) -> Result<Vec<Row>> {
        let mut rows = history_rows(&self.plan, &self.cancel, subject)?;
        rows.retain(|row| self.plan.as_of().is_none_or(|it| row.first.timestamp <= it));
        Ok(rows)
    }

    /// Returns the versions of a leg since its creation, oldest first. After a deletion, only an undo continues them,
    /// because another leg can get the same id.
    pub(crate) fn versions(&self, leg: &Leg) -> Result<Vec<LegVersion>> {
        let subject = Subject::Leg(leg.id);
        let rows = self.rows(subject)?;

        let mut state = HistoricalState::unknown(subject);
        let mut versions: Vec<LegVersion> = Vec::new();
        let mut deleted = Vec::new();
        let mut has_replaced = false;
        for commit in rows.chunk_by(|one, next| one.first.timestamp == next.first.timestamp) {
            let mut is_undo = false;
            let mut has_first_revision = false;
            for row in commit {
                let Some(record) = self.record(row)? else { continue };
                is_undo |= !record.metadata.undoes.is_empty();
                has_first_revision |= record.event.leg().is_some_and(|it| it.revision == 1);
                state.apply(&record);
            }

            // One commit can delete a leg and import another with its id.
            let replaces =
                has_first_revision && versions.last().is_some_and(|it| it.leg.revision > 1);
            if replaces {
                deleted.push(std::mem::take(&mut versions));
            }

            let HistoricalState::Leg(claims) = &state else { continue };
            let Some((_, _, leg)) = newest(claims) else {
                deleted.push(std::mem::take(&mut versions));
                continue;
            };
            let is_restored = |earlier: &Vec<LegVersion>| {
                earlier.last().is_some_and(|it| it.leg.designator == leg.designator)
            };
            if is_undo
                && (versions.is_empty() || has_replaced)
                && let Some(index) = deleted.iter().rposition(is_restored)
            {
                versions = deleted.remove(index);
            }
            has_replaced = replaces;
            versions.push(LegVersion { at: commit[0].first.timestamp, leg });
        }
        Ok(versions)
    }

    pub(crate) fn filing(&self, row: &Row) -> Result<FiledRuns> {
        let Some(Record { event: Event::FlightFiled(filing), metadata, .. }) = self.record(row)?
        else {
            return Ok(FiledRuns::default());
        };
        let mut runs = FiledRuns::of(&filing)?;
        runs.is_undo = !metadata.undoes.is_empty();
        Ok(runs)
    }

    /// Returns whether the commit of a row's event has merged a scenario. No other commit changes a scenario and the plan.
    pub(crate) fn is_merge(&self, row: &Row) -> Result<bool> {
        let Some(Record { timestamp, metadata, .. }) = self.record(row)? else { return Ok(false) };
        let Some(id) = metadata.transaction else { return Ok(false) };

        let change = HistoryChange { id, timestamp, metadata: (*metadata).clone() };
        let mut is_merge = false;
        self.plan.visit_change(&change, &mut |committed| {
            let entry = &committed.entry;
            is_merge |= entry.events.iter().any(|it| {
                matches!(Schedule::decode_id(it.aggregate), Ok(AggregateId::Scenario(_)))
                    && entry.metadata[usize::from(it.metadata)].transaction == Some(id)
            });
            self.cancel.check()
        })?;
        Ok(is_merge)
    }

    /// Returns the ids that encode no flight in a history `table` of filings, unless the filings or the ids are too many.
    pub(crate) fn adopted_ids(
        &self,
        table: u8,
        filings_max: usize,
    ) -> Result<Option<FxHashSet<LegId>>> {
        let mut history = Range::prefix(Key::table(table));
        let mut rows = self.plan.plan().chunk(&mut history, filings_max + 1, Row::decode)?;
        if rows.len() > filings_max {
            return Ok(None);
        }
        rows.sort_by_key(|it| it.first);

        let mut ids = FxHashSet::default();
        for row in &rows {
            let runs = self.filing(row)?.runs;
            let adopted = runs.iter().filter(|it| flight_of_leg_id(it.first_leg().id).is_none());
            ids.extend(adopted.flat_map(|it| it.legs.dated()).map(|it| it.id));
            if ids.len() > ADOPTED_IDS_MAX {
                return Ok(None);
            }
        }
        Ok(Some(ids))
    }

    /// Returns the event of a row, unless the snapshot has no log.
    fn record(&self, row: &Row) -> Result<Option<Record>> {
        self.cancel.check()?;
        let Some(feed) = self.plan.feed() else { return Ok(None) };
        let mut records = self.entries.records(&**feed, std::slice::from_ref(row))?;
        Ok(records.pop().map(|(_, record)| record))
    }
}
