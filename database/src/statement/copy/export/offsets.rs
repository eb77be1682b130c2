//! Keeps an SSIM export from publishing the local times of an airport's former time zone.
//!
//! Only a planner knows whether a leg keeps its UTC times or its local times when the zone changes. An offset that no
//! former zone explains was filed or entered deliberately, and is exported.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{AirportCode, Leg, LegEnd, RowKey, RowState};
use rotabase_planning::scenario::committed_rows;
use rotabase_queries::entry_cache::EntryCache;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::projection::{Snapshot, TimeZones};
use rotabase_queries::tables::zone_offsets;

/// Compares the UTC offsets of legs with the histories of their airports.
pub(super) struct FormerZones<'s> {
    snapshot: &'s Snapshot,
    zones: TimeZones,
    airports: BTreeMap<AirportCode, Vec<(Timestamp, Option<RowState>)>>,
}

impl<'s> FormerZones<'s> {
    pub(super) fn new(snapshot: &'s Snapshot) -> Result<Self> {
        Ok(Self { snapshot, zones: snapshot.time_zones()?, airports: BTreeMap::new() })
    }

    /// Fails with 22000 if an offset contradicts the stored zone, but was the default at some time since it was last changed.
    pub(super) fn check(&mut self, leg: &Leg) -> Result<()> {
        for (end, LegEnd { airport, time, offset }) in LegEnd::both(leg).into_iter().enumerate() {
            if self.zones.offset(airport, time)?.is_none_or(|it| it == offset) {
                continue;
            }

            if !self.airports.contains_key(&airport) {
                let (key, entries) = (RowKey::Airport(airport), EntryCache::default());
                // The history begins without the airport.
                let mut rows = vec![(Timestamp(0), None)];
                rows.extend(committed_rows(self.snapshot, key, &entries)?);
                self.airports.insert(airport, rows);
            }
            let rows = &self.airports[&airport];
            let created = self.snapshot.legs_created([leg.id])?[0].unwrap_or(Timestamp(u64::MAX));
            let default = |row: &Option<RowState>| match row {
                Some(RowState::Airport { time_zone: Some(zone), .. }) => {
                    TimeZones::offset_in(zone, time)
                }
                _ => zone_offsets(airport, time, None).known.or(Some(0)),
            };
            let was_default = |since: Timestamp| {
                let first = rows.partition_point(|(at, _)| *at <= since) - 1;
                rows[first..].iter().any(|(_, row)| default(row) == Some(offset))
            };
            // The first test spares most legs a read of the log.
            if was_default(created) && self.before_last_change(leg, end)?.is_none_or(was_default) {
                return Err(outdated(leg, airport));
            }
        }
        Ok(())
    }

    /// Returns the time just before the last commit that changed the airport or the offset of one end of a leg.
    fn before_last_change(&self, leg: &Leg, end: usize) -> Result<Option<Timestamp>> {
        let mut ends = Vec::new();
        for (at, row) in committed_rows(self.snapshot, RowKey::Leg(leg.id), &EntryCache::default())?
        {
            if let Some(RowState::Leg(_, leg)) = row {
                ends.push((at, LegEnd::both(&leg)[end]));
            }
        }
        ends.dedup_by_key(|(_, it)| (it.airport, it.offset));
        Ok(ends.last().map(|(at, _)| Timestamp(at.0.saturating_sub(1))))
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
