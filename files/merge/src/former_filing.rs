//! Finds the last filing from before a leg left its *place*, which is its flight and day of origin.
//!
//! The current filing keeps the leg's id there to mark the place as left, but with the values of any later flight. Only
//! the log has the leg's own values. The changes of a transaction or a scenario count as one more commit after the log.
//!
//! No comparison of routes or times can distinguish the later flight from the leg. The search ends at the leg's
//! creation, because ids recur after a TRUNCATE. A commit does not record the order of its changes, so a filing in the
//! commit of the move counts unless the leg has missed its change. Messages still address a moved leg, but
//! log the same event as a file. An SSM therefore puts a marker in the filed attributes.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{FlightId, Leg, LegId};
use rotabase_executor::exec::Cancel;
use rotabase_projection::Snapshot;
use rotabase_projection::history::{EventPlace, Row, Subject};
use rotabase_ssim::{flight_of_leg_id, has_id_of_its_day};
use rotabase_values::datetime::DAY;
use rotabase_values::error::Result;
use rustc_hash::FxHashSet;

use crate::filed_runs::{FiledLeg, FiledRuns, Fit, has_same_route};
use crate::log_reader::{LegVersion, LogReader};

/// The time of the changes that only the snapshot has.
const UNCOMMITTED: Timestamp = Timestamp(u64::MAX);

/// The maximum number of cached filings.
const FILINGS_MAX: usize = 256;

/// The approximate number of legs whose histories cost as much to read as one filing.
const LOOKUPS_PER_FILING: usize = 4;

/// The filed values that a leg has taken along from a place.
pub(crate) struct FormerFiling {
    /// The source of the leg's details.
    pub(crate) filed: FiledLeg,
    /// The merge base, which also has the retimings that the leg has followed.
    pub(crate) base: Leg,
}

/// Compares some values of two legs.
type Comparison = fn(&Leg, &Leg) -> bool;

/// The values that show whether a leg has followed a filing.
const MERGED_VALUES: [Comparison; 3] = [has_same_route, has_same_type, has_same_times_of_day];

/// The values that a filing has for a leg's id in one place.
struct FiledVersion {
    at: Timestamp,
    filed: Option<FiledLeg>,
}

/// A lookup in the log up to one snapshot.
pub(crate) struct FormerFilings {
    snapshot: Snapshot,
    log: LogReader,
    /// The filings by their flight and event. Those of the snapshot have no event.
    filings: BTreeMap<(FlightId, Option<EventPlace>), FiledRuns>,
    /// The ids in all filings of the log that encode no flight. `None` until reading them is worth its cost.
    adopted_ids: Option<FxHashSet<LegId>>,
    /// The number of lookups of such ids.
    entered_lookups: usize,
    /// The flight of the last lookup, and the history of its filing.
    last_flight: Option<(FlightId, Vec<Row>)>,
}

impl FormerFilings {
    pub(crate) fn new(snapshot: &Snapshot, cancel: &Cancel) -> Self {
        Self {
            snapshot: snapshot.clone(),
            log: LogReader::new(snapshot, cancel),
            filings: BTreeMap::new(),
            adopted_ids: None,
            entered_lookups: 0,
            last_flight: None,
        }
    }

    /// Returns the values with which a leg last left a place where it was filed, if it ever has.
    pub(crate) fn of(&mut self, leg: &Leg) -> Result<Option<FormerFiling>> {
        if !self.may_have_left(leg)? {
            return Ok(None);
        }
        let versions = self.versions(leg)?;
        self.search(&versions)
    }

    /// Returns the values that a leg keeps although its place is filed as `place`: they fitted it better on its arrival,
    /// and no import or edit has reversed that since.
    pub(crate) fn kept_in(&mut self, leg: &Leg, place: &Leg) -> Result<Option<FormerFiling>> {
        if Fit::of(leg, place) == Fit::FULL
            || !self.may_have_left(leg)?
            || (has_id_of_its_day(leg) && !self.is_reused(leg, place)?)
        {
            return Ok(None);
        }

        let versions = self.versions(leg)?;
        let Some(former) = self.search(&versions)? else { return Ok(None) };

        let away = versions.iter().rposition(|it| !it.leg.has_flight_and_day_of(leg));
        let stay = &versions[away.map_or(0, |it| it + 1)..];
        let compare =
            |it: &LegVersion| Fit::of(&it.leg, &former.base).cmp(&Fit::of(&it.leg, place));
        let is_kept = compare(&stay[0]).is_gt() && stay.iter().all(|it| compare(it).is_ge());
        Ok(is_kept.then_some(former))
    }

    /// Returns whether a leg's place has ever been filed with values that do not fit `place`.
    fn is_reused(&mut self, leg: &Leg, place: &Leg) -> Result<bool> {
        let flight = leg.designator.flight;
        let rows = self.filing_rows(flight)?.to_vec();
        for row in rows {
            let filed = self.filing(flight, Some(&row))?.in_place_of(leg);
            if filed.is_some_and(|it| Fit::of(&it.leg, place) != Fit::FULL) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Returns the committed versions of a leg, and then the leg itself.
    fn versions(&self, leg: &Leg) -> Result<Vec<LegVersion>> {
        let mut versions = self.log.versions(leg)?;
        // Each edit raises the revision, so the transaction has replaced the committed leg with another one.
        if versions.last().is_some_and(|it| it.leg != *leg && it.leg.revision >= leg.revision) {
            versions.clear();
        }
        versions.push(LegVersion { at: UNCOMMITTED, leg: *leg });
        Ok(versions)
    }

    fn search(&mut self, versions: &[LegVersion]) -> Result<Option<FormerFiling>> {
        for left in (1..versions.len()).rev() {
            if versions[left].leg.has_flight_and_day_of(&versions[left - 1].leg) {
                continue;
            }

            let filings = self.filed_versions(versions, left)?;
            if let Some(former) = taken_along(versions, left, &filings) {
                return Ok(Some(former));
            }
        }

        let filed = self.filed_with(&versions[0])?;
        Ok(filed.map(|filed| FormerFiling { base: filed.leg, filed }))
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

        if has_id_of_its_day(leg) {
            return Ok(!self.filing_rows(leg.designator.flight)?.is_empty());
        }

        // Any flight can have adopted an entered leg. All filings are read once the legs' histories have cost as much.
        self.entered_lookups += 1;
        if self.adopted_ids.is_none() && self.entered_lookups.is_power_of_two() {
            let table = Subject::Filing(leg.designator.flight).table();
            self.adopted_ids =
                self.log.adopted_ids(table, self.entered_lookups / LOOKUPS_PER_FILING)?;
        }
        Ok(self.adopted_ids.as_ref().is_none_or(|ids| ids.contains(&leg.id)))
    }

    fn filing_rows(&mut self, flight: FlightId) -> Result<&[Row]> {
        let rows = match self.last_flight.take() {
            Some((last, rows)) if last == flight => rows,
            _ => self.log.rows(Subject::Filing(flight))?,
        };
        Ok(&self.last_flight.insert((flight, rows)).1)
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

        let mut filings: Vec<FiledVersion> = Vec::new();
        for row in rows[start.saturating_sub(1)..].iter().map(Some).chain([None]) {
            let at = row.map_or(UNCOMMITTED, |it| it.first.timestamp);
            if at > end {
                break;
            }
            let filing = self.filing(flight, row)?;
            let filed = filing.in_place_of(former);

            // The undo of a message restores the details that the moved leg had before it.
            let is_restored = |it: &FiledVersion| {
                let both = it.filed.as_ref().zip(filed.as_ref());
                both.is_some_and(|(old, new)| !is_changed(old, new))
            };
            if filing.is_undo
                && let Some(index) = filings.iter().rposition(is_restored)
                && filings.get(index + 1).is_some_and(|it| it.at > versions[left].at)
            {
                filings.truncate(index + 1);
            }
            filings.push(FiledVersion { at, filed });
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
    pub(crate) fn filing(&mut self, flight: FlightId, row: Option<&Row>) -> Result<&mut FiledRuns> {
        let key = (flight, row.map(|it| it.first));
        if !self.filings.contains_key(&key) {
            let filing = match row {
                Some(row) => self.log.filing(row)?,
                None => FiledRuns::of(&self.snapshot.filing(flight)?)?,
            };
            if self.filings.len() == FILINGS_MAX {
                self.filings.clear();
            }
            self.filings.insert(key, filing);
        }
        Ok(self.filings.entry(key).or_default())
    }
}

/// Chooses among the `filings` of the place that a leg has left with `versions[left]`.
fn taken_along(
    versions: &[LegVersion],
    left: usize,
    filings: &[FiledVersion],
) -> Option<FormerFiling> {
    let last = |comparisons: &[Comparison]| {
        last_followed(versions, left, filings, comparisons)
            .or_else(|| last_before(versions, left, filings))
    };
    // Earlier details are useless for another route or type, but still suit other times.
    let filed = last(&[has_same_route, has_same_type])?;
    let base = last(&MERGED_VALUES)?.leg;
    Some(FormerFiling { filed: filed.clone(), base })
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
    comparisons: &[Comparison],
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
        let shares_change = comparisons.iter().any(|same| {
            same(after, &new.leg) && !same(before, &new.leg) && !same(&old.leg, &new.leg)
        });
        let misses_change = MERGED_VALUES
            .iter()
            .any(|same| same(after, before) && !same(after, &new.leg) && !same(&old.leg, &new.leg));
        let may_apply =
            (is_addressed && new.run.follows_its_leg()) || (at == left_at && !misses_change);
        (may_apply && is_changed(old, new)) || ((is_addressed || at == left_at) && shares_change)
    };

    let mut later = (0..filings.len()).rev().take_while(|index| filings[*index].at >= left_at);
    later.find_map(|index| {
        let old = filings[..index].last().and_then(|it| it.filed.as_ref());
        filings[index].filed.as_ref().filter(|new| is_followed(filings[index].at, old, new))
    })
}

fn is_changed(old: &FiledLeg, new: &FiledLeg) -> bool {
    old.leg != new.leg || old.run.attributes != new.run.attributes
}

fn has_same_type(one: &Leg, other: &Leg) -> bool {
    one.aircraft_type == other.aircraft_type
}

fn has_same_times_of_day(one: &Leg, other: &Leg) -> bool {
    times_of_day(one) == times_of_day(other)
}

fn times_of_day(leg: &Leg) -> [i64; 2] {
    [leg.block.departure(), leg.block.arrival()].map(|it| it.0.rem_euclid(DAY))
}
