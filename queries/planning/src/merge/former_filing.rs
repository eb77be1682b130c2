//! Finds the last filing from before a leg left its *place*, which is its flight and day of origin.
//!
//! The current filing keeps the leg's id there to mark the place as left, but with the values of any later flight. Only
//! the log has the leg's own values. The changes of a transaction or a scenario count as one more commit after the log.

use std::cell::RefCell;
use std::collections::BTreeMap;

use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::schedule::{Event, Filing, FlightId, Leg};
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_projection::history::read::records_from;
use rotabase_projection::history::state::{HistoricalState, newest};
use rotabase_projection::history::{EventPlace, Record, Row, Subject};
use rotabase_ssim::{flight_of_leg_id, has_id_of_its_day};
use rotabase_values::error::Result;

use super::filed_runs::{FiledLeg, FiledRuns, has_same_route};
use crate::filing_history::history_rows;

/// The time of the changes that only the snapshot has.
const UNCOMMITTED: Timestamp = Timestamp(u64::MAX);

/// The maximum number of cached filings.
const FILINGS_MAX: usize = 256;

/// The size of the cached log entries above which they are dropped. The legs of a series share large entries.
const CACHED_BYTES_MAX: usize = 32 << 20;

/// The approximate memory of a cached event, without its payload.
const EVENT_BYTES: usize = 64;

const DAY_MICROSECONDS: i64 = 86_400_000_000;

/// A leg after a commit.
#[derive(Clone, Copy)]
struct LegVersion {
    at: Timestamp,
    leg: Leg,
}

/// The values that a filing has for a leg's id in one place.
struct FiledVersion {
    at: Timestamp,
    filed: Option<FiledLeg>,
}

/// A lookup in the log up to one snapshot.
pub(super) struct FormerFilings {
    snapshot: Snapshot,
    log: LogReader,
    /// The filings by their flight and event. Those of the snapshot have no event.
    filings: BTreeMap<(FlightId, Option<EventPlace>), FiledRuns>,
    has_filings: Option<bool>,
    /// The flight of the last lookup, and whether it has ever had a filing.
    last_flight: Option<(FlightId, bool)>,
}

impl FormerFilings {
    pub(super) fn new(snapshot: &Snapshot, cancel: &Cancel) -> Self {
        let log = LogReader {
            plan: snapshot.committed_plan(),
            cancel: cancel.clone(),
            cache: RefCell::default(),
        };
        Self {
            snapshot: snapshot.clone(),
            log,
            filings: BTreeMap::new(),
            has_filings: None,
            last_flight: None,
        }
    }

    /// Returns the values with which a leg last left a place where it was filed, if it ever has.
    pub(super) fn of(&mut self, leg: &Leg) -> Result<Option<FiledLeg>> {
        if !self.may_have_left(leg)? {
            return Ok(None);
        }

        let mut versions = self.log.versions(leg)?;
        // Each edit raises the revision, so the transaction has replaced the committed leg with another one.
        if versions.last().is_some_and(|it| it.leg != *leg && it.leg.revision >= leg.revision) {
            versions.clear();
        }
        versions.push(LegVersion { at: UNCOMMITTED, leg: *leg });

        for left in (1..versions.len()).rev() {
            if versions[left].leg.has_flight_and_day_of(&versions[left - 1].leg) {
                continue;
            }

            let filings = self.filed_versions(&versions, left)?;
            let filed = last_followed(&versions, left, &filings)
                .or_else(|| last_before(&versions, left, &filings));
            if filed.is_some() {
                return Ok(filed.cloned());
            }
        }
        self.filed_with(&versions[0])
    }

    /// Rules out most legs that were never filed, so that they cost no read of the log.
    fn may_have_left(&mut self, leg: &Leg) -> Result<bool> {
        let is_derived = flight_of_leg_id(leg.id).is_some();
        if is_derived && !has_id_of_its_day(leg) {
            return Ok(true);
        }
        if leg.revision <= 1 {
            return Ok(false);
        }

        let flight = leg.designator.flight;
        if self.last_flight.is_none_or(|(last, _)| last != flight) {
            self.last_flight = Some((flight, !self.log.rows(Subject::Filing(flight))?.is_empty()));
        }
        if self.has_filings.is_none() {
            self.has_filings = Some(self.snapshot.has_filings()?);
        }
        Ok(self.last_flight == Some((flight, true))
            || (self.has_filings == Some(true) && !has_id_of_its_day(leg)))
    }

    /// Returns the filings of the place that a leg has left with `versions[left]`, from the leg's creation on.
    fn filed_versions(
        &mut self,
        versions: &[LegVersion],
        left: usize,
    ) -> Result<Vec<FiledVersion>> {
        let former = &versions[left - 1].leg;
        let flight = former.designator.flight;
        // Messages still apply to a leg that keeps its flight.
        let keeps_flight = versions[left].leg.designator.flight == flight;
        let end = if keeps_flight { UNCOMMITTED } else { versions[left].at };

        let rows = self.log.rows(Subject::Filing(flight))?;
        let start = rows.partition_point(|it| it.first.timestamp <= versions[0].at);

        let mut filings = Vec::new();
        for row in rows[start.saturating_sub(1)..].iter().map(Some).chain([None]) {
            let at = row.map_or(UNCOMMITTED, |it| it.first.timestamp);
            if at <= end {
                let filed = self.filing(flight, row)?.in_place_of(former);
                filings.push(FiledVersion { at, filed });
            }
        }
        Ok(filings)
    }

    /// Returns the values of a leg that one commit has both imported and moved. The order of the two is unknown, so the
    /// routes must be equal.
    fn filed_with(&mut self, first: &LegVersion) -> Result<Option<FiledLeg>> {
        let Some(flight) = flight_of_leg_id(first.leg.id) else { return Ok(None) };
        let rows = self.log.rows(Subject::Filing(flight))?;

        for row in rows.iter().rev().filter(|it| it.first.timestamp == first.at) {
            if let Some(filed) = self.filing(flight, Some(row))?.with_id_of(&first.leg)
                && !filed.leg.has_flight_and_day_of(&first.leg)
                && has_same_route(&filed.leg, &first.leg)
            {
                return Ok(Some(filed));
            }
        }
        Ok(None)
    }

    /// Returns the filing that a `row` of the flight's history refers to, or else that of the snapshot.
    pub(super) fn filing(&mut self, flight: FlightId, row: Option<&Row>) -> Result<&mut FiledRuns> {
        let key = (flight, row.map(|it| it.first));
        if !self.filings.contains_key(&key) {
            let filing = match row {
                Some(row) => self.log.filing(row)?,
                None => self.snapshot.filing(flight)?,
            };
            if self.filings.len() == FILINGS_MAX {
                self.filings.clear();
            }
            self.filings.insert(key, FiledRuns::of(&filing)?);
        }
        Ok(self.filings.entry(key).or_default())
    }
}

/// Returns the last of the `filings` from before `versions[left]`, if that one has the leg.
///
/// That filing can already be another flight's: a scenario's move can prevail over a new route, and a leg can return to
/// a reused place and leave it again. The last filing of the leg's own route then applies.
fn last_before<'f>(
    versions: &[LegVersion],
    left: usize,
    filings: &'f [FiledVersion],
) -> Option<&'f FiledLeg> {
    let moved = &versions[left];
    let earlier = &filings[..filings.partition_point(|it| it.at < moved.at)];
    let last = earlier.last()?.filed.as_ref()?;

    let was_own = versions[..left].iter().any(|it| has_same_route(&it.leg, &last.leg));
    if was_own && has_same_route(&versions[left - 1].leg, &moved.leg) {
        return Some(last);
    }

    let mut filed = earlier.iter().filter_map(|it| it.filed.as_ref());
    filed.rfind(|it| has_same_route(&it.leg, &moved.leg)).or(was_own.then_some(last))
}

/// Returns the last of the `filings` from `versions[left]` on that was applied to the leg. It comes from an import that
/// precedes the move in the same commit, or from a message, which addresses a moved leg by its filed day.
fn last_followed<'f>(
    versions: &[LegVersion],
    left: usize,
    filings: &'f [FiledVersion],
) -> Option<&'f FiledLeg> {
    let left_at = versions[left].at;
    let is_followed = |at: Timestamp, old: Option<&FiledLeg>, new: &FiledLeg| {
        let before = &versions[versions.partition_point(|it| it.at < at) - 1].leg;
        let after = &versions[versions.partition_point(|it| it.at <= at) - 1].leg;
        if !has_same_route(after, &new.leg) {
            return false;
        }
        let Some(old) = old else { return at == left_at };

        let is_addressed = after.flight() == new.leg.flight();
        let is_changed = old.leg != new.leg || old.run.attributes != new.run.attributes;
        (is_addressed && is_changed && new.run.is_ad_hoc)
            || ((is_addressed || at == left_at)
                && shares_change([before, after], [&old.leg, &new.leg]))
    };

    let mut later = (0..filings.len()).rev().take_while(|index| filings[*index].at >= left_at);
    later.find_map(|index| {
        let old = filings[..index].last().and_then(|it| it.filed.as_ref());
        filings[index].filed.as_ref().filter(|new| is_followed(filings[index].at, old, new))
    })
}

/// Returns whether a leg and its filing have both changed to the same route, aircraft type or times of day.
fn shares_change([before, after]: [&Leg; 2], [old, new]: [&Leg; 2]) -> bool {
    let comparisons: [fn(&Leg, &Leg) -> bool; 3] = [
        has_same_route,
        |one, other| one.aircraft_type == other.aircraft_type,
        |one, other| times_of_day(one) == times_of_day(other),
    ];
    comparisons.iter().any(|same| same(after, new) && !same(before, new) && !same(old, new))
}

fn times_of_day(leg: &Leg) -> [i64; 2] {
    [leg.block.departure(), leg.block.arrival()].map(|it| it.0.rem_euclid(DAY_MICROSECONDS))
}

/// Reads the committed histories of legs and filings.
struct LogReader {
    plan: Snapshot,
    cancel: Cancel,
    cache: RefCell<EntryCache>,
}

#[derive(Default)]
struct EntryCache {
    entries: BTreeMap<(ShardId, LogIndex), CommittedEntry>,
    bytes: usize,
}

impl LogReader {
    fn rows(&self, subject: Subject) -> Result<Vec<Row>> {
        let mut rows = history_rows(&self.plan, &self.cancel, subject)?;
        rows.retain(|row| self.plan.as_of().is_none_or(|it| row.first.timestamp <= it));
        Ok(rows)
    }

    /// Returns the versions of a leg since its creation, oldest first. After a deletion, only an undo continues them,
    /// because another leg can get the same id.
    fn versions(&self, leg: &Leg) -> Result<Vec<LegVersion>> {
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

    fn filing(&self, row: &Row) -> Result<Filing> {
        let Some(Record { event: Event::FlightFiled(filing), .. }) = self.record(row)? else {
            return Ok(Filing::default());
        };
        Ok(filing)
    }

    /// Returns the event of a row, unless the snapshot has no log.
    fn record(&self, row: &Row) -> Result<Option<Record>> {
        self.cancel.check()?;
        let Some(feed) = self.plan.feed() else { return Ok(None) };

        let read = |shard: ShardId, index: LogIndex| {
            let mut cache = self.cache.borrow_mut();
            if let Some(entry) = cache.entries.get(&(shard, index)) {
                return Ok(Some(entry.clone()));
            }
            if cache.bytes > CACHED_BYTES_MAX {
                *cache = EntryCache::default();
            }

            feed.entry(shard, index).inspect(|found| {
                if let Some(found) = found {
                    let events = found.entry.events.iter();
                    cache.bytes += events.map(|it| EVENT_BYTES + it.payload.len()).sum::<usize>();
                    cache.entries.insert((shard, index), found.clone());
                }
            })
        };
        Ok(records_from(&read, std::slice::from_ref(row))?.pop().map(|(_, record)| record))
    }
}
