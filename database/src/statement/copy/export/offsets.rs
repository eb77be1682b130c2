//! Keeps an SSIM export from publishing the local times of an airport's former time zone.
//!
//! Only a planner knows whether a leg keeps its UTC times or its local times when the zone changes. An offset that no
//! former zone explains was filed or entered deliberately, and is exported.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{AirportCode, Leg, LegEnd, RowKey, RowState, ScenarioEntry};
use rotabase_planning::scenario::HistorySteps::{Commits, Events};
use rotabase_planning::scenario::committed_rows;
use rotabase_queries::entry_cache::EntryCache;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::projection::{EntryVersion, Snapshot, TimeZones};
use rotabase_queries::tables::zone_offsets;

/// A time after all commits.
const NEVER: Timestamp = Timestamp(u64::MAX);

/// Compares the UTC offsets of legs with the histories of their airports.
pub(super) struct FormerZones<'s> {
    snapshot: &'s Snapshot,
    zones: TimeZones,
    entries: EntryCache,
    airports: BTreeMap<AirportCode, AirportHistory>,
}

/// The rows that an airport has had.
struct AirportHistory {
    /// The plan's rows, with the times of their commits.
    rows: Vec<(Timestamp, Option<RowState>)>,
    entries: Vec<EntryVersion>,
}

impl<'s> FormerZones<'s> {
    pub(super) fn new(snapshot: &'s Snapshot) -> Result<Self> {
        let entries = EntryCache::unbudgeted();
        Ok(Self { snapshot, zones: snapshot.time_zones()?, entries, airports: BTreeMap::new() })
    }

    /// Fails with 22000 if an offset contradicts the current zone, but was the default at some time since it was last changed.
    pub(super) fn check(&mut self, leg: &Leg) -> Result<()> {
        for (end, LegEnd { airport, time, offset }) in LegEnd::both(leg).into_iter().enumerate() {
            let known = || zone_offsets(airport, time, None).known;
            if self.zones.offset(airport, time)?.or_else(known).is_none_or(|it| it == offset) {
                continue;
            }

            if !self.airports.contains_key(&airport) {
                // The history begins without the airport.
                let (key, mut rows) = (RowKey::Airport(airport), vec![(Timestamp(0), None)]);
                rows.extend(committed_rows(self.snapshot, key, Events, &self.entries)?);
                let entries = self.snapshot.plan().entry_versions(key)?;
                self.airports.insert(airport, AirportHistory { rows, entries });
            }
            let AirportHistory { rows, entries } = &self.airports[&airport];
            let is_default = |row: &Option<RowState>| match row {
                Some(RowState::Airport { time_zone: Some(zone), .. }) => {
                    TimeZones::offset_in(zone, time) == Some(offset)
                }
                _ => zone_offsets(airport, time, None).known.unwrap_or(0) == offset,
            };
            let until = match rows.iter().rposition(|it| is_default(&it.1)) {
                Some(last) => rows.get(last + 1).map_or(NEVER, |it| it.0),
                None if entries.iter().any(|it| is_default(&it.entry.after)) => Timestamp(0),
                None => continue,
            };
            if self.was_set_before(leg, end, until, entries, is_default)? {
                return Err(outdated(leg, airport));
            }
        }
        Ok(())
    }

    /// Returns whether one end of a leg got its airport and offset while that offset was the default, or earlier. It was
    /// the plan's default `until` that commit. The log does not keep the order of a commit's statements, so a leg that
    /// this commit writes counts as earlier. `zones` has the airport's entries in all scenarios.
    fn was_set_before(
        &self,
        leg: &Leg,
        end: usize,
        until: Timestamp,
        zones: &[EntryVersion],
        is_default: impl Fn(&Option<RowState>) -> bool,
    ) -> Result<bool> {
        let (plan, key) = (self.snapshot.plan(), RowKey::Leg(leg.id));
        let versions = plan.entry_versions(key)?;
        let is_older = plan.legs_created([leg.id])?[0].unwrap_or(NEVER) <= until;
        // This test spares most legs a read of the log.
        if !is_older && versions.is_empty() {
            return Ok(false);
        }

        let value = |leg: &Leg| LegEnd::both(leg).map(|it| (it.airport, it.offset))[end];
        let has_value = |row: &Option<RowState>| match row {
            Some(RowState::Leg(_, it)) => value(it) == value(leg),
            _ => false,
        };
        let rows = committed_rows(self.snapshot, key, Commits, &self.entries)?;
        let stored = rows.iter().rev().filter(|it| it.1.is_some());
        let commit = stored.take_while(|it| has_value(&it.1)).last().map(|it| it.0);
        let mut set_at = commit.unwrap_or(NEVER);
        let sets = |it: &ScenarioEntry| has_value(&it.after) && !has_value(&it.before);
        let Some(last) = versions.iter().rposition(|it| it.ended_at == commit && sets(&it.entry))
        else {
            return Ok(is_older && set_at <= until);
        };

        // The value comes from a scenario, so it dates from the first of the successive entries that set it.
        let scenario = versions[last].created_at;
        for it in versions[..=last].iter().rev().filter(|it| it.created_at == scenario) {
            let ended_at = it.ended_at.unwrap_or(NEVER);
            if ended_at < set_at || !sets(&it.entry) {
                set_at = set_at.max(ended_at);
                break;
            }
            set_at = it.since.max(scenario);
        }

        // The scenario itself may have replaced the plan's zone by then, or have had the offset's zone since.
        let (mut was_replaced, mut was_default) = (false, false);
        for it in zones.iter().filter(|it| it.created_at == scenario) {
            let ended_at = it.ended_at.unwrap_or(NEVER);
            let [before, after] = [&it.entry.before, &it.entry.after].map(&is_default);
            was_replaced |= before && !after && it.since < set_at && set_at < ended_at;
            was_default |= !before && after && set_at <= ended_at;
        }
        Ok(was_default || (set_at < until && !was_replaced))
    }
}

fn outdated(leg: &Leg, airport: AirportCode) -> SqlError {
    let [departures, arrivals] = ["departure", "arrival"].map(|end| {
        format!("UPDATE legs SET {end}_utc_offset = DEFAULT WHERE {end}_airport = '{airport}';")
    });
    let leg = leg.label();
    error!(DATA_EXCEPTION, "leg {leg} has the UTC offset of a former time zone of {airport}")
        .with_hint(format!(
            "To keep the UTC times, run: {departures} {arrivals}\n\
             To keep the local times, retime the legs."
        ))
}
