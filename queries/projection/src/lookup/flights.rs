//! Snapshot lookups of flights, their legs and their filings (the values from the latest SSIM import).

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use rotabase_engine::schedule::{Carrier, Filing, FlightId, LegId};

use crate::layout::key::{Key, table};
use crate::layout::row::{Fields, LegRow, Sharing, corrupted};
use crate::layout::rows::{Direction, Range, ReadRows, Result, all};
use crate::store::snapshot::Snapshot;

/// Returns the flight that a leg id encodes, if any.
type FlightOfId = fn(LegId) -> Option<FlightId>;

impl Snapshot {
    /// Returns the values that the latest SSIM import gave for a flight's legs, or an empty filing.
    pub fn filing(&self, flight: FlightId) -> Result<Filing> {
        Ok(self.row(&Key::filing(flight), read_filing)?.map_or_default(|(_, filing)| filing))
    }

    /// Returns whether any flight has a filing.
    pub fn has_filings(&self) -> Result<bool> {
        let all = Range::table(table::FILINGS);
        Ok(self.first(&all, Direction::Forward, |_, _| Ok(()))?.is_some())
    }

    /// Calls `visit` with each flight that has a filing.
    pub fn each_filing(&self, visit: &mut dyn FnMut(FlightId, &Filing)) -> Result<()> {
        self.each(&Range::table(table::FILINGS), |key, value| {
            let (flight, filing) = read_filing(key, value)?;
            visit(flight, &filing);
            Ok(())
        })
    }

    /// Returns the flights whose filing has a leg with an id that does not encode the flight, in ascending order.
    pub fn flights_with_foreign_ids(&self, decode: FlightOfId) -> Result<BTreeSet<FlightId>> {
        let mut filed = all(self, table::FILED_IDS, |key, _| read_filed_id(key))?;
        filed.retain(|(id, flight)| decode(*id) != Some(*flight));
        Ok(filed.into_iter().map(|(_, flight)| flight).collect())
    }

    /// Returns at least the flights whose filing has one of the legs `ids` in effect.
    pub fn filings_with(&self, ids: impl Iterator<Item = LegId>) -> Result<BTreeSet<FlightId>> {
        let prefixes: BTreeSet<Key> = ids.map(Key::filed_id).collect();
        let mut filings = BTreeSet::new();
        let ranges: Vec<Range> = prefixes.into_iter().map(Range::prefix).collect();
        self.walk_ranges(&ranges, &mut |_, key, _| {
            filings.insert(read_filed_id(key)?.1);
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(filings)
    }

    /// Returns the carrier's flights that have legs or a filing, in ascending order.
    pub fn flights_of_carrier(&self, carrier: Carrier) -> Result<Vec<FlightId>> {
        let mut flights = self.flights_in(table::DESIGNATORS, carrier)?;
        flights.append(&mut self.flights_in(table::FILINGS, carrier)?);
        flights.sort_unstable();
        flights.dedup();
        Ok(flights)
    }

    /// Returns whether the carrier has a leg whose day of origin is in `from..=to`.
    pub fn has_legs_between(&self, carrier: Carrier, from: i32, to: i32) -> Result<bool> {
        let mut range = Range::prefix(Key::of_carrier(table::DESIGNATORS, carrier));
        let designator = |key: &[u8], _: &[u8]| Fields(&key[1..]).designator();
        // The keys of each flight and airport are ordered by day, so two seeks skip a whole series.
        while let Some(mut next) = self.first(&range, Direction::Forward, designator)? {
            let day = next.day_of_origin.0;
            if (from..=to).contains(&day) {
                return Ok(true);
            }
            next.day_of_origin.0 = if day < from { from } else { i32::MAX };
            let key = Key::designator(&next);
            let Some(key) = (if day < from { Some(key) } else { key.successor() }) else { break };
            range.from = key;
        }
        Ok(false)
    }

    /// Returns the carrier's distinct flights in a table whose keys start with a flight. Seeks past each flight instead
    /// of scanning its rows.
    fn flights_in(&self, table: u8, carrier: Carrier) -> Result<Vec<FlightId>> {
        let mut flights = Vec::new();
        let mut range = Range::prefix(Key::of_carrier(table, carrier));
        let decode = |key: &[u8], _: &[u8]| Fields(&key[1..]).flight();
        while let Some(flight) = self.first(&range, Direction::Forward, decode)? {
            flights.push(flight);
            let Some(behind) = Key::table(table).flight(flight).successor() else { break };
            range.from = behind;
        }
        Ok(flights)
    }

    /// Returns all legs of a flight, whether open or in a rotation.
    pub fn legs_of_flight(&self, flight: FlightId) -> Result<Vec<LegRow>> {
        let mut ids = Vec::new();
        self.ids_of_flight(flight, &mut ids)?;
        self.indexed_legs(&ids)
    }

    /// Returns the legs with ids in `first..=last`. One range scan is much cheaper than individual lookups.
    pub fn legs_between(&self, first: LegId, last: LegId) -> Result<Vec<LegRow>> {
        let range = Range { from: Key::leg(first), to: Key::leg(last).successor() };
        self.decode_all(range, LegRow::decode)
    }

    /// Appends the ids of a flight's legs, without reading the legs.
    pub fn ids_of_flight(&self, flight: FlightId, ids: &mut Vec<LegId>) -> Result<()> {
        let mut shared = Vec::new();
        let designators = Range::prefix(Key::table(table::DESIGNATORS).flight(flight));
        self.each(&designators, |key, value| {
            match Sharing::decode(value)? {
                Sharing::One(leg) => ids.push(leg),
                Sharing::Many(_) => shared.push(Fields(&key[1..]).designator()?),
            }
            Ok(())
        })?;
        for designator in shared {
            ids.append(&mut self.ids_sharing(&designator)?);
        }
        Ok(())
    }
}

/// Returns the keys that a row of the filings table has in the index of filed ids.
pub(crate) fn filed_id_keys(key: &[u8], value: &[u8]) -> Result<BTreeSet<Key>> {
    let (flight, filing) = read_filing(key, value)?;
    let runs = filing.effective_legs().map_err(|error| corrupted(&error.to_string()))?;
    Ok(runs.iter().map(|run| Key::filed_id(run.leg.id).flight(flight)).collect())
}

fn read_filed_id(key: &[u8]) -> Result<(LegId, FlightId)> {
    let mut fields = Fields(&key[1..]);
    Ok((LegId(fields.uuid()?), fields.flight()?))
}

/// Decodes a row of the filings table.
pub fn read_filing(key: &[u8], value: &[u8]) -> Result<(FlightId, Filing)> {
    let filing = Filing::from_stored(value).map_err(|error| corrupted(&error.to_string()))?;
    Ok((Fields(&key[1..]).flight()?, filing))
}
