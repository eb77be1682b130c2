//! An in-memory cache of the time zones of all airports in a store.
//!
//! # Consistency
//!
//! Writes are [numbered](super::write_numbers). A write that changes airports announces that before
//! it starts. Zones read from one snapshot are valid for another if both snapshots contain the last such write.

use std::sync::Arc;

use jiff::tz::TimeZone;
use parking_lot::RwLock;
use rotabase_engine::schedule::{AirportCode, TimeZoneName};
use rotabase_values::datetime::zone;
use rustc_hash::FxHashMap;

use super::write_numbers::Invalidation;
use crate::layout::key::table;
use crate::layout::row::AirportRow;
use crate::layout::rows::{Range, ReadRows, Result};

/// The time zone of each airport that has one. The 26^3 possible airport codes bound its size.
pub(crate) type Zones = FxHashMap<AirportCode, TimeZone>;

/// A cache of the time zones most recently read from a store.
#[derive(Debug, Default)]
pub(super) struct ZoneTable {
    /// The last started write that changes airports.
    pub(crate) changed: Invalidation,
    /// The cached zones, preceded by the number of the last write in the snapshot that they were read from.
    read: RwLock<Option<(u64, Arc<Zones>)>>,
}

impl ZoneTable {
    /// Returns the zones for a snapshot that contains all writes up to `shows`. On a cache miss, `read` loads them from
    /// that snapshot.
    pub(crate) fn of(
        &self,
        shows: u64,
        read: impl FnOnce() -> Result<Zones>,
    ) -> Result<Arc<Zones>> {
        if let Some((from, zones)) = &*self.read.read()
            && self.changed.is_within(shows.min(*from))
        {
            return Ok(Arc::clone(zones));
        }
        let zones = Arc::new(read()?);
        let mut kept = self.read.write();
        if self.changed.is_within(shows) {
            *kept = Some((shows, Arc::clone(&zones)));
        }
        Ok(zones)
    }
}

/// Reads the time zones of all airports.
pub(super) fn read_zones(rows: &impl ReadRows) -> Result<Zones> {
    let mut zones = Zones::default();
    rows.each(&Range::table(table::AIRPORTS), |key, value| {
        let row = AirportRow::decode(key, value)?;
        if let Some(zone) = row.time_zone.as_ref().and_then(zone_of) {
            zones.insert(row.code, zone);
        }
        Ok(())
    })?;
    Ok(zones)
}

/// Resolves a stored time zone name, which was valid when it was stored.
pub(crate) fn zone_of(name: &TimeZoneName) -> Option<TimeZone> {
    zone::find(name.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::write_numbers::WriteCounter;

    fn zones(airports: usize) -> Result<Zones> {
        let code = |at: usize| ["FRA", "MUC", "JFK"][at].parse().expect("a code");
        Ok((0..airports).map(|at| (code(at), TimeZone::UTC)).collect())
    }

    #[test]
    fn zones_are_reloaded_only_after_airports_change() {
        let table = ZoneTable::default();
        let count = |shows, there| table.of(shows, || zones(there)).expect("they are read").len();
        assert_eq!(count(3, 1), 1);
        assert_eq!(count(4, 0), 1, "nothing has changed airports");
        let writes = WriteCounter::default();
        (0..4).for_each(|_| drop(writes.begin()));
        table.changed.record(&writes.begin());
        assert_eq!(count(4, 0), 0, "an older snapshot may or may not contain the write in flight");
        assert_eq!(count(5, 2), 2);
        assert_eq!(count(4, 1), 1, "an older snapshot reads its own zones");
        assert_eq!(count(6, 3), 2);
    }
}
