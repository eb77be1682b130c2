//! Fast lookup of airport time zones, which every write of a leg needs.

use std::sync::Arc;

use jiff::tz::TimeZone;
use rotabase_engine::schedule::{AirportCode, TimeZoneName, UtcTime};
use rotabase_values::datetime::{MINUTE, SECOND, zone};

use crate::layout::key::table;
use crate::layout::row::AirportRow;
use crate::layout::rows::{Range, ReadRows as _, Result};
use crate::store::snapshot::Snapshot;
use crate::store::zone_table::{Zones, zone_of};

/// The time zones of the airports in one snapshot.
#[derive(Clone, Debug)]
pub struct TimeZones {
    stored: Arc<Zones>,
    /// The snapshot to read instead of `stored`, if it has in-memory changes to airports.
    own: Option<Snapshot>,
}

impl TimeZones {
    /// Returns whether both values come from the same cached read, which implies that no airport has changed in between.
    pub fn is(&self, other: &Self) -> bool {
        self.own.is_none() && other.own.is_none() && Arc::ptr_eq(&self.stored, &other.stored)
    }

    /// Returns an airport's UTC offset at a point in time, in minutes, or `None` if its time zone is unknown.
    pub fn offset(&self, airport: AirportCode, at: UtcTime) -> Result<Option<i32>> {
        let Some(own) = &self.own else {
            return Ok(self.stored.get(&airport).map(|zone| offset_minutes(zone, at)));
        };
        let name = own.airport(airport)?.and_then(|row| row.time_zone);
        Ok(name.and_then(|name| Self::offset_in(&name, at)))
    }

    /// Like [`Self::offset`], for the time zone with this name.
    pub fn offset_in(name: &TimeZoneName, at: UtcTime) -> Option<i32> {
        zone_of(name).map(|zone| offset_minutes(&zone, at))
    }
}

fn offset_minutes(zone: &TimeZone, at: UtcTime) -> i32 {
    i32::try_from(zone::offset_at(zone, at.0) / (MINUTE / SECOND)).unwrap_or_default()
}

impl Snapshot {
    /// Returns the time zones of the airports in this snapshot.
    pub fn time_zones(&self) -> Result<TimeZones> {
        if let Some(absent) = self.as_absent() {
            return Ok(TimeZones { stored: absent.time_zones()?, own: None });
        }
        let airports = Range::table(table::AIRPORTS);
        let own = self.own(&airports).next().is_some().then(|| self.clone());
        let stored = match self.stored() {
            Some(stored) if own.is_none() => stored.time_zones()?,
            _ => Arc::default(),
        };
        Ok(TimeZones { stored, own })
    }

    /// Returns each airport that has a time zone, with the zone's name.
    pub fn time_zone_names(&self) -> Result<Vec<(AirportCode, TimeZoneName)>> {
        let mut names = Vec::new();
        self.each(&Range::table(table::AIRPORTS), |key, value| {
            let row = AirportRow::decode(key, value)?;
            names.extend(row.time_zone.map(|name| (row.code, name)));
            Ok(())
        })?;
        Ok(names)
    }
}
